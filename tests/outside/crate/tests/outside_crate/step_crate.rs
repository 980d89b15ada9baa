//! The command of this crate runs its own step next to the shipped ones.

use std::{fs, process::Command};

#[test]
fn the_step_passes_on_an_answer_and_fails_without_one() {
    let folder = tempfile::tempdir().unwrap();
    for (steps, code, expected) in [
        (
            "Then NODE_1 reaches slot 3 within 60 seconds",
            0,
            "1 passed",
        ),
        (
            "Then NODE_1 reaches slot 99999999 within 1 second",
            1,
            "NODE_1 to reach slot 99999999",
        ),
        (
            "When I stop NODE_1\nThen NODE_1 reaches slot 0 within 60 seconds",
            1,
            "NODE_1 is stopped",
        ),
        ("Then NODE_2 reaches slot 3 within 60 seconds", 2, "NODE_2"),
    ] {
        let feature = format!("Feature: F\nScenario: S\nGiven a cluster of 1 node\n{steps}\n");
        fs::write(folder.path().join("a.feature"), feature).unwrap();
        let output = Command::new(env!("CARGO_BIN_EXE_team-trellis"))
            .args(["test", "a.feature", "--app", "devchain", "--state", "state"])
            .current_dir(&folder)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(format!("{output:?}").contains(expected), "{output:?}");
    }
}

#[test]
fn the_step_records_each_slot_as_a_fact() {
    let folder = tempfile::tempdir().unwrap();
    let steps = "Given a cluster of 1 node\nThen NODE_1 reaches slot 3 within 60 seconds";
    let feature = format!("Feature: F\nScenario: S\n{steps}\n");
    fs::write(folder.path().join("a.feature"), feature).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_team-trellis"))
        .args(["test", "a.feature", "--app", "devchain", "--state", "state"])
        .env("TRELLIS_OUT", "out")
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let events = fs::read_to_string(folder.path().join("out/latest/events.ndjson")).unwrap();
    let fact = r#""type":"observed","kind":"slot","node":"NODE_1","value":"#;
    let values = events.lines().filter_map(|line| line.split_once(fact));
    let slots: Vec<u64> = values
        .map(|(_, value)| value.trim_end_matches('}').parse().unwrap())
        .collect();
    assert!(slots.last().is_some_and(|last| *last >= 3), "{events}");
    assert!(slots.is_sorted_by(|a, b| a < b), "{slots:?}");
}

#[test]
fn editors_get_the_step() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_team-trellis"));
    let output = command
        .args(["init", "--editor"])
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let glue = fs::read_to_string(folder.path().join(".trellis/steps.rs")).unwrap();
    assert!(
        glue.contains("{node} reaches slot {int} within {duration}"),
        "{glue}"
    );
}
