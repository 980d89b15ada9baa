//! Key-value ports of 9009a13, which observe the nodes themselves.

#![allow(deprecated)]

use std::{sync::Arc, time::Duration};

use quick_async_trait::async_trait;
use thiserror::Error;
use trellis_domain::NodeHandle;
use trellis_observation::{ObservationHandle, ObservedSource, Observer};
use trellis_runtime::Cluster;

use crate::kv::{KvError, KvFeature, MemberView, Read, ReplicaView, ReplicatedKv};

/// The deadline for a new view; shorter than that of the poll which asks for it.
const VIEW_WITHIN: Duration = Duration::from_millis(4500);

/// The earlier name of [`KvError`].
#[deprecated = "use `KvError`"]
pub type KvRefusal = KvError;

/// A wait that failed, with its goal and the last view.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
#[deprecated = "use `KvSession::wait_for`"]
pub struct WaitFailure(pub String);

/// The condition of a wait.
#[deprecated = "use `KvSession::wait_for`"]
pub type ReplicaPredicate = Box<dyn Fn(&ReplicaView) -> bool + Send + Sync>;

/// An observation of replicas.
#[async_trait]
#[deprecated = "implement `ReplicatedKv::view`"]
pub trait ReplicaWatch: Send + Sync + 'static {
    /// The last view; `None` before the first.
    fn latest(&self) -> Option<ReplicaView>;

    /// Waits until a view from after this call satisfies `predicate`.
    async fn wait_for(
        &self,
        goal: &str,
        within: Duration,
        predicate: ReplicaPredicate,
    ) -> Result<ReplicaView, WaitFailure>;

    /// False for the result of a port that does not implement `observe`.
    #[doc(hidden)]
    fn observes(&self) -> bool {
        true
    }
}

/// A [`ReplicaWatch`] of an observation and a function from its snapshots to views.
#[deprecated = "implement `ReplicatedKv::view`"]
pub struct ReplicaObservation<O: Observer> {
    handle: ObservationHandle<O>,
    view: fn(&O::Snapshot) -> ReplicaView,
}

impl<O: Observer> ReplicaObservation<O> {
    /// The views of the snapshots of `handle`.
    pub fn new(handle: ObservationHandle<O>, view: fn(&O::Snapshot) -> ReplicaView) -> Self {
        Self { handle, view }
    }
}

#[async_trait]
impl<O: Observer> ReplicaWatch for ReplicaObservation<O> {
    fn latest(&self) -> Option<ReplicaView> {
        self.handle.latest().map(|seen| (self.view)(&seen.snapshot))
    }

    async fn wait_for(
        &self,
        goal: &str,
        within: Duration,
        predicate: ReplicaPredicate,
    ) -> Result<ReplicaView, WaitFailure> {
        let view = self.view;
        let holds = |snapshot: &O::Snapshot| predicate(&view(snapshot));
        match self.handle.wait_from_now(goal, within, holds).await {
            Ok(seen) => Ok(view(&seen.snapshot)),
            Err(error) => Err(WaitFailure(error.describe_with(|it| view(it).to_string()))),
        }
    }
}

/// The result of `observe` for ports that do not implement it.
pub(crate) struct NotObserved;

#[async_trait]
impl ReplicaWatch for NotObserved {
    fn latest(&self) -> Option<ReplicaView> {
        None
    }

    async fn wait_for(
        &self,
        goal: &str,
        _: Duration,
        _: ReplicaPredicate,
    ) -> Result<ReplicaView, WaitFailure> {
        Err(WaitFailure(format!(
            "cannot wait for {goal}: this port does not implement `observe`; use `KvSession::wait_for`"
        )))
    }

    fn observes(&self) -> bool {
        false
    }
}

/// A view in which no node answers, for this `reason`.
pub(crate) fn unanswered(nodes: &[ObservedSource<NodeHandle>], reason: &str) -> ReplicaView {
    let member = MemberView {
        role: reason.to_owned(),
        ..MemberView::default()
    };
    let names = nodes.iter().map(|node| node.source.name().clone());
    ReplicaView {
        members: names.map(|name| (name, member.clone())).collect(),
        ..ReplicaView::default()
    }
}

/// `port` for `cluster`, with the views of its own observation if it has one.
pub(crate) fn with_views(port: Arc<dyn ReplicatedKv>, cluster: &Cluster) -> Arc<dyn ReplicatedKv> {
    let watch = port.observe(cluster);
    if watch.observes() {
        Arc::new(ObservingPort { port, watch })
    } else {
        port
    }
}

struct ObservingPort {
    port: Arc<dyn ReplicatedKv>,
    watch: Arc<dyn ReplicaWatch>,
}

#[async_trait]
impl ReplicatedKv for ObservingPort {
    fn lacks(&self, feature: KvFeature) -> Option<&'static str> {
        self.port.lacks(feature)
    }

    /// Never the last view, which may be older than the step that waits.
    async fn view(&self, nodes: &[ObservedSource<NodeHandle>]) -> ReplicaView {
        let any = Box::new(|_: &ReplicaView| true);
        let view = self.watch.wait_for("a new view", VIEW_WITHIN, any).await;
        view.unwrap_or_else(|error| unanswered(nodes, &error.0))
    }

    async fn put(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError> {
        self.port.put(node, key, value).await
    }

    async fn get(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
    ) -> Result<Option<String>, KvError> {
        self.port.get(node, key, read).await
    }

    async fn add_learner(&self, leader: &NodeHandle, node: &NodeHandle) -> Result<(), KvError> {
        self.port.add_learner(leader, node).await
    }

    async fn set_voters(&self, leader: &NodeHandle, voters: &[NodeHandle]) -> Result<(), KvError> {
        self.port.set_voters(leader, voters).await
    }
}
