//! A slow load runs into each outage, however fast the nodes come back.

use std::time::Duration;

use crate::{
    play::{
        Outcome,
        Verdict::{self, Pass, Violation},
        play,
    },
    system::Response,
};

const LOAD: &str = "When I keep sending GET /items 1 times a second";
const NONE_FAILED: &str = "Then no request has failed";

#[track_caller]
fn check(nodes: usize, steps: &[&str], expected: Verdict) -> Outcome {
    let steps = format!("Given a cluster of {nodes} nodes\n{}", steps.join("\n"));
    let outcome = play(&steps, "kinds.next.env.VERSION = '2'", |_| {
        Response::ok("{}")
    });
    assert_eq!(outcome.verdict, expected, "{steps}\n{}", outcome.message);
    outcome
}

#[test]
fn an_outage_of_the_only_node_fails_a_request() {
    for outage in [
        "And I kill NODE_1\nAnd I start NODE_1",
        "And I stop NODE_1\nAnd I start the stopped nodes",
        "And I pause NODE_1\nAnd I resume NODE_1",
        "And I restart NODE_1",
        "And I restart NODE_1 as next",
        // The assertion waits for the request too.
        "And I kill NODE_1",
    ] {
        let message = check(1, &[LOAD, outage, NONE_FAILED], Violation).message;
        assert!(message.contains("1 could not be sent"), "{message}");
    }
}

#[test]
fn a_request_between_two_kills_does_not_count_for_the_second() {
    let steps = [
        LOAD,
        "And I kill NODE_1",
        "And the cluster runs for 1500 ms",
        "And I kill NODE_2",
        "And I start NODE_1",
        "And I start NODE_2",
        NONE_FAILED,
    ];
    check(2, &steps, Violation);
}

#[test]
fn each_load_runs_into_the_outage() {
    let fast = "And I keep sending GET /items 50 times a second to NODE_2";
    let slow = format!("{LOAD} to NODE_1");
    check(
        2,
        &[&slow, fast, "And I restart NODE_1", NONE_FAILED],
        Violation,
    );
}

#[test]
fn load_that_is_stopped_during_an_outage_has_counted_it() {
    let steps = [
        LOAD,
        "And I kill NODE_1",
        "And I stop sending",
        "Then the answer has /failed = 1",
        "When I start NODE_1",
    ];
    check(1, &steps, Pass);
}

#[test]
fn a_rolling_restart_passes_and_waits_at_most_one_interval_for_each_node() {
    let restart = "And I restart all nodes one after the other";
    let took = |outcome: Outcome| {
        let (_, time) = outcome.steps.iter().find(|it| restart.ends_with(&it.0))?;
        Some(time.end - time.start)
    };
    let wait = "And the cluster runs for 3 seconds";
    let with_load = took(check(3, &[LOAD, restart, wait, NONE_FAILED], Pass)).unwrap();
    let without_load = took(check(3, &[LOAD, "And I stop sending", restart], Pass)).unwrap();
    assert!(without_load < Duration::from_secs(1), "{without_load:?}");
    assert!(with_load > Duration::from_secs(2), "{with_load:?}");
    assert!(
        with_load <= without_load + Duration::from_millis(3_100),
        "{with_load:?}"
    );
}
