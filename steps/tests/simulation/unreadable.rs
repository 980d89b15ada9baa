//! Stores that stop serving their data, beside those that only shed load.

use std::time::Duration;

use tokio::time::Instant;

use crate::{
    play::{
        Scenario,
        Verdict::{self, Inconclusive, Violation},
        play,
    },
    shared_store::{CLIENT, Store},
    system::{Request, Response},
};

const KEYS: &str = "reading and writing 2 keys";
const WORKS: [&str; 4] = [
    KEYS,
    "running transactions on 2 keys",
    "sending to and polling 2 logs",
    "enqueuing to and dequeuing from 2 queues",
];
const EVERYWHERE: &str = "every node has every acknowledged write within 1 second";
const FOR_EVER: u64 = u64::MAX;

/// After clients have done their `work`, `fails` may respond in place of the store. It gets the seconds since then.
#[track_caller]
fn check(
    cluster: &str,
    work: &str,
    claim: &str,
    expected: Verdict,
    mut fails: impl FnMut(&Request, u64) -> Option<Response> + Send + 'static,
) {
    let steps = format!(
        "Given a cluster of {cluster}
        And 3 clients keep {work}
        Then no acknowledged write is lost
        When I send POST /break to NODE_1
        Then {claim}"
    );
    let mut store = Store::default();
    let mut broken_at = None;
    let outcome = play(&steps, CLIENT, move |request| {
        let failure = broken_at.and_then(|it: Instant| fails(request, it.elapsed().as_secs()));
        if request.path == "/break" {
            broken_at = Some(Instant::now());
        }
        failure.unwrap_or_else(|| store.respond(request))
    });
    let case = format!("{work}, {claim}: {}", outcome.message);
    assert_eq!(outcome.steps.len(), 5, "{case}");
    assert_eq!(outcome.verdict, expected, "{case}");
    let is_blamed = outcome.message.contains("write cannot be read");
    assert_eq!(is_blamed, expected == Violation, "{case}");
}

fn error_if(fails: bool) -> Option<Response> {
    fails.then(|| Response::new(500, "broken"))
}

#[test]
fn a_store_that_fails_all_requests_is_blamed_unless_it_may_be_busy() {
    for (status, body, seconds, expected) in [
        (500, "broken", FOR_EVER, Violation),
        (500, "broken", 9, Inconclusive),
        (500, "shedding", FOR_EVER, Violation),
        (500, "shedding", 61, Inconclusive),
        (429, "", FOR_EVER, Inconclusive),
        (503, "", FOR_EVER, Inconclusive),
    ] {
        check("1 node", KEYS, EVERYWHERE, expected, move |_, elapsed| {
            (elapsed < seconds).then(|| Response::new(status, body))
        });
    }
}

#[test]
fn a_store_that_serves_other_data_is_blamed_unless_it_may_be_loading_the_rest() {
    for (work, part, status, body, seconds, expected) in [
        (KEYS, "key-00001", 500, "checksum", FOR_EVER, Violation),
        (WORKS[1], "key-00001", 500, "checksum", FOR_EVER, Violation),
        (WORKS[2], "poll/log-2", 500, "checksum", FOR_EVER, Violation),
        (
            WORKS[3],
            "pop/queue-2",
            500,
            "checksum",
            FOR_EVER,
            Violation,
        ),
        (KEYS, "key-00001", 500, "not loaded", 9, Inconclusive),
        (KEYS, "key-00001", 500, "shedding", FOR_EVER, Violation),
        (KEYS, "key-00001", 500, "shedding", 45, Inconclusive),
        (KEYS, "key-00001", 503, "", FOR_EVER, Inconclusive),
    ] {
        check(
            "1 node",
            work,
            EVERYWHERE,
            expected,
            move |request, elapsed| {
                let is_hit = request.path.contains(part) || request.body.contains(part);
                (is_hit && elapsed < seconds).then(|| Response::new(status, body))
            },
        );
    }
}

#[test]
fn a_store_that_serves_every_second_read_is_not_blamed() {
    let mut reads = None;
    check(
        "1 node",
        KEYS,
        EVERYWHERE,
        Inconclusive,
        move |request, _| {
            // It serves none until the control is written.
            if request.path.ends_with("/readable") {
                reads = Some(0);
            }
            let is_read = request.path.starts_with("/read/key");
            reads = reads.map(|it| it + usize::from(is_read));
            error_if(is_read && reads.is_none_or(|it| it % 2 == 1))
        },
    );
}

#[test]
fn a_limit_on_the_size_of_transactions_is_not_blamed() {
    check(
        "1 node",
        WORKS[1],
        EVERYWHERE,
        Inconclusive,
        |request, _| error_if(request.body.matches("read").count() > 1),
    );
}

#[test]
fn one_of_three_nodes_is_blamed_only_if_it_must_have_the_data() {
    let second = |request: &Request, _| error_if(request.node == 1);
    let one_key =
        |request: &Request, _| error_if(request.node == 1 && request.path.contains("key-00001"));
    check("3 nodes", KEYS, EVERYWHERE, Violation, second);
    check("3 nodes", KEYS, EVERYWHERE, Violation, one_key);
    let nothing_lost = "no acknowledged write is lost";
    for work in [KEYS, WORKS[3]] {
        check("3 nodes", work, nothing_lost, Violation, second);
    }
    check("3 nodes", KEYS, nothing_lost, Violation, one_key);
    // The only node that serves reads may be a leader.
    check("3 nodes", KEYS, EVERYWHERE, Inconclusive, |request, _| {
        error_if(request.node != 0)
    });
}

#[test]
fn data_that_cannot_be_read_refutes_only_claims_about_lost_writes() {
    let fails = |_: &Request, _| error_if(true);
    for work in WORKS {
        let claim = "no acknowledged write is lost";
        check("1 node", work, claim, Violation, fails);
    }
    let claim = "no message is doubled";
    check("1 node", WORKS[2], claim, Inconclusive, fails);
}

#[test]
fn without_an_earlier_read_only_other_nodes_show_that_the_read_is_right() {
    let steps = format!("Given a cluster of 3 nodes\nWhen I write 2 keys\nThen {EVERYWHERE}");
    for (working, expected, text) in [
        (2, Violation, "NODE_3 has no fault"),
        (0, Inconclusive, "read a key before the fault"),
    ] {
        let mut store = Store::default();
        let outcome = play(&steps, CLIENT, move |request| {
            let fails = request.node >= working && request.path.starts_with("/read/");
            error_if(fails).unwrap_or_else(|| store.respond(request))
        });
        assert_eq!(outcome.verdict, expected, "{}", outcome.message);
        assert!(outcome.message.contains(text), "{}", outcome.message);
    }
}

#[test]
fn a_node_is_not_blamed_for_a_key_that_only_others_have_ever_served() {
    let steps = "Given a cluster of 3 nodes
        And 3 clients keep reading and writing 2 keys
        Then no acknowledged write is lost";
    let mut store = Store::default();
    let outcome = play(steps, CLIENT, move |request| {
        let is_foreign = request.node == 2 && request.path.contains("key-00002");
        error_if(is_foreign).unwrap_or_else(|| store.respond(request))
    });
    assert_eq!(outcome.verdict, Inconclusive, "{}", outcome.message);
}

#[test]
fn a_stall_is_no_time_in_which_a_read_has_failed() {
    let steps = format!("Given a cluster of 1 node\nWhen I write 2 keys\nThen {EVERYWHERE}");
    let [after, stall, loading] = [4, 20, 28].map(Duration::from_secs);
    let scenario = Scenario::new(&steps, CLIENT).with_stall(3, after, stall);
    let mut store = Store::default();
    let mut first_read = None;
    let outcome = scenario.play(move |request| {
        let is_hit = request.path.starts_with("/read/key-00001");
        let fails = is_hit && first_read.get_or_insert_with(Instant::now).elapsed() < loading;
        error_if(fails).unwrap_or_else(|| store.respond(request))
    });
    assert!(outcome.stall.is_some());
    assert_eq!(outcome.verdict, Inconclusive, "{}", outcome.message);
}
