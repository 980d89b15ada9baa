//! A stored seed gives the same faults, and a shrunk feature shows the same failure.

use std::{
    fs,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use test_support::machine::has_namespaces;

use crate::{read, trellis_in};

#[test]
fn a_seed_gives_the_same_kills_pauses_and_restarts() {
    assert_schedule("0.1.0", "processes", "7");
}

#[test]
fn seeds_give_the_same_faults_of_all_kinds() {
    if has_namespaces() {
        assert_schedule("0.1.0", "leaders", "1");
        assert_schedule("0.1.0", "halves", "18446744073709551615");
    }
}

#[test]
fn seeds_give_the_same_declared_faults_member_changes_and_damage() {
    assert_schedule("0.1.1", "declared", "2");
    assert_schedule("0.1.1", "members", "3");
}

#[test]
fn a_seed_gives_the_same_delays_and_cuts() {
    if has_namespaces() {
        assert_schedule("0.1.1", "links", "4");
    }
}

#[test]
fn a_seed_gives_the_same_faults_of_disks_and_clocks() {
    assert_schedule("0.1.1", "disks", "5");
}

#[test]
fn a_seed_gives_the_same_torn_writes_reordered_writes_and_sync_errors() {
    assert_schedule("0.1.2", "writes", "6");
}

#[test]
fn seeds_give_the_same_faults_of_dependencies() {
    assert_schedule("0.1.3", "including", "8");
    assert_schedule("0.1.3", "only", "9");
}

#[test]
fn a_shrunk_feature_shows_its_failure() {
    let trellis = trellis_in("stored/fault-schedule/1/0.1.0");
    let printed = trellis.call(&["test", "explore-shrunk.feature"]);
    printed.assert(1, &["0 passed, 1 failed", "found a stale lock"]);
}

/// The schedule is written before its first fault, so the run is interrupted then.
fn assert_schedule(release: &str, feature: &str, seed: &str) {
    let trellis = trellis_in(&format!("stored/fault-schedule/1/{release}"));
    let file = format!("{feature}.feature");
    let run = trellis.start(&["test", &file, "--seed", seed, "--out", "out"]);
    let deadline = Instant::now() + Duration::from_mins(1);
    let mut schedule = String::new();
    while schedule.is_empty() && Instant::now() < deadline {
        thread::sleep(Duration::from_millis(20));
        schedule.extend(find(&trellis.path("out"), "faults-1.txt").map(|it| read(&it)));
    }
    run.signal("INT");
    let (_, printed) = run.wait();
    let stored = read(&trellis.path(&format!("{feature}-{seed}.txt")));
    assert_eq!(schedule, stored, "{printed}");
}

/// The first file of this name below `folder`, which may be changing.
fn find(folder: &Path, name: &str) -> Option<PathBuf> {
    let mut paths = fs::read_dir(folder).ok()?.flatten().map(|it| it.path());
    paths.find_map(|path| {
        if path.ends_with(name) {
            Some(path)
        } else {
            find(&path, name)
        }
    })
}
