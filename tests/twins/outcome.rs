//! The outcome of each twin, from the event log of its run.

use std::{collections::BTreeMap, path::Path, sync::LazyLock};

use regex::Regex;
use trellis_domain::VerdictKind;
use trellis_report::{ClusterEvent, Event, EventReader, FinishedStep, Status};

use crate::twin::Twin;

/// The error of a step that an earlier violation kept from running.
const NOT_RUN: &str = "not run, since";

/// On a busy machine, a short wait may end before it has seen anything.
const UNOBSERVED: [&str; 4] = [
    "no answer yet",
    "no answer within",
    "no poll ended",
    "Trellis stalled",
];

/// Values in the notation of Rust, and times with more digits than anybody reads.
static UNFINISHED: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\bSome\(|\bNone\b|\d\.\d{4,}(?:ms|µs|s)\b").unwrap());

/// By the id of the scenario.
pub(crate) type Outcomes = BTreeMap<String, Outcome>;

#[derive(Default)]
pub(crate) struct Outcome {
    status: Option<Status>,
    kind: Option<VerdictKind>,
    steps: Vec<FinishedStep>,
    /// The first violated invariant.
    violation: Option<String>,
}

pub(crate) fn read(run: &Path) -> Outcomes {
    let mut events = EventReader::open(run).expect("the run has an event log");
    let mut outcomes = Outcomes::new();
    while let Some(recorded) = events.next_event().expect("the event log is valid") {
        let Some(attempt) = recorded.attempt else {
            continue;
        };
        let outcome = outcomes.entry(attempt.scenario).or_default();
        match recorded.event {
            Event::StepFinished(step) => outcome.steps.push(step),
            Event::AttemptFailed { kind, .. } => outcome.kind = Some(kind),
            Event::AttemptFinished { status, .. } => outcome.status = Some(status),
            Event::Cluster(ClusterEvent::Violated { text, .. }) => {
                outcome.violation.get_or_insert(text);
            }
            _ => {}
        }
    }
    outcomes
}

impl Outcome {
    /// Whether the machine lacks a program for it.
    pub(crate) fn is_skipped(&self) -> bool {
        self.status == Some(Status::Skipped)
    }

    /// Checks that the scenario failed because of the phrase of `twin`, and for no earlier reason.
    pub(crate) fn check(&self, twin: &Twin) -> Result<(), String> {
        match self.status {
            Some(Status::Failed) => {}
            Some(Status::Passed) => return Err("it passed".to_owned()),
            _ => return Err("it did not finish".to_owned()),
        }
        let mut steps = self.steps.iter().enumerate();
        let failed = steps.find(|(_, step)| step.status != Status::Passed);
        let failed = failed.map(|(at, step)| (at, step, step.error.as_deref().unwrap_or_default()));
        let violation = self.violation.as_deref().filter(|_| twin.is_invariant());
        let error = match (failed, violation) {
            (Some((at, _, error)), _) if at == twin.position && !error.contains(NOT_RUN) => error,
            (Some((at, ..)), Some(violation)) if at > twin.position => violation,
            (None, Some(violation)) => violation,
            (Some((_, step, error)), _) => {
                return Err(format!("it failed at `{}`: {error}", step.text));
            }
            (None, None) => return Err("it failed, but none of its steps did".to_owned()),
        };
        // The others are from the log of a node.
        let mut own = error.lines().filter(|it| !it.trim_start().starts_with('|'));
        if let Some(found) = own.find_map(|it| UNFINISHED.find(it)) {
            return Err(format!(
                "its error shows {:?} to the user: {error}",
                found.as_str()
            ));
        }
        if error.contains(&twin.fails_with) {
            return self.check_kind(twin, error);
        }
        Err(format!("its error lacks {:?}: {error}", twin.fails_with))
    }

    fn check_kind(&self, twin: &Twin, error: &str) -> Result<(), String> {
        let is_unobserved = matches!(
            self.kind,
            Some(VerdictKind::Inconclusive | VerdictKind::Environment)
        ) && UNOBSERVED.iter().any(|it| error.contains(it));
        match twin.kind() {
            Some(kind) if self.kind != Some(kind) && !is_unobserved => {
                Err(format!("its kind is {:?}, not {kind}: {error}", self.kind))
            }
            _ => Ok(()),
        }
    }
}
