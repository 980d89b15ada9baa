//! Operations of clients, and the faults during which they ran. Times are microseconds of one monotonic clock.

use std::fmt;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::Offset;

/// How many values of a list or a poll a summary shows.
const VALUES_SHOWN: usize = 3;

/// One request of a client, from its call to its result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Operation {
    /// The number of the client; none for other requests, such as those of single steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<u32>,
    /// The node that got it.
    pub node: SmolStr,
    /// The node that answered in its place, after a redirect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered_by: Option<SmolStr>,
    /// The key, log or queue; empty for a transaction.
    pub key: SmolStr,
    /// What it does to the key.
    #[serde(flatten)]
    pub action: Action,
    /// Its result.
    pub outcome: Outcome,
    /// Whether it is a swap that has failed because the key had another value. A refused one shows nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mismatch: bool,
    /// The beginning of the response or the error, if it has not succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<SmolStr>,
    /// A time before it was sent.
    pub begin_us: u64,
    /// A time after its result arrived, or at which the client gave up; none while the client waits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_us: Option<u64>,
}

/// What the clients of a history do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientKind {
    /// They read, write and swap single keys.
    Keys,
    /// They run transactions on lists.
    Transactions,
    /// They send to logs, and poll them.
    Logs,
    /// They enqueue to queues, and dequeue from them.
    Queues,
}

/// What an operation does to its key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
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
    /// Appends to lists and reads them, in one transaction.
    Transaction {
        /// Its parts, in order.
        ops: Vec<ListAction>,
    },
    /// Sends a message to the log.
    Send {
        /// The message, which no other one equals.
        value: SmolStr,
        /// The result; none unless it is ok, or if the acknowledgement had none.
        #[serde(
            default,
            deserialize_with = "Offset::unless_negative",
            skip_serializing_if = "Option::is_none"
        )]
        offset: Option<Offset>,
    },
    /// Reads the next messages of the log.
    Poll {
        /// The offset after which it reads; none for the beginning.
        after: Option<Offset>,
        /// The result; empty unless it is ok.
        messages: Vec<(Offset, SmolStr)>,
    },
    /// Makes the key absent.
    Delete,
    /// Adds a message to the queue.
    Enqueue {
        /// The message, which no other one equals.
        value: SmolStr,
    },
    /// Takes a message from the queue.
    Dequeue {
        /// The result; none for an empty queue, and unless it is ok.
        value: Option<SmolStr>,
    },
}

/// One part of a transaction. Each key holds a list, which is empty at first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
#[non_exhaustive]
pub enum ListAction {
    /// Adds a value to the end of the list.
    Append {
        /// The key of the list.
        key: SmolStr,
        /// The value, which is appended to this key only once.
        value: SmolStr,
    },
    /// Reads the whole list.
    Read {
        /// The key of the list.
        key: SmolStr,
        /// The result; empty unless the transaction is ok.
        value: Vec<SmolStr>,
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
    /// Whether nodes must serve their clients in spite of it, as during a delay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub excuses_nothing: bool,
    /// The nodes that need not serve their clients, if it has not ended. Files up to 0.1.2 lack them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub excused: Option<Vec<String>>,
}

impl Operation {
    /// An operation that has just begun, so its outcome is unknown.
    pub fn new(node: &str, key: &str, action: Action, begin_us: u64) -> Self {
        Self {
            client: None,
            node: node.into(),
            answered_by: None,
            key: key.into(),
            action,
            outcome: Outcome::Unknown,
            mismatch: false,
            error: None,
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

    /// Whether it took effect within its interval.
    pub fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }

    /// The node from which its result came.
    pub fn answerer(&self) -> &str {
        self.answered_by.as_ref().unwrap_or(&self.node)
    }

    /// Its client, node, action and outcome, without its key and times.
    pub fn summary(&self) -> String {
        let client = self
            .client
            .map_or_default(|client| match self.node.as_str() {
                // An imported history has no nodes.
                "" => format!("process {client}"),
                _ => format!("client {client} on "),
            });
        let outcome = match self.outcome {
            Outcome::Ok => "ok",
            Outcome::Failed if self.mismatch => "found another value",
            Outcome::Failed => "failed",
            Outcome::Unknown => "unknown",
        };
        let action = self.action.summary(self.is_ok());
        let answerer = self.answered_by.as_ref();
        let by = answerer.map_or_default(|it| format!(", answered by {it}"));
        format!("{client}{}: {action}, {outcome}{by}", self.node)
    }

    /// The operation as its client would have recorded it if its node had crashed at `at_us`, which is after its begin.
    #[must_use]
    pub fn as_of_crash(&self, at_us: u64) -> Self {
        if self.end_us.is_some_and(|end_us| end_us <= at_us) {
            return self.clone();
        }
        let mut action = self.action.clone();
        match &mut action {
            Action::Read { value } | Action::Dequeue { value } => *value = None,
            Action::Send { offset, .. } => *offset = None,
            Action::Poll { messages, .. } => messages.clear(),
            Action::Transaction { ops } => {
                for op in ops {
                    if let ListAction::Read { value, .. } = op {
                        value.clear();
                    }
                }
            }
            Action::Write { .. } | Action::Cas { .. } | Action::Delete | Action::Enqueue { .. } => {
            }
        }
        let begun = Self::new(&self.node, &self.key, action, self.begin_us);
        begun.by(self.client).ended(Outcome::Unknown, at_us)
    }

    /// Calls `change` with each key and value.
    pub(crate) fn change_texts(&mut self, change: &mut impl FnMut(&mut SmolStr)) {
        change(&mut self.key);
        match &mut self.action {
            Action::Write { value } | Action::Send { value, .. } | Action::Enqueue { value } => {
                change(value);
            }
            Action::Delete => {}
            Action::Read { value } | Action::Dequeue { value } => value.iter_mut().for_each(change),
            Action::Cas { old, value } => [old, value].into_iter().for_each(change),
            Action::Poll { messages, .. } => messages.iter_mut().for_each(|it| change(&mut it.1)),
            Action::Transaction { ops } => {
                for op in ops {
                    match op {
                        ListAction::Append { key, value } => {
                            [key, value].into_iter().for_each(&mut *change);
                        }
                        ListAction::Read { key, value } => {
                            value.iter_mut().chain([key]).for_each(&mut *change);
                        }
                    }
                }
            }
        }
    }

    /// Its key, or the first one of its transaction.
    pub(crate) fn first_key(&self) -> &SmolStr {
        let first = self.action.parts().first();
        first.map_or(&self.key, ListAction::key)
    }
}

impl Action {
    /// The kind of the clients that perform it.
    #[doc(hidden)]
    pub fn kind(&self) -> ClientKind {
        match self {
            Self::Write { .. } | Self::Read { .. } | Self::Cas { .. } | Self::Delete => {
                ClientKind::Keys
            }
            Self::Transaction { .. } => ClientKind::Transactions,
            Self::Send { .. } | Self::Poll { .. } => ClientKind::Logs,
            Self::Enqueue { .. } | Self::Dequeue { .. } => ClientKind::Queues,
        }
    }

    /// The one value that it writes, sends or has read.
    pub fn value(&self) -> Option<&str> {
        match self {
            Self::Write { value }
            | Self::Cas { value, .. }
            | Self::Send { value, .. }
            | Self::Enqueue { value } => Some(value),
            Self::Read { value } | Self::Dequeue { value } => value.as_deref(),
            Self::Transaction { .. } | Self::Poll { .. } | Self::Delete => None,
        }
    }

    /// The parts of a transaction; any other action has none.
    pub(crate) fn parts(&self) -> &[ListAction] {
        match self {
            Self::Transaction { ops } => ops,
            _ => &[],
        }
    }

    pub(crate) fn is_of_queue(&self) -> bool {
        self.kind() == ClientKind::Queues
    }

    /// Whether it changes nothing, or is a dequeue.
    pub fn is_read(&self) -> bool {
        match self {
            Self::Read { .. } | Self::Poll { .. } | Self::Dequeue { .. } => true,
            Self::Transaction { ops } => ops.iter().all(|it| it.appended().is_none()),
            Self::Write { .. }
            | Self::Cas { .. }
            | Self::Send { .. }
            | Self::Delete
            | Self::Enqueue { .. } => false,
        }
    }

    fn summary(&self, has_result: bool) -> String {
        match self {
            Self::Write { value } => format!("write {value:?}"),
            Self::Enqueue { value } => format!("enqueue {value}"),
            Self::Dequeue { value } => format!("dequeue {}", value.as_deref().unwrap_or("nothing")),
            Self::Delete => "delete".to_owned(),
            Self::Read { value: Some(value) } => format!("read {value:?}"),
            Self::Read { value: None } => "read nothing".to_owned(),
            Self::Cas { old, value } => format!("swap {old:?} for {value:?}"),
            Self::Transaction { ops } => {
                let parts: Vec<String> = ops.iter().map(|it| it.summary(has_result)).collect();
                parts.join(", ")
            }
            Self::Send { value, offset } => {
                let offset = offset.as_ref().map(|it| format!(" at offset {it}"));
                format!("send {value}{}", offset.unwrap_or_default())
            }
            Self::Poll { after, messages } => {
                let from = after.as_ref().map(|it| format!("after {it}"));
                let from = from.as_deref().unwrap_or("from the beginning");
                let shown = last_of(messages, |(offset, value)| format!("{value} at {offset}"));
                format!("poll {from} {shown}")
            }
        }
    }
}

impl ListAction {
    /// A read of `key` without a result.
    pub fn read(key: &str) -> Self {
        let (key, value) = (key.into(), Vec::new());
        Self::Read { key, value }
    }

    /// An append of `value` to `key`.
    pub fn append(key: &str, value: &str) -> Self {
        let (key, value) = (key.into(), value.into());
        Self::Append { key, value }
    }

    /// The key of its list.
    pub fn key(&self) -> &SmolStr {
        let (Self::Append { key, .. } | Self::Read { key, .. }) = self;
        key
    }

    /// The value that it appends.
    pub fn appended(&self) -> Option<&str> {
        match self {
            Self::Append { value, .. } => Some(value),
            Self::Read { .. } => None,
        }
    }

    fn summary(&self, has_result: bool) -> String {
        match self {
            Self::Append { key, value } => format!("append {value} to {key}"),
            Self::Read { key, .. } if !has_result => format!("read {key}"),
            Self::Read { key, value } => {
                format!("read {key} {}", last_of(value, SmolStr::to_string))
            }
        }
    }
}

/// The end of a list, as in `[.., 7, 8, 9]`.
fn last_of<T>(all: &[T], show: impl Fn(&T) -> String) -> String {
    let (hidden, shown) = all.split_at(all.len().saturating_sub(VALUES_SHOWN));
    let more = (!hidden.is_empty()).then(|| "..".to_owned());
    let texts: Vec<String> = more.into_iter().chain(shown.iter().map(show)).collect();
    format!("[{}]", texts.join(", "))
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let interval = interval(self.begin_us, self.end_us, 6);
        write!(f, "{interval}  {}", self.summary())?;
        self.error.iter().try_for_each(|it| write!(f, " ({it})"))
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
            excuses_nothing: false,
            excused: None,
        }
    }

    pub(crate) fn excuses(&self, node: &str) -> bool {
        match &self.excused {
            Some(nodes) => nodes.iter().any(|it| it == node),
            None => self.fault.split([' ', ',']).any(|word| word == node),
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
