//! The cluster folders in a state folder.

use std::fs;

use test_support::trellis_command::TrellisCommand;
use trellis_bootstrap::RunLedger;

use super::{ledgers::assert_lists_stored_leftovers, subfolders};
use crate::{TRELLIS, contents, read, trellis_in};

/// No cleanup runs, because the test does not own what the ledger names.
#[test]
fn a_killed_cluster_is_listed_with_its_leftovers() {
    for folder in subfolders("stored/cluster-registry/1") {
        let trellis = trellis_in(&folder);
        let before = contents(&trellis.state());
        assert_eq!(trellis.ok(&["status"]), read(&trellis.path("status.txt")));
        assert_lists_stored_leftovers(&trellis);
        assert_eq!(contents(&trellis.state()), before);
    }
}

#[test]
fn up_keeps_every_file_of_the_first_registry() {
    let trellis = trellis_in("stored/cluster-registry/first");
    let killed = "the supervisor of up-demo-1-2 was killed";
    trellis.call(&["status"]).assert(0, &[killed]);
    assert_lists_stored_leftovers(&trellis);

    // The test does not own what the ledger names.
    fs::remove_dir_all(trellis.path("state/runs")).unwrap();
    let before = contents(&trellis.path("state/clusters"));
    assert_up_keeps(&trellis, &[]);
    assert_eq!(contents(&trellis.path("state/clusters")), before);
}

/// Starts and ends a cluster, which removes the leftovers in the state folder.
fn assert_up_keeps(trellis: &TrellisCommand, files: &[&str]) {
    let in_state = |file| format!("state/clusters/{file}");
    for file in files {
        trellis.write(&in_state(file), "content");
    }
    trellis.write("state/clusters/up-failed-1-1/logs/NODE_1.log", "");
    trellis.write("new.toml", "nodes = 1");
    let up = trellis.up(&["new.toml"]);
    trellis.ok(&["down", "--cluster", "new"]);
    assert_eq!(up.wait().0, Some(0));
    for file in files {
        assert_eq!(read(&trellis.path(&in_state(file))), "content");
    }
    assert!(!trellis.path("state/clusters/up-failed-1-1").exists());
}

#[test]
fn up_ignores_files_among_the_cluster_folders() {
    assert_up_keeps(&TrellisCommand::new(TRELLIS), &[".gate", "up-file-1-1"]);
}

#[test]
fn up_keeps_the_node_data_of_a_running_cluster() {
    let trellis = TrellisCommand::new(TRELLIS);
    let _live = RunLedger::open(&trellis.state(), "up-demo-5-6".parse().unwrap()).unwrap();
    assert_up_keeps(
        &trellis,
        &[
            "demo/lock",
            "demo/up-demo-5-6/NODE_1/data/log",
            "up-to-no-good/notes",
        ],
    );
}

#[test]
fn up_keeps_clusters_whose_names_look_like_runs() {
    let files = [
        "up-a-1-2/lock",
        "up-b-1-2/kept/NODE_1.log",
        "up-c-1-2/up-up-c-1-2-5-6/NODE_1/data/log",
    ];
    assert_up_keeps(&TrellisCommand::new(TRELLIS), &files);
}
