//! Transactions and logs: known anomalies with their controls, the preflight, drivers, scenario files and stored histories.

use std::fs;

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::TrellisCommand,
};

use super::{
    SLEEPER, assert_steps, histories::copy, search::assert_shown_and_controls_clean, trellis,
    with_file,
};

pub(super) fn has_postgres() -> bool {
    let postgres = ["/usr/lib/postgresql/15/bin/postgres", "--version"];
    has(&postgres, "apt-get install postgresql-15")
}

/// The command of an ordinary user, with an application of `fixtures/anomalies`.
pub(super) fn with_app(name: &str) -> TrellisCommand {
    let trellis = trellis().without_root();
    copy(&trellis, &format!("apps/{name}.toml"));
    trellis
}

#[test]
fn each_level_of_postgresql_allows_its_own_anomalies() {
    if has_postgres() {
        assert_shown_and_controls_clean(&with_app("transactions"), "transactions", &[]);
    }
}

#[test]
fn a_table_that_is_polled_by_serial_id_skips_messages() {
    if has_postgres() {
        assert_shown_and_controls_clean(&with_app("outbox"), "outbox", &[]);
    }
}

#[test]
fn redis_streams_lose_messages_at_a_failover() {
    if has(
        &["redis-server", "--version"],
        "apt-get install redis-server",
    ) && has_namespaces()
    {
        assert_shown_and_controls_clean(&with_app("streams"), "streams", &[]);
    }
}

#[test]
fn a_console_that_would_hide_aborts_fails_the_preflight() {
    if has_postgres() {
        let trellis = with_app("transactions");
        let file = fs::read_to_string(trellis.path("apps/transactions.toml")).unwrap();
        trellis.write(
            "apps/transactions.toml",
            &file.replace("-v ON_ERROR_STOP=1 ", ""),
        );
        let steps = "Given a cluster of 1 serializable node
            And 2 clients keep running transactions on 2 keys
            Then the transactions are serializable";
        assert_steps(&trellis, steps, 1, &["the console goes on after an error"]);
    }
}

/// Lists in SQLite. The driver has the mistake that its second argument names.
const DRIVER: &str = r#"
import json, sqlite3, sys
mistake = sys.argv[2]
db = sqlite3.connect(sys.argv[1] + "/db", timeout=30, isolation_level=None)
db.execute("pragma synchronous = off")
db.execute("create table if not exists t (id integer primary key, k text, v text)")
def append(key, value):
    if mistake == "overwrites":
        db.execute("delete from t where k = ?", [key])
    return db.execute("insert into t (k, v) values (?, ?)", [key, value]).lastrowid
def read(key, after):
    after = (after or 0) - (mistake == "polls-again")
    return db.execute("select id, v from t where k = ? and id > ? order by id limit 200", [key, after]).fetchall()
def perform(op):
    if op["op"] == "transaction":
        return [perform(it) for it in op["ops"]][mistake == "drops-a-result":]
    if op["op"] == "read":
        values = [value for _, value in read(op["key"], None)]
        return sorted(values) if mistake == "sorts" else values
    if op["op"] == "poll":
        return read(op["log"], op["after"])
    return append(op.get("key") or op["log"], op["value"])
for line in sys.stdin:
    db.execute("begin immediate")
    result = perform(json.loads(line))
    db.execute("commit")
    print(json.dumps({"ok": result}), flush=True)
"#;

const STORED: &str = "target/trellis/latest/history.ndjson";
const TRANSACTIONS: &str = "Given a cluster of 1 node
    And 3 clients keep running transactions on 3 keys
    Then the transactions are serializable";
const LOGS: &str = "Given a cluster of 1 node
    And 3 clients keep sending to and polling 2 logs
    Then the logs are consistent";

fn with_driver(mistake: &str) -> Option<TrellisCommand> {
    has(&["python3", "--version"], "apt-get install python3").then(|| {
        let command = format!("run python3 driver.py {{{{ node.data }}}} {mistake}");
        let driver = format!("{{ command = '{command}', transactions = true, log = true }}");
        let trellis = with_file(&format!("{SLEEPER}client.driver = {driver}"));
        trellis.write("driver.py", DRIVER);
        trellis
    })
}

/// Runs a scenario file with this workload and expectation, and returns its history.
fn history_of(trellis: &TrellisCommand, workload: &str, expectation: &str) -> String {
    let head = "app = 'apps/mine.toml'\nnodes = 1\nrun_for = '1s'";
    let lost = "[[expect]]\ntype = 'nothing_lost'\nwithin = '30s'";
    let file =
        format!("{head}\n[[workload]]\nclients = 3\n{workload}\n[[expect]]\n{expectation}\n{lost}");
    trellis.write("a.toml", &file);
    trellis.ok(&["run", "a.toml"]);
    fs::read_to_string(trellis.path(STORED)).unwrap()
}

#[track_caller]
fn assert_checked(trellis: &TrellisCommand, history: &str, code: i32, expected: &str) {
    trellis.write("changed.ndjson", history);
    let checked = trellis.call(&["check-history", "changed.ndjson"]);
    checked.assert(code, &[expected]);
}

#[test]
fn transactions_of_a_driver_and_a_scenario_file_can_be_checked_again() {
    let Some(trellis) = with_driver("none") else {
        return;
    };
    let expectation = "type = 'isolation'\nlevel = 'strictly serializable'";
    let text = history_of(&trellis, "type = 'transactions'\nkeys = 3", expectation);
    assert_checked(&trellis, &text, 0, "operations is strictly serializable");
    let weaker = trellis.call(&["check-history", STORED, "--isolation", "read committed"]);
    weaker.assert(0, &["operations is read committed"]);
    let phantom = text.replacen(r#""value":[""#, r#""value":["x"#, 1);
    assert_checked(&trellis, &phantom, 1, "a phantom value");
    let unread = text.lines().map(|line| match line {
        _ if line.contains("final_transaction") => line.replace(r#""ok""#, r#""unknown""#),
        _ => line.to_owned(),
    });
    let unread = unread.collect::<Vec<_>>().join("\n");
    assert_checked(&trellis, &unread, 1, "was not read in the end");
    assert_checked(&trellis, &text[..text.len() / 2], 2, "changed.ndjson: line");
}

#[test]
fn logs_of_a_driver_and_a_scenario_file_can_be_checked_again() {
    let Some(trellis) = with_driver("none") else {
        return;
    };
    let expectation = "type = 'consistent_logs'\nexactly_once = true";
    let text = history_of(&trellis, "type = 'logs'\nlogs = 2", expectation);
    assert_checked(&trellis, &text, 0, "operations is consistent");
    let moved = text.replacen(r#""offset":1,"#, r#""offset":0,"#, 1);
    assert_checked(&trellis, &moved, 1, "a doubled write");
}

#[test]
fn a_driver_that_would_check_nothing_fails_the_preflight() {
    std::thread::scope(|scope| {
        for (mistake, steps, expected) in [
            ("overwrites", TRANSACTIONS, r#"reads ["1"], not ["2", "1"]"#),
            ("sorts", TRANSACTIONS, r#"reads ["1", "2"], not ["2", "1"]"#),
            (
                "drops-a-result",
                TRANSACTIONS,
                "expected one result for each",
            ),
            ("polls-again", LOGS, "a poll of log-1 after the offset"),
        ] {
            if let Some(trellis) = with_driver(mistake) {
                scope.spawn(move || assert_steps(&trellis, steps, 1, &[expected]));
            }
        }
    });
}

#[test]
fn mistakes_in_files_and_steps_are_refused_before_the_run() {
    let console = "[client.transaction]\nconsole = 'run a {{ node.name }}'\nbegin = 'b'
        append = '{{ key }} {{ value }}'\nread = '{{ key }}'\ncommit = 'c'\necho = '{{ mark }}'";
    let log = "[client.log]\nsend = 'run a {{ node.name }} {{ log }} {{ value }}'
        poll = 'run a {{ node.name }} {{ log }} {{ after }}'";
    for (table, steps, expected) in [
        (
            &*console.replace("commit = 'c'", ""),
            TRANSACTIONS,
            "missing key `commit`",
        ),
        (
            &console.replace("{{ mark }}", "x"),
            TRANSACTIONS,
            "does not use `mark`",
        ),
        (
            &format!("{console}\nrequest = 'run a'"),
            TRANSACTIONS,
            "not both",
        ),
        (
            &log.replace(" {{ after }}", ""),
            LOGS,
            "does not use `after`",
        ),
        (log, TRANSACTIONS, "needs a table `transaction`"),
        (console, LOGS, "needs a table `log`"),
        (
            console,
            "Given a cluster of 1 node\nWhen I write 1 key",
            "needs `write` and `read`",
        ),
        (
            console,
            &TRANSACTIONS.replace("serializable", "safe"),
            "unknown isolation",
        ),
        (
            &format!("{console}\n{log}"),
            &TRANSACTIONS.replace("transactions are serializable", "logs are consistent"),
            "keep sending to and polling` before it",
        ),
    ] {
        assert_steps(
            &with_file(&format!("{SLEEPER}{table}")),
            steps,
            2,
            &[expected],
        );
    }
}
