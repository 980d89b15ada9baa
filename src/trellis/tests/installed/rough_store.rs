//! The verdicts on `fixtures/rough-store`: it passes under random faults, and each of its planted bugs is found.
//!
//! The seeds count up from `TRELLIS_TEST_SEED`.

use std::{fs, path::Path, thread};

use test_support::{
    machine::{has, has_namespaces, is_selected},
    trellis_command::{Printed, TrellisCommand},
};

use super::{
    number,
    search::{Miss, assert_found, refuted},
    trellis,
};

/// Its schedule is short, and restarts only some of the nodes.
const FIRST_SEED: usize = 9;
/// Its first fault isolates the leader for 4.6 seconds; an election takes 2 to 3. No other one deposes a leader.
const DEPOSING_SEED: &str = "32";
const CORRECT: &str = "none";
/// Each bug, and the failures that count as finding it: all parts of one of these lists.
const BUGS: &[(&str, &[&[&str]])] = &[
    (
        "no-recovery",
        &[
            &["too little evidence"],
            &["cannot read from"],
            &["cannot be read"],
            &["to read all keys from a leader"],
        ],
    ),
    ("stale-read", &[&["the history shows a stale read"]]),
    (
        "lost-write",
        &[
            &["the history shows a lost write"],
            &["the history shows a stale read"],
        ],
    ),
    ("non-atomic-swap", &[&["the history shows", ": swap "]]),
    (
        "empty-joiner",
        &[&["the history shows a stale read", "on NODE_4: read"]],
    ),
    ("applied-refusal", &[&["the history shows a refused write"]]),
];

#[test]
fn the_correct_store_always_passes_and_each_bug_is_found_in_nine_of_ten_runs() {
    if !has(&["python3", "--version"], "apt-get install python3") || !has_namespaces() {
        return;
    }
    thread::scope(|scope| {
        for (bug, failures) in BUGS {
            scope.spawn(|| {
                assert_found(bug, |round| {
                    let (_files, printed) = run_with_bug(bug, round);
                    refuted(printed, failures)
                });
            });
        }
        // A false alarm is worse than a miss, so a measurement gives the correct store more runs.
        for round in 0..number("TRELLIS_TEST_ROUNDS").map_or(1, |rounds| 3 * rounds) {
            let (_files, printed) = run_with_bug(CORRECT, round);
            printed.assert(0, &["1 passed, 0 failed, 0 skipped"]);
        }
    });
}

#[test]
fn writes_that_only_the_leader_has_are_found_with_one_isolation() {
    if !is_selected() || !has_namespaces() {
        return;
    }
    let random = "When I inject random partitions and delays for 22 seconds";
    let isolation = "When a leader is agreed on within 30 seconds
        And I isolate the leader
        And at least 2 nodes have state/role = leader within 30 seconds
        And I heal the network";
    let feature = read("explore/leader-ack.feature").replace(random, isolation);
    let trellis = with_feature(&feature);
    assert_found("leader-ack", |_| {
        refuted(
            trellis.call(&["test"]),
            &[&["the history shows a lost write"]],
        )
    });
}

#[test]
fn their_loss_is_shrunk_to_its_fault_at_the_first_attempt() {
    if !is_selected() || !has_namespaces() {
        return;
    }
    assert_found("shrinking of leader-ack", |_| {
        let trellis = with_feature(&read("explore/leader-ack.feature"));
        let mut explore = trellis.start(&[
            "explore",
            "features/a.feature",
            "--seed",
            DEPOSING_SEED,
            "-j1",
        ]);
        explore.wait_for(&format!("seed {DEPOSING_SEED}: "));
        let is_found = explore.last_line().contains("failed");
        if is_found {
            explore.wait_for(" runs fail");
        }
        explore.signal("INT");
        let (_, output) = explore.wait();
        if !is_found {
            return Err(Miss(output));
        }
        assert_eq!(output.matches(" runs fail").count(), 1, "{output}");
        assert!(output.contains("Shrunk from 5 faults to 1"), "{output}");
        Ok(())
    });
}

#[test]
fn the_promises_alone_find_the_bugs_of_snapshots() {
    if !is_selected() || !has_namespaces() {
        return;
    }
    for bug in ["cut-after-snapshot", "deposed-commit"] {
        let trellis = with_feature("");
        let file = read("apps/snapshots.toml").replacen(CORRECT, bug, 1);
        trellis.write("apps/snapshots.toml", &file);
        let search = "explore --app=snapshots --seed=1 --shrink-for=0s --confirm=1";
        let printed = trellis.call(&search.split(' ').collect::<Vec<_>>());
        printed.assert(1, &["the history shows", "findings in 1 of"]);
    }
}

fn read(file: &str) -> String {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/rough-store");
    fs::read_to_string(fixture.join(file)).unwrap()
}

/// The command with the files of the store, and with this feature.
fn with_feature(feature: &str) -> TrellisCommand {
    let (trellis, program) = (trellis(), format!("{:?}", env!("CARGO_BIN_EXE_trellis")));
    let file = read("apps/rough-store.toml").replacen("\"trellis\"", &program, 1);
    trellis.write("apps/rough-store.toml", &file);
    trellis.write("apps/driver.py", &read("apps/driver.py"));
    trellis.write("features/a.feature", feature);
    trellis
}

/// Also returns the command, whose folder has the history.
fn run_with_bug(bug: &str, round: usize) -> (TrellisCommand, Printed) {
    let seed = number("TRELLIS_TEST_SEED").unwrap_or(FIRST_SEED) + round;
    let feature = read("features/faults.feature");
    let trellis = with_feature(&feature.replacen("\"none\"", &format!("{bug:?}"), 1));
    let printed = trellis.call(&["test", "--seed", &seed.to_string()]);
    trellis.assert_clean();
    (trellis, printed)
}
