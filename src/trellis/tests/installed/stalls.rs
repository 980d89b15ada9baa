//! Trellis is frozen in the middle of a step.
//!
//! A node's state is a file. It changes during the freeze if the node runs on, and after it if the whole machine stalls.

use std::{
    fs, thread,
    time::{Duration, Instant},
};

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

/// Freezes Trellis at its first request. Returns how long the run took.
fn frozen(steps: &str, leads: Leads, code: i32, parts: &[&str]) -> Duration {
    let trellis = with_file(&format!(
        "{SLEEPER}answer_within = '8s'\nwatch.state = 'run sh ask.sh'"
    ));
    trellis.write("apps/ask.sh", "touch asked; cat state");
    trellis.write(
        "apps/await.sh",
        "touch asked; until grep -q leader state; do sleep 0.1; done",
    );
    trellis.write("apps/state", "role=follower");
    trellis.write("apps/next", "role=leader");
    trellis.write_scenario(&format!("Given a cluster of 1 node\n{steps}"));
    let lead_if = |now| {
        if leads == now {
            fs::rename(trellis.path("apps/next"), trellis.path("apps/state")).unwrap();
        }
    };
    let began = Instant::now();
    let run = trellis.start(&["test"]);
    eventually("a request", || trellis.path("apps/asked").exists());
    run.signal("STOP");
    thread::sleep(FREEZE);
    lead_if(Leads::During);
    run.signal("CONT");
    thread::sleep(Duration::from_millis(500));
    lead_if(Leads::After);
    let (ended, printed) = run.wait();
    let has_parts = parts.iter().all(|it| printed.contains(it));
    assert!(ended == Some(code) && has_parts, "{steps}\n{printed}");
    began.elapsed()
}

#[test]
fn a_stall_neither_blames_a_node_nor_lets_a_late_result_pass() {
    let tight = "Then NODE_1 has /role = leader within 8 seconds";
    let wide = "Then NODE_1 has /role = leader within 60 seconds";
    let stays = "Then for 8 seconds, NODE_1 has /role = follower";
    let always =
        "Then from now on, NODE_1 has /role = follower\nAnd the cluster runs for 8 seconds";
    let command = "When I run \"sh await.sh\" on NODE_1";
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

#[test]
fn a_stall_does_not_count_as_watched_time() {
    thread::scope(|scope| {
        for steps in [
            "And nodes may be silent for 60 seconds\nThen for 8 seconds, NODE_1 has /role = follower",
            "When I run \"sh ask.sh\" on NODE_1\nThen for 8 seconds, no node logs \"election\"",
            "When I run \"sh ask.sh\" on NODE_1\nAnd the cluster runs for 8 seconds",
        ] {
            scope.spawn(move || {
                let took = frozen(steps, Leads::Never, 0, &[]);
                assert!(took > FREEZE + Duration::from_secs(7), "{steps}: {took:?}");
            });
        }
    });
}
