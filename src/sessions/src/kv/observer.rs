//! The observer of replicas: polls the running nodes through the port, and records the leader.

use std::{
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use trellis_domain::NodeHandle;
use trellis_macros::async_trait;
use trellis_observation::{
    DynError, ObservationConfig, ObservationHandle, ObservedSource, Observer, PollFailure,
};
use trellis_runtime::Cluster;

use super::{ReplicaView, ReplicatedKv};

/// The interval between two polls.
const POLL_EVERY: Duration = Duration::from_millis(100);

/// Observes the replicas of one cluster.
pub struct ReplicaObserver(Arc<dyn ReplicatedKv>, Arc<AtomicBool>);

impl ReplicaObserver {
    /// Starts observing the nodes of `cluster`; ends with it. Sets `had_leader` at the first leader.
    pub(super) fn start(
        port: Arc<dyn ReplicatedKv>,
        cluster: &Cluster,
        had_leader: Arc<AtomicBool>,
    ) -> ObservationHandle<Self> {
        let config = ObservationConfig::default()
            .with_name("replicas")
            .with_interval(port.view_every().unwrap_or(POLL_EVERY));
        let within = config.poll_timeout + port.answer_within().unwrap_or_default() * 2;
        let config = config.with_poll_timeout(within);
        let filter = Arc::clone(&port);
        let source = move |node: &NodeHandle| filter.is_replica(node).then(|| node.clone());
        let replicas = cluster.observe(Self(port, had_leader), source, config);
        cluster.record(&replicas, |view, _| vec![view.fact()]);
        replicas
    }
}

#[async_trait]
impl Observer for ReplicaObserver {
    type Source = NodeHandle;
    type State = ReplicaView;
    type Snapshot = ReplicaView;
    type Event = Infallible;

    async fn init(&self, _: &[ObservedSource<NodeHandle>]) -> Result<ReplicaView, DynError> {
        Ok(ReplicaView::default())
    }

    async fn poll(
        &self,
        nodes: &[ObservedSource<NodeHandle>],
        view: &mut ReplicaView,
    ) -> Result<Vec<Infallible>, PollFailure<Infallible>> {
        *view = self.0.view(nodes).await;
        self.1.fetch_or(view.leader.is_some(), Ordering::Relaxed);
        Ok(Vec::new())
    }

    fn snapshot(&self, view: &ReplicaView) -> ReplicaView {
        view.clone()
    }
}
