//! The history that a scenario has stored, and the final reads of each kind of client.

use std::{collections::BTreeMap, fs, path::Path, time::Duration};

use serde_json::{Value, json};
use trellis_sessions::{
    Claim, Judgement,
    kv::consistency::{History, Isolation},
};

use crate::{
    play::{Verdict, play},
    shared_store::{CLIENT, Store},
    system::Response,
};

/// What the file of a history says without its scenario.
#[derive(Debug)]
pub(crate) struct Stored {
    pub(crate) verdict: Verdict,
    header: Value,
}

impl Stored {
    /// Judges the history at or below `path`, if there is one.
    pub(crate) fn find(path: &Path) -> Option<Self> {
        if !path.ends_with("history.ndjson") {
            let mut entries = fs::read_dir(path).ok()?;
            return entries.find_map(|entry| Self::find(&entry.unwrap().path()));
        }
        let text = fs::read_to_string(path).unwrap();
        let history = History::from_lines(text.lines()).unwrap();
        let claimed = history.claimed_isolation();
        let claim = Claim::Stored(claimed.unwrap_or(Isolation::SERIALIZABLE));
        let verdict = match history.judge(claim, history.stored_gap().map_or(Ok(()), Err)) {
            Judgement::Refuted(_) => Verdict::Violation,
            Judgement::Gap(_) => Verdict::Inconclusive,
            Judgement::Pass(()) => Verdict::Pass,
        };
        let header = text.lines().next().unwrap().parse().unwrap();
        Some(Self { verdict, header })
    }
}

#[test]
fn a_node_that_fails_its_final_reads_is_stored_as_silent() {
    for work in [
        "reading and writing 2 keys",
        "sending to and polling 1 log",
        "enqueuing to and dequeuing from 1 queue",
    ] {
        let steps = format!(
            "Given a cluster of 1 node
            And 2 clients keep {work}
            Then no acknowledged write is lost
            When I send POST /break to NODE_1
            Then every node has every acknowledged write within 5 seconds"
        );
        let mut store = Store::default();
        let mut is_broken = false;
        let outcome = play(&steps, CLIENT, move |request| {
            is_broken |= request.path == "/break";
            let reads = ["/read/", "/poll/", "/pop/"];
            let is_read = reads.iter().any(|it| request.path.starts_with(it));
            // The node still answers for other keys, so its replica can be observed.
            if is_broken && is_read && !request.path.contains("trellis") {
                return Response::new(500, "broken");
            }
            store.respond(request)
        });
        let case = format!("{work}: {}", outcome.message);
        assert_eq!(outcome.verdict, Verdict::Violation, "{case}");
        // The history lacks the further reads which show that the node refuses its data.
        let stored = outcome.stored.unwrap();
        assert_eq!(stored.verdict, Verdict::Inconclusive, "{case}");
        assert_eq!(stored.header["silent"], json!(["NODE_1"]), "{case}");
    }
}

#[test]
fn a_few_slow_errors_after_the_deadline_do_not_decide() {
    let steps = "Given a cluster of 1 node
        When I write 'a' to key 'user'
        Then every node has every acknowledged write within 1 second";
    for (mut errors, failing, value, expected) in [
        (3, "/read/user", "a", Verdict::Pass),
        (3, "/read/user", "older", Verdict::Violation),
        // Only if other keys can be read is the key itself the cause.
        (u32::MAX, "/read/user", "a", Verdict::Violation),
        (u32::MAX, "/read/", "a", Verdict::Inconclusive),
    ] {
        let outcome = play(steps, CLIENT, move |request| {
            let is_probe = request.path.contains("trellis");
            if request.path.starts_with(failing) && !is_probe && errors > 0 {
                errors -= 1;
                return Response::new(500, "failed").after(Duration::from_millis(2_500));
            }
            Response::ok(json!({"value": value}))
        });
        assert_eq!(outcome.verdict, expected, "{}", outcome.message);
    }
}

#[test]
fn a_fault_after_the_claim_does_not_change_the_stored_verdict() {
    let steps = "Given a cluster of 1 node
        And 2 clients keep reading and writing 2 keys
        Then the history is linearizable
        When I pause NODE_1";
    let mut store = Store::default();
    let outcome = play(steps, CLIENT, move |request| store.respond(request));
    assert_eq!(outcome.verdict, Verdict::Pass, "{}", outcome.message);
    assert_eq!(outcome.stored.unwrap().verdict, Verdict::Pass);
}

#[test]
fn writes_behind_a_cut_are_not_stored_as_lost() {
    for (fault, expected) in [
        ("When I isolate NODE_1", Verdict::Inconclusive),
        ("When the cluster runs for 1 second", Verdict::Violation),
    ] {
        let steps = format!(
            "Given a cluster of 3 nodes
            When I write 'a' to key 'user'
            {fault}
            Then no acknowledged write is lost"
        );
        let mut data = BTreeMap::new();
        let outcome = play(&steps, CLIENT, move |request| {
            let mut parts = request.path.split('/').skip(2).map(str::to_owned);
            let key = parts.next().unwrap_or_default();
            // Only this key stays on the node that has taken it.
            let place = ((key == "user").then_some(request.node), key);
            data.extend(parts.next().map(|value| (place.clone(), value)));
            Response::ok(json!({"value": data.get(&place)}))
        });
        assert_eq!(outcome.verdict, expected, "{}", outcome.message);
        assert_eq!(outcome.stored.unwrap().verdict, expected);
    }
}
