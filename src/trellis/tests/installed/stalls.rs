//! Trellis is frozen in the middle of a step.
//!
//! A node's state is a file. It changes during the freeze if the node runs on, and after it if the whole machine stalls.

use std::{fs, thread, time::Duration};

use super::{SLEEPER, eventually, with_file};

/// Longer than the times in the steps.
const FREEZE: Duration = Duration::from_secs(9);
const STALLED: &[&str] = &["kind: environment", "Trellis stalled for"];

/// When the follower becomes the leader.
#[derive(Clone, Copy, PartialEq)]
enum Leads {
    Never,
    During,
    After,
}

/// Freezes Trellis soon after its first request.
fn frozen(steps: &str, leads: Leads, code: i32, parts: &[&str]) {
    let trellis = with_file(&format!(
        "{SLEEPER}answer_within = '8s'\nwatch.state = 'run sh ask.sh'\nrequests.await = 'run sh await.sh'"
    ));
    trellis.write("ask.sh", "touch asked; cat role");
    trellis.write(
        "await.sh",
        "touch asked; until grep -q leader role; do sleep 0.1; done",
    );
    trellis.write("role", "role=follower");
    trellis.write("next", "role=leader");
    trellis.write_scenario(&format!("Given a cluster of 1 node\n{steps}"));
    let lead_if = |now| {
        if leads == now {
            fs::rename(trellis.path("next"), trellis.path("role")).unwrap();
        }
    };

    let run = trellis.start(&["test"]);
    eventually("a request", || trellis.path("asked").exists());
    // A freeze before the time of the step begins would show nothing.
    thread::sleep(Duration::from_secs(1));
    run.signal("STOP");
    thread::sleep(FREEZE);
    lead_if(Leads::During);
    run.signal("CONT");
    thread::sleep(Duration::from_millis(500));
    lead_if(Leads::After);
    let (ended, printed) = run.wait();
    let has_parts = parts.iter().all(|it| printed.contains(it));
    assert!(ended == Some(code) && has_parts, "{steps}\n{printed}");
}

#[test]
fn a_stall_neither_blames_a_node_nor_lets_a_late_result_pass() {
    let tight = "Then NODE_1 has /role = leader within 8 seconds";
    let wide = "Then NODE_1 has /role = leader within 60 seconds";
    let stays = "Then for 8 seconds, NODE_1 has /role = follower";
    let always =
        "Then from now on, NODE_1 has /role = follower\nAnd the cluster runs for 8 seconds";
    let command = "When I send await to NODE_1";
    thread::scope(|scope| {
        for (steps, leads, code, parts) in [
            (tight, Leads::During, 1, STALLED),
            (tight, Leads::After, 1, STALLED),
            (wide, Leads::After, 0, &[]),
            (command, Leads::After, 0, &[]),
            (stays, Leads::Never, 1, STALLED),
            (always, Leads::Never, 1, STALLED),
        ] {
            scope.spawn(move || frozen(steps, leads, code, parts));
        }
    });
}
