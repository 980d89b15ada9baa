//! `trellis history` on the records that 0.0.1 wrote.

use std::fs;

use serde_json::Value;

use crate::{contents, parse, read, trellis_in};

const DEMO: &str = "demo-20261225-213718";

#[test]
fn history_prints_what_the_release_printed_and_changes_nothing() {
    let trellis = trellis_in("stored/run-record/1/0.0.1");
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
fn a_damaged_record_is_an_error_and_hides_no_other() {
    let trellis = trellis_in("stored/run-record/1/0.0.1");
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
