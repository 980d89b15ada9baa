//! The search of a single node, which checks saved states in place of trials.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    process::Command,
};

use test_support::{
    machine::is_selected,
    trellis_command::{Printed, TrellisCommand},
};

use super::{
    durability::{has_redis, with_app},
    with_file,
};

/// Replaces its one file for each write. It logs to a file that each state has too.
const STORE: &str = r#"
error = "false"
logs = ["data/store.log"]
init = ["run touch {{ node.data }}/keys"]
client.write = """run sh -c 'cd $0; (cat keys; echo "$1 $2") >new; REPLACE; sleep 0.3' {{ node.data }} {{ key }} {{ value }}"""
client.read = """run sh -c 'cd $0; echo read >>store.log; sed -n "s/^$1 //p" keys | tail -n 1' {{ node.data }} {{ key }}"""
"#;
const WRITES: &str = "Given a cluster of 1 node
    And I write 2 keys
    And I keep writing
    When I inject random kills and power losses for 2 seconds
    And I write 1 key
    Then no acknowledged write is lost";

fn store(replace: &str) -> TrellisCommand {
    let trellis = with_file(&STORE.replace("REPLACE", replace));
    trellis.write_scenario(WRITES);
    trellis
}

fn explore(trellis: &TrellisCommand, options: &str) -> Printed {
    let line = format!(
        "explore features/a.feature --crash-points --seed 1 --shrink-for 0s --confirm 1 {options}"
    );
    trellis.call(&line.split_whitespace().collect::<Vec<_>>())
}

fn report_of(trellis: &TrellisCommand, printed: &Printed) -> PathBuf {
    let mut lines = printed.err.lines();
    let report = lines.find_map(|line| line.strip_prefix("its report: "));
    trellis.path(report.expect(&printed.err))
}

#[test]
fn each_state_is_judged_by_the_writes_before_its_moment() {
    let trellis = store("sync new; mv new keys");
    // A read that falls into a start would add points to the recovery.
    let printed = explore(&trellis, "--only renames --skip store.log");
    printed.assert(0, &["states, ", " states; they cover ", "(100 %)"]);
    trellis.assert_clean();
}

#[test]
fn a_missing_sync_is_found_and_its_report_has_the_data_and_the_read() {
    let trellis = store("mv new keys");
    // This one does not wait for late writes.
    let claim = "a linearizable read of every acknowledged key gives its value";
    trellis.write_scenario(&WRITES.replace("no acknowledged write is lost", claim));

    let printed = explore(&trellis, "--only renames --skip store.log");

    printed.assert(
        1,
        &["a lost write", "loses power", "Hit rate: 1 of 1", " state"],
    );
    let path = report_of(&trellis, &printed);
    let report = fs::read_to_string(&path).unwrap();
    let (_, recipe) = report
        .split_once("## To reproduce without Trellis")
        .unwrap();
    assert!(recipe.contains("nodes/NODE_1/data key-00001"), "{recipe}");
    let copy = recipe.lines().find(|it| it.starts_with("rm -rf")).unwrap();
    let folder = path.with_file_name("");
    let shell = Command::new("sh")
        .args(["-c", copy])
        .current_dir(&folder)
        .status();
    assert!(shell.unwrap().success());
    assert_eq!(
        fs::read(folder.join("nodes/NODE_1/data/keys")).unwrap(),
        b""
    );
}

#[test]
fn a_state_that_no_real_crash_confirms_is_a_finding_with_its_folder() {
    // Only the two recorded clusters mind a missing file. It works only in its first start, so no later kill can harm it.
    let trellis = with_file(
        r#"program = "sh"
        args = ["-c", """cd {{ node.data }}; [ -e ../runs ] || (echo >>$0; wc -l <$0 >../runs)
        [ -e state ] || [ ! -e new ] || [ $(cat ../runs) -gt 2 ] || exit 3
        [ -e ../again ] && echo up && exec sleep 1000; touch ../again
        echo up; while :; do echo x >new; rm -f state; mv new state; sleep 0.05; done""", "{{ app.dir }}/clusters"]
        ready = ["log up"]"#,
    );
    trellis.write_scenario(
        "Given a cluster of 1 node\nWhen I inject random kills for 1 second\nThen NODE_1 is running",
    );

    let printed = explore(&trellis, "--only deletes -j1");

    printed.assert(1, &["Hit rate: 0 of 1", "no real crash has failed"]);
    let path = report_of(&trellis, &printed);
    let report = fs::read_to_string(&path).unwrap();
    assert!(
        report.contains("kill of NODE_1 after it deletes state"),
        "{report}"
    );
    assert!(!report.contains("trellis test"), "{report}");
    let data = path.with_file_name("nodes/NODE_1/crash-1");
    assert!(data.join("new").exists() && !data.join("state").exists());
}

#[test]
fn a_failure_that_any_late_state_would_have_is_no_finding() {
    // A trial has three starts, and a worker soon has more.
    let trellis = with_file(
        r#"program = "sh"
        args = ["-c", "echo up; while :; do echo x >>{{ node.data }}/log; sleep 0.05; done"]
        ready = ["log up"]"#,
    );
    trellis.write_scenario(
        r#"Given a cluster of 1 node
        When I inject random kills for 1 second
        Then NODE_1 has logged 3 or less lines matching "^up$""#,
    );
    explore(&trellis, "-j1").assert(0, &["no failure in", " trial", "(100 %)"]);
}

#[test]
fn a_node_whose_folder_is_not_all_of_its_state_keeps_its_trials() {
    let node = r#"program = "sh"
        args = ["-c", "echo up; while :; do echo x >>{{ node.data }}/log; WORK; sleep 0.05; done"]
        ready = ["log up"]
        watch.status = "run echo 1""#;
    for (work, step, reason) in [
        (
            "echo x >>{{ app.dir }}/wal",
            "NODE_1 is running",
            "apps/wal, outside its folder",
        ),
        (
            "true",
            "from now on, every node has status = 1",
            "background work",
        ),
    ] {
        let trellis = with_file(&node.replace("WORK", work));
        trellis.write_scenario(&format!(
            "Given a cluster of 1 node\nAnd {step}\nWhen I inject random kills for 1 second\nThen NODE_1 is running"
        ));
        let printed = explore(&trellis, "--for 0s");
        printed.assert(0, &["needs a trial of its own", reason, "no failure in"]);
        assert!(!printed.err.contains(" states"), "{}", printed.err);
    }
}

#[test]
fn the_clients_of_a_history_return_to_each_state() {
    if !is_selected() || !has_redis() {
        return;
    }
    for (clients, claim) in [
        ("sending to and polling 2 logs", "the logs are consistent"),
        (
            "enqueuing to and dequeuing from 2 queues",
            "NODE_1 is running",
        ),
        ("reading and writing 2 keys", "the history is linearizable"),
    ] {
        let trellis = with_app("redis");
        trellis.write_scenario(&format!(
            "Given a cluster of 1 mended node
            And all earlier writes have reached the disks
            And 3 clients keep {clients}
            When I inject random power losses for 1 second
            Then no acknowledged write is lost
            And {claim}"
        ));
        // A search writes beside its feature.
        fs::set_permissions(trellis.path("features"), Permissions::from_mode(0o777)).unwrap();
        explore(&trellis, "--for 8s").assert(0, &[" states, ", "no failure in"]);
    }
}
