//! The log of a node: its output, the files that its application names, and those that it does not.

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, assert_steps, texts_below, trellis};

const NAMED: &str = "logs = ['{{ node.data }}/a.log']";
const ALARM: &str = "alarms.fail = ['^bad']";
const ABSENT: &str = "Then no node has logged \"bad\"";
const NEVER: &str = "Then for 1 second, no node logs \"bad\"";
const UNCOUNTED: &str = "Then NODE_1 has logged exactly 0 lines matching \"^bad\"";

fn project(file: &str) -> TrellisCommand {
    let trellis = trellis().in_awkward_folder();
    trellis.write("apps/mine.toml", file);
    trellis
}

/// A step that runs `script` in the data folder, in the place of the node.
fn writes(script: &str) -> String {
    format!("When I run \"env -C {{{{ node.data }}}} sh -c '{script}'\" on NODE_1")
}

#[track_caller]
fn check(fields: &[&str], steps: &[&str], code: i32, parts: &[&str]) {
    let trellis = project(&format!("{SLEEPER}{}", fields.join("\n")));
    let steps = format!("Given a cluster of 1 node\n{}", steps.join("\n"));
    assert_steps(&trellis, &steps, code, parts);
}

#[test]
fn a_line_is_a_violation_in_a_named_file_and_inconclusive_in_another() {
    // Without a line break, as a buffer leaves it.
    let bad = writes("printf bad-%s 7 >>a.log");
    for (alarm, claim) in [("", ABSENT), ("", NEVER), ("", UNCOUNTED), (ALARM, "")] {
        check(&[NAMED, alarm], &[&bad, claim], 1, &["violation", "bad-7"]);
        let parts = ["inconclusive", "bad-7", r#"logs = ["data/a.log"]"#];
        check(&[alarm], &[&bad, claim], 1, &parts);
    }
}

#[test]
fn other_lines_and_data_files_leave_an_absence_true() {
    let files = writes(
        "echo good >a.log; echo good >b.log; echo bad >c.log; (head -c 1 /dev/zero; echo bad) >d.log",
    );
    let names = "logs = ['data/a*', '!data/c.log']";
    check(&[names, ALARM], &[&files, NEVER, ABSENT, UNCOUNTED], 0, &[]);
}

#[test]
fn a_file_that_a_pattern_names_is_a_log_even_with_binary_data() {
    let files = writes("echo good >a.log; (head -c 1 /dev/zero; echo bad) >b.log");
    check(
        &["logs = ['data/*.log']"],
        &[&files, ABSENT],
        1,
        &["violation"],
    );
}

#[test]
fn a_window_leaves_out_the_earlier_lines_of_all_files() {
    let steps = [
        &writes("echo bad | tee a.log b.log"),
        &writes("true"),
        NEVER,
    ];
    check(&[NAMED], &steps, 0, &[]);
    check(&[], &steps, 0, &[]);
}

#[test]
fn a_named_file_that_is_missing_or_was_truncated_proves_no_absence() {
    for (alarm, claim) in [("", ABSENT), ("", UNCOUNTED), (ALARM, "")] {
        let parts = ["inconclusive", "data/a.log does not exist"];
        check(&[NAMED, alarm], &[claim], 1, &parts);
    }
    let steps = [
        &writes("echo good >a.log"),
        ABSENT,
        &writes(": >a.log"),
        ABSENT,
    ];
    check(&[NAMED], &steps, 1, &["inconclusive", "was removed"]);
    check(
        &[NAMED, ALARM],
        &steps[..3],
        1,
        &["inconclusive", "was removed"],
    );
}

#[test]
fn a_compressed_log_proves_nothing() {
    let packed = writes("echo bad | gzip >a.log");
    let found = "Then NODE_1 has logged \"bad\"";
    for (alarm, claim) in [("", ABSENT), ("", found), (ALARM, "")] {
        let parts = ["inconclusive", "data/a.log is compressed"];
        check(&[NAMED, alarm], &[&packed, claim], 1, &parts);
    }
}

#[test]
fn a_named_link_proves_no_absence_unless_its_target_is_read() {
    let names = ["logs = ['data/*.log']"];
    let link = |target| {
        writes(&format!(
            "echo good >a.log; echo bad >b; ln -s {target} c.log"
        ))
    };
    let parts = ["inconclusive", "data/c.log is a symbolic link"];
    check(&names, &[&link("b"), ABSENT], 1, &parts);
    for target in ["a.log", "/dev/stdout"] {
        check(&names, &[&link(target), ABSENT], 0, &[]);
    }
}

#[test]
fn unnamed_files_are_searched_only_without_the_key() {
    let bad = writes("mkdir sub; echo bad >sub/b.err; echo good >a.log");
    check(
        &[],
        &[&bad, ABSENT],
        1,
        &["inconclusive", "sub/b.err", "logs = []"],
    );
    for key in ["logs = []", "logs = ['!/**']", NAMED] {
        check(&[key, ALARM], &[&bad, ABSENT], 0, &[]);
    }
}

#[test]
fn data_and_panics_in_unnamed_files_change_no_verdict() {
    // No path can be this long, so the search cannot enter the last folders.
    let deep = format!("{}/", "x".repeat(250)).repeat(20);
    let files = writes(&format!(
        "mkdir -p log {deep}; echo bad 14:05:59 | tee 17.out orders.jsonl log/1 | gzip >b.log; echo panic: caught >a.log"
    ));
    check(&[ALARM], &[&files, NEVER, ABSENT, UNCOUNTED], 0, &[]);
}

#[test]
fn an_entry_that_matches_on_one_node_is_empty_on_the_others() {
    let trellis = project(&format!("{SLEEPER}{NAMED}\n{ALARM}"));
    let good = writes("echo good >a.log");
    let steps = format!("Given a cluster of 2 nodes\n{good}\n{ABSENT}");
    assert_steps(&trellis, &steps, 0, &[]);
    let record = texts_below(&trellis.path("."));
    assert!(record.contains(r#""read":["data/a.log","the output"]"#));
}

#[test]
fn a_rotated_copy_repeats_no_line() {
    let once = "Then NODE_1 has logged exactly 1 line matching \"^bad\"";
    let names = ["logs = ['data/a.log*']"];
    let first = writes("echo bad >a.log");
    let half = writes("head -c 3 a.log >a.log.1");
    let copy = writes("cp a.log a.log.1");
    let truncate = writes("echo good >a.log");
    let found = "Then NODE_1 has logged \"good\"";
    let steps = [
        &first, once, &half, once, &copy, once, &truncate, found, once,
    ];
    check(&names, &steps, 0, &[]);
    // The lines between the copy and the truncation are in neither file.
    let late = writes("echo late >>a.log");
    let steps = [&first, &copy, &late, once, &truncate, NEVER];
    check(&names, &steps, 1, &["inconclusive", "was removed"]);
}

#[test]
fn a_file_that_was_rotated_before_any_look_is_read_once() {
    let files = writes("echo bad | tee a.log.2 a.log.bak a.logic; echo good >a.log");
    let once = "Then NODE_1 has logged exactly 1 line matching \"^bad\"";
    let more = writes("echo bad >>a.log.bak");
    check(
        &[NAMED],
        &[&files, once, "When I restart NODE_1", &more, once],
        0,
        &[],
    );
}

#[test]
fn another_file_with_the_same_lines_is_no_copy() {
    let found = "Then NODE_1 logs \"done\" within 30 seconds";
    let steps = [
        &writes("echo done >job-1.log"),
        found,
        &writes("echo done >job-10.log"),
        found,
    ];
    check(&["logs = ['data/*.log']"], &steps, 0, &[]);
}

#[test]
fn each_line_counts_once_across_rotations_and_unfinished_lines() {
    let count = |lines| format!("Then NODE_1 has logged exactly {lines} lines matching \"^line\"");
    let steps = [
        writes("printf line >a.log"),
        count(1),
        writes("(echo -1; echo line-2) >>a.log; mv a.log a.log.1; echo line-3 >a.log"),
        count(3),
        writes("echo line-4 >>a.log; cp a.log a.log.2; echo line-5 >a.log"),
        "When I restart NODE_1".to_owned(),
        count(5),
    ];
    check(&[NAMED], &steps.each_ref().map(String::as_str), 0, &[]);
}

#[test]
fn a_line_of_a_file_makes_each_start_ready_and_splits_no_line_of_the_output() {
    for redirect in [">", ">>"] {
        let trellis = project(&format!(
            "program = 'sh'\nready = ['log up']\n{NAMED}
            args = ['-c', 'mkfifo data/go; printf no-; echo up {redirect}data/a.log; cat data/go; exec sleep 1000']"
        ));
        let steps = format!(
            "Given a cluster of 1 node\n{}
            Then NODE_1 logs \"quorum\" within 30 seconds
            And NODE_1 has logged \"no-quorum\"
            When I restart NODE_1
            Then NODE_1 has logged exactly 2 lines matching \"^up$\"",
            writes("echo quorum >go")
        );
        assert_steps(&trellis, &steps, 0, &[]);
    }
}

#[test]
fn a_failure_keeps_unnamed_files_under_names_that_can_be_uploaded() {
    let trellis = project(SLEEPER);
    let step = writes("echo 4711 >12:30.log");
    trellis.write_scenario(&format!(
        "Given a cluster of 1 node\n{step}\nThen the answer contains \"x\""
    ));
    let printed = trellis.call(&["test"]);
    let bundle = printed
        .out
        .lines()
        .find_map(|it| it.strip_prefix("  bundle:"));
    let kept = trellis
        .path(bundle.unwrap().trim())
        .join("nodes/NODE_1/logs/data/12_30.log");
    assert_eq!(texts_below(&kept), "4711\n");
}

#[test]
fn a_failed_absence_quotes_its_line_from_the_middle_of_the_output() {
    let script = "seq -s, 500 | tr -d \"\\n\"; echo bad-$((3+4)); seq 900; echo up";
    let trellis = project(&SLEEPER.replace("echo up", script));
    let steps = format!("Given a cluster of 1 node\n{ABSENT}");
    assert_steps(&trellis, &steps, 1, &["NODE_1 | .. ", "500bad-7"]);
}

#[test]
fn a_wait_for_a_line_ends_with_its_node() {
    let trellis = project(&SLEEPER.replace(
        "echo up; exec sleep 1000",
        "mkfifo data/go; echo up; cat data/go",
    ));
    let steps = format!(
        "Given a cluster of 1 node\n{}\nThen NODE_1 logs \"never\" within 1 minute",
        writes("echo >go")
    );
    assert_steps(&trellis, &steps, 1, &["NODE_1 has ended;"]);
}

#[test]
fn a_folder_is_refused_as_a_log_file() {
    check(
        &["logs = ['{{ node.data }}']"],
        &[],
        2,
        &["expected the path of a file"],
    );
}

#[test]
fn the_absence_of_a_variable_is_claimed_with_its_recorded_value() {
    let leaks = writes("printenv PATH >a.log");
    let literal = "Then no node has logged \"env(PATH)\"";
    check(&[NAMED], &[&leaks, literal], 2, &["only in a table"]);
    check(
        &[NAMED],
        &[&leaks, &literal.replace("PATH", "UNSET_4711")],
        0,
        &[],
    );
    let advice = "And I run \"printenv PATH\" on NODE_1
        And I record / of the answer as secret \"value\"
        Then no node has logged \"{{ value }}\"";
    check(&[NAMED], &[&leaks, advice], 1, &["violation"]);
}
