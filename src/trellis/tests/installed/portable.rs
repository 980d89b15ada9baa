//! The path that macOS takes. `.ci/full portable` runs other tests on it too.

use std::fs;

use test_support::machine::has;
use test_support::trellis_command::{Printed, TrellisCommand, is_alive};

use super::{SLEEPER, eventually, trellis, with_file};

/// A node that runs `child` in the background, and has no variables of its label. `state.sh` checks the states of both.
fn with_child(child: &str) -> TrellisCommand {
    let trellis = with_file(
        "program = 'env'\nargs = ['-i', '/bin/sh', '{{ app.dir }}/node.sh']\nready = ['log up']",
    );
    let script =
        format!("{child} sh -c 'echo $PPID $$ >$0.pids; echo up; exec sleep 1000' $0 & wait");
    trellis.write("apps/node.sh", &script);
    trellis.write(
        "state.sh",
        "for pid in $(cat apps/node.sh.pids); do grep -q \") [$1] \" /proc/$pid/stat || exit; done",
    );
    trellis
}

fn pids(trellis: &TrellisCommand) -> [String; 2] {
    let pids = fs::read_to_string(trellis.path("apps/node.sh.pids")).unwrap();
    <[&str; 2]>::from(pids.trim().split_once(' ').unwrap()).map(str::to_owned)
}

#[test]
fn faults_reach_a_child_without_the_group_and_the_variables_of_its_node() {
    let trellis = with_child("setsid").portable();
    trellis.write_scenario(
        r#"Given a cluster of 1 node
        When I pause NODE_1
        And I run "sh state.sh T" on NODE_1
        And I resume NODE_1
        And I run "sh state.sh RSD" on NODE_1
        And I stop NODE_1"#,
    );
    trellis.ok(&["test"]);
    assert!(!pids(&trellis).iter().any(|pid| is_alive(pid)));
    trellis.assert_clean();
}

#[test]
fn no_process_of_a_node_outlives_a_killed_harness() {
    if !has(&["/bin/ps", "-A"], "apt-get install procps") {
        return;
    }
    for (trellis, step) in [
        (with_child("setsid").portable(), "I pause NODE_1"),
        (with_child("setsid").portable(), "the cluster runs for 1 ms"),
        (with_child(""), "the cluster runs for 1 ms"),
    ] {
        trellis.write_scenario(&format!("Given a cluster of 1 node\nWhen {step}\nAnd I run \"touch done\" on NODE_1\nAnd the cluster runs for 5 minutes"));
        let run = trellis.start(&["test"]);
        eventually(step, || trellis.path("done").exists());
        let alive = || pids(&trellis).iter().filter(|pid| is_alive(pid)).count();
        assert_eq!(alive(), 2);
        run.signal("KILL");
        run.wait();
        eventually("the end of the node", || alive() == 0);
    }
}

#[test]
fn a_daemon_without_any_sign_of_its_node_is_found() {
    if !has(&["lsof", "-v"], "apt-get install lsof") {
        return;
    }
    let daemon = "pids=$(setsid sh -c 'echo $$ $$; exec sleep 1000 >&-' &); echo $pids >$0.pids";
    for (then, code, expected) in [
        ("exit", 1, "the program must stay in the foreground"),
        ("echo up; exec sleep 1000", 0, "1 passed"),
    ] {
        let trellis = with_child("").portable();
        trellis.write("apps/node.sh", &format!("{daemon}; {then}"));
        trellis.write_scenario(
            "Given a cluster of 1 node\nWhen I pause NODE_1\nAnd I run \"sh state.sh T\" on NODE_1",
        );
        trellis.call(&["test"]).assert(code, &[expected]);
        assert!(!pids(&trellis).iter().any(|pid| is_alive(pid)));
    }
}

#[test]
fn a_history_is_checked_across_a_kill() {
    let trellis = trellis().portable();
    trellis.write_scenario(
        "Given a cluster of 1 node
        And 2 clients keep reading and writing 2 keys
        When 20 more operations succeed within 1 minute
        And I kill NODE_1
        And I start NODE_1
        Then the history is linearizable
        And no acknowledged write is lost",
    );
    trellis
        .call(&["test", "--app", "openraft-kv"])
        .assert(0, &["1 passed"]);
}

#[test]
fn what_needs_linux_is_refused_before_the_run() {
    let trellis = with_file(SLEEPER).portable();
    for (step, reason) in [
        ("isolate NODE_1", "need the namespaces of Linux"),
        ("cut the power of NODE_1", "the supervisor needs Linux"),
    ] {
        trellis.write_scenario(&format!("Given a cluster of 2 nodes\nWhen I {step}"));
        let printed: Printed = trellis
            .command(&["test"])
            .env("CI", "true")
            .output()
            .unwrap()
            .into();
        printed.assert(
            2,
            &[
                reason,
                "TRELLIS_PORTABLE is set",
                "cannot inject the faults",
            ],
        );
    }
}
