//! The records of `run --record`.

use std::fs;

use serde_json::{Value, json};

use super::assert_contains;
use crate::{contents, parse, read, trellis_in};

const WITH_VIEWS: &str = "stored/run-record/1/0.0.1";
const DEMO: &str = "state/records/demo-20261225-213718";

#[test]
fn history_shows_every_row_of_every_view_and_changes_nothing() {
    let trellis = trellis_in(WITH_VIEWS);
    let before = contents(&trellis.state());
    let calls = parse(&read(&trellis.path("history.json")));
    for name in ["demo", "cha", "killed"] {
        let mut calls = calls.as_array().unwrap().iter();
        let call = calls.find(|call| call["arguments"] == json!([name, "--json"]));
        let lines = call.unwrap()["out"].as_array().unwrap().iter();
        let stored = parse(&lines.filter_map(Value::as_str).collect::<String>());
        let folder = stored["folder"].as_str().unwrap();

        let shown = parse(&trellis.ok(&["history", folder, "--json"]));
        let about = parse(&read(&trellis.path(folder).join("record.json")));
        assert_contains(&shown, &about, folder);
        assert_contains(&shown["views"], &stored["views"], folder);
        assert_eq!(shown["views"]["record"][0]["gaps"], stored["gaps"]);
        assert_eq!(parse(&trellis.ok(&["history", folder])), shown);
    }
    trellis.fails(&["history", DEMO, "--html"], 2, &["has no events"]);
    assert_eq!(contents(&trellis.state()), before);
}

#[test]
fn history_shows_the_run_in_a_record_and_changes_nothing() {
    let trellis = trellis_in("stored/run-record/1/0.1.4");
    let before = contents(&trellis.state());
    let folder = "state/records/demo-20270105-153127";
    let shown = parse(&trellis.ok(&["history", folder, "--json"]));
    let stored = parse(&read(&trellis.path("history.json")));
    assert_contains(&shown, &stored, folder);
    assert_eq!(contents(&trellis.state()), before);
}

#[test]
fn a_damaged_record_is_an_error() {
    let trellis = trellis_in(WITH_VIEWS);
    let store = trellis.path(DEMO).join("views/mdbx.dat");
    let whole = fs::read(&store).unwrap();
    let metas = &whole[..3 * 4096];
    let overwritten = [metas, &vec![0xFF; whole.len() - metas.len()]].concat();
    for damaged in [&[][..], &whole[1..], metas, &overwritten] {
        fs::write(&store, damaged).unwrap();
        trellis.fails(&["history", DEMO], 1, &["is damaged", "mdbx.dat"]);
    }
    fs::write(&store, whole).unwrap();
    trellis.write(&format!("{DEMO}/record.json"), "{");
    trellis.fails(&["history", DEMO], 1, &["is damaged", "record.json"]);
}
