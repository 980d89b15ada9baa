//! The checks after a recovery, and writes that a store refuses or cannot read back.

use std::time::Duration;

use tokio::time::Instant;

use crate::{
    play::{
        Verdict::{self, Inconclusive, Pass, Violation},
        play,
    },
    shared_store::{CLIENT, Store},
    system::{Request, Response},
};

const BREAK: &str = "When I send POST /break to NODE_1";

/// `fails` may respond in place of a correct store. It is told whether [`BREAK`] has run.
#[track_caller]
fn check(
    app: &str,
    steps: &str,
    verdict: Verdict,
    text: &str,
    fails: impl Fn(&Request, bool) -> Option<Response> + Send + 'static,
) {
    let steps = format!("Given a cluster of 1 node\n{steps}");
    let mut store = Store::default();
    let mut is_broken = false;
    let outcome = play(&steps, app, move |request| {
        is_broken |= request.path == "/break";
        fails(request, is_broken).unwrap_or_else(|| store.respond(request))
    });
    let message = &outcome.message;
    assert_eq!(outcome.verdict, verdict, "{steps}\n{message}");
    assert!(message.contains(text), "{steps}\n{message}");
}

#[test]
fn a_check_blames_a_recovery_only_if_it_has_held_and_now_fails() {
    let app = "checks.whole = { request = 'GET /whole', answer_within = '3s' }";
    let steps = format!("{BREAK}\nAnd I restart NODE_1");
    let good = || Response::ok("");
    let bad = || Response::new(500, "torn");
    for (before, after, verdict, text) in [
        (good(), good(), Pass, ""),
        (
            good(),
            bad(),
            Violation,
            "the check whole fails after a recovery",
        ),
        (good(), Response::never(), Inconclusive, "`answer_within`"),
        (bad(), bad(), Inconclusive, "before any fault"),
    ] {
        check(app, &steps, verdict, text, move |request, is_broken| {
            let response = if is_broken { &after } else { &before };
            (request.path == "/whole").then(|| response.clone())
        });
    }
}

/// Restarts NODE_1 while it is isolated, and goes on with `steps`. Its check fails from [`BREAK`]
/// until `POST /repair`, and for `delay` longer.
#[track_caller]
fn check_postponed(app: &str, steps: &str, delay: Duration, verdict: Verdict, text: &str) {
    let steps = format!(
        "Given a cluster of 3 nodes\nWhen I isolate NODE_1\n{BREAK}\nAnd I restart NODE_1\n{steps}"
    );
    let app = format!("{app}\nchecks.whole = 'GET /whole'");
    let mut whole_from = None;
    let mut is_untouched = true;
    let outcome = play(&steps, &app, move |request| {
        match &*request.path {
            "/break" => is_untouched = false,
            "/repair" => whole_from = Some(Instant::now() + delay),
            _ => {}
        }
        let is_whole = is_untouched || whole_from.is_some_and(|it| it <= Instant::now());
        if request.path == "/whole" && !is_whole {
            return Response::new(500, "torn");
        }
        Response::ok("")
    });
    let message = &outcome.message;
    assert_eq!(outcome.verdict, verdict, "{steps}\n{message}");
    assert!(message.contains(text), "{steps}\n{message}");
}

#[test]
fn an_excused_check_runs_again_when_its_fault_has_ended() {
    let fails = "the check whole fails after a recovery";
    let heal = "And I heal the network";
    let repair = "And I send POST /repair to NODE_1";
    let stop = "And I stop all nodes";
    let wait = "And the cluster runs for 1 minute";
    let advice = "end the isolation of NODE_1";
    for (steps, verdict, text) in [
        (&[heal][..], Violation, fails),
        (&[heal, stop], Violation, fails),
        (&[heal, wait, repair], Violation, fails),
        (&[repair, heal], Pass, ""),
        (&[repair, heal, stop], Pass, ""),
        (&[wait], Inconclusive, advice),
        (&[repair], Inconclusive, advice),
        (&["And I kill NODE_1", heal], Inconclusive, "end the kill"),
    ] {
        check_postponed("", &steps.join("\n"), Duration::ZERO, verdict, text);
    }
}

#[test]
fn a_repeated_check_gets_the_declared_time_to_recover() {
    let steps = "And I send POST /repair to NODE_1\nAnd I heal the network";
    let delay = Duration::from_secs(30);
    check_postponed("failover_within = '45s'", steps, delay, Pass, "");
    check_postponed("", steps, delay, Violation, "torn");
}

#[test]
fn reads_that_never_worked_are_blamed_only_if_writes_fail_too() {
    let steps = format!(
        "When I write 2 keys\n{BREAK}\nThen every node has every acknowledged write within 1 second"
    );
    for (do_writes_fail, verdict, text) in [
        (false, Inconclusive, "read a key before the fault"),
        (true, Violation, "an acknowledged write cannot be read"),
    ] {
        check(CLIENT, &steps, verdict, text, move |request, is_broken| {
            let is_write = request.path.starts_with("/write/");
            let fails = request.path.starts_with("/read/") || is_write && do_writes_fail;
            let body = if is_write { "shedding" } else { "broken" };
            (is_broken && fails).then(|| Response::new(500, body))
        });
    }
}

#[test]
fn a_store_that_refuses_large_values_does_not_pass_with_the_small_ones() {
    let steps = "And the written values have up to 9 KiB";
    check(
        CLIENT,
        steps,
        Inconclusive,
        "a write of 9 KiB",
        |request, _| (request.path.len() > 999).then(|| Response::new(500, "shedding")),
    );
}
