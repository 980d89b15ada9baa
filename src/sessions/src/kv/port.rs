//! The port: a replicated key-value application with a leader.

use std::{sync::Arc, time::Duration};

use thiserror::Error;
use trellis_consistency::{Action, ClientKind, ListAction, Offset};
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

    /// Whether it implements [`ReplicatedKv::swap`].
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

    /// Compare-and-swap: sets a key to `value` if it has the value `old`. Returns whether it had.
    ///
    /// # Errors
    /// As for [`ReplicatedKv::put`].
    async fn swap(
        &self,
        node: &NodeHandle,
        key: &str,
        old: &str,
        value: &str,
    ) -> Result<bool, KvError> {
        let _ = (node, key, old, value);
        Err(not_implemented("swap"))
    }

    /// Deletes a key through `node`; returns when that is acknowledged.
    ///
    /// # Errors
    /// As for [`ReplicatedKv::put`].
    async fn delete_key(&self, node: &NodeHandle, key: &str) -> Result<(), KvError> {
        let _ = (node, key);
        Err(not_implemented("delete_key"))
    }

    /// Runs `ops` as one transaction, without a retry. Returns a list for each, which is empty for an append.
    ///
    /// # Errors
    /// [`KvError::NotLeader`] stands for any certain abort. After another error, it may have committed.
    async fn transact(
        &self,
        node: &NodeHandle,
        ops: &[ListAction],
    ) -> Result<Vec<Vec<String>>, KvError> {
        let _ = (node, ops);
        Err(not_implemented("transact"))
    }

    /// Sends `value` to `log`, and returns its offset.
    ///
    /// # Errors
    /// As for [`ReplicatedKv::put`].
    async fn send_message(
        &self,
        node: &NodeHandle,
        log: &str,
        value: &str,
    ) -> Result<Offset, KvError> {
        let _ = (node, log, value);
        Err(not_implemented("send_message"))
    }

    /// Implement this instead of [`ReplicatedKv::send_message`] if an acknowledgement can lack its offset.
    ///
    /// # Errors
    /// As for [`ReplicatedKv::put`].
    async fn send_to_log(
        &self,
        node: &NodeHandle,
        log: &str,
        value: &str,
    ) -> Result<Option<Offset>, KvError> {
        self.send_message(node, log, value).await.map(Some)
    }

    /// Some of the next messages of `log`: those after an offset, or from its beginning.
    async fn poll_messages(
        &self,
        node: &NodeHandle,
        log: &str,
        after: Option<&Offset>,
    ) -> Result<Vec<(Offset, String)>, KvError> {
        let _ = (node, log, after);
        Err(not_implemented("poll_messages"))
    }

    /// Adds `value` to `queue`.
    ///
    /// # Errors
    /// As for [`ReplicatedKv::put`].
    async fn enqueue_message(
        &self,
        node: &NodeHandle,
        queue: &str,
        value: &str,
    ) -> Result<(), KvError> {
        let _ = (node, queue, value);
        Err(not_implemented("enqueue_message"))
    }

    /// Takes a message from `queue` for good, unless that is empty.
    ///
    /// # Errors
    /// Unless it is [`KvError::NotLeader`], a message may have been taken anyway.
    async fn dequeue_message(
        &self,
        node: &NodeHandle,
        queue: &str,
    ) -> Result<Option<String>, KvError> {
        let _ = (node, queue);
        Err(not_implemented("dequeue_message"))
    }

    /// Adds `node` as a learner, through `leader`.
    async fn add_learner(&self, leader: &NodeHandle, node: &NodeHandle) -> Result<(), KvError>;

    /// Replaces the voters, through `leader`.
    async fn set_voters(&self, leader: &NodeHandle, voters: &[NodeHandle]) -> Result<(), KvError>;
}

/// Returns `action` with its results; none for a swap that has found another value.
pub(super) async fn perform(
    port: &dyn ReplicatedKv,
    node: &NodeHandle,
    key: &str,
    action: &Action,
) -> Result<Option<Action>, KvError> {
    let mut done = action.clone();
    match &mut done {
        Action::Write { value } => port.put(node, key, value).await?,
        Action::Delete => port.delete_key(node, key).await?,
        Action::Read { value } => {
            let found = port.get(node, key, Read::Linearizable).await?;
            *value = found.map(Into::into);
        }
        Action::Cas { old, value } => {
            let is_swapped = port.swap(node, key, old, value).await?;
            return Ok(is_swapped.then_some(done));
        }
        Action::Transaction { ops } => {
            let lists = port.transact(node, ops).await?;
            if lists.len() != ops.len() {
                let found = lists.len();
                let expected = ops.len();
                let text = format!("the port gave {found} results for {expected} operations");
                return Err(KvError::Client(text));
            }
            for (op, list) in ops.iter_mut().zip(lists) {
                if let ListAction::Read { value, .. } = op {
                    *value = list.into_iter().map(Into::into).collect();
                }
            }
        }
        Action::Send { value, offset } => {
            *offset = port.send_to_log(node, key, value).await?;
        }
        Action::Poll { after, messages } => {
            let polled = port.poll_messages(node, key, after.as_ref()).await?;
            *messages = polled.into_iter().map(|(at, it)| (at, it.into())).collect();
        }
        Action::Enqueue { value } => port.enqueue_message(node, key, value).await?,
        Action::Dequeue { value } => {
            *value = port.dequeue_message(node, key).await?.map(Into::into);
        }
    }
    Ok(Some(done))
}

fn not_implemented(method: &str) -> KvError {
    KvError::Client(format!(
        "the port does not implement `ReplicatedKv::{method}`"
    ))
}
