//! Transactions that a command or a request has sent, named by their ids.

use super::*;

/// Anvil signs for its own accounts.
const STARTED: &str = r#"Given the application is "ethereum"
    And a cluster of 1 node
    When I send rpc eth_accounts to NODE_1
    And I record /0 of the answer as "me""#;
const PAYMENT: &str = r#"[{"from": "{{ me }}", "to": "{{ me }}", "value": "0x1"}]"#;

#[test]
fn a_transaction_that_a_command_sent_is_pending_then_included_and_then_final() {
    if !has_anvil() || !has(&["curl", "--version"], "apt-get install curl") {
        return;
    }
    let steps = format!(
        r#"{STARTED}
        And I send rpc evm_setAutomine [false] to NODE_1
        And I run "curl -s --noproxy * --json @- http://{{{{ node.http.address }}}}" on NODE_1:
          """
          {{"jsonrpc": "2.0", "id": 1, "method": "eth_sendTransaction", "params": {PAYMENT}}}
          """
        And I record /result of the answer as transaction "paid"
        Then transaction "paid" is not included in 1 second
        When I mine 1 blocks on NODE_1
        Then transaction "paid" is included on NODE_1 in 30 seconds"#
    );
    let is_final = "transaction \"paid\" is finalized on NODE_1 in 3 seconds";
    assert_steps(
        &trellis(),
        &format!("{steps}\nWhen I mine 4 blocks on NODE_1\nThen {is_final}"),
        0,
        &[],
    );
    assert_steps(
        &trellis(),
        &format!("{steps}\nAnd {is_final}"),
        1,
        &["on NODE_1: in block", "kind: violation"],
    );
}

#[test]
fn only_the_mempool_shows_that_a_transaction_without_a_block_exists() {
    if !has_anvil() {
        return;
    }
    let steps = format!(
        r#"{STARTED}
        And I send rpc evm_setAutomine [false] to NODE_1
        And I send rpc eth_sendTransaction {PAYMENT} to NODE_1
        And I record / of the answer as transaction "paid"
        Then transaction "paid" is not included in 1 second"#
    );
    let trellis = trellis();
    assert_steps(&trellis, &steps, 1, &["`mempool`", "kind: inconclusive"]);
    trellis.ok(&["init", "ethereum"]);
    let file = fs::read_to_string(trellis.path("apps/ethereum.toml")).unwrap();
    trellis.write(
        "apps/ethereum.toml",
        &file.replace("# mempool =", "mempool ="),
    );
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
}

#[test]
fn the_example_of_the_manual_passes() {
    if !has_anvil() {
        return;
    }
    let page = fs::read_to_string("../../docs/src/how-to/chains.md").unwrap();
    let (_, steps) = page
        .split_once("Scenario: A payment becomes final")
        .unwrap();
    assert_steps(
        &trellis(),
        steps.split("```").next().unwrap(),
        0,
        &["1 passed"],
    );
}

#[test]
fn a_transaction_is_found_long_after_its_block_and_lost_by_a_rollback() {
    if !has_anvil() {
        return;
    }
    let sent = format!("{STARTED}\nAnd I send rpc eth_sendTransaction {PAYMENT} to NODE_1");
    let named = "And I record / of the answer as transaction \"paid\"";
    let included = "Then transaction \"paid\" is included on NODE_1 in 30 seconds";
    let absent = "Then transaction \"paid\" is not included in 1 second";
    let late = format!("{sent}\nAnd I mine 300 blocks on NODE_1\n{named}\n{included}\n{absent}");
    assert_steps(&trellis(), &late, 1, &["did not last", "kind: violation"]);
    let undone = format!(
        "{sent}\n{named}\n{included}\nWhen I send rpc anvil_rollback [1] to NODE_1\n{absent}"
    );
    assert_steps(&trellis(), &undone, 0, &[]);
}

#[test]
fn a_transaction_that_reverts_is_included_and_does_not_succeed() {
    if !has_anvil() {
        return;
    }
    // The code of this contract is the invalid instruction.
    let reverts = r#"[{"from": "{{ me }}", "data": "0xfe", "gas": "0x20000"}]"#;
    for (call, code, part) in [(PAYMENT, 0, "1 passed"), (reverts, 1, "/status")] {
        let steps = format!(
            r#"{STARTED}
            And I send rpc eth_sendTransaction {call} to NODE_1
            And I record / of the answer as transaction "the call"
            And I record `"0x" + "1" * 64` of the answer as "transaction"
            Then transaction "the call" is included on NODE_1 in 30 seconds
            And transaction "the call" succeeds on NODE_1 in 30 seconds"#
        );
        assert_steps(&trellis(), &steps, code, &[part]);
    }
}

#[test]
fn load_names_its_transactions() {
    if !has_anvil() {
        return;
    }
    let steps = format!(
        "{STARTED}
        And I keep sending rpc eth_sendTransaction {PAYMENT} 10 times a second, and record / of each answer as a transaction
        Then 5 more transactions are final within 60 seconds
        And every node has every final transaction within 60 seconds"
    );
    assert_steps(&trellis(), &steps, 0, &["1 passed"]);
}
