//! The suite and the command of 9009a13, as processes.

use std::{
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;
use tests::trellis_command::{Printed, TrellisCommand};

use crate::{Programs, sample};

/// Runs `count` scenarios of 9009a13, selected by files and lines. Outside of CI, those that lack a program are skipped.
fn pass(selection: &[&str], count: usize) {
    let programs = Programs::new();
    let suite = programs.command("suite");
    let paths = selection.iter().map(|it| sample("features").join(it));
    let output = suite.command(&[]).args(paths).output().unwrap();
    let printed = Printed::from(output);
    printed.assert(0, &[]);
    let summary = |skipped| format!("\n{} passed, 0 failed, {skipped} skipped", count - skipped);
    let mut summaries = (0..count).map(summary);
    assert!(summaries.any(|it| printed.out.contains(&it)), "{printed:?}");
}

#[test]
fn all_feature_files_pass_the_check() {
    let programs = Programs::new();
    let printed = programs
        .command("suite")
        .call(&["--dry-run", "--missing=skip"]);
    printed.assert(0, &["checked 189 scenarios (1228 steps)"]);
}

#[test]
fn a_port_with_its_own_observer_follows_a_failover() {
    pass(&["lifecycle/leader_failover.feature"], 3);
}

#[test]
fn scenarios_with_all_restored_phrases_pass() {
    let scenarios = [
        "bootstrap/ports.feature:12",
        "chain/faucet.feature:78",
        "chain/litecoin_public.feature:34",
        "chain/public.feature:65",
        "chain/public.feature:87",
        "chain/public.feature:112",
        "chain/public.feature:191",
        "harness/cleanup.feature:5",
        "projection/cluster.feature:27",
        "projection/one.feature:46",
        "sources/discovery.feature:5",
        "sources/discovery.feature:94",
        "sources/discovery.feature:130",
        "sources/hands_off.feature:68",
        "sources/identity.feature:45",
        "sources/readiness.feature:56",
    ];
    pass(&scenarios, scenarios.len());
}

#[test]
fn steps_find_the_programs_and_applications_of_the_root() {
    let scenarios = [
        "cfgsync/bundle.feature:29",
        "harness/cleanup.feature:36",
        "thirdparty/etcd.feature:11",
    ];
    pass(&scenarios, scenarios.len());
}

#[test]
fn the_application_of_the_book_runs() {
    let programs = Programs::new();
    let suite = programs.command("suite");
    suite.write_scenario(
        "Given the application is \"own\"\nAnd a cluster of 3 nodes\n\
         When I write 3 keys\nThen no acknowledged write is lost",
    );
    let feature = suite.path("features/a.feature");
    suite
        .call(&[feature.to_str().unwrap()])
        .assert(0, &["1 passed"]);
}

/// Waits until the facts in the event log of the latest run satisfy `holds`.
fn await_facts(trellis: &TrellisCommand, goal: &str, holds: impl Fn(&Value) -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        let history = trellis.ok(&["history", "--json"]);
        let history: Value = serde_json::from_str(&history).unwrap();
        if holds(&history["attempts"][0]["facts"]) {
            return;
        }
        assert!(Instant::now() < deadline, "no {goal} in {history:#}");
        thread::sleep(Duration::from_millis(200));
    }
}

fn last(spans: &Value) -> &Value {
    let last = spans.as_array().and_then(|spans| spans.last());
    last.map_or(&Value::Null, |span| &span["value"])
}

// The applications of this command have no ports, so only `recorded` observes their nodes.
#[test]
fn recorded_leaders_are_in_the_history() {
    let programs = Programs::new();
    let trellis = programs.command("trellis-command");
    trellis.write("one.toml", "nodes = 1");
    let up = trellis.up(&["one.toml"]);
    await_facts(&trellis, "leader", |it| {
        last(&it["leader"][""])["leader"] == "NODE_1"
    });
    trellis.ok(&["stop", "NODE_1"]);
    await_facts(&trellis, "lost leader", |it| {
        last(&it["leader"][""])["leader"].is_null()
    });
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[test]
fn recorded_heads_are_in_the_history() {
    let programs = Programs::new();
    let trellis = programs.command("trellis-command");
    trellis.write("chain.toml", "app = \"devchain\"\nnodes = 1");
    let up = trellis.up(&["chain.toml"]);
    await_facts(&trellis, "second block", |it| {
        last(&it["chain"]["NODE_1"])["height"].as_u64() >= Some(2)
    });
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[test]
fn the_command_uses_the_backends_and_providers_of_its_root() {
    let programs = Programs::new();
    let trellis = programs.command("trellis-command");
    trellis.write(
        "theirs.toml",
        "[attach]\nprovider = \"signals\"\ncluster = \"none\"",
    );
    let mut up = trellis.command(&["up", "theirs.toml"]);
    let without = Printed::from(up.output().unwrap());
    let with = Printed::from(up.env("WITH_OWN_PARTS", "1").output().unwrap());
    without.assert(1, &["unknown attach provider"]);
    with.assert(
        1,
        &["the backend `own` was chosen", "it was not registered"],
    );
}
