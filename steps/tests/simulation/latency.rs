//! What a missed limit on latency says about the nodes.
//!
//! On a real clock, the load of the machine would decide these verdicts, because Trellis discounts its own stalls.

use std::time::Duration;

use crate::{
    play::{Outcome, Verdict, play},
    system::Response,
};

#[test]
fn a_slow_node_is_named_and_not_the_harness() {
    let steps = "When I keep sending GET /work 30 times a second
        And the cluster runs for 4 seconds
        Then the slowest of 90 % of answers took less than 100 ms";
    let outcome = with_second_node(Response::ok("").after(Duration::from_secs(1)), steps);
    assert_fails(&outcome, Verdict::Violation, &["NODE_2: ", "answered late"]);
    assert!(
        !outcome.message.contains("no node is proven"),
        "{outcome:#?}"
    );
}

#[test]
fn requests_that_wait_are_too_slow_and_name_their_node() {
    let steps = "When I keep sending GET /work 30 times a second
        And the cluster runs for 1 second
        Then the slowest of 90 % of answers took less than 3 seconds";
    let outcome = with_second_node(Response::never(), steps);
    assert_fails(&outcome, Verdict::Violation, &["NODE_2: ", "still waiting"]);
}

#[test]
fn latency_is_unknown_until_every_node_has_had_a_request() {
    let steps = "When I keep sending GET /work 2 times a second
        Then the slowest of 99 % of answers took less than 10 seconds";
    let outcome = with_second_node(Response::ok(""), steps);
    assert_fails(&outcome, Verdict::Inconclusive, &["has had no request yet"]);
}

/// Plays `steps` on two nodes. The first is healthy, and the second gives `response` to requests for `/work`.
fn with_second_node(response: Response, steps: &str) -> Outcome {
    let steps = format!("Given a cluster of 2 nodes\n{steps}");
    play(&steps, "", move |request| {
        match (request.node, &*request.path) {
            (1, "/work") => response.clone(),
            _ => Response::ok(""),
        }
    })
}

#[track_caller]
fn assert_fails(outcome: &Outcome, verdict: Verdict, parts: &[&str]) {
    assert_eq!(outcome.verdict, verdict, "{outcome:#?}");
    for part in parts {
        assert!(outcome.message.contains(part), "{part}: {outcome:#?}");
    }
}
