//! Event logs and ledgers that the released command wrote are read back.

use serde_json::{Value, json};
use trellis_report::EventReader;

use crate::{parse, read, sample, trellis_in};

const RUNS: [&str; 2] = ["features", "scenario"];

#[test]
fn every_field_of_every_event_is_read() {
    for run in RUNS {
        let folder = sample("runs").join(run);
        let mut reader = EventReader::open(&folder).unwrap();
        for line in read(&folder.join("events.ndjson")).lines() {
            let event = reader.next_event().unwrap().expect(line);
            assert_contains(&json!(event), &parse(line), line);
        }
        assert_eq!(reader.next_event().unwrap(), None);
    }
}

#[test]
fn history_shows_what_the_release_showed() {
    let trellis = trellis_in("runs");
    for run in RUNS {
        let released = parse(&read(&trellis.path(run).join("history.json")));
        assert_contains(
            &parse(&trellis.ok(&["history", run, "--json"])),
            &released,
            run,
        );
        trellis.ok(&["history", run, "--html"]);
        assert!(read(&trellis.path(run).join("run.html")).contains("NODE_1"));
    }
}

/// Only a dry run: the processes and folders in the ledger do not belong to this test.
#[test]
fn clean_lists_the_leftovers_in_a_ledger() {
    let trellis = trellis_in("killed");
    let printed = trellis.call(&["clean", "--dry-run"]);
    let released = read(&trellis.path("clean.txt"));
    printed.assert(0, &released.lines().map(str::trim).collect::<Vec<_>>());
    let known = trellis_bootstrap::known_runs(&trellis.state()).unwrap();
    assert_eq!(
        known.abandoned[0].left().len(),
        released.lines().count() - 1
    );
}

/// Checks that both are equal, except for members that objects have gained.
fn assert_contains(found: &Value, released: &Value, path: &str) {
    match (found, released) {
        (Value::Object(_), Value::Object(members)) => {
            for (key, value) in members {
                assert_contains(&found[key], value, &format!("{path}/{key}"));
            }
        }
        (Value::Array(found), Value::Array(released)) if found.len() == released.len() => {
            for (index, value) in released.iter().enumerate() {
                assert_contains(&found[index], value, &format!("{path}/{index}"));
            }
        }
        _ => assert_eq!(found, released, "{path}"),
    }
}
