//! The kinds of evidence that a history can lack, and what to do about each.

use std::fmt;

use super::{COMMITS_MIN, CONFLICTS_MIN, Counts, SUCCESSES_MIN};
use crate::{FaultSpan, Undelivered};

/// Evidence that a history lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Gap {
    /// All faults ended before the first operation.
    FaultsBeforeClients,
    /// No operation ran during this fault.
    IdleFault(FaultSpan),
    /// Too few operations succeeded.
    FewSuccesses(Counts),
    /// No read or no write succeeded after this fault began or ended, which was the last change.
    NoRecovery(FaultSpan),
    /// No read or no write succeeded in the end.
    Unavailable,
    /// This node has neither performed nor refused an operation in the end.
    SilentNode(String),
    /// No successful write overlapped with a successful operation of another client on its key.
    NoContention,
    /// No client read a value of another one.
    NoSharedValue,
    /// Swaps were tried, and none succeeded.
    NoSwap,
    /// Too few transactions committed.
    FewCommits(Counts),
    /// No transaction with several keys committed.
    NoSeveralKeys,
    /// No transactions of different clients have a dependency of this kind.
    NoDependency(&'static str),
    /// Only so many transactions ran at the same time as one with which they conflict.
    FewConflicts(u64),
    /// This node served reads beside others before the faults, and refuses them since.
    UnreadNode(String),
    /// No client polled a message that another one sent after the last fault.
    NoSharedMessage,
    /// This list or log has no final read with a result.
    NoFinalRead(String),
    /// The search for an order of this key has used up its budget.
    UncheckedKey(String),
    /// No client dequeued a message after the last fault.
    NoDelivery,
    /// Messages are lost, or dequeues with an unknown outcome have taken more than faults explain.
    Undelivered(Undelivered),
    /// This node may still have messages of a queue.
    UndrainedNode(String),
}

impl Gap {
    /// Whether further operations cannot close it.
    pub fn is_permanent(&self) -> bool {
        matches!(
            self,
            Self::FaultsBeforeClients | Self::IdleFault(_) | Self::UncheckedKey(_)
        )
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("too little evidence: ")?;
        match self {
            Self::FaultsBeforeClients => {
                f.write_str("all faults ended before the clients began; start the clients first")
            }
            Self::IdleFault(fault) => {
                write!(f, "no client worked during a fault: {fault}; each claim about the history stops the clients")
            }
            Self::FewSuccesses(counts) => write!(
                f,
                "{SUCCESSES_MIN} reads and {SUCCESSES_MIN} writes must succeed; there were {counts}"
            ),
            Self::NoRecovery(fault) => write!(
                f,
                "a read and a write must succeed after the last fault: {fault}"
            ),
            Self::Unavailable => f.write_str("a read and a write must succeed in the end"),
            Self::SilentNode(node) => write!(
                f,
                "{node} must perform or refuse an operation in the end; if its error means that it is not the leader, list that in `refused`"
            ),
            Self::NoContention => f.write_str(
                "no write overlapped with another operation on its key; use more clients, or fewer keys",
            ),
            Self::NoSharedValue => f.write_str(
                "no client read a value that another one wrote; use more clients, or fewer keys",
            ),
            Self::NoSwap => f.write_str("no compare-and-swap succeeded; use more keys"),
            Self::FewCommits(counts) => write!(
                f,
                "{COMMITS_MIN} transactions must commit; there were {counts}; let the clients work longer, or use more keys"
            ),
            Self::NoSeveralKeys => f.write_str("no transaction with several keys committed"),
            Self::NoDependency(kind) => write!(
                f,
                "no transaction {kind} of another client; use more clients, or fewer keys"
            ),
            Self::FewConflicts(count) => write!(
                f,
                "{CONFLICTS_MIN} transactions must overlap with another one on the same key; there were {count}; use more clients, or fewer keys"
            ),
            Self::UnreadNode(node) => write!(
                f,
                "a read must succeed on {node} in the end, as it did before the faults"
            ),
            Self::NoSharedMessage => f.write_str(
                "a client must poll a message that another one sent, also after the last fault",
            ),
            Self::UncheckedKey(key) => write!(
                f,
                "key {key:?} is not checked, since the search for an order used up its budget; write unique values, or use fewer clients"
            ),
            Self::NoDelivery => {
                f.write_str("a client must dequeue a message, also after the last fault")
            }
            Self::Undelivered(it) => write!(
                f,
                "messages are lost, or dequeues without an answer have taken them ({it}); if the errors of these dequeues mean that nothing was taken, list them in `refused`"
            ),
            Self::UndrainedNode(node) => write!(
                f,
                "{node} was not drained, and may still have messages, since no delivery shows that it shares their queue with a drained node; at the claim, it must have no fault and serve dequeues"
            ),
            Self::NoFinalRead(key) => write!(f, "{key:?} was not read in the end"),
        }
    }
}
