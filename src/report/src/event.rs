//! The events of a run, one in each line of `events.ndjson`.
//!
//! Each line is one [`RecordedEvent`] as a JSON object. The file is append-only, and the reports of a run are made from it.
//!
//! - **Order**: `seq` counts from 0. A missing number is an event that could not be written, for example because the disk was full.
//! - **Time**: `at_us` is in microseconds since the run began, by a monotonic clock; it never decreases. The only wall-clock time is `started_at` of `run_started`, in UTC.
//! - **Durations** are in microseconds too, and their names end in `_us`.
//! - **Cut-off lines**: a line is written whole. Only a kill can leave a last line without a line break; readers ignore that line.
//! - **Versions**: readers ignore fields that they do not know, and read an unknown `type` as [`Event::Unknown`]. A change that they could not ignore raises [`EVENTS_VERSION`].

mod anomaly;
mod exchange;
mod glue;
mod links;
mod masking;

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};
use trellis_domain::{Evidence, NodeName};

pub use anomaly::OperationRecord;
pub use exchange::Exchange;
pub use glue::{StepDefinition, StepMatch};
pub use links::LinkRecord;

use crate::Fact;

/// The version of the format, written in `run_started`.
pub const EVENTS_VERSION: u32 = 1;

/// One line of `events.ndjson`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedEvent {
    /// The number of the event within its run, from 0.
    pub seq: u64,
    /// When it was recorded, in microseconds since the run began.
    pub at_us: u64,
    /// The attempt; none for events of the whole run.
    #[serde(flatten)]
    pub attempt: Option<Attempt>,
    /// The event.
    #[serde(flatten)]
    pub event: Event,
}

/// One attempt to run a scenario.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Attempt {
    /// The scenario: its feature file and line, such as `features/a.feature:12`.
    pub scenario: String,
    /// The number of the attempt, from 1.
    pub attempt: usize,
}

/// An event of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Event {
    /// The first event of each run.
    RunStarted {
        /// The version of the format: [`EVENTS_VERSION`].
        #[serde(default = "crate::version::unmarked")]
        version: u32,
        /// The name of the run; its folder has the same.
        run: String,
        /// The wall-clock time in UTC, as RFC 3339.
        started_at: String,
        /// The backend that nodes run on.
        backend: String,
    },
    /// Each scenario runs several times, as attempts, and fails if one of them fails. Comes before the features.
    #[non_exhaustive]
    Repeated {
        /// The number of attempts of each scenario.
        times: usize,
    },
    /// A feature with selected scenarios. Comes before them.
    FeatureSelected(SelectedFeature),
    /// A selected scenario. All of them are listed before the first one starts, so that a reader knows which were not run.
    ScenarioSelected(SelectedScenario),
    /// A definition that a selected step matches. Comes before the events that refer to it.
    StepDefined(StepDefinition),
    /// The definitions that the steps of a selected scenario match.
    #[non_exhaustive]
    StepsMatched {
        /// The file of the scenario.
        file: String,
        /// The line of the scenario.
        line: usize,
        /// One entry for each step in running order; none for a step without exactly one definition.
        steps: Vec<Option<StepMatch>>,
    },
    /// The text of a selected feature. Comes after the last attempt, when all secrets of the run are known.
    #[non_exhaustive]
    FeatureSource {
        /// The file.
        file: String,
        /// Its whole text when the run began.
        text: String,
    },
    /// An attempt begins.
    AttemptStarted,
    /// A step has ended, or was skipped.
    StepFinished(FinishedStep),
    /// The set-up or the cleanup of an attempt failed.
    HookFailed {
        /// The hook that failed.
        hook: Hook,
        /// The reason.
        error: String,
    },
    /// An operation on the cluster of an attempt, or an event in it.
    Cluster(ClusterEvent),
    /// An observer saw a change.
    Observed(Fact),
    /// An attempt has ended and its cluster is released.
    AttemptFinished {
        /// Its result.
        status: Status,
        /// How long it took, set-up and cleanup included.
        duration_us: u64,
        /// Why it failed, was skipped or was interrupted.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<Reason>,
    },
    /// The last event of a run that was not killed.
    RunFinished {
        /// Whether it was stopped before all scenarios had run.
        interrupted: bool,
    },
    /// An event of a later version.
    #[serde(other)]
    Unknown,
}

impl Event {
    /// An [`Event::Repeated`].
    pub fn repeated(times: usize) -> Self {
        Self::Repeated { times }
    }

    /// An [`Event::StepsMatched`].
    pub fn steps_matched(file: String, line: usize, steps: Vec<Option<StepMatch>>) -> Self {
        Self::StepsMatched { file, line, steps }
    }

    /// An [`Event::FeatureSource`].
    pub fn feature_source(file: String, text: String) -> Self {
        Self::FeatureSource { file, text }
    }
}

/// A feature with selected scenarios.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelectedFeature {
    /// Its file, relative to the working directory.
    pub file: String,
    /// The line of its heading.
    pub line: usize,
    /// `Feature`, in the language of the file.
    pub keyword: String,
    /// Its name.
    pub name: String,
    /// The text below its heading.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Its tags, without `@`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
}

/// A selected scenario. Its id is `file:line`, as in [`Attempt::scenario`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelectedScenario {
    /// The file of its feature.
    pub file: String,
    /// Its line; for a row of an outline, the line of the row.
    pub line: usize,
    /// `Scenario`, in the language of the file.
    pub keyword: String,
    /// Its name.
    pub name: String,
    /// The name of the rule that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// Its tags and those of its feature and rule, without `@`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
}

impl SelectedScenario {
    /// Its id in events.
    pub fn id(&self) -> String {
        format!("{}:{}", self.file, self.line)
    }
}

/// A step with its result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishedStep {
    /// Its keyword, without the space after it.
    pub keyword: String,
    /// Its text.
    pub text: String,
    /// Its line in the feature file.
    pub line: usize,
    /// Whether it is a step of a background.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub background: bool,
    /// Its doc string.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doc_string: Option<String>,
    /// The rows of its table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub table: Vec<Vec<String>>,
    /// Its result.
    pub status: Status,
    /// How long it took.
    pub duration_us: u64,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The result of a step or an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// It passed.
    Passed,
    /// It failed.
    Failed,
    /// It was not run.
    Skipped,
    /// The run was stopped during it.
    Interrupted,
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Skipped => "skipped",
            Self::Interrupted => "interrupted",
        })
    }
}

/// The set-up or the cleanup of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Hook {
    /// The set-up before the first step.
    Before,
    /// The cleanup after the last step.
    After,
}

/// Why an attempt did not pass.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reason {
    /// The error, or why it was not run.
    pub message: String,
    /// The failure report: step, nodes, last events, log lines and the folder of the logs.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub details: String,
}

impl Reason {
    /// The failure report, or the message if there is none.
    pub(crate) fn text(&self) -> &str {
        if self.details.is_empty() {
            &self.message
        } else {
            &self.details
        }
    }
}

/// An operation on a cluster, or an event in it. Reports show its [`Display`](fmt::Display) form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
#[non_exhaustive]
pub enum ClusterEvent {
    /// A text, for events without a variant of their own.
    Note {
        /// The text.
        text: String,
    },
    /// An operation on a node was carried out.
    Operation {
        /// The operation, such as `stop`.
        operation: String,
        /// The node.
        node: NodeName,
        /// How long the backend took.
        #[serde(default)]
        duration_us: u64,
        /// Details, such as the new process.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        result: String,
    },
    /// An assertion passed.
    Passed {
        /// The step or expectation.
        assertion: String,
        /// The observations on which it passed.
        evidence: Evidence,
    },
    /// A condition that must always be true was false, or could not be checked.
    Violated {
        /// The condition, and the values that the nodes reported.
        text: String,
        /// The step that was running.
        step: String,
    },
    /// A managed node ended, and no step ended it.
    NodeEnded {
        /// The node.
        node: NodeName,
        /// Its process or container.
        instance: String,
        /// When the harness detected it, in microseconds since the attempt began.
        attempt_us: u64,
        /// Its exit status or signal.
        status: String,
        /// The last lines of its log.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        log_lines: Vec<String>,
    },
    /// A node crashed when the harness stopped it.
    StopCrashed {
        /// The node.
        node: NodeName,
        /// The signal that ended it.
        status: String,
    },
    /// A node logged a panic, or a line that matches an alarm pattern of its application.
    Alarm {
        /// The node.
        node: NodeName,
        /// The log line and the lines that belong to it.
        lines: Vec<String>,
    },
    /// A file that is missing in the run folder.
    NotKept {
        /// The content of the file, such as `the log of NODE_1`, and where it still is, if anywhere.
        subject: String,
        /// The reason.
        error: String,
    },
    /// A network fault is in effect.
    FaultInjected {
        /// The fault, such as `isolation of NODE_1`.
        fault: String,
    },
    /// A network fault was healed or replaced, or lasted until the end of its cluster.
    FaultEnded {
        /// The fault.
        fault: String,
        /// What it did to the packets on its links.
        effect: String,
    },
    /// A fault had no effect, or the router or a helper failed.
    FaultFailed {
        /// The reason.
        error: String,
    },
    /// The packets on each link since the start of the cluster; recorded after each healing and at the end.
    Links {
        /// The links that carried any.
        links: Vec<LinkRecord>,
        /// The packets that the router lost because it could not keep up.
        overload: u64,
    },
    /// Operations of clients contradict each other.
    Anomaly {
        /// Its kind, such as `a stale read`.
        anomaly: String,
        /// The key of the operations.
        key: String,
        /// The operations.
        operations: Vec<OperationRecord>,
        /// When it was found, in microseconds since the attempt began.
        attempt_us: u64,
    },
    /// A step begins. The cluster events after it are its own, even if the previous step is not recorded yet.
    #[non_exhaustive]
    StepBegan {
        /// The number of the step in its attempt, from 1.
        step: u64,
    },
    /// The function of a step has ended. The result of a failed step is recorded only after the cleanup.
    #[non_exhaustive]
    StepEnded {
        /// The number of the step in its attempt, from 1.
        step: u64,
    },
    /// A request or command of a step, with its answer.
    Exchange(Exchange),
    /// The log of a node is complete, and has a [`LogExcerpt`](crate::LogExcerpt).
    #[non_exhaustive]
    Log {
        /// The node.
        node: NodeName,
        /// The log, relative to the run folder. It is removed with the folder of an attempt that passed.
        file: String,
    },
    /// An event of a later version.
    #[serde(other)]
    Unknown,
}

impl ClusterEvent {
    /// A [`ClusterEvent::StepBegan`].
    pub fn step_began(step: u64) -> Self {
        Self::StepBegan { step }
    }

    /// A [`ClusterEvent::StepEnded`].
    pub fn step_ended(step: u64) -> Self {
        Self::StepEnded { step }
    }
}

impl fmt::Display for ClusterEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Note { text } => f.write_str(text),
            Self::Operation {
                operation,
                node,
                result,
                ..
            } => match result.as_str() {
                "" => write!(f, "{operation} {node}"),
                result => write!(f, "{operation} {node}: {result}"),
            },
            Self::NodeEnded {
                node,
                instance,
                attempt_us,
                status,
                log_lines,
            } => {
                let at = Duration::from_micros(*attempt_us).as_secs_f64();
                write!(
                    f,
                    "{node} ({instance}) ended by itself at {at:.1}s: {status}"
                )?;
                if !log_lines.is_empty() {
                    write!(f, "\n  last {} log lines:", log_lines.len())?;
                }
                lines(f, log_lines)
            }
            Self::Passed {
                assertion,
                evidence,
            } => write!(f, "passed: {assertion}: {evidence}"),
            Self::Violated { text, step } => {
                write!(f, "{text}\n  while this step was running: {step}")
            }
            Self::StopCrashed { node, status } => {
                write!(f, "{node} crashed when it was stopped: {status}")
            }
            Self::Alarm { node, lines: log } => {
                write!(f, "{node} logged an alarm:")?;
                lines(f, log)
            }
            Self::NotKept { subject, error } => write!(f, "cannot keep {subject}: {error}"),
            Self::FaultInjected { fault } => write!(f, "began: {fault}"),
            Self::FaultEnded { fault, effect } => write!(f, "ended: {fault}; {effect}"),
            Self::FaultFailed { error } => f.write_str(error),
            Self::Links { links, overload } => links::describe(f, links, *overload),
            Self::Anomaly { anomaly, key, .. } => write!(f, "found {anomaly} of key {key:?}"),
            Self::StepBegan { step } => write!(f, "step {step} began"),
            Self::StepEnded { step } => write!(f, "step {step} ended"),
            Self::Exchange(exchange) => exchange.fmt(f),
            Self::Log { node, file } => write!(f, "the log of {node} is {file}"),
            Self::Unknown => f.write_str("an event of a later version"),
        }
    }
}

fn lines(f: &mut fmt::Formatter<'_>, lines: &[String]) -> fmt::Result {
    let mut lines = lines.iter();
    lines.try_for_each(|line| write!(f, "\n  | {}", readable::text(line)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::LeaderFact;

    fn line(event: Event) -> String {
        let recorded = RecordedEvent {
            seq: 3,
            at_us: 1_500,
            attempt: Some(Attempt {
                scenario: "features/a.feature:12".into(),
                attempt: 2,
            }),
            event,
        };
        let text = serde_json::to_string(&recorded).unwrap();
        assert_eq!(
            serde_json::from_str::<RecordedEvent>(&text).unwrap(),
            recorded
        );
        text
    }

    #[test]
    fn a_line_is_one_flat_object() {
        insta::assert_snapshot!(line(Event::Cluster(ClusterEvent::Alarm {
            node: "NODE_1".parse().unwrap(),
            lines: vec!["last\nwords".into()],
        })), @r#"{"seq":3,"at_us":1500,"scenario":"features/a.feature:12","attempt":2,"type":"cluster","what":"alarm","node":"NODE_1","lines":["last\nwords"]}"#);
        let leader = LeaderFact {
            leader: Some("NODE_1".into()),
            term: Some(2),
        };
        insta::assert_snapshot!(line(Event::Observed(Fact::new("leader", None, leader))), @r#"{"seq":3,"at_us":1500,"scenario":"features/a.feature:12","attempt":2,"type":"observed","kind":"leader","value":{"leader":"NODE_1","term":2}}"#);
        insta::assert_snapshot!(line(Event::AttemptStarted), @r#"{"seq":3,"at_us":1500,"scenario":"features/a.feature:12","attempt":2,"type":"attempt_started"}"#);
    }

    #[test]
    fn unknown_events_and_fields_are_ignored() {
        let read = |text: &str| serde_json::from_str::<RecordedEvent>(text).unwrap();
        let later = read(r#"{"seq":1,"at_us":2,"type":"planned","view":{"height":7}}"#);
        assert_eq!((later.attempt, later.event), (None, Event::Unknown));
        let later = read(r#"{"seq":1,"at_us":2,"type":"cluster","what":"partition","nodes":[]}"#);
        assert_eq!(later.event, Event::Cluster(ClusterEvent::Unknown));
        let later = read(r#"{"seq":1,"at_us":2,"type":"run_finished","interrupted":true,"x":1}"#);
        assert_eq!(later.event, Event::RunFinished { interrupted: true });
    }

    #[test]
    fn a_node_that_ended_is_shown_with_its_status_and_log() {
        let ended = ClusterEvent::NodeEnded {
            node: "A".parse().unwrap(),
            instance: "pid 1".into(),
            attempt_us: 1_300_000,
            status: "exit code 1".into(),
            log_lines: vec!["one".into(), "two".into()],
        };
        insta::assert_snapshot!(ended, @r"
        A (pid 1) ended by itself at 1.3s: exit code 1
          last 2 log lines:
          | one
          | two
        ");
    }
}
