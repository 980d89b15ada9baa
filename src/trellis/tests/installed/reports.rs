//! A failure as a bug report: its first lines, and its folder.

use std::{fs, path::PathBuf};

use test_support::trellis_command::{Printed, TrellisCommand};

use super::{
    SLEEPER, assert_steps, durability, lists,
    search::{assert_found, refuted},
    texts_below, trellis, with_file,
};

/// A store that begins each start without its keys.
pub(super) const FORGETFUL: &str = r#"
program = "sh"
args = ["-c", "rm -f {{ node.data }}/key-*; echo up; exec sleep 1000"]
ready = ["log up"]
client.write = { request = "run sh", body = "cd {{ node.data }}; echo '{{ value }}' >$$; mv $$ {{ key }}" }
client.read = "run sh -c 'cat {{ node.data }}/{{ key }} 2>/dev/null; true'"
"#;

fn first_lines(printed: &Printed) -> String {
    printed.assert(1, &["FAILED"]);
    printed
        .out
        .lines()
        .filter(|it| it.starts_with("  | "))
        .take(5)
        .collect::<Vec<_>>()
        .join("\n")
}

#[track_caller]
fn assert_begins(printed: &Printed, parts: &[&str]) {
    assert!(
        parts.iter().all(|it| first_lines(printed).contains(it)),
        "{parts:?} in:\n{}",
        printed.out
    );
}

pub(super) fn bundle(trellis: &TrellisCommand, printed: &Printed) -> PathBuf {
    trellis.path(
        printed
            .out
            .lines()
            .find_map(|it| it.strip_prefix("  bundle:"))
            .unwrap()
            .trim(),
    )
}

/// Moves the folder of a failure, removes its project, and returns what runs the command of its report there.
fn reproduction(project: TrellisCommand, printed: &Printed) -> impl Fn() -> Printed + use<> {
    let other = trellis().without_root();
    for entry in fs::read_dir(bundle(&project, printed)).unwrap().flatten() {
        fs::rename(entry.path(), other.path("").join(entry.file_name())).unwrap();
    }
    drop(project);
    let report = fs::read_to_string(other.path("report.md")).unwrap();
    move || {
        let words = shlex::split(
            report
                .lines()
                .find_map(|it| it.strip_prefix("trellis "))
                .unwrap(),
        )
        .unwrap();
        other
            .command(&[])
            .args(words)
            .env("TOKEN", "another")
            .output()
            .unwrap()
            .into()
    }
}

#[test]
fn a_loss_names_the_fault_between_the_write_and_the_read() {
    let trellis = with_file(FORGETFUL);
    for (fault, claim, parts) in [
        (
            "kill NODE_1\nAnd I start",
            "every node has every acknowledged write within 1 second",
            ["5 of 5", "read: kill of NODE_1 ("],
        ),
        (
            "restart",
            "key \"key-00001\" reads \"value of key-00001\" on NODE_1",
            ["(suspect)", "operations: restart of NODE_1 ("],
        ),
    ] {
        trellis.write_scenario(&format!("Given a cluster of 1 node\nWhen I pause NODE_1\nAnd I resume NODE_1\nAnd I write 5 keys\nAnd I {fault} NODE_1\nThen {claim}"));
        let printed = trellis.call(&["test"]);
        assert_begins(&printed, &parts);
        assert!(!first_lines(&printed).contains("pause"));
        assert!(texts_below(&trellis.path("target/trellis/latest/junit.xml")).contains(parts[1]));
    }
}

#[test]
fn a_value_that_was_not_quoted_does_not_blame_the_node() {
    let steps = r#"Given a cluster of 1 node
        When I write "5'' disk" to key "k" on NODE_1
        Then key "k" reads "5'' disk" on NODE_1"#;
    assert_steps(
        &with_file(FORGETFUL),
        steps,
        1,
        &["without quoting", "kind: inconclusive"],
    );
}

#[test]
fn each_failed_start_begins_with_its_cause_and_keeps_all_lines() {
    let fail = "{ seq 40; echo ERROR cause; seq 900; }";
    let own_log = "mkdir -p data/a; exec >>data/a/own.log";
    let trace = r#"echo 'Exception in thread "main"'; seq -f '  at %g' 900; echo Caused by: outer; echo "  at 1"; echo Caused by: cause"#;
    let restart = "When I restart NODE_1";
    let first =
        "[ -e once ] || { touch once; echo FATAL earlier >data/a.log; echo up; exec sleep 1000; }";
    for (more, script, step) in [
        ("", trace.to_owned(), ""),
        ("", format!("{own_log}; {fail}"), ""),
        (
            "init = ['run sh {{ app.dir }}/node.sh']",
            fail.to_owned(),
            "",
        ),
        ("", format!("{first}; {fail} >>data/a.log"), restart),
        ("", format!("{first}; {trace}"), restart),
        (
            "",
            format!("mkfifo data/go; echo up; exec 3>data/go; {trace}"),
            "When I run \"cat {{ node.data }}/go\" on NODE_1\nThen NODE_1 logs \"never\" within 2 seconds",
        ),
    ] {
        let trellis = with_file(&format!(
            "program = 'sh'\nargs = ['{{{{ app.dir }}}}/node.sh']\nready = ['log up']\n{more}"
        ));
        trellis.write("apps/node.sh", &format!("{script}; exit 1"));
        trellis.write_scenario(&format!("Given a cluster of 1 node\n{step}"));
        let printed = trellis.call(&["test"]);
        assert_begins(&printed, &[" cause"]);
        assert!(texts_below(&bundle(&trellis, &printed).join("nodes")).contains("500\n"));
    }
}

#[test]
fn the_folder_reproduces_its_failure_without_secrets() {
    let node = SLEEPER.replace("echo up", "echo up $A");
    let trellis = with_file(&format!(
        "{node}secrets.token = 'env(TOKEN)'\nenv.A = '{{{{ secrets.token }}}}'\nrequests.ask = 'run sh {{{{ app.dir }}}}/ask.sh server.key'"
    ));
    for (file, text) in [
        ("apps/a-variant.toml", "extends = 'mine.toml'"),
        ("apps/ask.sh", ": hunter22; echo '```<b>'"),
        ("server.key", "not for others"),
        ("apps/unrelated.txt", "not for others"),
    ] {
        trellis.write(file, text);
    }
    trellis.write_scenario(
        "Given a cluster of 1 node\nWhen I send ask to NODE_1\nThen the answer is \"no\"",
    );
    let printed: Printed = trellis
        .command(&["test", "--app", "a-variant"])
        .env("TOKEN", "hunter22")
        .output()
        .unwrap()
        .into();
    printed.assert(1, &["which extends mine.toml"]);
    let folder = bundle(&trellis, &printed);
    assert!(
        !["hunter22", "not for others"]
            .iter()
            .any(|it| texts_below(&folder).contains(it))
    );
    let report = texts_below(&folder.join("report.md"));
    for part in [
        "\n````text\nThen the",
        "server.key: it may be secret",
        "NODE_1: sh -c",
        env!("CARGO_PKG_VERSION"),
    ] {
        assert!(report.contains(part), "{part} in {report}");
    }
    assert_eq!(
        first_lines(&reproduction(trellis, &printed)()),
        first_lines(&printed)
    );
}

#[test]
fn real_losses_have_their_count_node_and_fault_and_can_be_reproduced() {
    if !(durability::has_redis() && lists::has_postgres()) {
        return;
    }
    let postgres = || {
        let trellis = lists::with_app("transactions");
        let file = texts_below(&trellis.path("apps/transactions.toml"));
        // PostgreSQL empties such a table after a crash.
        trellis.write(
            "apps/transactions.toml",
            &file.replace("create table", "create unlogged table"),
        );
        trellis
    };
    for (trellis, kind, work, claim) in [
        (
            durability::with_app("redis"),
            "no",
            "reading and writing 10 keys",
            "the history is linearizable",
        ),
        (
            durability::with_app("redis"),
            "no",
            "sending to and polling 2 logs",
            "the logs are consistent",
        ),
        (
            postgres(),
            "serializable",
            "running transactions on 4 keys",
            "the transactions are serializable",
        ),
    ] {
        trellis.write_scenario(&format!(
            "Given a cluster of 1 {kind} node
            And all earlier writes have reached the disks
            And 4 clients keep {work}
            When 200 more operations succeed within 1 minute
            And I cut the power of NODE_1
            And I start NODE_1
            Then {claim}
            And no acknowledged write is lost"
        ));
        let parts = [
            " acknowledged ",
            "are not on NODE_1",
            "power loss of NODE_1",
        ];
        let printed = trellis.call(&["test"]);
        assert_begins(&printed, &parts);
        let again = reproduction(trellis, &printed);
        assert_found(work, |_| refuted(again(), &[&parts]));
    }
}
