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

pub(crate) fn only_named_files_are_read(trellis: &TrellisCommand) {
    let kill = "When I kill NODE_1\nAnd I start NODE_1";
    let found = "Then NODE_1 has logged \"on fire\"";
    let once = "[ -e data/old.log ] || echo on fire >/tmp/a.log; echo on fire >data/old.log";
    check(trellis, once, "logs = ['/tmp/a.log']", &[kill, found], None);
    check(
        trellis,
        once,
        "alarms.fail = ['on fire']",
        &[kill, ABSENT],
        None,
    );

    let link = "echo fine >data/a.log; echo on fire >/tmp/b; cp -s /tmp/b data/c.log";
    let problem = Some("data/c.log is a symbolic link");
    check(trellis, link, "logs = ['data/*.log']", &[ABSENT], problem);

    let rotates_at_stop = "cd data; echo fine >a.log; trap 'echo on fire >>a.log; cp a.log a.log.1; : >a.log; exit' TERM";
    check(
        trellis,
        rotates_at_stop,
        "logs = ['data/a.log']",
        &[ABSENT, STOP, found],
        None,
    );
}

pub(crate) fn restored_lines_are_not_new(trellis: &TrellisCommand) {
    let restore = r#"When I create a snapshot "first" of NODE_1
        And I start NODE_1
        And I restart NODE_1
        And I stop NODE_1
        And I restore NODE_1 from snapshot "first" of NODE_1
        And I start NODE_1
        Then NODE_1 has logged exactly 4 lines matching "opened""#;
    let script = "echo opened >>data/a.log";
    check(
        trellis,
        script,
        "logs = ['data/a.log']",
        &[STOP, restore],
        None,
    );
}
