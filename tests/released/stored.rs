//! Event logs, ledgers, histories and snapshots that a released command wrote are read back.

use serde_json::{Value, json};
use trellis_report::EventReader;

use crate::{RELEASES, V0_0_2, V0_1_0, V0_1_1, V0_1_2, parse, read, sample_of, trellis_of};

const RUNS: [&str; 2] = ["features", "scenario"];

#[test]
fn every_field_of_every_event_is_read() {
    for (release, run) in runs() {
        let folder = sample_of(release, "runs").join(run);
        let mut reader = EventReader::open(&folder).unwrap();
        for line in read(&folder.join("events.ndjson")).lines() {
            let event = reader.next_event().unwrap().expect(line);
            let mut released = parse(line);
            // This field only repeats that of `attempt_failed`, from which the reader takes it.
            if released["type"] == "attempt_finished" {
                released.as_object_mut().unwrap().remove("kind");
            }
            assert_contains(&json!(event), &released, line);
        }
        assert_eq!(reader.next_event().unwrap(), None);
    }
}

#[test]
fn history_shows_what_the_release_showed() {
    for (release, run) in runs() {
        let trellis = trellis_of(release, "runs");
        let released = parse(&read(&trellis.path(run).join("history.json")));
        assert_contains(
            &parse(&trellis.ok(&["history", run, "--json"])),
            &released,
            &format!("{release}/{run}"),
        );
        trellis.ok(&["history", run, "--html"]);
        assert!(read(&trellis.path(run).join("run.html")).contains("NODE_1"));
    }
}

/// Only a dry run: the processes and folders in the ledger do not belong to this test.
#[test]
fn clean_lists_the_leftovers_in_a_ledger() {
    for release in [V0_0_2, V0_1_0] {
        let trellis = trellis_of(release, "killed");
        let printed = trellis.call(&["clean", "--dry-run"]);
        let released = read(&trellis.path("clean.txt"));
        printed.assert(0, &released.lines().map(str::trim).collect::<Vec<_>>());
        let known = trellis_bootstrap::known_runs(&trellis.state()).unwrap();
        assert_eq!(
            known.abandoned[0].left().len(),
            released.lines().count() - 1
        );
    }
}

#[test]
fn check_history_gives_the_released_verdicts() {
    for (release, name, code) in [
        (V0_1_0, "linearizable", 0),
        (V0_1_0, "violation", 1),
        (V0_1_1, "keys", 0),
        (V0_1_1, "keys-violation", 1),
        (V0_1_1, "transactions", 0),
        (V0_1_1, "transactions-violation", 1),
        (V0_1_1, "logs", 0),
        (V0_1_1, "logs-violation", 1),
        (V0_1_2, "queues", 0),
        (V0_1_2, "queues-doubled", 1),
        (V0_1_2, "queues-lost", 1),
        (V0_1_2, "jepsen-register", 0),
        (V0_1_2, "jepsen-keys-violation", 1),
        (V0_1_2, "jepsen-lists-violation", 1),
    ] {
        let trellis = trellis_of(release, "histories");
        let released = read(&trellis.path(&format!("{name}.txt")));
        let lines = released
            .lines()
            // Such keys are checked now.
            .filter(|line| !line.ends_with("or whose values repeat"))
            .map(|line| {
                line.replace(
                    "195 operations is linearizable; 2 more were not checked",
                    "197 operations is linearizable",
                )
            })
            .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
        let lines: Vec<String> = lines.collect();
        assert!(!lines.is_empty());
        let is_jepsen = name.starts_with("jepsen-");
        let extension = if is_jepsen { "edn" } else { "ndjson" };
        let printed = trellis.call(&["check-history", &format!("{name}.{extension}")]);
        printed.assert(code, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    }
}

#[test]
fn a_chain_continues_from_a_stored_snapshot() {
    let trellis = trellis_of(V0_1_0, "snapshots");
    let printed = trellis.call(&["test", "restore.feature", "--snapshots", "."]);
    printed.assert(0, &["1 passed, 0 failed"]);
}

/// Each release with each of its run folders.
fn runs() -> impl Iterator<Item = (&'static str, &'static str)> {
    RELEASES
        .into_iter()
        .flat_map(|release| RUNS.map(|run| (release, run)))
}

/// Checks that both are equal, except for members that objects have gained.
pub(crate) fn assert_contains(found: &Value, released: &Value, path: &str) {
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
