//! Steps that use an SDK work together with the shipped steps, and the check sees what they expand to.

use std::{fs, process::Command};

const ONE_ZONE: &str = "Feature: F
    Scenario: S
    Given I start nodes with zones:
      | zone  | node   | account | wallet | peers |
      | chess | NODE_1 | 1       | ALICE  |       |";

#[track_caller]
fn assert_feature(feature: &str, code: i32, parts: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("a.feature"), feature).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_team-trellis"))
        .args(["test", "a.feature", "--app", "devchain", "--state", "state"])
        .current_dir(&folder)
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    for part in parts {
        assert!(printed.contains(part), "{part}: {printed}");
    }
}

#[test]
fn the_sdk_and_the_shipped_steps_share_nodes_wallets_and_transactions() {
    assert_feature(include_str!("../../zones.feature"), 0, &["1 passed"]);
}

#[test]
fn the_check_knows_the_nodes_wallets_and_transactions_of_a_composite_step() {
    let steps = r#"
        Then transaction "chess" is included on NODE_2 in 5 seconds
        And transaction "poker" is included on NODE_1 in 5 seconds
        When zone "chess" relays 1 LGO from "ALICE" to "CAROL" as "prize""#;
    let problems = [
        "known nodes: NODE_1",
        "known: chess",
        "known wallets: ALICE",
        "src/zones.rs:",
    ];
    assert_feature(&format!("{ONE_ZONE}{steps}\n"), 2, &problems);
    assert_feature(
        &ONE_ZONE.replace("| peers", "| pears"),
        2,
        &["cannot read its table"],
    );
}

#[test]
fn reserved_coins_are_encumbered() {
    let without_blocks = "Given I have user config override \"leads\" as \"false\"\nAnd";
    let steps = r#"
        When zone "chess" publishes "e4"
        Then wallet "ALICE" has exactly 2 encumbered outputs in 30 seconds"#;
    assert_feature(
        &(ONE_ZONE.replace("Given", without_blocks) + steps),
        0,
        &["1 passed"],
    );
}

#[test]
fn a_message_that_no_block_has_is_a_violation() {
    let steps = r#"
        Then NODE_1 has the message "open" of zone "chess" within 60 seconds
        And NODE_1 has the message "e5" of zone "chess" within 3 seconds"#;
    assert_feature(
        &format!("{ONE_ZONE}{steps}\n"),
        1,
        &["to have the message \"e5\"", "kind: violation"],
    );
}

#[test]
fn a_wait_for_a_balance_does_not_give_up_while_a_background_task_may_pay() {
    let steps = r#"
        When zone "chess" publishes a heartbeat every 4 seconds
        Then wallet "ALICE" has 2980 or less LGO in 60 seconds"#;
    assert_feature(&format!("{ONE_ZONE}{steps}\n"), 0, &["1 passed"]);
}
