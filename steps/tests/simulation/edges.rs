//! What happens at the edges of steps and of a scenario, and which node can be a witness.

use serde_json::json;

use crate::{
    play::{
        Verdict::{self, Inconclusive, Pass, Violation},
        play,
    },
    shared_store::{CLIENT, Store},
    system::{Request, Response},
};

const APP: &str = r#"
failover_within = "3s"
phrases."I shut down" = ["I stop all nodes"]
requests = { work = "GET /work", once = "GET /once" }
"#;
const CHAIN: &str = r#"
[chain]
head = "GET /head | .id"
block = "GET /blocks/{{ id }}"
finalized = "GET /final | .id"
"#;
/// From then on, NODE_2 fails its work, finds no key and names no final block.
const BREAK: &str = "I send POST /break to NODE_1";
const REPAIR: &str = "I send POST /repair to NODE_1";

#[derive(Default)]
struct Nodes {
    store: Store,
    is_broken: bool,
    has_answered: bool,
}

impl Nodes {
    fn respond(&mut self, request: &Request) -> Response {
        let head = "a".repeat(64);
        let is_broken = self.is_broken && request.node == 1;
        match &*request.path {
            "/break" => self.is_broken = true,
            "/repair" => self.is_broken = false,
            "/work" | "/final" if is_broken => return Response::new(500, "broken"),
            "/once" if self.has_answered => return Response::never(),
            "/once" => self.has_answered = true,
            "/head" | "/final" => return Response::ok(json!({"id": head})),
            path if path.starts_with("/blocks/") && path.ends_with(&head) => {
                return Response::ok(json!({"parent": "b".repeat(64), "height": 1}));
            }
            path if path.starts_with("/blocks/") => {
                return Response::ok(json!({"parent": "", "height": 0}));
            }
            path if path.starts_with("/read/") && is_broken => {
                return Response::ok(json!({"value": null}));
            }
            _ => {}
        }
        self.store.respond(request)
    }
}

#[track_caller]
fn check(tables: &str, steps: &[&str], verdict: Verdict, text: &str) {
    let steps = format!("Given a cluster of 3 nodes\nWhen {}", steps.join("\nAnd "));
    let mut nodes = Nodes::default();
    let outcome = play(&steps, &format!("{APP}{tables}"), move |request| {
        nodes.respond(request)
    });
    let message = &outcome.message;
    assert_eq!(outcome.verdict, verdict, "{steps}\n{message}");
    assert!(message.contains(text), "{steps}\n{message}");
}

#[test]
fn a_last_stop_leaves_red_load_red() {
    for stop in [
        "I shut down",
        "I kill NODE_2",
        "I shut down\nAnd I start NODE_1",
    ] {
        let load = "I keep sending work 2 times a second";
        let steps = [load, "I stop NODE_2", BREAK, "I start NODE_2", stop];
        check("", &steps, Violation, "did not succeed on NODE_2");
    }
}

#[test]
fn a_last_stop_does_not_excuse_the_requests_that_wait() {
    let steps = [
        "I keep sending once 4 times a second",
        "requests may keep failing",
        "the cluster runs for 1 second",
        "I stop all nodes",
    ];
    check("", &steps, Violation, "were answered with a success");
}

#[test]
fn no_node_vouches_for_the_reads_of_another() {
    let claim = "key 'k' reads nothing on NODE_2";
    check(CLIENT, &["I stop NODE_3", claim], Pass, "");
    let unproven = "no read has given a value on NODE_2";
    check(
        CLIENT,
        &[BREAK, "I stop NODE_3", claim],
        Inconclusive,
        unproven,
    );
}

#[test]
fn errors_of_a_node_do_not_hide_its_final_block() {
    let seen = "all nodes share the same LIB at or above height 1 in 30 seconds";
    let hidden = "cannot tell whether NODE_2 has replaced a final block";
    for last in ["NODE_2 is running", "I kill NODE_2", "I shut down"] {
        check(CHAIN, &[seen, BREAK, last], Inconclusive, hidden);
    }
    check(CHAIN, &[seen, BREAK, REPAIR], Pass, "");
}
