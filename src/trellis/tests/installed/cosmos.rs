//! Real validators of a Cosmos SDK chain, from the files of `trellis init cosmos`.

use std::{fs, thread, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use test_support::{
    machine::{has, has_namespaces},
    trellis_command::{Printed, TrellisCommand},
};

use crate::{assert_steps, trellis};

const VALIDATORS: [&str; 4] = ["NODE_1", "NODE_2", "NODE_3", "NODE_4"];

/// The project, and the turn of its test, since one network keeps two cores busy.
fn project() -> Option<(TrellisCommand, MutexGuard<'static, ()>)> {
    static TURN: Mutex<()> = Mutex::new(());
    // Its `version` would write a configuration into the home folder, which all tests share.
    if !has(&["injectived", "--help"], "pip install injective-core") || !has_namespaces() {
        return None;
    }
    let trellis = trellis().in_awkward_folder();
    trellis.ok(&["init", "cosmos"]);
    Some((trellis, TURN.lock()))
}

#[test]
fn the_first_features_pass() {
    let Some((trellis, _turn)) = project() else {
        return;
    };
    trellis
        .call(&["test"])
        .assert(0, &["6 passed, 0 failed, 0 skipped"]);
    trellis.assert_clean();
}

#[test]
fn each_transfer_arrives_once_through_a_relayer() {
    if !has(&["hermes", "version"], ".ci/install FOLDER servers relayer") {
        return;
    }
    let Some((trellis, _turn)) = project() else {
        return;
    };
    trellis
        .call(&["test", "ibc", "--apps", "ibc"])
        .assert(0, &["3 passed, 0 failed, 0 skipped"]);
    trellis.assert_clean();
}

#[test]
fn the_files_of_the_relayer_follow_the_name_and_leave_the_default_application() {
    let trellis = trellis();
    trellis.ok(&["init", "cosmos", "--name", "mine"]);
    // The check only looks for the programs.
    for (path, program) in [
        ("apps/mine.toml", "\"injectived\""),
        ("ibc/mine-relayer.toml", "\"hermes\""),
    ] {
        let file = fs::read_to_string(trellis.path(path)).unwrap();
        trellis.write(path, &file.replace(program, "\"sh\""));
    }
    trellis.write(
        "my.feature",
        "Feature: F\nScenario: S\nGiven a cluster of 1 node\nWhen I send transfer to NODE_1",
    );
    trellis.ok(&["test", "my.feature", "--dry-run"]);
    if has_namespaces() {
        trellis
            .call(&["test", "ibc", "--apps", "ibc", "--dry-run"])
            .assert(0, &["checked 3 scenarios"]);
    }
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
    let steps = "Given a cluster of 4 nodes
        And all nodes share the same LIB at or above height 2 in 60 seconds
        And I keep sending transfer 1 times a second, and record /txhash of each answer as a transaction
        And 4 more transactions are final within 60 seconds
        When I inject random kills, partitions and power losses for 60 seconds
        Then 4 more transactions are final within 2 minutes
        And every node has every final transaction within 2 minutes";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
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

/// The options of a sync check of `local` against the other validators of the cluster.
fn sync_check_of(trellis: &TrellisCommand, local: &str) -> Vec<String> {
    let url = |name: &str| {
        let node = trellis.node("cosmos", name);
        node["endpoints"]["http"].as_str().unwrap().to_owned()
    };
    let others = VALIDATORS.into_iter().filter(|it| *it != local).map(url);
    let options = [
        "sync-check",
        "--app",
        "cosmos",
        "--local",
        &url(local),
        "--public",
    ];
    options
        .map(str::to_owned)
        .into_iter()
        .chain(others)
        .collect()
}

fn with<'a>(options: &'a [String], more: &[&'a str]) -> Vec<&'a str> {
    let options = options.iter().map(String::as_str);
    options.chain(more.iter().copied()).collect()
}

#[test]
fn a_node_that_was_cut_off_and_a_network_that_has_halted_seconds_ago_fail_the_sync_check() {
    let Some((trellis, _turn)) = project() else {
        return;
    };
    let _up = trellis.up(&["cosmos", "--nodes", "4", "--network-faults"]);
    let check = sync_check_of(&trellis, "NODE_4");
    trellis.ok(&with(&check, &[]));
    let fails_after_cutting = |node, code, part| {
        trellis.ok(&["network", "isolate", node]);
        thread::sleep(Duration::from_secs(15));
        let printed = trellis.call(&with(&check, &["--within", "15s"]));
        printed.assert(code, &[part]);
    };
    fails_after_cutting("NODE_4", 1, "blocks behind");
    trellis.ok(&["network", "heal"]);
    trellis.ok(&with(&check, &[]));
    // Two of four validators cannot make a block, and all keep the last one.
    trellis.ok(&["network", "isolate", "NODE_1"]);
    fails_after_cutting("NODE_2", 3, "the next block is overdue");
}

#[test]
fn a_validator_stays_synced_for_five_minutes_while_the_others_restart_in_turn() {
    let Some((trellis, _turn)) = project() else {
        return;
    };
    let _up = trellis.up(&["cosmos", "--nodes", "4"]);
    let check = sync_check_of(&trellis, "NODE_4");
    trellis.ok(&with(&check, &[]));
    let mut claim = trellis.start(&with(&check, &["--for", "5m", "--json"]));
    let mut pass_seconds = |count| (0..count).for_each(|_| claim.wait_for(r#""look""#));
    for node in &VALIDATORS[..3] {
        pass_seconds(20);
        trellis.ok(&["restart", node]);
        pass_seconds(75);
    }
    let (code, printed) = claim.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("stayed synced for 5m"), "{printed}");
}
