//! `trellis explore`.

use std::fs;

use test_support::{
    machine::{has_namespaces, is_selected},
    trellis_command::{Printed, TrellisCommand},
};

use super::{SLEEPER, histories::copy, systems::web_example, texts_below, trellis, with_file};

/// A node that ends by itself when it is resumed.
const FRAGILE: &str = "program = 'sh'\nargs = ['-c', 'trap \"exit 3\" CONT; echo up; sleep 1000 & wait']\nready = ['log up']\n";
const FAULTS: &str = "Given a cluster of 2 nodes
    When I inject random kills and pauses for 1 second
    Then the cluster runs for 500 ms";

fn shrunk(trellis: &TrellisCommand, name: &str) -> String {
    let files = fs::read_dir(trellis.path("features")).unwrap();
    assert_eq!(files.count(), 2, "only the original and the result stay");
    trellis.assert_clean();
    fs::read_to_string(trellis.path(&format!("features/{name}-shrunk.feature"))).unwrap()
}

#[test]
fn random_cuts_from_the_database_find_the_bug_of_the_web_example() {
    let Some(trellis) = is_selected().then(web_example).flatten() else {
        return;
    };
    let explore = ["explore", "searches/web.feature", "--seed", "1"];
    let limits = ["--for", "4m", "--shrink-for", "40s", "--confirm", "1"];
    trellis
        .call(&[&explore[..], &limits].concat())
        .assert(1, &["no cart was ordered twice: expected"]);
    let feature = fs::read_to_string(trellis.path("searches/web-shrunk.feature")).unwrap();
    assert!(
        feature.contains(r#"I cut the link from "DB""#)
            && feature.contains("in its step `the answer is"),
        "{feature}"
    );
    trellis.ok(&["test", "searches/web-shrunk.feature", "--app", "web-fixed"]);
}

#[test]
fn a_deposed_leader_that_serves_reads_is_found_and_shrunk() {
    if !is_selected() || !has_namespaces() {
        return;
    }
    let trellis = trellis();
    copy(&trellis, "apps/deposed-leader.toml");
    let file = fs::read_to_string(trellis.path("apps/deposed-leader.toml")).unwrap();
    let program = format!("{:?}", env!("CARGO_BIN_EXE_trellis"));
    trellis.write(
        "apps/deposed-leader.toml",
        &file.replacen("\"trellis\"", &program, 1),
    );
    trellis.write_scenario(
        "Given a cluster of 3 nodes
        And 6 clients keep reading and writing 2 keys
        And clients give up after 500 ms
        When I inject random kills and partitions for 1 second
        Then the history is linearizable",
    );
    // A crash of all nodes can show the same bug.
    let explore = [
        "explore",
        "features/a.feature",
        "--seed=1",
        "--spare-majority",
    ];
    let limits = ["--for", "3m", "--shrink-for", "10s", "--confirm", "2"];
    let printed = trellis.call(&[&explore[..], &limits].concat());
    printed.assert(1, &["the history shows a stale read", "isolation of NODE_"]);
    let feature = shrunk(&trellis, "a");
    assert!(
        feature.contains("I isolate the leader") && !feature.contains("inject"),
        "{feature}"
    );
}

#[test]
fn a_crash_is_shrunk_to_its_fault_and_the_result_fails() {
    if !is_selected() {
        return;
    }
    let trellis = with_file(FRAGILE);
    trellis.write_scenario(FAULTS);
    let explore = ["explore", "features/a.feature", "--seed", "1", "-j", "4"];
    let printed = trellis.call(&[&explore[..], &["--confirm", "3"]].concat());
    printed.assert(1, &["a node ends by itself", "to 1. Hit rate: 3 of 3 runs"]);
    let feature = shrunk(&trellis, "a");
    assert!(
        feature.contains("I pause") && !feature.contains("I kill"),
        "{feature}"
    );
    let again = trellis.call(&["test", "features/a-shrunk.feature"]);
    again.assert(1, &["ended by itself"]);
}

#[test]
fn the_result_names_the_command_with_which_its_hit_rate_was_measured() {
    let trellis = with_file(FRAGILE);
    trellis.write("apps/default.toml", SLEEPER);
    trellis.write(
        "features/a.feature",
        &format!("Feature: F\n@retry(2)\nScenario Outline: <a>\n{FAULTS}\nExamples:\n|a|\n|b\\nc|"),
    );
    let line = "explore features/a.feature --seed 1 -j 1 --shrink-for 0s --confirm 1 -- --keep";
    let mut explore = trellis.command(&line.split(' ').collect::<Vec<_>>());
    let printed: Printed = explore.env("TRELLIS_APP", "mine").output().unwrap().into();
    printed.assert(1, &["Hit rate: 1 of 1 runs"]);
    let (_, measured) = printed.err.rsplit_once("a failed run of it: ").unwrap();
    let events = trellis
        .path(measured.lines().next().unwrap())
        .join("events.ndjson");
    assert!(texts_below(&events).contains("features/a-shrunk.feature"));
    let feature = shrunk(&trellis, "a");
    let mut lines = feature.lines();
    let command = lines.find_map(|line| line.strip_prefix("# Run it with: trellis "));
    let again = trellis.call(&command.unwrap().split(' ').collect::<Vec<_>>());
    again.assert(1, &["ended by itself"]);
}

#[test]
fn a_failure_that_was_not_shrunk_says_so_with_the_time_that_it_needs() {
    let trellis = with_file(SLEEPER);
    trellis.write_scenario(&FAULTS.replace("the cluster runs for 500 ms", "NODE_1 is stopped"));
    let line =
        "explore features/a.feature --seed 1 -j 1 --shrink-for 0s --confirm 1 --spare-majority";
    let printed = trellis.call(&line.split(' ').collect::<Vec<_>>());
    printed.assert(1, &["Not shrunk from ", "allow about --shrink-for "]);
}

#[test]
fn an_end_that_a_failing_disk_allows_is_not_taken_for_the_failure() {
    if !is_selected() {
        return;
    }
    let syncer = "cd {{ node.data }}; echo up; while echo x | dd of=file conv=fsync; do sleep 0.05; done; exit 1";
    let trellis = with_file(&SLEEPER.replace("echo up; exec sleep 1000", syncer));
    trellis.write_scenario(
        "Given a cluster of 1 node
        When I inject random failing disks for 1 second
        Then NODE_1 has logged \"what it never logs\"",
    );
    let line = "explore features/a.feature --seed 1 -j 1 --shrink-for 0s --confirm 1";
    let printed = trellis.call(&line.split(' ').collect::<Vec<_>>());
    printed.assert(1, &["Found in"]);
    assert!(!printed.err.contains("ends by itself"), "{}", printed.err);
}

#[test]
fn an_interruption_keeps_the_best_schedule_so_far() {
    let trellis = with_file(FRAGILE);
    trellis.write_scenario(FAULTS);
    let mut explore = trellis.start(&["explore", "features/a.feature", "--seed", "1"]);
    explore.wait_for("shrinking for up to");
    explore.signal("INT");
    let (code, output) = explore.wait();
    assert_eq!(code, Some(130), "{output}");
    let feature = shrunk(&trellis, "a");
    assert!(
        feature.contains("not measured") && feature.contains("I pause"),
        "{feature}"
    );
}

#[test]
fn no_failure_is_a_result_only_if_scenarios_ran_with_faults() {
    let trellis = with_file(SLEEPER);
    for (steps, code, expected) in [
        (
            FAULTS.replace(" and pauses", ""),
            0,
            "no failure in 1 run with",
        ),
        (format!("{FAULTS}\nThen nonsense"), 2, "undefined"),
        (
            FAULTS.replace("When", "And NODE_1 is stopped\nWhen"),
            2,
            "before its first random fault",
        ),
        (
            "Given a cluster of 1 node".to_owned(),
            2,
            "no scenario has a step",
        ),
    ] {
        trellis.write_scenario(&steps);
        let printed = trellis.call(&[
            "explore",
            "features/a.feature",
            "--seed=1",
            "--for=0s",
            "-j1",
        ]);
        printed.assert(code, &[expected]);
    }
    trellis.write_scenario(FAULTS);
    let dry = trellis.call(&["explore", "features/a.feature", "--", "--dry-run"]);
    dry.assert(2, &["gave no verdict"]);
    let retried = trellis.call(&["explore", "features/a.feature", "--", "--retry=2"]);
    retried.assert(2, &["--retry=2 has no effect"]);
}
