//! Processes that end from outside, and those that commands start.

use std::{
    fs,
    process::{Command, Stdio},
};

use test_support::trellis_command::is_alive;

use super::{SLEEPER, assert_steps, eventually, with_file};

#[test]
fn a_node_that_was_just_killed_is_not_running() {
    let trellis = with_file(&SLEEPER.replace("echo up", "echo $$ >{{ node.data }}/pid; echo up"));
    trellis.write_scenario(
        r#"Given a cluster of 1 node
        When I run "sh -c 'read pid <$0/pid; kill -9 $pid' {{ node.data }}" on NODE_1
        Then NODE_1 is running"#,
    );
    let printed = trellis.call(&["test", "--repeat", "6", "-c", "1"]);
    printed.assert(1, &["ended by itself"]);
    let events = fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson")).unwrap();
    let steps = events
        .lines()
        .filter(|it| it.contains(r#""text":"NODE_1 is running""#));
    let passed = steps
        .clone()
        .filter(|it| it.contains(r#""status":"passed""#));
    assert!(steps.count() > 0, "{events}");
    assert_eq!(passed.count(), 0, "{events}");
}

#[test]
fn a_command_and_its_children_end_with_the_harness() {
    for signal in ["INT", "KILL"] {
        let trellis = with_file(SLEEPER);
        trellis.write_scenario(
            r#"Given a cluster of 1 node
            When I run "sh -c 'sleep 100 >/dev/null 2>&1 & echo $! >earlier'" on NODE_1
            And I run "sh -c 'sleep 100 & echo $(cat earlier) $$ $! >new; mv new pids; wait'" on NODE_1"#,
        );
        let run = trellis.start(&["test"]);
        eventually("the command", || trellis.path("pids").exists());
        let pids = fs::read_to_string(trellis.path("pids")).unwrap();
        let alive = || pids.split_whitespace().filter(|pid| is_alive(pid)).count();
        assert_eq!(alive(), 3);
        run.signal(signal);
        run.wait();
        eventually(&format!("the end after {signal}"), || alive() == 0);
    }
}

#[test]
fn the_orphans_of_a_node_are_adopted_and_leave_no_zombie() {
    // The portable path leaves orphans to the system.
    if std::env::var_os("TRELLIS_PORTABLE").is_some() {
        return;
    }
    // Like a lock file, `pids` keeps the node from starting while one of its earlier processes exists.
    let trellis = with_file(&SLEEPER.replace("echo up", ". {{ app.dir }}/start.sh"));
    trellis.write(
        "apps/start.sh",
        r#"for pid in $(cat data/pids); do ! kill -0 $pid || exit 1; done
        sleep 1000 & echo $! >data/pids
        (setsid sleep 1000 & echo $! >>data/pids)
        grep -x "PPid:.$PPID" /proc/$(tail -n 1 data/pids)/status || exit 2
        brief=$(sleep 0.1 & echo $!)
        while kill -0 $brief; do sleep 0.1; done
        echo up"#,
    );
    let steps = "Given a cluster of 1 node
        When I kill NODE_1
        And I start NODE_1
        And I restart NODE_1
        Then NODE_1 is running";
    assert_steps(&trellis, steps, 0, &[]);
}

#[test]
fn a_run_ends_all_descendants_of_its_nodes_and_looks_at_no_other_process() {
    if std::env::var_os("TRELLIS_PORTABLE").is_some() {
        return;
    }
    let trellis = with_file(&SLEEPER.replace(
        "echo up",
        "sh {{ app.dir }}/start.sh {{ app.dir }}; echo up",
    ));
    // Two daemons without group or environment: an orphan, and its child.
    trellis.write(
        "apps/start.sh",
        r#"cd "$1"; env | grep ^TRELLIS_ >label
        echo $(setsid env -i /bin/sh -c 'sleep 1000 >&- & echo $$ $!; exec >&-; wait' &) >new; mv new pids"#,
    );
    trellis.write_scenario(
        r#"Given a cluster of 1 node
        When I run "sh -c 'until test -e go; do sleep 0.05; done'" on NODE_1"#,
    );
    let run = trellis.start(&["test"]);
    eventually("the daemons", || trellis.path("apps/pids").exists());
    let read = |file| fs::read_to_string(trellis.path(file)).unwrap();
    let pids = read("apps/pids");
    let alive = || pids.split_whitespace().filter(|pid| is_alive(pid)).count();
    assert_eq!(alive(), 2);
    // A scan of all processes would take this one for a process of the node.
    let label = read("apps/label");
    let mut outsider = Command::new("cat")
        .envs(label.lines().filter_map(|it| it.split_once('=')))
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    trellis.write("go", "");
    let (code, printed) = run.wait();
    assert_eq!((code, alive()), (Some(0), 0), "{printed}");
    // It ends by itself when its input is closed.
    assert!(outsider.wait().unwrap().success());
}
