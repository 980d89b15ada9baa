//! Snapshots in a second cluster and in a later run.

use std::{fs, os::unix::fs::PermissionsExt as _};

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, assert_steps, texts_below, trellis, with_file};

const DEVCHAIN: &str = "Given the application is \"devchain\"";
const CLUSTER: &str = "Given I have a cluster with capacity of 1 nodes";
/// Later nodes make no blocks, so they can have a height only from a snapshot.
const NO_BLOCKS: &str = "Given I have user config override \"leads\" as \"false\"";

fn taking(label: &str) -> String {
    format!(
        "{CLUSTER}\nWhen I start NODE_1\nThen NODE_1 is at height 3 in 60 seconds
        When I will create a snapshot \"{label}\" of all nodes when stopping\nAnd I stop all nodes"
    )
}

fn from(label: &str) -> String {
    format!("Given I will initialize started nodes from snapshot \"{label}\" source NODE_1")
}

#[track_caller]
fn assert_stored(trellis: &TrellisCommand, steps: &str, code: i32, parts: &[&str]) {
    trellis.write("my.feature", &format!("Feature: F\nScenario: S\n{steps}\n"));
    let printed = trellis.call(&["test", "my.feature", "--snapshots", "saved"]);
    printed.assert(code, parts);
}

#[test]
fn a_second_cluster_continues_the_chain_and_its_balances() {
    let start = "When I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    | 1             | A           |              |
        | NODE_2    | 2             | B           | NODE_1       |";
    let pay = r#"When I send 1 transactions of 100 LGO each from wallet "A" to wallet "B""#;
    let steps = format!(
        r#"{DEVCHAIN}
        And the genesis block has the following wallet resources:
        | account_index | token_count | token_amount |
        | 1             | 2           | 1000         |
        And I have deployment config override "block_time_ms" as "100"
        {CLUSTER}
        {start}
        {pay}
        Then wallet "A" has all submitted transactions settled in 60 seconds
        When I create a snapshot "s" of all nodes
        And I stop all nodes
        {}
        {CLUSTER}
        {start}
        {pay}
        Then wallet "B" has exactly 2 outputs in 60 seconds
        When I start peer NODE_3 connected to NODE_1"#,
        from("s")
    );
    let trellis = trellis();
    assert_steps(&trellis, &steps, 0, &["the cluster continues chain"]);
    trellis.assert_clean();
}

#[test]
fn a_node_that_starts_from_nothing_fails_the_step() {
    let trellis = trellis();
    let elsewhere = trellis.path("elsewhere");
    fs::create_dir(&elsewhere).unwrap();
    let ignore = format!(
        "user config override \"data_dir\" as \"{}\"",
        elsewhere.display()
    );
    let taken = format!("{DEVCHAIN}\n{}\n{NO_BLOCKS}", taking("s"));
    for start in [
        format!(
            "{}\n{CLUSTER}\nAnd I have {ignore}\nWhen I start NODE_1",
            from("s")
        ),
        format!(
            "When I restore NODE_1 from snapshot \"s\" of NODE_1\nAnd I restart NODE_1 with {ignore}"
        ),
    ] {
        let parts = ["NODE_1 did not start from snapshot \"s\" of NODE_1: it lacks block"];
        assert_steps(&trellis, &format!("{taken}\n{start}"), 1, &parts);
    }
}

#[test]
fn a_later_run_starts_from_the_folder_unless_the_snapshot_is_unusable() {
    let trellis = trellis().without_root();
    let steps = format!("{DEVCHAIN}\n{}\n{}", taking("../one"), taking("two"));
    assert_stored(
        &trellis,
        &steps,
        0,
        &["stored snapshot \"two\" of NODE_1 in saved"],
    );
    let file = trellis.path("saved/%2E%2E%2Fone.NODE_1.snapshot");
    let mode = |path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(
        (mode(trellis.path("saved")), mode(file.clone())),
        (0o700, 0o600)
    );

    let using = |label| {
        format!(
            "{DEVCHAIN}\n{NO_BLOCKS}\n{}\n{CLUSTER}
            When I start NODE_7\nThen NODE_7 is at height 3 in 5 seconds",
            from(label)
        )
    };
    let one = using("../one");
    assert_stored(&trellis, &one, 0, &[]);
    assert_steps(&trellis, &one, 2, &["no earlier step takes", "--snapshots"]);
    assert_stored(
        &trellis,
        &using("twoo"),
        2,
        &["there is no", "two.NODE_1.snapshot"],
    );
    let other_app = one.replace(DEVCHAIN, "Given the application is \"openraft-kv\"");
    assert_stored(
        &trellis,
        &other_app,
        2,
        &["data of the application \"devchain\""],
    );

    let second = format!("{}\nWhen I start NODE_8", from("two"));
    let other_chain = ["belongs to another chain than this cluster"];
    assert_stored(&trellis, &format!("{one}\n{second}"), 2, &other_chain);
    let fresh = format!("{DEVCHAIN}\nAnd a cluster of 1 node\n{second}");
    assert_stored(&trellis, &fresh, 1, &other_chain);

    let whole = fs::read(&file).unwrap();
    fs::write(&file, &whole[..whole.len() / 2]).unwrap();
    assert_stored(&trellis, &one, 2, &["is damaged", "create it again"]);
    fs::write(&file, "trellis-snapshot 2\n").unwrap();
    assert_stored(&trellis, &one, 2, &["format version 2", "upgrade Trellis"]);
    trellis.assert_clean();
}

#[test]
fn a_stored_snapshot_has_the_outputs_of_init_and_no_second_setup() {
    let file = r#"
        init = [
            { name = "id", command = "run echo id-{{ node.name }}" },
            { name = "key", secret = true, command = "run sh -c 'echo hush$((1000+234))'" },
        ]
        setup = ["run sh -c 'echo once >>$0/runs' {{ node.data }}"]
        watch.runs = "run cat {{ node.data }}/runs"
        watch.id = "run echo {{ node.init.id }}"
        watch.key = "run cat {{ node.files }}/key"
    "#;
    let devchain = trellis::systems::Starter::find("devchain").unwrap().file;
    let devchain = devchain.replace("[files]\n", "[files]\nkey = '{{ node.init.key }}'\n");
    let trellis = with_file(&format!("{file}\n{devchain}"));
    let take = "Given a cluster of 1 node\nWhen I create a snapshot \"s\" of NODE_1";
    assert_stored(&trellis, take, 0, &[]);
    let steps = "When I start OTHER\nThen OTHER has runs = once\nAnd OTHER has id = \"id-NODE_1\"
        And OTHER has key = wrong";
    let steps = format!("{}\n{steps}", from("s"));
    assert_stored(&trellis, &steps, 1, &["OTHER has key = wrong"]);
    assert!(!texts_below(&trellis.path("target")).contains("hush1234"));
}

#[test]
fn a_folder_that_cannot_be_written_fails_the_step() {
    let trellis = with_file(SLEEPER);
    trellis.write("saved", "a file");
    let take = "Given a cluster of 1 node\nWhen I create a snapshot \"s\" of NODE_1";
    assert_stored(
        &trellis,
        take,
        1,
        &["cannot store snapshot \"s\" of NODE_1 in saved"],
    );
}
