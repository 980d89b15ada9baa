//! Operations on a cluster, and events in it.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};
use trellis_domain::{Evidence, NodeName};

use super::{Exchange, LinkRecord, OperationRecord, links};

/// An operation on a cluster, or an event in it. Reports show its [`Display`](fmt::Display) form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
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
        /// The lines of its log that tell why, and its last ones.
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
    StepBegan {
        /// The number of the step in its attempt, from 1.
        step: u64,
    },
    /// The function of a step has ended. The result of a failed step is recorded only after the cleanup.
    StepEnded {
        /// The number of the step in its attempt, from 1.
        step: u64,
    },
    /// A request or command of a step, with its answer.
    Exchange(Exchange),
    /// The last messages of a stream.
    Messages {
        /// Such as `ws /feed to NODE_1`.
        stream: String,
        /// The number of those before them.
        left_out: usize,
        /// How many microseconds before this event each has arrived, and its beginning.
        messages: Vec<(u64, String)>,
    },
    /// The values that a node has had during a wait that has failed.
    Polled {
        /// Such as `/count`.
        value: String,
        /// The node.
        node: NodeName,
        /// How many microseconds before this event each was first seen, and its beginning; none while the node gave no usable answer.
        changes: Vec<(u64, Option<String>)>,
    },
    /// The log of a node is complete, and has a [`LogExcerpt`](crate::LogExcerpt).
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

impl fmt::Display for ClusterEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Note { text } => f.write_str(text),
            Self::Messages {
                stream,
                left_out,
                messages,
            } => {
                write!(f, "{stream} got {} messages", left_out + messages.len())
            }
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
                write!(f, "{node}")?;
                // A borrowed node has none.
                if !instance.is_empty() {
                    write!(f, " ({instance})")?;
                }
                write!(f, " ended by itself at {at:.1}s: {status}")?;
                if !log_lines.is_empty() {
                    f.write_str("\n  log lines:")?;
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
            Self::Polled { value, node, .. } => write!(f, "polled {value} on {node}"),
            Self::Log { node, file } => write!(f, "the log of {node} is {file}"),
            Self::Unknown => f.write_str("an event of a later version"),
        }
    }
}

fn lines(f: &mut fmt::Formatter<'_>, lines: &[String]) -> fmt::Result {
    let mut lines = lines.iter();
    lines.try_for_each(|line| write!(f, "\n  | {}", readable::text(line)))
}
