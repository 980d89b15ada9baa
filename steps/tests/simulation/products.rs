//! Load and claims in a cluster whose nodes differ: two replicas, a proxy, and a worker without a port.

use std::time::Duration;

use crate::{
    play::{
        Outcome,
        Verdict::{self, Inconclusive, Mistake, Pass, Violation},
        play,
    },
    system::Response,
};

const APP: &str = r#"
requests.items = "GET /items"
watch.status = "GET /status"
env.PORT = "{{ node.http.port }}"
setup = ["POST /seed"]
kinds.api = {}
kinds.next.env.VERSION = "2"
kinds.proxy = {}
kinds.worker = { ports = {}, ready = [] }
"#;
const PROXY: usize = 2;
const LOAD: &str = "When I keep sending GET /items 10 times a second";
const BREAK: &str = "And I send POST /break to NODE_1";
const WAIT: &str = "And the cluster runs for 2 seconds";
const NONE_FAILED: &str = "Then no request has failed";

/// After [`BREAK`], the proxy gives the `broken` response.
#[track_caller]
fn check_with(broken: Response, steps: &[&str], expected: Verdict, text: &str) -> Outcome {
    let steps = format!(
        "Given a cluster of 2 api, 1 proxy and 1 worker nodes\n{}",
        steps.join("\n")
    );
    let mut is_broken = false;
    let outcome = play(&steps, APP, move |request| {
        is_broken |= request.path == "/break";
        if is_broken && request.node == PROXY && request.path != "/ready" {
            return broken.clone();
        }
        Response::ok(r#"{"up": true}"#)
    });
    let shown = format!("{}\n{}", outcome.message, outcome.events.join("\n"));
    assert_eq!(outcome.verdict, expected, "{steps}\n{shown}");
    assert!(shown.contains(text), "{steps}\n{shown}");
    outcome
}

#[track_caller]
fn check(steps: &[&str], expected: Verdict, text: &str) -> Outcome {
    check_with(Response::new(502, "bad gateway"), steps, expected, text)
}

#[test]
fn load_leaves_out_a_node_without_its_port() {
    let latency = "Then the slowest of 90 % of answers took less than 1 second";
    for load in [LOAD, "When I keep sending items 10 times a second"] {
        check(
            &[load, WAIT, latency, NONE_FAILED, "When I restart NODE_1"],
            Pass,
            "",
        );
        check(
            &[load, BREAK, "And I restart NODE_1"],
            Violation,
            "on NODE_3 in the end",
        );
    }
}

#[test]
fn a_claim_leaves_out_a_node_without_its_port() {
    let answers = "Then every node answers GET /items with 200 within 2 seconds";
    check(
        &[
            answers,
            "And every node has status/up = true",
            "And from now on, every node has status/up = true",
            "When I restart NODE_4",
        ],
        Pass,
        "",
    );
    check(&[BREAK, answers], Violation, "502");
    check(
        &[&answers.replace("every", "every worker")],
        Mistake,
        "port",
    );
    check(&[&answers.replace("/items", "htp:/items")], Mistake, "port");
}

#[test]
fn a_node_that_never_succeeded_is_named_in_a_pass() {
    let named = "no request to NODE_3 has succeeded";
    check(&[BREAK, LOAD, WAIT], Pass, named);
    check_with(Response::never(), &[BREAK, LOAD, WAIT], Pass, named);
    let events = check(&[LOAD, WAIT], Pass, "").events;
    assert!(!events.concat().contains("no request to"), "{events:?}");
}

#[test]
fn aimed_load_asks_and_judges_only_its_targets() {
    let to_proxy = &format!("{LOAD} to the proxy node");
    let to_replicas = &format!("{LOAD} to every api node");
    let upgrade = "And I restart all api nodes one after the other as next";
    let long_wait = "And the cluster runs for 2 minutes";
    check(&[to_proxy, upgrade, WAIT, NONE_FAILED], Pass, "");
    check(
        &[BREAK, to_replicas, WAIT, NONE_FAILED, upgrade, long_wait],
        Pass,
        "",
    );
    check(&[to_proxy, BREAK, WAIT], Violation, "502");
    check(&[to_proxy, "And I kill NODE_3", long_wait], Pass, "");
    check(
        &[to_proxy, BREAK, "And I kill NODE_4", long_wait],
        Violation,
        "502",
    );
}

#[test]
fn a_proxy_is_excused_only_while_all_of_its_backends_are_down() {
    for (nodes, victims, expected) in [
        ("2 proxy and 1 api", "NODE_3", Pass),
        ("2 proxy and 2 api", "NODE_3", Violation),
        (
            "1 proxy, 1 api and 2 worker",
            "NODE_3 and NODE_4",
            Violation,
        ),
    ] {
        let steps = format!(
            "Given a cluster of {nodes} nodes
            {LOAD} to every proxy node
            {WAIT}
            And I kill {victims}
            {BREAK}
            And the cluster runs for 1 minute
            And I send POST /mend to NODE_1
            And I start the stopped nodes"
        );
        let mut is_broken = false;
        let outcome = play(&steps, APP, move |request| {
            is_broken = (is_broken || request.path == "/break") && request.path != "/mend";
            if is_broken && request.path == "/items" {
                return Response::new(502, "bad gateway");
            }
            Response::ok(r#"{"up": true}"#)
        });
        assert_eq!(outcome.verdict, expected, "{steps}\n{}", outcome.message);
    }
}

#[test]
fn load_without_a_possible_target_is_a_mistake() {
    for (nodes, text) in [
        ("the worker node", "its port"),
        ("every next node", "no such node"),
        ("at least 2 nodes", "name one node"),
    ] {
        check(&[&format!("{LOAD} to {nodes}")], Mistake, text);
    }
}

#[test]
fn no_fault_excuses_a_failed_request() {
    check(
        &[LOAD, "And I kill NODE_2", BREAK, WAIT, NONE_FAILED],
        Violation,
        "during the kill of NODE_2",
    );
}

#[test]
fn only_a_wait_for_one_node_leaves_an_answer() {
    for (nodes, expected) in [
        ("the proxy node", Violation),
        ("NODE_1", Pass),
        ("every node", Mistake),
    ] {
        let wait = format!("Then {nodes} answers GET /items with status >= 200 within 2 seconds");
        check(
            &[BREAK, &wait, "And the answer has status = 200"],
            expected,
            "",
        );
    }
}

#[test]
fn a_failure_of_load_or_of_a_wait_quotes_no_cookie() {
    let load = format!("{LOAD}\n{WAIT}\n{NONE_FAILED}");
    let wait = "Then NODE_3 answers GET /items with 200 within 2 seconds";
    for (steps, cookie) in [
        (&*load, "s3ssion-of-load"),
        (wait, "s3ssion-of-wait"),
        (&*load, "qzl"),
        (wait, "qzw"),
    ] {
        let response = Response::new(500, format!("bad session {cookie}"))
            .with_header("Set-Cookie", format!("id={cookie}"));
        let outcome = check_with(response, &[BREAK, steps], Violation, "bad session");
        assert!(
            !readable::masked(&outcome.message).contains(cookie),
            "{}",
            outcome.message
        );
    }
}

#[test]
fn a_claim_of_no_failure_awaits_open_requests_and_needs_each_target() {
    let late = |status| Response::new(status, "").after(Duration::from_secs(5));
    let steps = [LOAD, BREAK, WAIT, NONE_FAILED];
    check_with(late(200), &steps, Pass, "");
    check_with(late(504), &steps, Violation, "504");
    check(&[LOAD, NONE_FAILED], Inconclusive, "has had no request");
    check(&[NONE_FAILED], Mistake, "I keep sending");
}
