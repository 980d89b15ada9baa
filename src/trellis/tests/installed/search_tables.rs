//! The outcomes of the trials of a search, and its table: going on after a failure, shards, and resuming.

use std::{collections::BTreeSet, fs};

use serde_json::Value;
use test_support::{
    machine::{has_namespaces, is_selected},
    trellis_command::{Printed, TrellisCommand},
};

use super::{SLEEPER, with_file};

const KILLS: &str = "Given a cluster of 1 node
    When I inject random kills for 1 second
    Then NODE_1 is running";
const BRIEFLY: &str = "--shrink-for 0s --confirm 1";
/// Replaces its state by a deletion and a rename.
const REPLACES: &str = "echo x >new; rm -f state; mv new state";
const NEEDS_STATE: &str = "[ -e state ] || [ ! -e new ] || exit 3";

/// A write outside the folder of the node, for which each crash needs a trial.
const ELSEWHERE: &str = "echo >$0/elsewhere";

/// A node that runs `start` in its data folder, and then `work` again and again. `$runs` counts the clusters before its own.
///
/// It works only in its first start, since the kill before a second start could hit any point.
fn node(start: &str, work: &str) -> TrellisCommand {
    let script = format!(
        "cd {{{{ node.data }}}}; [ -e ../runs ] || (touch $0/clusters; wc -l <$0/clusters >../runs; echo >>$0/clusters); runs=$(cat ../runs)
        {start}; [ -e ../again ] && echo up && exec sleep 1000; touch ../again
        echo up; while :; do {work}; sleep 0.05; done"
    );
    let trellis = with_file(&format!(
        "program = 'sh'\nargs = ['-c', '''{script}''', '{{{{ app.dir }}}}']\nready = ['log up']"
    ));
    trellis.write_scenario(KILLS);
    trellis
}

fn arguments(options: &str) -> Vec<&str> {
    let search = ["explore", "features/a.feature", "--seed", "1"];
    search.into_iter().chain(options.split(' ')).collect()
}

fn explore(trellis: &TrellisCommand, options: &str) -> Printed {
    trellis.call(&arguments(options))
}

/// The trials in the table in `folder`, without the profiles.
fn trials(trellis: &TrellisCommand, folder: &str) -> Vec<Value> {
    let table = fs::read_to_string(trellis.path(folder).join("trials.ndjson")).unwrap();
    let entries = table
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let is_trial =
        |entry: &Value| entry["type"] == "trial" && entry["trial"].get("profile").is_none();
    entries.filter(is_trial).collect()
}

/// The points in the coverage in `folder` that have passed.
fn passed_points(trellis: &TrellisCommand, folder: &str) -> BTreeSet<String> {
    let points = fs::read(trellis.path(folder).join("crash-points.json")).unwrap();
    let points: Vec<Value> = serde_json::from_slice(&points).unwrap();
    let passed = points.iter().filter(|point| point["outcome"] == "passed");
    let name = |point: &Value| {
        ["phase", "side", "call", "path"]
            .map(|key| point[key].to_string())
            .join(" ")
    };
    passed.map(name).collect()
}

#[test]
fn a_bug_in_a_folder_with_a_random_name_is_found_and_stays_in_the_table() {
    let enters = "[ -e ../id ] || mktemp -d XXXXXXXXXX >../id; cd $(cat ../id)";
    let trellis = node(&format!("{enters}; {NEEDS_STATE}"), REPLACES);
    let options = format!("--crash-points -j1 --only deletes --resume table {BRIEFLY}");
    let found = [
        "Found in",
        r#"after it next deletes "*/state""#,
        "1 finding in",
    ];
    explore(&trellis, &options).assert(1, &found);
    let rows = trials(&trellis, "table");
    explore(&trellis, &format!("{options} --for 0s")).assert(1, &found);
    assert_eq!(trials(&trellis, "table"), rows);
}

#[test]
fn a_failure_that_a_killed_search_has_left_is_shrunk_by_the_next_and_gets_a_report() {
    let trellis = node(NEEDS_STATE, REPLACES);
    let options = "--crash-points -j1 --only deletes --resume table --shrink-for 0s --confirm 2";
    explore(&trellis, options).assert(1, &["1 finding in"]);
    let table = fs::read_to_string(trellis.path("table/trials.ndjson")).unwrap();
    let (trials, _finding) = table.trim_end().rsplit_once('\n').unwrap();
    trellis.write("table/trials.ndjson", &format!("{trials}\n"));
    explore(&trellis, &format!("{options} --for 0s")).assert(1, &["Not shrunk"]);

    let printed = explore(&trellis, &format!("{options} --for 1ms"));
    printed.assert(1, &["Hit rate: 2 of 2 runs"]);
    let mut lines = printed.err.lines();
    let report = lines.find_map(|line| line.strip_prefix("its report: "));
    let report = fs::read_to_string(trellis.path(report.expect(&printed.err))).unwrap();
    assert!(
        report.contains("2 of 2 runs") && !report.contains("not measured"),
        "{report}"
    );
    let title = "# `mine: NODE_1 ended by itself: exit code 3, following the kill of NODE_1 after";
    assert!(report.starts_with(title), "{report}");
}

#[test]
fn a_failure_in_a_run_without_a_crash_is_not_blamed_on_its_point() {
    // After the two profiles, it ends before it makes a call.
    let trellis = node(
        "true",
        &format!("{ELSEWHERE}; [ $runs -lt 2 ] || {{ sleep 1; exit 3; }}; echo x >state"),
    );
    let printed = explore(&trellis, "--crash-points -j1");
    printed.assert(2, &["no node has crashed", "exit code 3"]);
    assert!(!trellis.path("features/a-shrunk.feature").exists());
}

#[test]
fn a_search_that_reaches_no_point_gives_no_verdict() {
    let trellis = node(
        "true",
        &format!("{ELSEWHERE}; [ $runs -ge 2 ] || echo x >>log"),
    );
    let printed = explore(&trellis, "--crash-points -j1 --only writes --for 0s");
    printed.assert(
        2,
        &["most points were not reached", "they cover 0 of 2 points"],
    );
    explore(
        &node("true", REPLACES),
        "--crash-points --only syncs --for 0s",
    )
    .assert(2, &["leave none of the crash points", "renames new"]);
}

#[test]
fn a_table_continues_with_the_next_seed_and_only_for_its_own_subject() {
    let trellis = with_file(SLEEPER);
    trellis.write_scenario(KILLS);
    let once = "-j1 --for 0s --resume";
    explore(&trellis, &format!("--shard 1/2 {once} one")).assert(0, &["seed 2: passed"]);
    explore(&trellis, &format!("--shard 2/2 {once} two")).assert(0, &["seed 1: passed"]);
    let merge = format!("{once} all --resume one --resume two");
    explore(&trellis, &merge).assert(0, &["no failure in 2 runs"]);
    explore(&trellis, "-j1 --for 500ms --resume all")
        .assert(0, &["seed 3: passed", "no failure in 3 runs"]);

    trellis.write("apps/other.toml", SLEEPER);
    explore(&trellis, &format!("{merge} -- --app other"))
        .assert(2, &[r#"the application "mine", not "other""#]);
    fs::remove_file(trellis.path("apps/other.toml")).unwrap();
    trellis.write("apps/mine.toml", &SLEEPER.replace("1000", "999"));
    explore(&trellis, &merge).assert(2, &[r#"the application "mine" has changed"#]);
    trellis.write("apps/mine.toml", SLEEPER);
    trellis.write_scenario(&KILLS.replace("1 node", "2 nodes"));
    explore(&trellis, &merge).assert(2, &["the scenario", "has changed"]);
}

#[test]
fn a_claim_without_evidence_is_a_finding_only_if_its_trial_repeats_that() {
    if !is_selected() {
        return;
    }
    // A compressed log proves no absence.
    let steps = format!("{KILLS}\nAnd no node has logged \"bad\"");
    for (packed_runs, code, expected) in [(1, 0, "seed 1: passed"), (99, 1, "(inconclusive)")] {
        let start = format!("touch a.log; [ $runs -ge {packed_runs} ] || gzip -c ../runs >a.log");
        let trellis = node(&start, "true");
        let file = fs::read_to_string(trellis.path("apps/mine.toml")).unwrap();
        trellis.write("apps/mine.toml", &format!("{file}\nlogs = ['data/a.log']"));
        trellis.write_scenario(&steps);
        explore(&trellis, &format!("-j1 --for 0s {BRIEFLY}")).assert(code, &[expected]);
    }
}

#[test]
fn faults_without_an_effect_are_no_finding_and_no_pass() {
    if !is_selected() || !has_namespaces() {
        return;
    }
    let trellis = with_file(SLEEPER);
    trellis
        .write_scenario("Given a cluster of 3 nodes\nWhen I inject random partitions for 1 second");
    explore(&trellis, "-j3").assert(2, &["3 of 3 trials had no result", "cannot be injected"]);
    assert!(!trellis.path("features/a-shrunk.feature").exists());
}

#[test]
fn a_search_that_keeps_going_reports_each_symptom_once() {
    if !is_selected() {
        return;
    }
    let start = format!("{NEEDS_STATE}; [ -s count ] || [ ! -e count ] || exit 4");
    let trellis = node(&start, &format!("{REPLACES}; echo 1 >count"));
    let printed = explore(
        &trellis,
        &format!("--crash-points --keep-going --skip creates {BRIEFLY}"),
    );
    printed.assert(
        1,
        &["exit code 3.", "exit code 4.", "2 findings in", "(100 %)"],
    );
    assert_eq!(
        printed.err.matches("Found in").count(),
        2,
        "{}",
        printed.err
    );
}

#[test]
fn four_shards_cover_the_same_as_a_search_that_is_killed_and_resumed() {
    if !is_selected() {
        return;
    }
    let trellis = node("echo x >started", "echo x >new; mv new state");
    let whole = "--crash-points --resume whole";
    let mut killed = trellis.start(&arguments(whole));
    killed.wait_for(": passed");
    killed.signal("KILL");
    killed.wait();
    let before = trials(&trellis, "whole");
    explore(&trellis, whole).assert(0, &["(100 %)"]);
    let after = trials(&trellis, "whole");
    assert!(!before.is_empty() && after.starts_with(&before));
    // A resumed search records the recoveries again.
    let checks = after
        .iter()
        .filter(|row| row["trial"]["crashes"]["is_again"] == false);
    let passed = checks.filter(|row| row["outcome"] == "passed");
    let passed: Vec<String> = passed.map(|row| row["trial"].to_string()).collect();
    assert_eq!(BTreeSet::from_iter(&passed).len(), passed.len());

    let mut merge = "--crash-points --for 0s --resume merged".to_owned();
    for number in 1..=4 {
        explore(
            &trellis,
            &format!("--crash-points --shard {number}/4 --resume part{number}"),
        )
        .assert(0, &[]);
        merge = format!("{merge} --resume part{number}");
    }
    explore(&trellis, &merge).assert(0, &["(100 %)"]);
    assert_eq!(
        passed_points(&trellis, "merged"),
        passed_points(&trellis, "whole")
    );
}
