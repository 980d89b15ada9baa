//! The event logs of runs.

use serde_json::json;
use trellis_report::EventReader;

use super::assert_contains;
use crate::{parse, read, sample, trellis_in};

const RELEASES: [&str; 5] = ["0.0.2", "0.1.0", "0.1.1", "0.1.2", "0.1.3"];
const RUNS: [&str; 2] = ["features", "scenario"];

#[test]
fn every_field_of_every_event_is_read() {
    for (release, run) in runs() {
        let folder = sample(&format!("stored/event-log/1/{release}/{run}"));
        let mut reader = EventReader::open(&folder).unwrap();
        for line in read(&folder.join("events.ndjson")).lines() {
            let event = reader.next_event().unwrap().expect(line);
            let mut stored = parse(line);
            // This field only repeats that of `attempt_failed`, from which the reader takes it.
            if stored["type"] == "attempt_finished" {
                stored.as_object_mut().unwrap().remove("kind");
            }
            assert_contains(&json!(event), &stored, line);
        }
        assert_eq!(reader.next_event().unwrap(), None);
    }
}

#[test]
fn history_shows_what_the_release_showed() {
    for (release, run) in runs() {
        let trellis = trellis_in(&format!("stored/event-log/1/{release}"));
        let stored = parse(&read(&trellis.path(run).join("history.json")));
        assert_contains(
            &parse(&trellis.ok(&["history", run, "--json"])),
            &stored,
            &format!("{release}/{run}"),
        );
        trellis.ok(&["history", run, "--html"]);
        assert!(read(&trellis.path(run).join("run.html")).contains("NODE_1"));
    }
}

/// Each release with each of its run folders.
fn runs() -> impl Iterator<Item = (&'static str, &'static str)> {
    RELEASES
        .into_iter()
        .flat_map(|release| RUNS.map(|run| (release, run)))
}
