//! A search continues the stored tables of trials.

use serde_json::Value;
use test_support::trellis_command::TrellisCommand;

use super::assert_contains;
use crate::{parse, read, trellis_in};

const SEARCHES: &str = "stored/trials/1/0.1.3";

#[test]
fn a_table_of_seeds_keeps_its_results() {
    assert_kept(
        SEARCHES,
        "seeds",
        &[],
        0,
        &["no failure in 6 runs with 6 faults"],
    );
}

#[test]
fn a_table_of_crash_points_keeps_its_finding_and_its_coverage() {
    let parts = [
        "with the seed 3779875823: a node logs an alarm",
        "8 trials failed",
        "1 finding in 16 trials",
        "8 of 8 points",
    ];
    assert_kept(SEARCHES, "points", &["--crash-points"], 1, &parts);
}

#[test]
fn a_table_of_disk_faults_in_a_cluster_keeps_its_results() {
    assert_kept(
        SEARCHES,
        "cluster",
        &["--crash-points"],
        0,
        &["no failure in 24 trials"],
    );
}

#[test]
fn a_table_of_saved_states_keeps_its_finding_and_its_coverage() {
    let parts = [
        "with the seed 2689480347: a node logs an alarm",
        "1 finding in 3 states",
        "6 of 8 points",
    ];
    assert_kept(
        "stored/trials/1/0.1.4",
        "states",
        &["--crash-points"],
        1,
        &parts,
    );
}

#[test]
fn a_resumed_search_tries_only_new_seeds() {
    let trellis = trellis_in(SEARCHES);
    let stored = entries(&trellis, "seeds");
    let mut search = trellis.start(&["explore", "seeds.feature", "--resume", "seeds"]);
    search.wait_for("seed 5:");
    search.signal("INT");
    let (_, printed) = search.wait();

    let resumed = entries(&trellis, "seeds");
    let added = resumed.strip_prefix(stored.as_slice()).expect(&printed);
    assert!(!added.is_empty(), "{printed}");
    for seed in 1..=4 {
        assert!(
            added.iter().all(|it| it["trial"]["seed"] != seed),
            "{printed}"
        );
    }
}

/// Resumes the table in place, and then merges it into a new one, which rewrites each entry as it was read.
#[track_caller]
fn assert_kept(sample: &str, table: &str, options: &[&str], code: i32, parts: &[&str]) {
    let trellis = trellis_in(sample);
    let stored = Value::from(entries(&trellis, table));
    let feature = format!("{table}.feature");
    for folders in [vec![table], vec!["merged", table]] {
        let mut arguments = vec!["explore", &feature, "--for", "0s"];
        arguments.extend(options);
        arguments.extend(folders.iter().flat_map(|folder| ["--resume", folder]));
        trellis.call(&arguments).assert(code, parts);
        let kept = Value::from(entries(&trellis, folders[0]));
        assert_contains(&kept, &stored, folders[0]);
    }
}

/// Leaves out the header, whose version may rise.
fn entries(trellis: &TrellisCommand, folder: &str) -> Vec<Value> {
    let text = read(&trellis.path(folder).join("trials.ndjson"));
    text.lines().skip(1).map(parse).collect()
}

#[test]
fn a_search_of_the_standard_scenarios_keeps_its_scenarios_and_its_results() {
    let trellis = trellis_in(SEARCHES);
    let parts = [
        "the scenarios that it began with",
        "no failure in 2 scenarios; 2 trials",
    ];
    for folders in ["--resume standard", "--resume merged --resume standard"] {
        let line = format!("explore --app promising --for 0s {folders}");
        let printed = trellis.call(&line.split(' ').collect::<Vec<_>>());
        printed.assert(0, &parts);
    }
}
