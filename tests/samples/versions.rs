//! Each format has a version. A later one is refused, and its files are not touched.

use std::fs;

use test_support::trellis_command::TrellisCommand;
use trellis_bootstrap::RunLedger;

use crate::{TRELLIS, contents, copy, read, sample, trellis_in};

const REFUSED: &str = "format version 2, but this program reads up to version 1; upgrade Trellis";

#[test]
fn files_that_users_write_can_have_a_version() {
    let (dry_run, run) = (
        ["test", "--dry-run", "features/store.feature"],
        ["run", "scenarios/requests.toml"],
    );
    let cluster = ["up", "clusters/named.toml", "--on", "none"];
    for (file, call) in [
        ("trellis.toml", &dry_run[..]),
        (
            "apps/single.toml",
            &["up", "apps/single.toml", "--on", "none"],
        ),
        ("scenarios/requests.toml", &run),
        ("clusters/named.toml", &cluster),
    ] {
        let trellis = trellis_in("files/applications");
        copy(&sample("files/clusters"), &trellis.path("clusters"));
        let text = fs::read_to_string(trellis.path(file)).unwrap_or_default();
        let unmarked = trellis.call(call);
        trellis.write(file, &format!("version = 1\n{text}"));
        let marked = trellis.call(call);
        assert_eq!((marked.code, marked.err), (unmarked.code, unmarked.err));
        trellis.write(file, &format!("added_later = true\nversion = 2\n{text}"));
        trellis.call(call).assert(2, &[REFUSED, file]);
        trellis.write(file, &format!("version = 0\n{text}"));
        trellis
            .call(call)
            .assert(2, &["version: expected a whole number, 1 or more"]);
    }
}

#[tokio::test]
async fn a_listing_can_have_a_version() {
    use trellis_bootstrap::{AttachProvider as _, in_one_line};

    let trellis = trellis_in("files/clusters");
    let file = trellis.path("listing.yaml");
    let (text, provider) = (read(&file), trellis_static::StaticProvider);
    fs::write(&file, format!("version: 1\n{text}")).unwrap();
    let found = provider.discover(file.to_str().unwrap()).await;
    assert_eq!(found.unwrap().nodes.len(), 2);
    fs::write(&file, "groups: []\nversion: 2\n").unwrap();
    let error = provider.discover(file.to_str().unwrap()).await.unwrap_err();
    assert!(in_one_line(&error).contains(REFUSED), "{error:?}");
}

#[test]
fn later_run_folders_are_neither_read_nor_pruned() {
    let trellis = TrellisCommand::new(TRELLIS);
    let stored = sample("stored/event-log/1/0.0.2/scenario");
    let run = |number: usize| format!("target/trellis/run-20200101-0000{number:02}-1");
    for number in 0..14 {
        copy(&stored, &trellis.path(&run(number)));
        trellis.write(&format!("{}/.trellis-run", run(number)), "");
    }
    let events = read(&stored.join("events.ndjson"));
    let later = "{\"type\":\"opened\",\"version\":2}\n";
    trellis.write(&format!("{}/events.ndjson", run(0)), later);
    trellis.write(&format!("{}/.trellis-run", run(1)), "2\n");
    trellis.write(&format!("{}/.trellis-run", run(2)), "1\n");
    let unmarked = events.replacen("\"version\":1,", "", 1);
    assert_ne!(unmarked, events);
    trellis.write(&format!("{}/events.ndjson", run(2)), &unmarked);
    trellis.call(&["history", &run(2)]).assert(0, &["NODE_1"]);
    let before = [0, 1].map(|number| contents(&trellis.path(&run(number))));
    for number in [0, 1] {
        for option in ["--json", "--html"] {
            trellis.fails(&["history", &run(number), option], 1, &[REFUSED]);
        }
    }
    up_and_down(&trellis);
    assert!(!trellis.path(&run(2)).exists());
    assert_eq!(
        [0, 1].map(|number| contents(&trellis.path(&run(number)))),
        before
    );
}

#[test]
fn later_ledgers_are_kept_with_their_clusters_and_block_nothing() {
    let trellis = TrellisCommand::new(TRELLIS);
    trellis.write(
        "state/runs/up-later-1-1.jsonl",
        "{\"version\":2}\n{\"leased\":1}\n",
    );
    trellis.write("state/clusters/up-later-1-1/data", "content");
    let before = contents(&trellis.state());
    trellis.write("state/runs/run-1.jsonl", "{\"version\":1}\n");
    up_and_down(&trellis);
    trellis.fails(&["down", "--cluster", "later"], 1, &[REFUSED]);
    let printed = trellis.call(&["clean"]);
    printed.assert(
        1,
        &[REFUSED, "up-later-1-1.jsonl", "run-1: nothing was left"],
    );
    assert_eq!(contents(&trellis.state()), before);
}

#[test]
fn later_cluster_folders_are_kept() {
    let trellis = TrellisCommand::new(TRELLIS);
    let _live = RunLedger::open(&trellis.state(), "up-live-1-1".parse().unwrap()).unwrap();
    trellis.write("state/runs/up-killed-1-1.jsonl", "");
    for cluster in ["live", "killed", "failed"] {
        trellis.write(&format!("state/clusters/up-{cluster}-1-1/version"), "2\n");
    }
    let before = contents(&trellis.state());
    trellis.write("state/clusters/up-known-1-1/version", "1\n");
    up_and_down(&trellis);
    for cluster in ["live", "killed"] {
        trellis.fails(&["down", "--cluster", cluster], 1, &[REFUSED]);
    }
    trellis.fails(&["clean"], 1, &[REFUSED, "up-killed-1-1"]);
    assert_eq!(contents(&trellis.state()), before);
}

#[test]
fn a_later_record_is_not_read() {
    let trellis = TrellisCommand::new(TRELLIS);
    trellis.write("later/record.json", "{\"version\":2}");
    trellis.fails(&["history", "later"], 1, &[REFUSED]);
    let run = sample("stored/event-log/1/0.0.2/scenario");
    copy(&run, &trellis.path("later/latest"));
    trellis.fails(&["history", "later"], 1, &[REFUSED]);
}

/// A start prunes run folders and removes the leftovers of clusters.
fn up_and_down(trellis: &TrellisCommand) {
    let up = trellis.up(&["openraft-kv", "--nodes", "1", "--name", "new"]);
    trellis.ok(&["down", "--cluster", "new"]);
    assert_eq!(up.wait().0, Some(0));
}
