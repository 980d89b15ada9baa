//! Claims that must watch the nodes for their whole time.

use std::time::Duration;

use serde_json::json;
use tokio::time::Instant;

use crate::{
    play::{
        Scenario,
        Verdict::{Mistake, Pass, Violation},
        play,
    },
    system::{Request, Response},
};

const STATUS: &str = "watch.s = 'GET /status'";

#[test]
fn a_number_that_can_only_grow_is_watched_for_the_whole_time() {
    for (claim, verdict) in [
        ("exactly 0 nodes log 'lost' within 20 seconds", Violation),
        ("exactly 1 node logs 'lost' within 20 seconds", Violation),
        ("exactly 2 nodes log 'lost' within 60 seconds", Pass),
        ("exactly 0 nodes log 'other' within 9 seconds", Pass),
        (
            "s/n rises by 1 on exactly 0 nodes within 4 seconds",
            Violation,
        ),
        ("s/n rises by 2 on exactly 0 nodes within 9 seconds", Pass),
    ] {
        let steps = format!(
            "Given a cluster of 2 nodes
            And from now on, every node has s/n >= 0
            When I send POST /go to NODE_1
            Then {claim}"
        );
        // NODE_1 logs and counts a second after that request, and NODE_2 a second later.
        let mut begun = None;
        let mut counts = [0; 2];
        let outcome = play(&steps, STATUS, move |request| {
            if request.path == "/go" {
                begun = Some(Instant::now());
            }
            let count = &mut counts[request.node];
            let is_due = begun.is_some_and(|it| it.elapsed().as_secs() > request.node as u64);
            if is_due && *count == 0 {
                *count = 1;
                request.log("lost");
            }
            Response::ok(json!({"n": count}))
        });
        assert_eq!(outcome.verdict, verdict, "{claim}: {}", outcome.message);
    }
}

#[test]
fn a_claim_about_a_role_needs_it_in_time_and_at_the_same_time() {
    let app = format!("{STATUS}\nroles.boss = 's/role = boss'");
    for (claim, verdict, text) in [
        (
            "the boss node has s/role within 600 ms",
            Violation,
            "until a node had its role",
        ),
        (
            "the boss node has s/v = 7 within 6 seconds",
            Violation,
            "s/v is 7",
        ),
        (
            "for 4 seconds, the boss node has s/role",
            Violation,
            "s/role is \"idle\"",
        ),
        (
            "from now on, a boss node has s/role",
            Mistake,
            "an invariant cannot be about",
        ),
        ("every boss node has s/role", Mistake, "it is a role"),
    ] {
        let steps = format!("Given a cluster of 1 node\nThen {claim}");
        let mut started = None;
        let outcome = play(&steps, &app, move |_| {
            Response::ok(
                match started.get_or_insert_with(Instant::now).elapsed().as_secs() {
                    0..2 => json!({"role": "idle"}),
                    2..4 => json!({"role": "boss"}),
                    _ => json!({"role": "idle", "v": 7}),
                },
            )
        });
        assert_eq!(outcome.verdict, verdict, "{claim}: {}", outcome.message);
        assert!(
            outcome.message.contains(text),
            "{claim}: {}",
            outcome.message
        );
    }
}

#[test]
fn a_stall_does_not_count_as_watched_time() {
    let stall = Duration::from_secs(9);
    let ask = "I send GET /status to NODE_1";
    for (before, step) in [
        (
            "nodes may be silent for 60 seconds",
            "for 8 seconds, NODE_1 has s/role = follower",
        ),
        (ask, "for 8 seconds, no node logs 'election'"),
        (ask, "the cluster runs for 8 seconds"),
    ] {
        let steps = format!("Given a cluster of 1 node\n* {before}\n* {step}");
        let scenario = Scenario::new(&steps, STATUS).with_stall(3, Duration::from_secs(1), stall);
        let outcome = scenario.play(|_: &Request| Response::ok(json!({"role": "follower"})));
        assert_eq!(outcome.verdict, Pass, "{step}: {}", outcome.message);
        let (_, time) = &outcome.steps[2];
        let took = time.end - time.start;
        assert!(took > stall + Duration::from_secs(7), "{step}: {took:?}");
    }
}
