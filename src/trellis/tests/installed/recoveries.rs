//! What Trellis does around the starts and recoveries of a node, and what a report keeps of a crash.

use std::fs;

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, assert_steps, reports::bundle, texts_below, with_file};

/// Keeps each key in a file. The node itself does nothing.
const FILES: &str = r#"
client.write = "run sh -c 'test ! -e $0/sealed || exec echo sealed by ticket 42; printf %s \"$2\" >$0/$1' {{ node.data }} {{ key }} {{ value }}"
client.read = "run sh -c 'test ! -e $0/$1.bad || exit 3; cat $0/$1 2>&- || true' {{ node.data }} {{ key }}"
client.refused = ["sealed"]
"#;
const STARTS: &str = "Given a cluster of 1 node";
const KEPT: &str = "Then every node has every acknowledged write within 1 second";

fn in_data(script: &str) -> String {
    format!("When I run \"env -C {{{{ node.data }}}} sh -c '{script}'\" on NODE_1")
}

#[track_caller]
fn check(fields: &str, steps: &[&str], code: i32, parts: &[&str]) {
    let trellis = with_file(&format!("{SLEEPER}{fields}"));
    assert_steps(
        &trellis,
        &format!("{STARTS}\n{}", steps.join("\n")),
        code,
        parts,
    );
}

#[test]
fn a_key_that_cannot_be_read_is_a_violation() {
    let write = "When I write 2 keys";
    let parts = ["an acknowledged write cannot be read", "violation"];
    let bad = in_data("touch key-00001.bad key-00002.bad");
    check(FILES, &[write, &bad, KEPT], 1, &parts);
}

#[test]
fn a_store_without_leaders_is_not_said_to_lack_one() {
    let trellis = with_file(&format!("{SLEEPER}{FILES}"));
    trellis.write_scenario(&format!(
        "{STARTS}\nWhen I keep writing\n{}\nAnd I restart NODE_1
        Then 5 more writes are acknowledged within 5 seconds",
        in_data("touch sealed")
    ));
    let folder = bundle(&trellis, &trellis.call(&["test"]));
    let report = texts_below(&folder.join("report.md"));
    let title = "# `mine: writes keep failing (sealed by ticket 42), following the ";
    assert!(
        report.starts_with(title) && !report.contains("leader"),
        "{report}"
    );
}

#[test]
fn a_store_that_keeps_only_the_first_value_of_a_key_loses_an_overwrite() {
    let forgetful = FILES.replace("printf %s", "test -e $0/$1 || printf %s");
    let steps = |writer| {
        [
            writer,
            "And 4 more writes are acknowledged within 30 seconds",
            "And I stop writing",
            KEPT,
        ]
    };
    let overwrites = steps("When I keep writing, and overwrite every second key");
    check(
        &forgetful,
        &overwrites,
        1,
        &["a lost write", "first of key-"],
    );
    check(&forgetful, &steps("When I keep writing"), 0, &[]);
    check(FILES, &overwrites, 0, &[]);
}

#[test]
fn values_are_padded_and_a_wrong_byte_in_the_padding_is_a_loss() {
    let (large, write) = ("And the written values have 9 KiB", "When I write 2 keys");
    let is_large = in_data("test $(wc -c <key-00002) = 9216");
    check(FILES, &[large, write, &is_large, KEPT], 0, &[]);
    let torn = in_data("truncate -s 4096 key-00002");
    check(
        FILES,
        &[large, write, &torn, KEPT],
        1,
        &["a lost write", "from byte 4096 on"],
    );
    check(FILES, &[write, large], 1, &["before the first write"]);
}

#[test]
fn later_requests_use_the_results_of_setup_and_a_command_follows_each_start() {
    let fields = r#"setup = [{ name = "id", request = "run echo '{\"id\": \"a b\"}' | .id" }]
        after_start = [
          "run sh -c 'echo start >>$0/starts' {{ node.data }}",
          "run sh -c 'echo $1 >>$0/starts' {{ node.data }} {{ setup.id }}",
        ]
        requests.show = "run sh -c 'echo $(cat $0/starts) and $1' {{ node.data }} {{ setup.id }}""#;
    let steps = [
        "When I restart NODE_1",
        "And I send show to NODE_1",
        "Then the answer contains \"start start a b and a b\"",
    ];
    check(fields, &steps, 0, &[]);
    check(
        &fields.replace("setup.id", "setup.di"),
        &[],
        2,
        &["unknown variable `setup.di`"],
    );
    let early = format!("{fields}\nenv.A = '{{{{ setup.id }}}}'");
    check(&early, &[], 2, &["only requests after the start"]);
    let steps = "Given nodes must be ready within 1 second\nAnd a cluster of 1 node";
    let locked = with_file(&format!("{SLEEPER}after_start = ['run false']"));
    assert_steps(&locked, steps, 1, &["not ready", "`run false`"]);
}

/// A node that empties its file, fills it with `content`, and overwrites it in its next start.
fn crashed(content: &str) -> TrellisCommand {
    let trellis = with_file(&format!(
        "program = 'sh'
        args = ['-c', 'cd $0; echo \"{content}\" >other; mkdir -p part-7; echo new >part-7/state; echo up; while sleep 0.05; do echo x >part-7/state; done', '{{{{ node.data }}}}', '{{{{ app.dir }}}}/x']
        ready = ['log up']
        release = 'run echo 4.7.11'
        secrets.path = 'env(PATH)'
        env.SECRET = '{{{{ secrets.path }}}}'"
    ));
    trellis.write_scenario(
        "Given a cluster of 1 node
        When NODE_1 is killed after it next resizes \"*/state\"
        And I start NODE_1
        Then NODE_1 is paused",
    );
    trellis
}

#[test]
fn a_report_has_the_crash_with_its_files_and_no_local_path() {
    let trellis = crashed("plain");
    let folder = bundle(&trellis, &trellis.call(&["test"]));
    let report = texts_below(&folder.join("report.md"));
    let title = "# `mine: NODE_1 is running, not paused, following the kill of NODE_1 after it resizes part-7/state`";
    for part in [
        title,
        "NODE_1: 4.7.11",
        "start: nodes/NODE_1/crash-1",
        " nodes/NODE_1/data apps/x",
    ] {
        assert!(report.contains(part), "{part}: {report}");
    }
    assert!(
        !report.contains(trellis.path("").to_str().unwrap()),
        "{report}"
    );
    let state = fs::read(folder.join("nodes/NODE_1/crash-1/part-7/state"));
    assert_eq!(state.unwrap(), b"");
}

#[test]
fn the_files_of_a_crash_are_left_out_if_they_have_a_secret() {
    let trellis = crashed("$SECRET");
    let folder = bundle(&trellis, &trellis.call(&["test"]));
    let report = texts_below(&folder.join("report.md"));
    assert!(report.contains("it may contain a secret"), "{report}");
    assert!(!folder.join("nodes/NODE_1/crash-1").exists());
}

#[test]
fn a_report_has_the_random_faults_and_the_history_has_each_refusal() {
    let trellis = with_file(&format!("{SLEEPER}{FILES}"));
    trellis.write_scenario(&format!(
        "{STARTS}\nWhen I write 1 key\n{}
        And I write 1 time, for at most 5 seconds
        And I inject random pauses for 1 second\n{KEPT}",
        in_data("touch sealed; rm key-00001")
    ));
    let folder = bundle(&trellis, &trellis.call(&["test"]));
    let report = texts_below(&folder.join("report.md"));
    for part in [
        "# `mine: a lost write, following the pause of NODE_1`",
        "And I pause \"NODE_1\"",
    ] {
        assert!(report.contains(part), "{part}: {report}");
    }
    let history = texts_below(&folder.join("history.ndjson"));
    assert!(history.contains("sealed by ticket 42"), "{history}");
}
