//! The verdicts about log files that are the same in containers and in pods.

use test_support::trellis_command::TrellisCommand;

pub(crate) const STOP: &str = "When I stop NODE_1";
pub(crate) const ABSENT: &str = "Then no node has logged \"on fire\"";

/// Runs `steps` on a node that begins with `script`, and whose file has further `keys`. With a `problem`, it must be inconclusive.
#[track_caller]
pub(crate) fn check(
    trellis: &TrellisCommand,
    script: &str,
    keys: &str,
    steps: &[&str],
    problem: Option<&str>,
) {
    // The image has no `sleep`, so it waits for a stopped child.
    let file = format!(
        r#"program = 'sh'
        args = ['-c', """{script}; echo up; sh -c 'kill -STOP $$; kill -STOP $$' & wait"""]
        ready = ['log up']
        {keys}"#
    );
    trellis.write("apps/logger.toml", &file);
    trellis.write_scenario(&format!("Given a cluster of 1 node\n{}", steps.join("\n")));
    let printed = trellis.call(&["test", "--app=logger"]);
    match problem {
        Some(problem) => printed.assert(1, &["kind: inconclusive", problem]),
        None => printed.assert(0, &["1 passed"]),
    }
}

pub(crate) fn unnamed_files_are_searched(trellis: &TrellisCommand) {
    let kill = "When I kill NODE_1\nAnd I start NODE_1";
    let once = "[ -e data/old ] || echo on fire >/tmp/a.log; : >data/old";
    let advice = r#"logs = ["/tmp/a.log"]"#;
    check(trellis, once, "", &[ABSENT], Some(advice));
    check(trellis, once, "", &[kill, ABSENT], Some(advice));
    check(
        trellis,
        "echo fine >/tmp/a.log",
        "alarms.fail = ['on fire']",
        &[kill, ABSENT],
        None,
    );

    for path in ["data/access", "/tmp/messages"] {
        let dated = format!("echo 14:05:59 on fire >{path}");
        check(trellis, &dated, "", &[ABSENT], Some(path));
    }
    check(
        trellis,
        "echo on fire >data/orders.csv",
        "",
        &[ABSENT],
        None,
    );

    let link = "echo fine >data/a.log; echo on fire >/tmp/b; cp -s /tmp/b data/c.log";
    let problem = Some("data/c.log is a symbolic link");
    check(trellis, link, "logs = ['data/*.log']", &[ABSENT], problem);

    let at_stop = "trap 'echo on fire >data/a.log; exit' TERM";
    check(
        trellis,
        at_stop,
        "",
        &[STOP, ABSENT],
        Some("only in its file data/a.log"),
    );
    check(trellis, "echo fine >data/a.log", "", &[STOP, ABSENT], None);

    let panic = "echo panic: boom >data/a.log";
    check(trellis, panic, "", &[], Some("has a panic"));
    check(trellis, panic, "logs = ['!data/**']", &[], None);
}

pub(crate) fn restored_lines_are_not_new(trellis: &TrellisCommand) {
    let restore = r#"When I create a snapshot "first" of NODE_1
        And I start NODE_1
        And I restart NODE_1
        And I stop NODE_1
        And I restore NODE_1 from snapshot "first" of NODE_1
        And I start NODE_1
        Then NODE_1 has logged 4 or less lines matching "opened""#;
    let script = "echo opened >>data/a.log";
    check(trellis, script, "", &[STOP, restore], None);
    let exactly = restore.replace("4 or less", "exactly 4");
    check(
        trellis,
        script,
        "logs = ['data/a.log']",
        &[STOP, &exactly],
        None,
    );
}
