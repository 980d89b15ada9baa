//! Writes `messages.ndjson`: the run as Cucumber Messages, made from its events alone.
//!
//! The format has only steps and hooks, so each test case gets a set-up hook and a cleanup hook.

mod execution;
mod feature;

use std::{
    collections::HashMap,
    env::consts,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use serde_json::{Value, json};

use crate::{
    Attempt, ClusterEvent, Event, EventReadError, EventReader, PageError, StepDefinition, Totals,
    reports::replace, results::RunResults,
};
use execution::{Passed, TestCase};

/// The version of `@cucumber/messages` whose schema the file follows.
const PROTOCOL_VERSION: &str = "35.0.0";
const RUN: &str = "run";
const SET_UP: &str = "set-up";
const CLEANUP: &str = "cleanup";

/// Writes `messages.ndjson` in the run folder `folder` and returns its path. The run may have been killed.
///
/// # Errors
/// Events that cannot be read, or a folder that cannot be written.
pub fn write_messages(folder: &Path) -> Result<PathBuf, PageError> {
    let run = RecordedRun::read(folder)?;
    let mut out = Envelopes::default();
    out.add("meta", meta());
    let mut cases = Vec::new();
    for (index, feature) in run.results.features.iter().enumerate() {
        let source = run.sources.get(&feature.selected.file).map(String::as_str);
        let pickles = feature::describe(feature, source, &format!("f{index}"), &mut out);
        let scenarios = feature.scenarios.iter().zip(pickles);
        cases.extend(scenarios.map(|(scenario, pickle)| TestCase {
            run: &run,
            scenario,
            pickle,
        }));
    }
    for definition in run.results.definitions.values() {
        out.add("stepDefinition", step_definition(definition));
    }
    for (id, kind, name) in [
        (SET_UP, "BEFORE_TEST_CASE", "Set-up"),
        (CLEANUP, "AFTER_TEST_CASE", "Final checks and cleanup"),
    ] {
        out.add(
            "hook",
            json!({ "id": id, "type": kind, "name": name, "sourceReference": {} }),
        );
    }
    out.add(
        "testRunStarted",
        json!({ "id": RUN, "timestamp": run.timestamp(0) }),
    );
    for case in &cases {
        out.add("testCase", case.message());
    }
    for case in &cases {
        case.execute(&mut out);
    }
    out.add("testRunFinished", run.finished());
    let path = folder.join("messages.ndjson");
    replace(&path, &out.0)?;
    Ok(path)
}

/// The lines of the file.
#[derive(Default)]
struct Envelopes(String);

impl Envelopes {
    fn add(&mut self, kind: &str, message: Value) {
        // `Display` would pass each token through a formatter.
        let message = serde_json::to_string(&message).expect("all keys are strings");
        self.0.extend(["{\"", kind, "\":", &message, "}\n"]);
    }
}

/// The parts of an event log that messages are made from.
#[derive(Default)]
struct RecordedRun {
    results: RunResults,
    /// The texts of features, by file.
    sources: HashMap<String, String>,
    evidence: HashMap<Attempt, Vec<Passed>>,
    /// The time of the last event.
    until_us: u64,
    /// Whether it has a last event, and was not interrupted.
    is_complete: bool,
    has_lost_events: bool,
}

impl RecordedRun {
    fn read(folder: &Path) -> Result<Self, EventReadError> {
        let mut run = Self::default();
        let mut events = EventReader::open(folder)?;
        let mut next = 0;
        while let Some(recorded) = events.next_event()? {
            run.has_lost_events |= recorded.seq != next;
            next += 1;
            run.until_us = recorded.at_us;
            match (&recorded.event, &recorded.attempt) {
                (Event::FeatureSource { file, text }, _) => {
                    run.sources.insert(file.clone(), text.clone());
                }
                (
                    Event::Cluster(ClusterEvent::Passed {
                        assertion,
                        evidence,
                    }),
                    Some(attempt),
                ) => {
                    let of_attempt = run.evidence.entry(attempt.clone()).or_default();
                    of_attempt.push(Passed {
                        assertion: assertion.clone(),
                        evidence: evidence.to_string(),
                        steps_before: run.results.steps_finished(attempt),
                    });
                }
                (Event::RunFinished { interrupted }, _) => run.is_complete = !interrupted,
                _ => {
                    run.results.apply(recorded);
                }
            }
        }
        Ok(run)
    }

    fn timestamp(&self, at_us: u64) -> Value {
        let time = self.results.time(at_us);
        duration(time.duration_since(UNIX_EPOCH).unwrap_or_default())
    }

    fn finished(&self) -> Value {
        let totals = self.results.totals();
        let error = self.error(&totals);
        let mut message = json!({
            "testRunStartedId": RUN,
            "timestamp": self.timestamp(self.until_us),
            "success": totals.is_green() && error.is_none(),
        });
        if let Some(error) = error {
            message["message"] = error.into();
            message["exception"] = json!({ "type": "Error", "message": error });
        }
        message
    }

    /// Why the run is not green, even if no scenario failed.
    fn error(&self, totals: &Totals) -> Option<&'static str> {
        if self.has_lost_events {
            Some("events of the run are missing in its log")
        } else if !self.is_complete {
            Some("the run was interrupted")
        } else if totals.skipped == totals.all() {
            Some("no scenario ran, because all were skipped")
        } else {
            None
        }
    }
}

fn meta() -> Value {
    json!({
        "protocolVersion": PROTOCOL_VERSION,
        "implementation": { "name": "trellis", "version": env!("CARGO_PKG_VERSION") },
        "runtime": { "name": "rust" },
        "os": { "name": consts::OS },
        "cpu": { "name": consts::ARCH },
    })
}

fn step_definition(definition: &StepDefinition) -> Value {
    let kind = if definition.is_regex {
        "REGULAR_EXPRESSION"
    } else {
        "CUCUMBER_EXPRESSION"
    };
    json!({
        "id": definition_id(definition.id),
        "pattern": { "source": definition.pattern, "type": kind },
        "sourceReference": { "uri": definition.file, "location": { "line": definition.line } },
    })
}

fn definition_id(id: usize) -> String {
    format!("d{id}")
}

fn duration(duration: Duration) -> Value {
    json!({ "seconds": duration.as_secs(), "nanos": duration.subsec_nanos() })
}
