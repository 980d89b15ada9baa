//! The invariants of ledgers, on devchain with and without its planted bugs.
//!
//! With `TRELLIS_TEST_ROUNDS` set, their schedules are also shrunk, which takes minutes.

use std::fs;

use test_support::{
    machine::{has_namespaces, is_selected},
    trellis_command::TrellisCommand,
};

use super::{histories::copy, number, trellis};

const PAID: &str = r#"Given the cluster uses cryptarchia security parameter 2
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 1           | 500          |
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
    When I send 1 transactions of 100 LGO each from wallet "ALICE" to wallet "ALICE"
    And wallet "ALICE" has all submitted transactions settled in 30 seconds"#;

const FEATURE: &str = "explore/ledger.feature";

/// The files of devchain with this bug, and the scenario of the fixture with this name, as `FILE:LINE`.
fn with_bug(bug: &str, scenario: &str) -> (TrellisCommand, String) {
    let trellis = trellis().without_root();
    trellis.ok(&["init", "devchain"]);
    let file = fs::read_to_string(trellis.path("apps/devchain.toml")).unwrap();
    let env = format!("env = {{ DEVCHAIN_BUG = {bug:?},");
    trellis.write("apps/devchain.toml", &file.replacen("env = {", &env, 1));
    copy(&trellis, FEATURE);
    // The result of `explore` is written beside it.
    let feature = fs::read_to_string(trellis.path(FEATURE)).unwrap();
    trellis.write("ledger.feature", &feature);
    let line = feature.lines().position(|it| it.ends_with(scenario));
    (trellis, format!("ledger.feature:{}", line.unwrap() + 1))
}

#[track_caller]
fn assert_found_and_shrunk(bug: &str, scenario: &str, expected: &str) {
    let (trellis, scenario) = with_bug(bug, scenario);
    let shrinks = number("TRELLIS_TEST_ROUNDS").is_some();
    let budget = if shrinks { "5m" } else { "0s" };
    let line = format!("explore {scenario} --seed 2 -j 1 --confirm 1 --shrink-for {budget}");
    let found = trellis.call(&line.split(' ').collect::<Vec<_>>());
    found.assert(1, &[expected]);
    if !shrinks {
        return;
    }
    println!("{}", found.out);
    let shrunk = fs::read_to_string(trellis.path("ledger-shrunk.feature")).unwrap();
    let faults = shrunk.matches("I kill").count() + shrunk.matches("I isolate").count();
    assert!((1..=3).contains(&faults), "{shrunk}");
}

#[test]
fn an_input_that_is_spent_again_after_a_reorg_is_found() {
    if is_selected() && has_namespaces() {
        assert_found_and_shrunk(
            "respends-after-reorg",
            "Partitions",
            "an input was spent twice",
        );
    }
}

#[test]
fn final_blocks_that_are_forgotten_at_a_restart_are_found() {
    if is_selected() {
        assert_found_and_shrunk("forgets-final", "Kills", "a final transaction is missing");
    }
}

#[test]
fn a_lost_final_transaction_fails_a_scenario_that_claims_nothing_about_it() {
    if !is_selected() {
        return;
    }
    for (bug, code, expected) in [
        ("", 0, "1 passed"),
        ("forgets-final", 1, "a final transaction is missing"),
    ] {
        let (trellis, _) = with_bug(bug, "Kills");
        // Slow blocks, so that few more are final before the restart.
        let slow = "Given I have deployment config override \"block_time_ms\" as \"600\"";
        super::assert_steps(
            &trellis,
            &format!("{slow}\n{PAID}\nAnd I restart NODE_1"),
            code,
            &[expected],
        );
    }
}

#[test]
fn a_lost_final_transaction_includes_those_of_a_node_with_another_genesis() {
    if !is_selected() {
        return;
    }
    let file = include_str!("../../../systems/apps/devchain.toml")
        .replace(
            "[kinds]",
            "[kinds]\nreset = { values = { network = '-reset' } }",
        )
        .replace("[values]", "[values]\nnetwork = ''")
        .replace(
            "chain_id: \"{{ cluster }}",
            "chain_id: \"{{ cluster }}{{ values.network }}",
        )
        .replace(
            "{{ node.data }}",
            "{{ node.data }}/chain{{ values.network }}",
        );
    let reset = r#"And I restart NODE_1 as "reset""#;
    let wiped = format!("And I stop NODE_1\nAnd I wipe the data of NODE_1\n{reset}");
    let lost = [
        "a final transaction is missing",
        "is not that of the observed chain",
        "kind: violation",
    ];
    for (steps, code, expected) in [
        ("And I restart NODE_1", 0, &["1 passed"][..]),
        (&wiped, 0, &["1 passed"]),
        (reset, 1, &lost),
    ] {
        let trellis = super::with_file(&file);
        super::assert_steps(&trellis, &format!("{PAID}\n{steps}"), code, expected);
    }
}

#[test]
fn a_node_that_catches_up_for_longer_than_the_last_check_waits_has_lost_nothing() {
    if !is_selected() || !has_namespaces() {
        return;
    }
    // NODE_1 serves one block a second, so NODE_2 needs about 40 seconds after the last step.
    let steps = r#"Given the cluster uses cryptarchia security parameter 2
        And I have deployment config override "block_time_ms" as "100"
        And I have user config override "serve_blocks_max" as "1"
        And I have user config override "serve_after_ms" as "1000"
        And NODE_2 has user config override "leads" as "false"
        And the genesis block has the following wallet resources:
          | account_index | token_count | token_amount |
          | 1             | 1           | 500          |
          | 2             | 1           | 500          |
        And I start nodes with wallet resources:
          | node_name | account_index | wallet_name | connected_to |
          | NODE_2    | 2             | BOB         |              |
          | NODE_1    | 1             | ALICE       | NODE_2       |
        And NODE_2 is online in 60 seconds
        When I isolate NODE_2
        And node "NODE_1" is at height 45 in 60 seconds
        And I send 1 transactions of 100 LGO each from wallet "ALICE" to wallet "ALICE"
        And 1 more transaction is final within 30 seconds
        And I heal the network
        Then node "NODE_2" is at height 8 in 60 seconds
        And NODE_2 has at least 1 peers within 30 seconds"#;
    let (trellis, _) = with_bug("", "Kills");
    let waited = "waiting for every node to have every final transaction";
    super::assert_steps(&trellis, steps, 0, &[waited]);
}

#[test]
fn a_scenario_file_has_conflicting_spends_and_checks_final_transactions() {
    let trellis = trellis();
    let file = "app = 'devchain'\nnodes = 2\nrun_for = '4s'
        [[workload]]\ntype = 'transfers'\nper_second = 2\nconflicts = true
        [[expect]]\ntype = 'final_transactions'\nwithin = '60s'
        [[expect]]\ntype = 'all_submitted'\nsettled_within = '60s'";
    trellis.write("a.toml", file);
    let printed = trellis.call(&["run", "a.toml", "-v"]);
    printed.assert(0, &["passed: every node has every final transaction"]);
    let events = fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson")).unwrap();
    assert!(events.contains("conflicting spends of WALLET_2: "));
}

#[test]
fn blocks_from_before_a_partition_do_not_pass_the_claim_during_it() {
    if !has_namespaces() {
        return;
    }
    let (trellis, scenario) = with_bug("", "Partitions");
    let feature = fs::read_to_string(trellis.path("ledger.feature")).unwrap();
    let steps = "And 1 more transaction is final within 60 seconds
        When I isolate NODE_2
        Then every node has every final transaction within 3 seconds";
    let feature = feature.replace("When I inject random partitions for 20 seconds", steps);
    trellis.write("ledger.feature", &feature);
    let printed = trellis.call(&["test", &scenario]);
    printed.assert(
        1,
        &[
            "at Then every node has every final",
            "from after the last fault",
        ],
    );
}
