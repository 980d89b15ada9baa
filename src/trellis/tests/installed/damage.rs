//! Damaged files: what a node finds at its next start, and when it may refuse that.

use test_support::machine::is_selected;

use super::{assert_steps, with_file};

/// Logs its data at each start, and refuses a file `checked` that has changed.
const STORE: &str = r#"
program = "sh"
args = ["-c", """cd {{ node.data }}; echo found $(ls) $(cat seed log) .
[ "$(cat checked)" = good ] || { echo 'panic: bad checksum'; exit 1; }
printf 12345 >>log; echo up; exec sleep 1000"""]
ready = ["log up"]
init = ["run sh -c 'printf good >$0/checked' {{ node.data }}"]
files = { "{{ node.data }}/seed" = "seed-" }
"#;

const STOPPED: &str = "Given a cluster of 2 nodes\nWhen I stop NODE_1";

#[test]
fn a_node_finds_its_files_cut_deleted_or_new() {
    let steps = format!(
        r#"{STOPPED}
        And I cut 2 bytes off the newest "l*" of NODE_1
        And I start NODE_1
        Then NODE_1 has logged "found checked log seed seed-123 ."
        When I kill NODE_1
        And I delete the newest "seed" of NODE_1
        And I start NODE_1
        Then NODE_1 has logged "found checked log 12312345 ."
        When I kill NODE_1
        And I wipe the data of NODE_1
        And I start NODE_1
        Then NODE_1 logs "found checked seed seed- ." within 10 seconds"#
    );
    assert_steps(
        &with_file(STORE),
        &steps,
        0,
        &["cut log from 5 to 3 bytes", "deleted seed"],
    );
}

#[test]
fn only_a_damaged_node_may_refuse_to_start_and_only_if_the_scenario_allows_it() {
    let trellis = with_file(STORE);
    let allowed = "Given damaged nodes may refuse to start";
    let flip = format!("{STOPPED}\nAnd I flip a bit in \"checked\" of NODE_1\nAnd I start NODE_1");
    assert_steps(
        &trellis,
        &flip,
        1,
        &["of checked", "NODE_1 ended before it was ready"],
    );
    let refused = "NODE_1 refused to start with its damaged data: it ended by itself (exit code 1)";
    assert_steps(
        &trellis,
        &format!("{allowed}\n{flip}\nThen NODE_1 is stopped"),
        0,
        &[
            refused,
            "NODE_1 ended by itself (exit code 1), which a fault allows",
        ],
    );
    let other = "When I run \"rm {{ node.data }}/checked\" on NODE_2\nAnd I restart NODE_2";
    assert_steps(
        &trellis,
        &format!("{allowed}\n{flip}\n{other}"),
        1,
        &["NODE_2 ended before it was ready"],
    );
}

#[test]
fn damage_without_an_effect_fails_or_is_refused() {
    let trellis = with_file(STORE);
    for (steps, code, message) in [
        (
            "I flip a bit in \"*.wal\" of NODE_1\nAnd I start NODE_1",
            1,
            "none of its 3 files matches \"*.wal\"; they include checked, log, seed",
        ),
        (
            "I wipe the data of NODE_2\nAnd I restart NODE_2",
            1,
            "while it is running: it would need a stopped node",
        ),
        (
            "I wipe the data of NODE_1\nAnd I restart NODE_2",
            2,
            "no later step starts this node",
        ),
        (
            "I flip a bit in \"../*\" of NODE_1\nAnd I start NODE_1",
            2,
            "is not a path in the data folder",
        ),
        (
            "I cut 0 bytes off the newest \"*\" of NODE_1\nAnd I start NODE_1",
            2,
            "damages nothing",
        ),
    ] {
        assert_steps(
            &trellis,
            &format!("{STOPPED}\nAnd {steps}"),
            code,
            &[message],
        );
    }
}

#[test]
fn random_faults_go_on_around_a_node_that_has_refused_to_start() {
    if !is_selected() {
        return;
    }
    // Each of its files is checked.
    let trellis = with_file(&STORE.replace("printf 12345 >>log; ", "rm -f seed; "));
    let file = "nodes = 3\nrun_for = '22s'\nseed = 2\n[[workload]]\ntype = 'random_faults'\nfaults = ['damaged_files', 'kills']\n";
    trellis.write("a.toml", &format!("{file}may_refuse_to_start = true"));
    let printed = trellis.call(&["run", "a.toml"]);
    printed.assert(0, &["refused to start with its damaged data"]);
    let events =
        std::fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson")).unwrap();
    let (before, after) = events.split_once("refused to start").unwrap();
    assert!(before.contains("flipped bit") && !after.contains("flipped bit"));
    assert!(after.contains(r#""operation":"kill""#), "{after}");
}
