//! A node exits after an error of its store, unless the disk is full. A restart continues at the checkpoint.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

use std::{fs, path::Path, process::Command, sync::Arc};

use projection::{
    http::Api,
    shards::ShardSet,
    storage::{Part, ViewStore},
    types::ViewKey,
};
use serde_json::json;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::{
    group::{self, Group, MANIFEST, dump, table},
    nats::STREAM,
    node::Node,
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_projection");
const STOPPED: &str = r#""message":"stopped""#;

#[tokio::test(flavor = "multi_thread")]
async fn after_eio_in_a_sync_the_node_exits_and_a_restart_loses_nothing() {
    exits_and_recovers("sync", "cannot write to the store").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_eio_in_a_write_the_node_exits_and_a_restart_loses_nothing() {
    // This line comes from MDBX.
    exits_and_recovers("write", "Write error: Input/output error").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partial_write_on_a_full_disk_is_repeated() {
    let Some(group) = Group::new().await else {
        return;
    };
    let node = start_with_faults(&group);
    reaches(&node, group.publish_all(1..=200).await);
    fs::write(group.path("full"), "").unwrap();
    let last = group.publish_all(201..=400).await;
    for _ in 0..3 {
        node.logs("cannot write to the store; trying again");
    }
    fs::remove_file(group.path("full")).unwrap();
    equals_clean_replay(&group, node, last).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_node_exits_if_the_fold_cannot_read_a_view() {
    let Some(group) = with_damaged_view().await else {
        return;
    };
    let node = start(&group, Command::new(PROGRAM));
    group.deposit(&[("damaged", "1")]).await;
    node.logs("trying once more");
    assert!(node.logs(STOPPED).contains("invalid view"));
    assert_eq!(node.exits().code(), Some(1));
    assert_eq!(checkpoint(&group).await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_embedded_node_serves_no_view_after_a_query_cannot_read_one() {
    let Some(group) = with_damaged_view().await else {
        return;
    };
    let node = group.start("a", "").await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let stop = CancellationToken::new();
    let serving = tokio::spawn(Api::new(Arc::clone(&node)).serve(listener, stop.clone()));
    let client = node_http::client();
    for (path, status) in [
        ("v1/views/account/intact", 200),
        ("v1/views/account/damaged", 503),
        ("v1/views/account/intact", 503),
        ("health", 503),
    ] {
        let response = client.get(format!("{url}/{path}")).send().await.unwrap();
        assert_eq!(response.status(), status, "{path}");
    }
    stop.cancel();
    let _ = serving.await;
    group::stop(node).await;
}

async fn exits_and_recovers(fault: &str, logged: &str) {
    let Some(group) = Group::new().await else {
        return;
    };
    let node = start_with_faults(&group);
    let before = group.publish_all(1..=200).await;
    reaches(&node, before);
    fs::write(group.path(fault), "").unwrap();
    let last = group.publish_all(201..=400).await;
    node.logs(logged);
    assert!(node.logs(STOPPED).contains("restart the node"));
    assert_eq!(node.exits().code(), Some(1));
    assert_eq!(checkpoint(&group).await, before);

    let node = start(&group, Command::new(PROGRAM));
    equals_clean_replay(&group, node, last).await;
}

async fn equals_clean_replay(group: &Group, node: Node, last: u64) {
    reaches(&node, last);
    assert_eq!(node.stop().code(), Some(0));
    let views = dump(&open_copy(group).await);
    assert_eq!(views.len(), 102);
    assert_eq!(views, group.clean_replay(last).await);
}

/// A group whose stopped node has the accounts `intact` and `damaged`.
async fn with_damaged_view() -> Option<Group> {
    let group = Group::new().await?;
    group.deposit(&[("intact", "1"), ("damaged", "1")]).await;
    let node = start(&group, Command::new(PROGRAM));
    reaches(&node, 2);
    assert_eq!(node.stop().code(), Some(0));
    let store = open_copy(&group).await;
    let accounts = table("account", 1);
    let checkpoints = store.snapshot().unwrap().checkpoints(&accounts).unwrap();
    let mut part = Part::new(accounts, checkpoints);
    let key = ViewKey::new("".into(), "account".into(), "damaged".into()).unwrap();
    part.put(&key, Some(b"not a view".to_vec()));
    store.commit(&mut [part]).unwrap();
    drop(store);
    fs::copy(group.path("copy/mdbx.dat"), group.path("a/mdbx.dat")).unwrap();
    Some(group)
}

/// Starts a node with the faults of `faults.c`. The build of MDBX needs a C compiler too.
fn start_with_faults(group: &Group) -> Node {
    fs::write(
        group.path("faults.c"),
        include_str!("store_errors/faults.c"),
    )
    .unwrap();
    let compiled = Command::new("cc")
        .args(["-shared", "-fPIC", "-o", "faults.so", "faults.c", "-ldl"])
        .current_dir(&group.folder)
        .status();
    assert!(compiled.unwrap().success());
    let mut program = Command::new(PROGRAM);
    program
        .current_dir(&group.folder)
        .env("LD_PRELOAD", "./faults.so");
    start(group, program)
}

fn start(group: &Group, program: Command) -> Node {
    let manifest = group.path("manifest.yaml");
    fs::write(&manifest, MANIFEST).unwrap();
    let settings = json!({
        "nats_url": group.nats.url(), "stream": &*STREAM, "group": &*STREAM, "node": "a",
        "storage_path": group.path("a"), "storage_bytes_max": "1GiB", "manifest": manifest,
        "shutdown_timeout": "2m",
    });
    Node::start_with(program, group.folder.path(), settings)
}

/// Waits until all views have the event `sequence`.
fn reaches(node: &Node, sequence: u64) {
    for view_type in ["account", "kind"] {
        let query = ["query", view_type, "--min-seq", &sequence.to_string()];
        node.until(Path::new(PROGRAM), &query, r#""id""#);
    }
}

/// Opens a copy of the store. A child of another test inherits its lock for a moment, which must not lock out the node.
async fn open_copy(group: &Group) -> ViewStore {
    let _ = fs::remove_dir_all(group.path("copy"));
    fs::create_dir(group.path("copy")).unwrap();
    fs::copy(group.path("a/mdbx.dat"), group.path("copy/mdbx.dat")).unwrap();
    let open = async || ViewStore::open(&group.path("copy"), 1 << 30).ok();
    group::poll("the copy opens", open).await
}

async fn checkpoint(group: &Group) -> u64 {
    let store = open_copy(group).await;
    let snapshot = store.snapshot().unwrap();
    let found = snapshot.checkpoint(&table("account", 1), ShardSet::ALL);
    found.unwrap().unwrap()
}
