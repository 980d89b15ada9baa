//! A node on a real server, operated through the command line: queried, corrected, rebuilt, compared and stopped.

use std::{fs, path::Path, process::Command};

use async_nats::jetstream::stream::RetentionPolicy;
use serde_json::json;

use crate::{
    nats::{Nats, STREAM, servers, subject},
    node::Node,
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_projection");
const MANIFEST: &str = "
projections:
- view_type: account
  program:
    language: dag/v1
    key: {event: aggregate_id}
    view: {object: {balance: {add: [{coalesce: [{view: balance}, 0]}, {event: payload.amount}]}}}
";

#[tokio::test]
async fn an_operator_needs_nothing_but_the_commands() {
    let Some(server) = servers().into_iter().next() else {
        return;
    };
    let nats = Nats::start(&server);
    let context = nats.stream(RetentionPolicy::Limits).await;
    for (account, amount) in [
        ("a", json!(5)),
        ("b", json!(3)),
        ("a", json!("many")),
        ("a", json!(2)),
    ] {
        let event = json!({
            "aggregate_id": account, "aggregate_type": "account", "event_type": "Deposited",
            "payload": {"amount": amount}, "timestamp": "2026-01-01T00:00:00Z",
        });
        let sent = context.publish(subject('x'), event.to_string().into());
        sent.await.unwrap().await.unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    let manifest = folder.path().join("manifest.yaml");
    fs::write(&manifest, MANIFEST).unwrap();
    let settings = json!({
        "nats_url": nats.url(), "stream": &*STREAM, "group": &*STREAM,
        "storage_path": folder.path().join("views"), "manifest": manifest, "keep_old": "1h",
    });
    let program = Path::new(PROGRAM);
    let node = Node::start(program, folder.path(), settings);
    let until = |words: &[&str], wanted: &str| node.until(program, words, wanted);

    // The third event cannot be applied, and the fourth waits for it.
    let query = [
        "query",
        "account",
        "--sort",
        "balance:desc",
        "--min-seq",
        "4",
    ];
    let views = until(&query, "\"id\":\"b\"");
    let mut lines = views.lines();
    let first = lines.next().unwrap();
    assert!(
        first.contains("\"id\":\"a\",\"view\":{\"balance\":5}"),
        "{views}"
    );
    assert!(first.contains("\"stale\":true"), "{views}");
    let quarantine = until(&["quarantine", "account"], "4 waiting a");
    assert!(quarantine.starts_with("3 contract a "), "{quarantine}");
    until(
        &["drop", "account", "3"],
        "account continues without event 3",
    );
    until(&query, "\"id\":\"a\",\"view\":{\"balance\":7}");
    until(&["status"], "0 in quarantine");

    until(&["rebuild", "account"], "account@2 is being built");
    until(&["status"], "account@2 served");
    // The decision about the third event holds for the new generation, too.
    until(&query, "\"id\":\"a\",\"view\":{\"balance\":7}");
    until(&["verify", "account"], "2 views compared, 0 differ");
    until(&["cutover", "account", "1"], "account@1 is served");
    until(&["status"], "account@1 served");

    let unknown = node.run(program, &["query", "missing"]);
    let message = String::from_utf8_lossy(&unknown.stderr).into_owned();
    assert!(
        message.contains("unknown view \"missing\"; expected one of account"),
        "{message}"
    );
    assert!(
        node.run(program, &["healthcheck", "--ready"])
            .status
            .success()
    );
    assert_eq!(node.stop().code(), Some(0));
}

#[test]
fn a_newer_version_is_refused_before_its_unknown_keys() {
    const SETTINGS: &str = "stream: EVENTS\nstorage_path: views\nmanifest: manifest.yaml";
    let folder = tempfile::tempdir().unwrap();
    let check = |settings: &str, manifest: &str| {
        let write = |name, text| fs::write(folder.path().join(name), text).unwrap();
        write("node.yaml", format!("{settings}\n{SETTINGS}"));
        write("manifest.yaml", format!("{manifest}\n{MANIFEST}"));
        let mut command = Command::new(PROGRAM);
        command.env_clear().current_dir(folder.path());
        command.args(["check", "--settings", "node.yaml"]);
        command.output().unwrap()
    };
    assert!(check("version: 1", "version: 1").status.success());
    let newer = "future: 1\nversion: 2";
    for (settings, manifest, wanted) in [
        (newer, "", "node.yaml: the file has version 2, and this"),
        ("", newer, "manifest.yaml: the file has version 2, and this"),
        ("version: 0", "", "invalid version 0"),
        ("", "version: one", "invalid version \"one\""),
    ] {
        let output = check(settings, manifest);
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "{output:?}");
        assert!(message.contains(wanted), "no {wanted:?} in {message}");
    }
}
