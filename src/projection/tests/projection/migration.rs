//! Stores of formats 1 and 2 are migrated whole, and folding continues as it did in the nodes that wrote them.

mod decisions;
mod failures;
mod sample;
mod shards;

use std::{fs, path::Path};

use projection::{quarantine::Fault, storage::ViewStore};
use sample::{FORMAT_2, Sample, Server, answered, contents, quarantine, rows, served, stop, until};
use serde_json::Value;

use crate::node;

const PROGRAM: &str = env!("CARGO_BIN_EXE_projection");

/// The samples of one node that this build can read.
fn stores() -> impl Iterator<Item = &'static str> {
    let all = ["mdbx", "mdbx-shards", "redb", "redb-shards", FORMAT_2].into_iter();
    all.filter(|name| cfg!(feature = "redb") || !name.starts_with("redb"))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_view_is_equal_and_folding_continues() {
    for name in stores() {
        let Some(server) = Server::start() else {
            return;
        };
        let sample = Sample::new(name, Some(&server));
        let original = contents(&sample.path());
        // In this sample an event was dropped, and a node that reads the bucket applies those behind it.
        if name != "redb" {
            let node = sample.start().await;
            assert_eq!(served(&node.store()), answered(name, 60), "{name}");
            stop(node).await;
        }
        let node = sample.start().await;
        server.publish_later().await;
        until(&node, |status| status.has_reached(80)).await;
        assert_eq!(served(&node.store()), answered(name, 80), "{name}");
        stop(node).await;
        sample.assert_kept(&original);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn folding_continues_when_the_stream_no_longer_has_the_events() {
    for name in ["mdbx", "mdbx-shards", FORMAT_2] {
        let Some(server) = Server::start() else {
            return;
        };
        server.purge().await;
        let sample = Sample::new(name, Some(&server));
        let node = sample.start().await;
        assert_eq!(served(&node.store()), answered(name, 60), "{name}");
        server.publish_later().await;
        until(&node, |status| status.has_reached(80)).await;
        assert_eq!(served(&node.store()), answered(name, 80), "{name}");
        stop(node).await;
    }
}

#[cfg(feature = "redb")]
#[tokio::test(flavor = "multi_thread")]
async fn the_redb_store_of_a_killed_node_is_equal() {
    let Some(server) = Server::start() else {
        return;
    };
    // A bucket that the node refuses keeps it from changing the views.
    server
        .bucket("sample")
        .await
        .put("format", "2".into())
        .await
        .unwrap();
    server.purge().await;
    let mut sample = Sample::new("redb", Some(&server));
    sample.settings["group"] = "sample".into();
    let node = sample.start().await;
    assert_eq!(served(&node.store()), answered("redb", 60));
    stop(node).await;
}

#[cfg(not(feature = "redb"))]
#[tokio::test(flavor = "multi_thread")]
async fn a_build_without_redb_names_the_feature() {
    Sample::new("redb", None)
        .assert_refused("cargo feature redb")
        .await;
}

#[test]
fn the_program_answers_the_same_rows_without_a_server() {
    for (name, answers, sequence) in [
        ("mdbx-shards-50", "mdbx-shards", 50),
        (FORMAT_2, FORMAT_2, 60),
    ] {
        let (sample, program) = (Sample::new(name, None), Path::new(PROGRAM));
        let node = node::Node::start(program, sample.folder.path(), sample.settings.clone());
        for tenant in ["north", "south"] {
            let text = node.until(program, &["query", "account", "--token", tenant], "a-1");
            // A node with shards wrote the members of a row in another order.
            let sorted = |row: &str| serde_json::from_str::<Value>(row).unwrap().to_string();
            let mut found: Vec<_> = text.lines().map(sorted).collect();
            let rows = rows(answers, sequence);
            let rows = rows
                .iter()
                .filter(|row| row[0] == "account" && row[1] == tenant);
            let mut wanted: Vec<_> = rows.map(|row| sorted(&row[2])).collect();
            found.sort_unstable();
            wanted.sort_unstable();
            assert_eq!(found, wanted);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_quarantine_is_kept_with_todays_keys() {
    let skipped = [
        (15, "north:a-2", Fault::Contract),
        (16, "north:a-3", Fault::Contract),
        (20, "", Fault::Decode),
        (45, "", Fault::Decode),
    ];
    let skipped = skipped.map(|(sequence, key, fault)| (sequence, key.to_owned(), fault));
    for name in stores() {
        let Some(server) = Server::start() else {
            return;
        };
        let sample = Sample::new(name, Some(&server));
        let node = sample.start().await;
        assert_eq!(quarantine(&node.store(), "lenient"), skipped, "{name}");
        let mut parked = quarantine(&node.store(), "account");
        parked.retain(|(_, key, _)| key == "north:a-2");
        let sequences: Vec<_> = parked.iter().map(|it| it.0).collect();
        assert_eq!(sequences, [15, 28, 41, 54], "{name}");
        stop(node).await;
    }
}

/// The last stores of format 2 had the keys of format 3, so the sample of format 3 with the marker 2 stands for them.
#[tokio::test(flavor = "multi_thread")]
async fn format_2_with_todays_keys_is_copied_unchanged() {
    let sample = Sample::new(FORMAT_2, None);
    let bytes = fs::read(sample::file("views/mdbx.dat")).unwrap();
    fs::write(sample.path().join("mdbx.dat"), bytes).unwrap();
    let content = |store: &ViewStore| {
        let records = ["account", "total"].map(|it| quarantine(store, it));
        (store.id().to_owned(), served(store), records)
    };
    let before = content(&ViewStore::open(&sample.path(), 64 << 20).unwrap());
    assert_eq!(before.2[1][0], (4, "north:all".to_owned(), Fault::Contract));
    sample.edit("", "meta", "format", |_| "2".to_owned());
    let node = sample.start().await;
    assert_eq!(content(&node.store()), before);
    assert!(sample.path().join("format-2/mdbx.dat").exists());
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn format_1_beside_an_empty_store_is_migrated() {
    let sample = Sample::new("mdbx-shards-50", None);
    let empty = sample.folder.path().join("empty");
    drop(ViewStore::open(&empty, 64 << 20).unwrap());
    fs::rename(empty.join("mdbx.dat"), sample.path().join("mdbx.dat")).unwrap();
    let node = sample.start().await;
    assert_eq!(served(&node.store()), answered("mdbx-shards", 50));
    stop(node).await;
}
