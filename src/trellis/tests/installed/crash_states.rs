//! The search of a single node, which checks saved states in place of trials.
//!
//! Most recordings last as long as the request `progress`, which ends when the node has done some work. A fixed time could be too short on a busy machine.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    process::Command,
};

use test_support::{
    machine::{has, is_selected},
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
requests.progress = "run sh -c 'cd $0; cat keys >new; REPLACE' {{ node.data }}"
"#;
/// For a server that appends to `log` in a loop, and holds a lock while it runs.
const PROGRESS: &str = r#"
requests.progress = """run sh -c 'cd $0; end=$(($(wc -l <log) + 3)); until [ $(wc -l <log) -ge $end ] || flock -n . true; do sleep 0.05; done' {{ node.data }}"""
ready = ["log up"]
"#;
const ONE_NODE: &str = "Given a cluster of 1 node";
const KILLS: &str = "When I inject random kills for 30 seconds";
const WRITES: &str = "Given a cluster of 1 node
    And I write 2 keys
    And I keep writing
    When I inject random kills and power losses for 30 seconds
    And I write 1 key
    Then no acknowledged write is lost";

fn store(replace: &str) -> TrellisCommand {
    let trellis = with_file(&STORE.replace("REPLACE", replace));
    trellis.write_scenario(WRITES);
    trellis
}

/// A server that runs the shell commands `start`, and then repeats its `work`.
fn server(start: &str, work: &str, more_keys: &str) -> TrellisCommand {
    with_file(&format!(
        r#"program = "sh"
        args = ["-c", """cd {{{{ node.data }}}}; exec 9<.; flock 9; touch log
        {start}
        echo up; while :; do echo x >>log; {work}; sleep 0.05; done"""]
        {more_keys}{PROGRESS}"#
    ))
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
    let trellis = store("sync new; mv new keys; sync .");
    // A read that falls into a start would add points to the recovery.
    let printed = explore(
        &trellis,
        "--during progress --only renames --skip store.log",
    );
    printed.assert(0, &["states, ", " states; they cover ", "(100 %)"]);
    trellis.assert_clean();
}

#[test]
fn a_file_beside_the_data_has_crash_points() {
    let start = "[ -s ../index ] || [ ! -s log ] || exit 1; echo a >../index";
    let trellis = server(start, "echo a >../index", "");
    trellis.write_scenario(&format!("{ONE_NODE}\n{KILLS}"));
    let printed = explore(&trellis, "--during progress --only resizes");
    printed.assert(1, &[r#"resizes "../index""#]);
}

#[test]
fn a_missing_sync_is_found_and_its_report_has_the_data_and_the_read() {
    let trellis = store("mv new keys");
    // This one does not wait for late writes.
    let claim = "a linearizable read of every acknowledged key gives its value";
    let steps = WRITES.replace("no acknowledged write is lost", claim);
    trellis.write_scenario(&steps.replace("And I keep writing", ""));

    let printed = explore(
        &trellis,
        "--during progress --only renames --skip store.log",
    );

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
fn a_rename_that_no_sync_has_followed_loses_the_last_write() {
    let trellis = store("sync new; mv new keys");
    let claim = "a linearizable read of every acknowledged key gives its value";
    let steps = WRITES.replace("no acknowledged write is lost", claim);
    let settled = "And all earlier writes have reached the disks\nAnd I write 1 key";
    let steps = steps
        .replace("And I write 1 key", "")
        .replace("And I keep writing", settled);
    trellis.write_scenario(&steps);

    let printed = explore(
        &trellis,
        "--during progress --only creates --skip store.log",
    );

    printed.assert(1, &["a lost write"]);
    let report = fs::read_to_string(report_of(&trellis, &printed)).unwrap();
    assert!(
        report.contains("no sync had followed: keys, new"),
        "{report}"
    );
}

#[test]
fn a_kill_within_a_write_leaves_half_a_record() {
    let start = "[ $(($(wc -c <records) % 5000)) = 0 ] || exit 3";
    let work = "dd if=/dev/zero of=records bs=5000 count=1 oflag=append conv=notrunc status=none";
    let trellis = server(&format!("touch records; {start}"), work, "");
    trellis.write_scenario(&format!("{ONE_NODE}\n{KILLS}\nThen NODE_1 is running"));

    let printed = explore(&trellis, "--during progress --only records -j1");

    printed.assert(1, &["is killed while it", "Hit rate: 1 of 1"]);
}

#[test]
fn some_second_starts_follow_a_clean_stop() {
    let start = "[ ! -e stopped ] || exit 3; trap 'touch stopped; exit' TERM";
    let trellis = server(start, "true", "");
    trellis.write_scenario(&format!("{ONE_NODE}\n{KILLS}\nThen NODE_1 is running"));

    let printed = explore(&trellis, "--during progress -j1");

    printed.assert(
        1,
        &["a second start after a clean stop", "Hit rate: 1 of 1"],
    );
}

#[test]
fn an_interrupted_request_is_sent_again_unless_it_never_succeeds_twice() {
    for (script, code, text) in [
        (
            "mkdir lock && rmdir lock",
            1,
            "`I send work to node \"NODE_1\"` fails",
        ),
        ("mkdir migrated", 0, "it is not sent again"),
        ("true", 2, "made no call in its data folder"),
        ("echo x >>../log", 2, "made no call in its data folder"),
    ] {
        let work = format!("requests.work = \"run sh -c 'cd $0; {script}' {{{{ node.data }}}}\"");
        let trellis = with_file(&format!(
            "{}{work}",
            STORE.replace("REPLACE", "mv new keys")
        ));
        trellis.write_scenario(&format!("{ONE_NODE}\n{KILLS}\nThen NODE_1 is running"));
        explore(&trellis, "--during work -j1").assert(code, &[text]);
    }
}

#[test]
fn the_last_line_has_the_states_that_are_left_and_the_faults_that_none_has_had() {
    let trellis = server("", "true", "");
    let faults = KILLS.replace("kills", "kills and failing disks");
    trellis.write_scenario(&format!("{ONE_NODE}\n{faults}\nThen NODE_1 is running"));

    let unfinished = explore(&trellis, "--during progress --for 0s -j1");
    unfinished.assert(2, &["the time was too short to try", "--resume FOLDER"]);
    let printed = explore(&trellis, "--during progress --for 0s -j1 --resume table");

    printed.assert(
        0,
        &[
            "no failure in 1 of ",
            "points, but none with a failing disk",
        ],
    );
}

#[test]
fn a_state_that_no_real_crash_confirms_is_a_finding_with_its_folder() {
    // Only the two recorded clusters, which follow the one that tries the request, mind a missing file. It works only in its first start, so no later kill can harm it.
    let start = "clusters={{ app.dir }}/clusters
        [ -e ../runs ] || (echo >>$clusters; wc -l <$clusters >../runs)
        [ -e state ] || [ ! -e new ] || [ $(cat ../runs) -gt 3 ] || exit 3
        [ -e ../again ] && echo up && exec sleep 1000 9<&-; touch ../again";
    let trellis = server(start, "echo x >new; rm -f state; mv new state", "");
    trellis.write_scenario(&format!("{ONE_NODE}\n{KILLS}\nThen NODE_1 is running"));

    let printed = explore(&trellis, "--during progress --only deletes -j1");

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
fn a_recovery_that_fails_only_once_is_a_finding() {
    let start = "[ ! -s log ] || ! mkdir {{ app.dir }}/once || { echo fatal: race; exit 3; }";
    let trellis = server(start, "true", "");
    trellis.write_scenario(&format!("{ONE_NODE}\n{KILLS}\nThen NODE_1 is running"));
    // It has the symptom that it would have if it failed each time, so one bug gives one finding.
    let symptom = ": a node ends by itself: exit code 3";
    let parts = [
        symptom,
        "fatal: race",
        "3 further checks",
        "Hit rate: 0 of 1",
    ];
    explore(&trellis, "--during progress -j1").assert(1, &parts);
}

#[test]
fn a_failure_that_any_late_state_would_have_is_no_finding() {
    // A trial has three starts, and a worker soon has more.
    let trellis = server("", "true", "");
    let claim = r#"NODE_1 has logged 3 or less lines matching "^up$""#;
    trellis.write_scenario(&format!("{ONE_NODE}\n{KILLS}\nThen {claim}"));
    explore(&trellis, "--during progress -j1").assert(0, &["no failure in", " trial", "(100 %)"]);
}

#[test]
fn a_node_whose_states_cannot_be_saved_keeps_its_trials() {
    for (work, step, reason) in [
        (
            "echo x >>{{ app.dir }}/wal",
            "NODE_1 is running",
            "apps/wal, outside its folder",
        ),
        (
            "[ -e ../n ] || (echo >>{{ app.dir }}/n; wc -l <{{ app.dir }}/n >../n); [ $(cat ../n) != 2 ] || exit",
            "NODE_1 is running",
            "to save its states has failed",
        ),
        (
            "true",
            "from now on, every node has status = 1",
            "background work",
        ),
    ] {
        let trellis = server("", work, "watch.status = 'run echo 1'");
        trellis.write_scenario(&format!(
            "{ONE_NODE}\nAnd {step}\n{KILLS}\nThen NODE_1 is running"
        ));
        let printed = explore(&trellis, "--during progress --for 0s -j1 --resume table");
        printed.assert(0, &["needs a trial of its own", reason, "no failure in"]);
        assert!(!printed.err.contains(" states"), "{}", printed.err);
    }
}

#[test]
fn a_load_that_falls_behind_does_not_fail_the_recording() {
    let trellis = server("", "true", "requests.slow = 'run sleep 1'");
    trellis.write_scenario(&format!(
        "{ONE_NODE}
        And I keep sending slow 20 times a second
        When I inject random kills for 3 seconds
        Then NODE_1 is running"
    ));
    let mut search = trellis.start(&["explore", "features/a.feature", "--crash-points", "-j1"]);
    search.wait_for("saved states");
    search.signal("INT");
    search.wait();
}

#[test]
fn a_recording_that_fails_shows_its_error_and_keeps_its_run() {
    let fails_once = "! mkdir {{ app.dir }}/../first || { echo no luck; exit 7; }";
    let trellis = server(fails_once, "true", "");
    let kills = KILLS.replace("30 seconds", "3 seconds");
    trellis.write_scenario(&format!("{ONE_NODE}\n{kills}\nThen NODE_1 is running"));
    let printed = explore(&trellis, "--for 0s -j1 --resume table");
    printed.assert(0, &["to save its states has failed", "no luck"]);
    let mut lines = printed.out.lines().chain(printed.err.lines());
    let kept = lines.find_map(|it| it.strip_prefix("that run is in "));
    assert!(trellis.path(kept.unwrap()).exists());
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
        explore(&trellis, "--for 8s --resume table").assert(0, &[" states, ", "no failure in"]);
    }
}

#[test]
fn a_disk_that_fills_during_a_search_is_named() {
    if !has(
        &["unshare", "-rm", "true"],
        "install util-linux, and allow user namespaces",
    ) {
        return;
    }
    let fill = "[ ! -s log ] || head -c 9000000 /dev/zero >{{ app.dir }}/../small/filler";
    let trellis = server(fill, "true", "");
    trellis.write_scenario(&format!("{ONE_NODE}\n{KILLS}\nThen NODE_1 is running"));
    let script = r#"mkdir small; mount -t tmpfs -o size=8m none small || exit
        TRELLIS_OUT=small "$0" explore features/a.feature --crash-points --during progress -j1"#;
    let mut call = Command::new("unshare");
    call.args(["-rm", "sh", "-c", script, env!("CARGO_BIN_EXE_trellis")]);
    call.current_dir(trellis.path(""))
        .env("TRELLIS_STATE", trellis.state());

    Printed::from(call.output().unwrap()).assert(2, &["has filled up during this search"]);
}
