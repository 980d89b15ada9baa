//! `trellis history` on the records that 9009a13 wrote.

use std::fs::{self, File};

use serde_json::Value;

use crate::{contents, copy, earlier, earlier_in, parse, read, sample};

const DEMO: &str = "demo-20261225-213718";

#[test]
fn history_prints_what_the_release_printed_and_changes_nothing() {
    let trellis = earlier_in("records");
    let before = contents(&trellis.state());
    let calls = parse(&read(&trellis.path("history.json")));
    assert!(calls[50].is_object());
    for call in calls.as_array().unwrap() {
        let texts = |key: &str| {
            call[key]
                .as_array()
                .unwrap()
                .iter()
                .filter_map(Value::as_str)
        };
        let mut arguments = vec!["history"];
        arguments.extend(texts("arguments").chain(["--state", "state"]));
        let printed = trellis.call(&arguments);
        assert_eq!(
            call["code"],
            printed.code.unwrap(),
            "{arguments:?}: {printed:?}"
        );
        let lines: Vec<&str> = printed.out.lines().collect();
        assert_eq!(lines, texts("out").collect::<Vec<_>>(), "{arguments:?}");
    }
    assert!(contents(&trellis.state()) == before);
}

#[test]
fn the_latest_run_comes_before_the_list_of_records() {
    let trellis = earlier_in("records");
    copy(
        &sample("runs/scenario"),
        &trellis.path("target/trellis/latest"),
    );
    let printed = trellis.call(&["history", "--json"]);
    assert!(parse(&printed.out)["attempts"].is_array());
    printed.assert(0, &["trellis history --list"]);
    trellis.call(&["history", "--list"]).assert(0, &[DEMO]);
    // A folder of the project can have the name of a cluster.
    trellis.write("demo/notes.txt", "");
    trellis
        .call(&["history", "demo"])
        .assert(0, &["leader_history"]);
    trellis.fails(&["history", "demo", "--html"], 2, &["has no events"]);
}

#[test]
fn views_of_a_run_with_several_scenarios_need_one_of_them() {
    let trellis = crate::trellis_in("runs");
    let call = ["history", "features", "--view", "nodes", "--json"];
    trellis.fails(&call, 2, &["--scenario"]);
    let released = parse(&read(&trellis.path("features/history.json")));
    let attempt = &released["attempts"][0];
    let name = attempt["name"].as_str().unwrap();
    let shown = parse(&trellis.ok(&[&call[..], &["--scenario", name]].concat()));
    let last = attempt["facts"]["node"]["NODE_1"]
        .as_array()
        .unwrap()
        .last();
    let view = &shown["views"]["node_uptime"][0];
    assert_eq!(view["incarnation"], last.unwrap()["value"]["starts"]);
}

#[test]
fn rm_removes_one_record_unless_it_is_being_written() {
    let trellis = earlier_in("records");
    let lock = File::open(trellis.path(&format!("state/records/{DEMO}/lock"))).unwrap();
    lock.lock().unwrap();
    trellis
        .call(&["history", "demo"])
        .assert(0, &["goes on", "leader_history"]);
    trellis.fails(&["history", "rm", DEMO], 1, &["is being written"]);
    lock.unlock().unwrap();
    trellis.ok(&["history", "rm", DEMO]);
    let left = parse(&trellis.ok(&["history", "--json"]));
    let left: Vec<&Value> = left
        .as_array()
        .unwrap()
        .iter()
        .map(|it| &it["cluster"])
        .collect();
    assert_eq!(left, ["killed", "chain"]);
}

#[test]
fn a_damaged_record_is_an_error_and_hides_no_other() {
    let trellis = earlier_in("records");
    let store = trellis.path(&format!("state/records/{DEMO}/views/mdbx.dat"));
    let whole = fs::read(&store).unwrap();
    let metas = &whole[..3 * 4096];
    let overwritten = [metas, &vec![0xFF; whole.len() - metas.len()]].concat();
    for damaged in [&[][..], &whole[1..], metas, &overwritten] {
        fs::write(&store, damaged).unwrap();
        trellis.fails(&["history", "demo"], 1, &["is damaged", "mdbx.dat"]);
    }
    trellis.write(&format!("state/records/{DEMO}/record.json"), "{");
    trellis
        .call(&["history"])
        .assert(0, &["is damaged", "devchain"]);
    trellis.ok(&["history", "rm", DEMO]);
}

/// Only a dry run: the processes and folders in the ledgers do not belong to this test.
#[test]
fn clean_lists_the_leftovers_of_a_killed_recording() {
    let released = read(&earlier("killed/clean.txt"))
        .replace(" of the local backend", " (local)")
        .replace(" 1 things", "")
        .replace(" 2 things", "");
    assert_eq!(earlier_in("killed").ok(&["clean", "--dry-run"]), released);
}
