//! Histories of clients: known anomalies with their controls, mistakes in `[client]`, drivers, and stored histories.

use std::{fs, path::Path};

use serde_json::Value;
use test_support::{
    machine::{has, has_etcd, has_namespaces},
    trellis_command::{TrellisCommand, is_alive},
};

use super::{
    assert_steps, lists::with_app, search::assert_shown_and_controls_clean, trellis, with_file,
};

/// Copies a file of `fixtures/anomalies`.
pub(super) fn copy(trellis: &TrellisCommand, file: &str) {
    let anomalies = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/anomalies");
    trellis.write(file, &fs::read_to_string(anomalies.join(file)).unwrap());
}

#[track_caller]
fn assert_found_and_control_clean(name: &str, anomaly: &str) {
    let found = format!("the history shows {anomaly} of key");
    assert_shown_and_controls_clean(&with_app(name), name, &[&found]);
}

fn has_redis() -> bool {
    has(
        &["redis-server", "--version"],
        "apt-get install redis-server",
    )
}

#[test]
fn serializable_reads_of_etcd_are_stale() {
    if has_etcd() && has_namespaces() {
        assert_found_and_control_clean("etcd", "a stale read");
    }
}

#[test]
fn redis_loses_writes_without_an_append_only_file() {
    if has_redis() {
        assert_found_and_control_clean("redis", "a lost write");
    }
}

#[test]
fn sentinels_lose_writes_in_a_partition() {
    if has_redis() && has_namespaces() {
        assert_found_and_control_clean("sentinel", "a lost write");
    }
}

#[test]
fn direct_gets_of_nats_are_stale() {
    if has(&["nats-server", "--version"], "apt-get install nats-server")
        && has(&["nc.openbsd", "-h"], "apt-get install netcat-openbsd")
        && has_namespaces()
    {
        assert_found_and_control_clean("nats", "a stale read");
    }
}

#[test]
fn asynchronous_replication_of_postgresql_loses_writes() {
    let postgres = ["/usr/lib/postgresql/15/bin/postgres", "--version"];
    if has(&postgres, "apt-get install postgresql-15") {
        assert_found_and_control_clean("postgres", "a lost write");
    }
}

/// A store in the files of a folder, whose driver has the mistake that its second argument names.
const DRIVER: &str = r#"
import fcntl, json, pathlib, subprocess, sys
folder, mistake = pathlib.Path(sys.argv[1]), sys.argv[2]
lock = open(folder / "lock", "w")
with open("helpers", "a") as helpers:
    print(subprocess.Popen(["sleep", "1000"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).pid, file=helpers)
for count, line in enumerate(sys.stdin):
    asked = json.loads(line)
    if mistake == "dies" and count == 30 and asked["key"].startswith("key"):
        sys.exit("the driver broke")
    if mistake == "chats":
        print("connected", flush=True)
    fcntl.flock(lock, fcntl.LOCK_EX)
    file = folder / asked["key"]
    result = file.read_text() if file.exists() else None
    if asked["op"] != "read":
        result = asked["op"] == "write" or result == asked["old"] or mistake == "always-swaps"
        if result:
            (folder / "new").write_text(asked["value"])
            (folder / "new").rename(file)
    fcntl.flock(lock, fcntl.LOCK_UN)
    print(json.dumps({"ok": result}), flush=True)
"#;

const STORED: &str = "target/trellis/latest/scenarios/features-a/2-s/history.ndjson";
const JUDGED: &str = "Given a cluster of 1 node
    And 3 clients keep reading and writing 2 keys
    And 300 more operations succeed within 30 seconds
    Then the history is linearizable
    And no acknowledged write is lost";

fn with_driver(mistake: &str) -> Option<TrellisCommand> {
    has(&["python3", "--version"], "apt-get install python3").then(|| {
        let command = format!("run python3 driver.py {{{{ node.data }}}} {mistake}");
        let client = format!("[client]\ndriver = {{ command = '{command}', cas = true }}");
        let trellis = with_file(&format!("{}{client}", super::SLEEPER));
        trellis.write("driver.py", DRIVER);
        trellis
    })
}

#[test]
fn a_driver_makes_a_history_that_can_be_checked_again() {
    let Some(trellis) = with_driver("none") else {
        return;
    };
    trellis.write_scenario(JUDGED);
    trellis.call(&["test", "--keep"]).assert(0, &["1 passed"]);
    let helpers = fs::read_to_string(trellis.path("helpers")).unwrap();
    assert!(!helpers.lines().any(is_alive), "{helpers}");
    let checked = trellis.call(&["check-history", STORED]);
    checked.assert(0, &["0 of", "final reads lack a write", "is linearizable"]);
    let text = fs::read_to_string(trellis.path(STORED)).unwrap();
    assert!(text.contains(r#""op":"cas""#));
    for (changed, code, expected) in [
        (
            text.replace(r#""op":"read","value":"c1-"#, r#""op":"read","value":"x"#),
            1,
            "a phantom value",
        ),
        (
            text.replace(r#""client":"#, r#""user":"#),
            1,
            "too little evidence",
        ),
        (text[..text.len() / 2].to_owned(), 2, "changed.ndjson: line"),
    ] {
        trellis.write("changed.ndjson", &changed);
        trellis
            .call(&["check-history", "changed.ndjson"])
            .assert(code, &[expected]);
    }
}

#[test]
fn a_history_can_be_checked_again_if_secrets_are_words_of_its_format() {
    let Some(trellis) = with_driver("none") else {
        return;
    };
    let words = ["node", "key", "read", "1"];
    let secrets = words.map(|word| format!("secrets.s{word} = 'env(S{word})'\n"));
    let file = fs::read_to_string(trellis.path("apps/mine.toml")).unwrap();
    trellis.write("apps/mine.toml", &(secrets.concat() + &file));
    trellis.write_scenario(JUDGED);
    let mut run = trellis.command(&["test", "--keep"]);
    let run = run.envs(words.map(|word| (format!("S{word}"), word)));
    assert!(run.output().unwrap().status.success());
    let text = fs::read_to_string(trellis.path(STORED)).unwrap();
    assert!(text.contains(r#""key":"***"#) && !text.contains("c1-"));
    let checked = trellis.call(&["check-history", STORED]);
    checked.assert(0, &["is linearizable"]);
}

#[test]
fn a_driver_that_is_wrong_fails_the_scenario() {
    for (mistake, expected) in [
        ("dies", "the driver broke"),
        ("chats", "expected one line with"),
        ("always-swaps", "a compare-and-swap that expects \"first\""),
    ] {
        if let Some(trellis) = with_driver(mistake) {
            assert_steps(&trellis, JUDGED, 1, &[expected]);
        }
    }
}

#[test]
fn a_mistake_in_the_client_table_is_refused() {
    let requests = "write = 'run a {{ node.name }} {{ key }} {{ value }}'\nread = 'run a {{ node.name }} {{ key }}'";
    for (client, expected) in [
        (
            format!("{requests}\ndriver = 'run a {{{{ node.name }}}}'"),
            "has no other keys",
        ),
        (
            format!("{requests}\ncas = 'run a {{{{ key }}}} {{{{ value }}}}'"),
            "does not use `old`",
        ),
        ("driver = 'run a'".to_owned(), "the same for all nodes"),
        (
            "driver = 'run a {{ node.name }} | .ok'".to_owned(),
            "without a filter",
        ),
        ("refused = ['no']".to_owned(), "missing key `write`"),
    ] {
        let trellis = with_file(&format!("{}[client]\n{client}", super::SLEEPER));
        assert_steps(&trellis, JUDGED, 2, &[expected]);
    }
}

#[test]
fn steps_that_would_check_nothing_are_refused() {
    let trellis = trellis();
    let clients = "6 clients keep reading and writing 2 keys";
    for (steps, code, expected) in [
        (
            format!("{clients}\nThen 5 more operations succeed within 9 s"),
            2,
            "needs a step `the history`",
        ),
        ("the history is linearizable".to_owned(), 2, "before it"),
        (
            format!("{clients}\nThen the history shows a bad read"),
            2,
            "unknown anomaly",
        ),
        (
            format!(
                "{}\nThen the history is linearizable",
                clients.replace('6', "1")
            ),
            2,
            "at least 2 clients",
        ),
        (
            format!(
                "{}\nThen the history is linearizable",
                clients.replace('6', "2")
            ),
            1,
            "each of the 3 nodes needs a client",
        ),
        (
            "I inject random kills and floods for 9 s".to_owned(),
            2,
            "unknown fault \"floods\"",
        ),
        (
            "I inject random kills for 0 s".to_owned(),
            2,
            "more than 0 seconds",
        ),
        (
            "I kill NODE_1\nAnd I inject random kills for 1 s".to_owned(),
            1,
            "need a healthy cluster",
        ),
    ] {
        let given = "Given the application is \"openraft-kv\"\nAnd a cluster of 3 nodes";
        assert_steps(
            &trellis,
            &format!("{given}\nAnd {steps}"),
            code,
            &[expected],
        );
    }
}

#[test]
fn the_first_client_of_a_node_and_its_writer_outwait_its_pause() {
    let trellis = trellis();
    trellis.write_scenario(
        "Given a cluster of 1 node
        And 2 clients keep reading and writing 1 key
        And clients give up after 1 second
        And 20 more operations succeed within 30 seconds
        When I pause NODE_1
        And the clients work for 3 seconds
        And I resume the paused nodes
        Then the history is linearizable",
    );
    trellis.ok(&["test", "--keep", "--app", "openraft-kv"]);
    let lines = fs::read_to_string(trellis.path(STORED)).unwrap();
    let lines = lines.lines().map(|it| it.parse::<Value>().unwrap());
    let took_us = |it: &Value| it["end_us"].as_u64().unwrap() - it["begin_us"].as_u64().unwrap();
    let long = lines.filter(|it| it["type"] == "operation" && took_us(it) > 2_900_000);
    let mut clients: Vec<_> = long.map(|it| it["client"].as_u64()).collect();
    clients.sort_unstable();
    assert_eq!(clients, [None, Some(1)]);
}

#[test]
fn a_scenario_file_has_clients_and_random_faults() {
    let trellis = trellis();
    let file = "app = 'openraft-kv'\nrun_for = '6s'
        [[workload]]\ntype = 'clients'\nclients = 6\nkeys = 2
        [[workload]]\ntype = 'random_faults'\nfaults = ['kills']\n";
    trellis.write("a.toml", file);
    trellis
        .call(&["run", "a.toml"])
        .assert(2, &["nothing judges the history"]);
    let expect =
        "[[expect]]\ntype = 'linearizable'\n[[expect]]\ntype = 'nothing_lost'\nwithin = '30s'";
    trellis.write("a.toml", &format!("{file}{expect}"));
    // With this seed, a second kill is due when the time ends.
    let printed = trellis.call(&["run", "a.toml", "-v", "--seed", "6951122365032246952"]);
    printed.assert(0, &["the history is linearizable"]);
    let stored = "target/trellis/latest/history.ndjson";
    assert!(
        fs::read_to_string(trellis.path(stored))
            .unwrap()
            .contains("kill of")
    );
    trellis.ok(&["check-history", stored]);
}
