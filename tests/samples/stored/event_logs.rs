//! The event logs of runs.

use serde_json::json;
use trellis_report::EventReader;

use super::{assert_contains, subfolders};
use crate::{parse, read, sample, trellis_in};

#[test]
fn every_field_of_every_event_is_read() {
    for run in runs() {
        let folder = sample(&run);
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
    for run in runs() {
        let trellis = trellis_in(&run);
        let stored = parse(&read(&trellis.path("history.json")));
        assert_contains(
            &parse(&trellis.ok(&["history", ".", "--json"])),
            &stored,
            &run,
        );
        trellis.ok(&["history", ".", "--html"]);
        assert!(read(&trellis.path("run.html")).contains("NODE_1"));
    }
}

/// The run folders of all releases.
fn runs() -> Vec<String> {
    let releases = subfolders("stored/event-log/1");
    releases.iter().flat_map(|it| subfolders(it)).collect()
}
