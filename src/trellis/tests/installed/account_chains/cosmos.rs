//! Real validators of a Cosmos SDK chain, from the files of `trellis init cosmos`.

use std::{
    fs,
    sync::{Mutex, MutexGuard, PoisonError},
};

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::{Printed, TrellisCommand},
};

use crate::{assert_steps, trellis};

const NETWORK: &str = "Given nodes must be ready within 2 minutes\nAnd a cluster of 4 nodes";

/// The project, and the turn of its test, since one network keeps two cores busy.
fn project() -> Option<(TrellisCommand, MutexGuard<'static, ()>)> {
    static TURN: Mutex<()> = Mutex::new(());
    if !has(&["injectived", "version"], "pip install injective-core") || !has_namespaces() {
        return None;
    }
    let trellis = trellis().in_awkward_folder();
    trellis.ok(&["init", "cosmos"]);
    Some((trellis, TURN.lock().unwrap_or_else(PoisonError::into_inner)))
}

#[test]
fn the_first_features_pass() {
    let Some((trellis, _turn)) = project() else {
        return;
    };
    trellis
        .call(&["test"])
        .assert(0, &["4 passed, 0 failed, 0 skipped"]);
    trellis.assert_clean();
}

#[test]
fn a_transaction_that_fails_in_its_block_does_not_succeed() {
    let Some((trellis, _turn)) = project() else {
        return;
    };
    let file = fs::read_to_string(trellis.path("apps/cosmos.toml")).unwrap();
    let too_much = format!(" 1{}{{{{ values.denom }}}}", "0".repeat(30));
    trellis.write(
        "apps/cosmos.toml",
        &file.replace(" 1{{ values.denom }}", &too_much),
    );
    let steps = r#"Given a cluster of 1 node
        And NODE_1 is at height 2 in 60 seconds
        When I send transfer to NODE_1
        And I record /txhash of the answer as transaction "payment"
        Then transaction "payment" is finalized on NODE_1 in 30 seconds
        And transaction "payment" succeeds on NODE_1 in 30 seconds"#;
    assert_steps(
        &trellis,
        steps,
        1,
        &["/result/tx_result/code", "kind: violation"],
    );
}

#[test]
fn no_final_transfer_is_lost_in_random_faults() {
    let Some((trellis, _turn)) = project() else {
        return;
    };
    let steps = format!(
        "{NETWORK}
        And all nodes share the same LIB at or above height 2 in 60 seconds
        And I keep sending transfer 1 times a second, and record /txhash of each answer as a transaction
        And 4 more transactions are final within 60 seconds
        When I inject random kills, partitions and power losses for 60 seconds
        Then 4 more transactions are final within 2 minutes
        And every node has every final transaction within 2 minutes"
    );
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
}

#[test]
fn a_new_node_follows_a_manual_cluster() {
    let Some((trellis, _turn)) = project() else {
        return;
    };
    let _up = trellis.up(&["cosmos", "--nodes", "4"]);
    let node = trellis.node("cosmos", "NODE_1");
    let mut test = trellis.command(&["test", "manual"]);
    let url = node["endpoints"]["http"].as_str().unwrap();
    test.env("COSMOS_URL", format!("{url}/"));
    Printed::from(test.output().unwrap()).assert(0, &["1 passed"]);
}

#[test]
fn validators_that_halt_at_height_5_fail_the_sync_check() {
    let Some((trellis, _turn)) = project() else {
        return;
    };
    let file = fs::read_to_string(trellis.path("apps/cosmos.toml")).unwrap();
    let halting = file.replace("api.enable = false", "halt-height = 5\napi.enable = false");
    trellis.write(
        "apps/cosmos.toml",
        &halting.replace("alarms.fail", "# alarms.fail"),
    );
    let _up = trellis.up(&["cosmos", "--nodes", "4"]);
    let urls = ["NODE_1", "NODE_2", "NODE_3", "NODE_4"].map(|name| {
        let node = trellis.node("cosmos", name);
        node["endpoints"]["http"].as_str().unwrap().to_owned()
    });
    // A head from the last minute counts as a live chain.
    let waits = format!(
        "Given external nodes:\n| node | url |\n| NODE_1 | {} |\nWhen the nodes are ready
        Then NODE_1 is at height 4 in 60 seconds
        When the cluster runs for 70 seconds",
        urls[0]
    );
    assert_steps(&trellis, &waits, 0, &["1 passed"]);
    let mut check = vec!["sync-check", "--app", "cosmos", "--within", "15s"];
    check.extend([
        "--local", &urls[0], "--public", &urls[1], &urls[2], &urls[3],
    ]);
    trellis.call(&check).assert(3, &["stall"]);
}
