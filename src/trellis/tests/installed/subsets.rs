//! `--last-failed`, `--shard` and `--list --format json`.

use serde_json::{Value, json};
use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, with_file};

const PASSES: &str = "Given nodes must be ready within 60 seconds";
/// It passes the check, and fails for lack of a cluster.
const FAILS: &str = "Then 1 node is running";

fn ids(trellis: &TrellisCommand, options: &[&str]) -> Vec<String> {
    let list = trellis.ok(&[&["test", "--list", "--format", "json"], options].concat());
    let list: Vec<Value> = serde_json::from_str(&list).unwrap();
    list.iter()
        .map(|it| it["id"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn the_last_failed_scenarios_are_found_after_an_edit() {
    let trellis = with_file(SLEEPER);
    let write = |above: &str, second: &str, third: &str| {
        let text = format!(
            "{above}Feature: F\nScenario: one\n{PASSES}\nScenario: two\n{second}\nScenario: {third}\n{FAILS}\n"
        );
        trellis.write("other/a.feature", &text);
    };
    let again = || trellis.call(&["test", "--last-failed"]);
    write("", FAILS, "three");
    again().assert(2, &["needs an earlier run"]);
    trellis
        .call(&["test", "other"])
        .assert(1, &["1 passed, 2 failed"]);
    again().assert(1, &["0 passed, 2 failed"]);
    // Its old line is now that of the first scenario.
    write("\n\n", PASSES, "renamed");
    let expected = [
        "Scenario: two",
        "Scenario: renamed",
        "three has not passed",
        "1 passed, 1 failed",
    ];
    again().assert(1, &expected);
}

#[test]
fn a_failure_stays_listed_until_it_passes_with_the_same_application() {
    let trellis = with_file(SLEEPER);
    let write = |first: &str, second: &str| {
        let rows = format!("| {} |\n| {} |", &first[5..], &second[5..]);
        let text =
            format!("Feature: F\nScenario Outline: O\nGiven <step>\nExamples:\n| step |\n{rows}");
        trellis.write("features/a.feature", &text);
    };
    let test = |options: &[&str]| trellis.call(&[&["test"], options].concat());
    write(FAILS, PASSES);
    test(&["--app", "mine"]).assert(1, &["1 passed, 1 failed"]);
    test(&["--app", "mine", "--shard", "2/2"]).assert(0, &["1 passed"]);
    let advice = "for the failures of `trellis test --app mine`, repeat its options";
    test(&["--last-failed"]).assert(2, &[advice]);
    write(PASSES, PASSES);
    test(&[]).assert(0, &["2 passed"]);
    test(&["--last-failed"]).assert(2, &["no failed scenario is left", advice]);
    test(&["--app", "mine", "--last-failed"]).assert(0, &["2 passed"]);
    test(&["--app", "mine", "--last-failed"]).assert(2, &["no failed scenario is left"]);
    test(&["--last-failed", "--allow-empty"]).assert(0, &["0 passed"]);
}

#[test]
fn a_pass_of_another_row_or_application_file_does_not_clear_a_failure() {
    let trellis = with_file(SLEEPER);
    let write = |rows: &[&str]| {
        let rows: Vec<_> = rows.iter().map(|it| format!("| {} |", &it[5..])).collect();
        let head = "Feature: F\nScenario Outline: O\nGiven <step>\nExamples:\n| step |";
        trellis.write(
            "features/a.feature",
            &format!("{head}\n{}", rows.join("\n")),
        );
    };
    let test = |options: &[&str]| trellis.call(&[&["test"], options].concat());
    trellis.write("other/mine.toml", SLEEPER);
    write(&[FAILS]);
    test(&[]).assert(1, &["1 failed"]);
    let again = "run again: trellis test --apps other features/a.feature:6";
    test(&["--apps", "other"]).assert(1, &[again]);
    // The new row has the line of the failed one.
    write(&[PASSES, FAILS]);
    test(&["features/a.feature:6"]).assert(0, &["1 passed"]);
    test(&["--last-failed"]).assert(1, &["1 passed, 1 failed"]);
    write(&[PASSES]);
    test(&[]).assert(0, &["1 passed"]);
    test(&["--last-failed"]).assert(2, &["no failed scenario is left"]);
    test(&["--apps", "other", "--last-failed"]).assert(0, &["1 passed"]);
}

#[test]
fn shards_have_each_scenario_once() {
    let trellis = with_file(SLEEPER);
    let rows = "| 1 |\n".repeat(4);
    let text = format!(
        "Feature: F\nScenario: S\n{PASSES}\nRule: R\nScenario Outline: O\nGiven a cluster of <n> nodes\nExamples:\n| n |\n{rows}"
    );
    trellis.write("features/a.feature", &text);
    trellis.write("features/b.feature", &text);
    let shards = ["1/3", "2/3", "3/3"].map(|shard| ids(&trellis, &["--shard", shard]));
    assert_eq!(shards.each_ref().map(Vec::len), [4, 3, 3]);
    let (mut united, mut all) = (shards.concat(), ids(&trellis, &[]));
    united.sort();
    all.sort();
    assert_eq!(united, all);
    trellis
        .call(&["test", "--shard", "1/5"])
        .assert(0, &["2 passed, 0 failed, 0 skipped"]);
    trellis
        .call(&["test", "--shard", "11/11"])
        .assert(0, &["0 passed, 0 failed, 0 skipped"]);
    for wrong in ["0/3", "4/3", "1/0", "3"] {
        trellis
            .call(&["test", "--shard", wrong])
            .assert(2, &["such as 1/3"]);
    }
}

#[test]
fn the_list_for_programs_is_json() {
    let trellis = with_file(SLEEPER);
    trellis.write(
        "features/a.feature",
        &format!("@b\nFeature: F\nRule: R\n@a\nScenario: a \"b\"\n{PASSES}\n"),
    );
    let list = trellis.ok(&["test", "--list", "--format", "json"]);
    let expected = json!([{
        "id": "features/a.feature:5", "file": "features/a.feature", "line": 5,
        "feature": "F", "rule": "R", "name": "a \"b\"", "tags": ["a", "b"],
    }]);
    assert_eq!(serde_json::from_str::<Value>(&list).unwrap(), expected);
    trellis
        .call(&["test", "--list", "--format", "jsno"])
        .assert(2, &["pretty, terse or json"]);
}
