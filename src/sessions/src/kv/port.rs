//! The port: a replicated key-value application with a leader.

use std::{collections::BTreeSet, mem::discriminant, sync::Arc, time::Duration};

use thiserror::Error;
use trellis_consistency::{Action, ClientKind};
use trellis_domain::{NodeHandle, NodeName};
use trellis_macros::async_trait;
use trellis_observation::ObservedSource;

use super::{MemberView, ReplicaView};

/// The consistency of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Read {
    /// Includes all writes that were acknowledged before it.
    Linearizable,
    /// The state of the node itself, which may be stale.
    Local,
}

/// A failed key-value operation.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum KvError {
    /// Only the leader can do it.
    #[error("{text}")]
    NotLeader {
        /// The leader that the node knows.
        leader: Option<NodeName>,
        /// The message of the node.
        text: String,
    },
    /// Too few nodes can be reached for a quorum.
    #[error("{0}")]
    NoQuorum(String),
    /// The node did not answer.
    #[error("{0}")]
    Unreachable(String),
    /// The client itself is broken, so no further operation can succeed.
    #[error("{0}")]
    Client(String),
    /// Any other error of the node.
    #[error("{0}")]
    Other(String),
}

/// How an operation has ended.
#[derive(Debug)]
#[non_exhaustive]
pub struct Performed {
    /// The action with its results; none for a swap that has found another value.
    ///
    /// [`KvError::NotLeader`] stands for any certain refusal or abort. After another error, the operation may have taken effect.
    pub result: Result<Option<Action>, KvError>,
    /// The nodes that have answered, which are others after redirects. Empty stands for the node that was asked.
    pub answerers: BTreeSet<NodeName>,
}

impl From<Result<Option<Action>, KvError>> for Performed {
    fn from(result: Result<Option<Action>, KvError>) -> Self {
        Self {
            result,
            answerers: BTreeSet::new(),
        }
    }
}

impl Performed {
    fn of_read(found: Result<Option<String>, KvError>) -> Self {
        let read = |value: Option<String>| Action::Read {
            value: value.map(Into::into),
        };
        found.map(read).map(Some).into()
    }

    /// The value that a read has found.
    pub(super) fn into_value(self) -> Result<Option<String>, KvError> {
        Ok(self.result?.and_then(|it| it.value().map(str::to_owned)))
    }
}

/// A part of [`ReplicatedKv`] that an application may lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum KvFeature {
    /// Writes and reads.
    Keys,
    /// Views show the leader.
    Leader,
    /// Views show which leader each node follows.
    Followers,
    /// Views show whether two nodes have the same data.
    Progress,
    /// Views show the voters.
    Voters,
    /// The voters can be changed.
    Membership,
    /// Transactions on lists.
    Transactions,
    /// Sends to logs, and polls.
    Logs,
    /// Any of keys, transactions, logs and queues.
    Clients,
    /// Deletes of keys.
    Deletes,
    /// Enqueues and dequeues.
    Queues,
}

impl From<ClientKind> for KvFeature {
    fn from(kind: ClientKind) -> Self {
        match kind {
            ClientKind::Keys => Self::Keys,
            ClientKind::Transactions => Self::Transactions,
            ClientKind::Logs => Self::Logs,
            ClientKind::Queues => Self::Queues,
        }
    }
}

/// The port of key-value applications.
#[async_trait]
pub trait ReplicatedKv: Send + Sync + 'static {
    /// What the application would need for `feature`; `None` if it has it. Steps that depend on a missing feature are refused.
    ///
    /// By default it lacks only deletes, transactions, logs and queues.
    fn lacks(&self, feature: KvFeature) -> Option<&'static str> {
        match feature {
            KvFeature::Deletes => Some("a port with deletes"),
            KvFeature::Transactions => Some("a port with transactions"),
            KvFeature::Logs => Some("a port with logs"),
            KvFeature::Queues => Some("a port with queues"),
            _ => None,
        }
    }

    /// The longest time after which a queue delivers a message again, if that is known.
    fn redelivery_within(&self) -> Option<std::time::Duration> {
        None
    }

    /// The port for one cluster, if it keeps state between polls.
    fn for_cluster(&self) -> Option<Arc<dyn ReplicatedKv>> {
        None
    }

    /// The port for one client of a history, if it can have a connection of its own. The client sets the time limits.
    fn for_client(&self) -> Option<Arc<dyn ReplicatedKv>> {
        None
    }

    /// Prepares operations of this `kind` on `node`, so that the time for that is not part of the first one. Must be cancel-safe, and quick if there is nothing to do.
    #[doc(hidden)]
    async fn connect(&self, node: &NodeHandle, kind: ClientKind) -> Result<(), KvError> {
        let _ = (node, kind);
        Ok(())
    }

    /// Checks that the port would notice an aborted transaction on `node`.
    #[doc(hidden)]
    async fn check_aborts(&self, node: &NodeHandle) -> Result<(), KvError> {
        let _ = node;
        Ok(())
    }

    /// A number that is equal for nodes that get the same requests.
    #[doc(hidden)]
    fn request_group(&self, node: &NodeHandle) -> usize {
        let _ = node;
        0
    }

    /// The interval between two views, if the application sets one.
    #[doc(hidden)]
    fn view_every(&self) -> Option<Duration> {
        None
    }

    /// Why `node` may have got another key or value than these, if the port cannot quote them.
    fn quoting_doubt(&self, node: &NodeHandle, key: &str, value: &str) -> Option<String> {
        let _ = (node, key, value);
        None
    }

    /// The statements that it has sent last, for the message of a failed preflight.
    fn last_statements(&self) -> Vec<String> {
        Vec::new()
    }

    /// What a node has said in response to the last request that has failed, if its error has more than that.
    #[doc(hidden)]
    fn error_response(&self) -> Option<String> {
        None
    }

    /// Whether [`ReplicatedKv::perform`] takes an [`Action::Cas`].
    fn can_swap(&self) -> bool {
        false
    }

    /// Whether `node` holds keys or can lead. Other nodes, such as monitors, are left out of all steps.
    fn is_replica(&self, node: &NodeHandle) -> bool {
        let _ = node;
        true
    }

    /// How long a node may take to answer a poll, if that is longer than a few seconds.
    fn answer_within(&self) -> Option<Duration> {
        None
    }

    /// Polls all `nodes` concurrently, each with a timeout. The view includes nodes that do not answer.
    ///
    /// By default, no node answers.
    async fn view(&self, nodes: &[ObservedSource<NodeHandle>]) -> ReplicaView {
        let member = MemberView {
            role: "the port does not implement `ReplicatedKv::view`".to_owned(),
            ..MemberView::default()
        };
        let names = nodes.iter().map(|node| node.source.name().clone());
        ReplicaView {
            members: names.map(|name| (name, member.clone())).collect(),
            ..ReplicaView::default()
        }
    }

    /// Writes a key through `node`; returns when the write is acknowledged.
    ///
    /// # Errors
    /// Unless it is [`KvError::NotLeader`], the write may have happened anyway.
    async fn put(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError>;

    /// Reads a key from `node`.
    async fn get(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
    ) -> Result<Option<String>, KvError>;

    /// Performs `action` on a key, a log or a queue of `node`, without a retry. `key` is empty for a transaction.
    ///
    /// By default, writes and reads call [`ReplicatedKv::put`] and [`ReplicatedKv::get`], and other actions fail.
    async fn perform(&self, node: &NodeHandle, key: &str, action: &Action) -> Performed {
        match action {
            Action::Write { value } => {
                let written = self.put(node, key, value).await;
                written.map(|()| Some(action.clone())).into()
            }
            Action::Read { .. } => {
                Performed::of_read(self.get(node, key, Read::Linearizable).await)
            }
            _ => {
                let text = "the port does not implement `ReplicatedKv::perform`";
                Err(KvError::Client(text.to_owned())).into()
            }
        }
    }

    /// Adds `node` as a learner, through `leader`.
    async fn add_learner(&self, leader: &NodeHandle, node: &NodeHandle) -> Result<(), KvError>;

    /// Replaces the voters, through `leader`.
    async fn set_voters(&self, leader: &NodeHandle, voters: &[NodeHandle]) -> Result<(), KvError>;
}

/// Calls [`ReplicatedKv::perform`], and checks that the result belongs to `action`.
pub(super) async fn perform(
    port: &dyn ReplicatedKv,
    node: &NodeHandle,
    key: &str,
    action: &Action,
) -> Performed {
    let mut performed = port.perform(node, key, action).await;
    if let Ok(done) = &performed.result
        && !is_result_of(action, done.as_ref())
    {
        let text = format!("the port gave {done:?} as the result of {action:?}");
        performed.result = Err(KvError::Client(text));
    }
    performed
}

/// Reads a key. Only a linearizable read can be answered by another node.
pub(super) async fn read_key(
    port: &dyn ReplicatedKv,
    node: &NodeHandle,
    key: &str,
    read: Read,
) -> Performed {
    match read {
        Read::Linearizable => perform(port, node, key, &Action::Read { value: None }).await,
        Read::Local => Performed::of_read(port.get(node, key, read).await),
    }
}

fn is_result_of(action: &Action, done: Option<&Action>) -> bool {
    match (action, done) {
        (Action::Transaction { ops }, Some(Action::Transaction { ops: results })) => {
            ops.len() == results.len()
        }
        (_, Some(done)) => discriminant(done) == discriminant(action),
        (_, None) => matches!(action, Action::Cas { .. }),
    }
}

#[cfg(test)]
mod tests {
    use trellis_consistency::ListAction;

    use super::*;

    #[test]
    fn a_result_must_have_the_form_of_its_action() {
        let reads = |count| Action::Transaction {
            ops: vec![ListAction::read("k"); count],
        };
        let swap = Action::Cas {
            old: "a".into(),
            value: "b".into(),
        };
        assert!(is_result_of(&reads(2), Some(&reads(2))));
        assert!(is_result_of(&swap, None));
        assert!(!is_result_of(&reads(2), Some(&reads(1))));
        assert!(!is_result_of(&swap, Some(&Action::Delete)));
        assert!(!is_result_of(&Action::Delete, None));
    }
}
