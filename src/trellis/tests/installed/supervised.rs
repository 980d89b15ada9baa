//! Power loss, sync faults and clocks: their guards, other faults beside them, and the end of traced nodes.
//!
//! `TRELLIS_TEST_ROUNDS=10` kills the harness 20 times instead of twice.

use std::fs;

use test_support::{
    machine::{has, has_etcd, has_namespaces},
    trellis_command::{TrellisCommand, is_alive},
};

use super::{SLEEPER, assert_steps, eventually, number, trellis};

/// Logs what its two files have at each start, and then appends a letter to both. Only one is synced.
const WRITER: &str = r#"
program = "sh"
args = ["-c", """cd {{ node.data }}; echo "found synced=$(cat synced) cached=$(cat cached) ."
printf x >>cached; printf x | dd of=synced oflag=append conv=notrunc,fsync; echo up; exec sleep 1000"""]
ready = ["log up"]
"#;

/// Syncs all the time, and logs how far its clock is ahead of the time of this file. It panics when a sync fails.
const SYNCER: &str = r#"
program = "sh"
args = ["-c", """cd {{ node.data }}; echo up
while printf x | dd of=file conv=fsync status=none; do echo "hours ahead: $(( ($(date +%s) - $(stat -c %Y {{ app.dir }}/mine.toml) + 1800) / 3600 ))"; sleep 0.1; done
echo 'panic: cannot sync'; exit 1"""]
ready = ["log up"]
"#;

fn with_file(file: &str) -> TrellisCommand {
    let trellis = trellis().without_root();
    trellis.write("apps/mine.toml", file);
    trellis
}

#[test]
fn a_power_loss_takes_what_a_kill_has_kept_and_says_so() {
    let steps = r#"Given a cluster of 1 node
        When I kill NODE_1
        And I start NODE_1
        Then NODE_1 has logged "synced=x cached=x ."
        When I pause NODE_1
        And I resume NODE_1
        And I pause NODE_1
        And I cut the power of NODE_1
        Then NODE_1 is stopped
        When I start NODE_1
        Then NODE_1 has logged "synced=xx cached= .""#;
    assert_steps(
        &with_file(WRITER),
        steps,
        0,
        &["NODE_1: undid 2 unsynced bytes, up to", "old, in cached"],
    );
}

#[test]
fn a_power_loss_takes_a_rename_in_the_working_folder_unless_it_keeps_the_names() {
    let file = r#"program = "sh"
        args = ["-c", """echo "found $(cat state || echo nothing) ."; printf x >new; mv new state; echo up; exec sleep 1000"""]
        ready = ["log up"]"#;
    for (outcome, found, text) in [
        (
            "",
            "2 or more lines matching \"found nothing\"",
            "had followed: ../new, ../state",
        ),
        (
            " with kept names",
            "\"found  .\"",
            "replaced without a sync",
        ),
    ] {
        let steps = format!(
            "Given a cluster of 1 node
            When I restart NODE_1
            And I cut the power of NODE_1{outcome}
            And I start NODE_1
            Then NODE_1 has logged {found}"
        );
        assert_steps(&with_file(file), &steps, 0, &[text]);
    }
}

#[test]
fn a_power_loss_works_on_a_limited_disk_and_keeps_a_restored_snapshot() {
    if !has_namespaces() {
        return;
    }
    let steps = r#"Given NODE_1 has a disk of 8 MiB
        And a cluster of 1 node
        When I stop NODE_1
        And I create a snapshot "first" of NODE_1
        And I restore NODE_1 from snapshot "first" of NODE_1
        And I start NODE_1
        And I cut the power of NODE_1
        And I start NODE_1
        Then NODE_1 has logged "synced=xx cached=x .""#;
    assert_steps(&with_file(WRITER), steps, 0, &["undid 1 unsynced bytes"]);
}

#[test]
fn a_power_loss_keeps_a_file_that_a_command_has_changed_while_the_node_was_down() {
    let trellis = with_file(WRITER);
    for (command, cached) in [("cat $0/cached", ""), ("printf y >>$0/cached", "xy")] {
        let steps = format!(
            r#"Given a cluster of 1 node
            When I kill NODE_1
            And I run "sh -c '{command}' {{{{ node.data }}}}" on NODE_1
            And I start NODE_1
            And I cut the power of NODE_1
            And I start NODE_1
            Then NODE_1 has logged "synced=xx cached={cached} .""#
        );
        assert_steps(&trellis, &steps, 0, &["1 passed"]);
    }
}

#[test]
fn a_write_that_cannot_be_undone_makes_a_recovery_inconclusive() {
    let file = r#"
        program = "sh"
        args = ["-c", """cd {{ node.data }}
        [ -e large ] || { truncate -s 129M large; dd if=/dev/zero of=large bs=129M count=1 iflag=fullblock conv=notrunc; }
        echo up; exec sleep 1000"""]
        ready = ["log up"]
        [client]
        write = "run sh -c 'echo $* >$0; sync $0 ${0%/*}' {{ node.data }}/{{ key }} {{ value }}"
        read = { request = "run sh -c '[ ! -e $0 ] || cat $0' {{ node.data }}/{{ key }}", text = true }"#;
    let steps = "Given a cluster of 1 node
        And the disks keep only what is synced
        When I write 2 keys
        And I cut the power of NODE_1
        And I start NODE_1
        Then no acknowledged write is lost";
    let parts = ["kind: inconclusive", "could not undo all writes to large"];
    assert_steps(&with_file(file), steps, 1, &parts);
    let (until_loss, _) = steps.split_once("And I start").unwrap();
    let by_log = format!("{until_loss}And I start NODE_1\nThen no node has logged \"corrupt\"");
    assert_steps(&with_file(file), &by_log, 1, &parts);
    assert_steps(&with_file(file), until_loss, 0, &["1 passed"]);
    let synced = file.replace("notrunc", "notrunc,fsync");
    assert_steps(&with_file(&synced), steps, 0, &["1 passed"]);
}

#[test]
fn a_refused_call_is_named_in_a_failure_and_in_a_pass() {
    if !has(&["perl", "--version"], "apt-get install perl-base") {
        return;
    }
    let refused = "Trellis refused its calls of io_setup";
    let steps = "Given a cluster of 1 node\nWhen I cut the power of NODE_1";
    for (reaction, code, before) in [("exit 7", 1, "exit code 7;"), ("true", 0, "note: NODE_1:")] {
        let call = format!("perl -e 'exit(syscall(206, 0, 0) < 0)' || {reaction}; echo up");
        let trellis = with_file(&WRITER.replace("echo up", &call));
        assert_steps(&trellis, steps, code, &[&format!("{before} {refused}")]);
    }
}

#[test]
fn a_refused_call_is_let_through_if_nodes_are_only_killed() {
    if !has(&["perl", "--version"], "apt-get install perl-base") {
        return;
    }
    // These arguments are invalid, which the kernel answers with another error than ENOSYS.
    let call = "perl -e 'syscall(206, 0, 0); exit($! == 38)' || exit 7; echo up";
    let trellis = with_file(&WRITER.replace("echo up", call));
    let steps = "Given a cluster of 1 node\nWhen I kill NODE_1\nAnd NODE_1 is started and killed after it next syncs \"synced\"";
    assert_steps(
        &trellis,
        steps,
        0,
        &["it has called io_setup", "are no crash points"],
    );
}

#[test]
fn a_fault_without_an_effect_fails_the_scenario() {
    let trellis = with_file(SLEEPER);
    for (steps, message) in [
        (
            "I cut the power of NODE_1",
            "the power loss of NODE_1 had no effect: no write",
        ),
        (
            "I stop NODE_1\nAnd the disk of NODE_1 fails to sync\nAnd I repair the disk of NODE_1",
            "the failing disk of NODE_1 had no effect",
        ),
        (
            "the disk of NODE_1 takes 1 s to sync\nAnd I kill NODE_1",
            "the slow disk of NODE_1 had no effect",
        ),
        (
            "I kill NODE_1\nAnd the clock of NODE_1 is 1 h behind",
            "the wrong clock of NODE_1 had no effect",
        ),
    ] {
        assert_steps(
            &trellis,
            &format!("Given a cluster of 1 node\nWhen {steps}"),
            1,
            &[message],
        );
    }
}

#[test]
fn steps_that_cannot_work_are_refused_before_the_run() {
    let trellis = with_file(SLEEPER);
    for (step, message) in [
        ("I repair the disk of NODE_1", "needs a step `the disk of"),
        (
            "I correct the clock of NODE_1",
            "needs a step `the clock of",
        ),
        ("the clock of NODE_1 is 0 s ahead", "more than 0 seconds"),
        (
            "the disk of NODE_1 takes 1 hour to sync",
            "at most 10 minutes",
        ),
    ] {
        assert_steps(
            &trellis,
            &format!("Given a cluster of 1 node\nWhen {step}"),
            2,
            &[message],
        );
    }
    let wipe = "I wipe the data of NODE_1\nAnd I start NODE_1";
    for (backend, step, faults) in [
        (
            "kubernetes",
            "I cut the power of NODE_1",
            "power loss and sync faults",
        ),
        (
            "kubernetes",
            "the clock of NODE_1 is 1 s ahead",
            "wrong clocks",
        ),
        ("kubernetes", wipe, "damaged files"),
        ("docker", wipe, "damaged files"),
    ] {
        trellis.write_scenario(&format!("Given a cluster of 1 node\nWhen {step}"));
        let message = format!("does not support {faults}; run the scenario with `--on local`");
        trellis
            .call(&["test", "--dry-run", "--on", backend])
            .assert(2, &[&message]);
    }
}

#[test]
fn a_failing_disk_excuses_a_crash_only_until_a_start_with_a_repaired_disk() {
    let trellis = with_file(SYNCER);
    let steps = r#"Given a cluster of 1 node
        When the disk of NODE_1 fails to sync
        Then NODE_1 logs "cannot sync" within 30 seconds
        When I cut the power of NODE_1
        And I repair the disk of NODE_1
        And I start NODE_1
        Then NODE_1 logs "hours ahead" within 30 seconds"#;
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    let later = r#"When I run "sh -c 'until mkdir $0/file; do rm $0/file; done' {{ node.data }}" on NODE_1
        Then NODE_1 logs "cannot sync" within 30 seconds"#;
    assert_steps(
        &trellis,
        &format!("{steps}\n{later}"),
        1,
        &["1 failed", "panic: cannot sync"],
    );
}

#[test]
fn a_clock_is_wrong_on_one_node_across_restarts_until_it_is_corrected() {
    let steps = r#"Given a cluster of 2 nodes
        When the clock of NODE_1 is 5 hours ahead
        And I restart NODE_1
        Then NODE_1 logs "hours ahead: 5" within 30 seconds
        And NODE_2 logs "hours ahead: 0" within 30 seconds
        When I correct the clock of NODE_1
        Then NODE_1 logs "hours ahead: 0" within 30 seconds"#;
    assert_steps(&with_file(SYNCER), steps, 0, &["1 passed"]);
}

#[test]
fn a_random_schedule_and_its_printed_steps_both_run_beside_partitions() {
    if !has_etcd() || !has_namespaces() {
        return;
    }
    let trellis = trellis().without_root();
    trellis.ok(&["init", "etcd"]);
    let begin = "Given a cluster of 3 nodes\nAnd I keep writing";
    let kinds = "partitions, power losses, slow disks, failing disks and clock jumps";
    let run = |steps: &str| {
        trellis.write_scenario(&format!(
            "{begin}\n{steps}\nThen no acknowledged write is lost"
        ));
        trellis
            .call(&["test", "features/a.feature", "--seed", "1", "--keep"])
            .assert(0, &["1 passed"]);
    };
    run(&format!("When I inject random {kinds} for 1 second"));
    let folder = trellis.path("target/trellis/latest/scenarios/features-a/2-s");
    let schedule = fs::read_to_string(folder.join("faults-1.txt")).unwrap();
    for step in [
        "I isolate",
        "I cut the power",
        "ms to sync",
        "fails to sync",
        "I correct the clock",
    ] {
        assert!(schedule.contains(step), "{schedule}");
    }
    run(&schedule);
}

#[test]
fn a_killed_harness_leaves_no_supervisor_and_no_traced_or_stopped_process() {
    let pids =
        "echo $$ $! $(grep TracerPid /proc/$$/status | cut -f2) >{{ app.dir }}/../{{ node.name }}";
    let trellis =
        with_file(&SLEEPER.replace("echo up", &format!("setsid sleep 1000 & {pids}; echo up")));
    trellis.write_scenario(
        r#"Given a cluster of 2 nodes
        When I pause NODE_2
        And I run "touch paused" on NODE_1
        And the cluster runs for 100 seconds
        And I cut the power of NODE_1"#,
    );
    for _ in 0..2 * number("TRELLIS_TEST_ROUNDS").unwrap_or(1) {
        let run = trellis.start(&["test"]);
        eventually("the pause", || {
            fs::remove_file(trellis.path("paused")).is_ok()
        });
        let pids = ["NODE_1", "NODE_2"]
            .map(|it| fs::read_to_string(trellis.path(it)).unwrap())
            .join(" ");
        let alive = || pids.split_whitespace().filter(|pid| is_alive(pid)).count();
        assert_eq!(alive(), 6, "{pids}");
        run.signal("KILL");
        run.wait();
        eventually("the end of all processes", || alive() == 0);
    }
}

#[test]
fn a_scenario_without_these_faults_is_not_traced() {
    let trellis = with_file(&SLEEPER.replace(
        "echo up",
        "grep TracerPid /proc/$$/status | tr -d \\\\t; echo up",
    ));
    let steps = "Given a cluster of 1 node\nThen NODE_1 has logged \"TracerPid:0\"";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
}
