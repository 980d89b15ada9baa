//! Operations of clients, and the faults during which they ran. Times are microseconds of one monotonic clock.

use std::fmt;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

/// One request of a client, from its call to its result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Operation {
    /// The number of the client; none for the requests of single steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<u32>,
    /// The node that got it.
    pub node: SmolStr,
    /// The key.
    pub key: SmolStr,
    /// What it does to the key.
    #[serde(flatten)]
    pub action: Action,
    /// Its result.
    pub outcome: Outcome,
    /// A time before it was sent.
    pub begin_us: u64,
    /// A time after its result arrived, or at which the client gave up; none while the client waits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_us: Option<u64>,
}

/// What an operation does to its key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Action {
    /// Sets the key.
    Write {
        /// The new value.
        value: SmolStr,
    },
    /// Reads the key.
    Read {
        /// The result; none for an absent key, and for a read that is not ok.
        value: Option<SmolStr>,
    },
    /// Compare-and-swap: sets the key if it has the value `old`. It has failed if it had another one.
    Cas {
        /// The expected value.
        old: SmolStr,
        /// The new value.
        value: SmolStr,
    },
}

/// The result of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It took effect within its interval.
    Ok,
    /// It never takes effect.
    Failed,
    /// It may take effect at any time after its begin, or never.
    Unknown,
}

/// The time for which a fault was active.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FaultSpan {
    /// The fault, such as `isolation of NODE_1`.
    pub fault: String,
    /// When it began.
    pub begin_us: u64,
    /// When it ended; none if it has not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_us: Option<u64>,
    /// Whether clients ran from its begin to its end. A short fault may lie between two of their operations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_clients: bool,
}

impl Operation {
    /// An operation that has just begun, so its outcome is unknown.
    pub fn new(node: &str, key: &str, action: Action, begin_us: u64) -> Self {
        Self {
            client: None,
            node: node.into(),
            key: key.into(),
            action,
            outcome: Outcome::Unknown,
            begin_us,
            end_us: None,
        }
    }

    /// The same operation with the number of its client.
    #[must_use]
    pub fn by(self, client: Option<u32>) -> Self {
        Self { client, ..self }
    }

    /// The same operation with its result.
    #[must_use]
    pub fn ended(self, outcome: Outcome, end_us: u64) -> Self {
        Self {
            outcome,
            end_us: Some(end_us),
            ..self
        }
    }

    /// Its client, node, action and outcome, without its key and times.
    pub fn summary(&self) -> String {
        let client = self.client.map(|client| format!("client {client} on "));
        let action = match &self.action {
            Action::Write { value } => format!("write {value:?}"),
            Action::Read { value: Some(value) } => format!("read {value:?}"),
            Action::Read { value: None } => "read nothing".to_owned(),
            Action::Cas { old, value } => format!("swap {old:?} for {value:?}"),
        };
        let outcome = match self.outcome {
            Outcome::Ok => "ok",
            Outcome::Failed => "failed",
            Outcome::Unknown => "unknown",
        };
        let (client, node) = (client.unwrap_or_default(), &self.node);
        format!("{client}{node}: {action}, {outcome}")
    }
}

impl Action {
    /// The value that it writes or has read.
    pub fn value(&self) -> Option<&str> {
        match self {
            Self::Write { value } | Self::Cas { value, .. } => Some(value),
            Self::Read { value } => value.as_deref(),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let interval = interval(self.begin_us, self.end_us, 6);
        write!(f, "{interval}  {}", self.summary())
    }
}

impl FaultSpan {
    /// A fault during which no clients are known to have run.
    pub fn new(fault: String, begin_us: u64, end_us: Option<u64>) -> Self {
        Self {
            fault,
            begin_us,
            end_us,
            has_clients: false,
        }
    }

    pub(crate) fn overlaps(&self, begin_us: u64, end_us: Option<u64>) -> bool {
        end_us.is_none_or(|end_us| self.begin_us <= end_us)
            && self.end_us.is_none_or(|end_us| begin_us <= end_us)
    }
}

impl fmt::Display for FaultSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let interval = interval(self.begin_us, self.end_us, 1);
        write!(f, "{} ({interval})", self.fault)
    }
}

fn interval(begin_us: u64, end_us: Option<u64>, digits: usize) -> String {
    let seconds = |us| std::time::Duration::from_micros(us).as_secs_f64();
    let begin = seconds(begin_us);
    match end_us.map(seconds) {
        Some(end) => format!("{begin:.digits$} to {end:.digits$} s"),
        None => format!("from {begin:.digits$} s on"),
    }
}
