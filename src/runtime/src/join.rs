//! Adds nodes to a running cluster, and starts nodes in the background.

use std::{sync::Arc, time::Duration};

use tokio::task::JoinHandle;
use trellis_bootstrap::{BootstrapError, JoinRequest, join};
use trellis_domain::{ManagedNode, NodeHandle, NodeName, Operation};

use crate::{Cluster, FaultKind, OperationError, monitor::start_monitor};

impl Cluster {
    /// Adds a node and waits up to `ready_within` until it is ready.
    ///
    /// # Errors
    /// See [`join`].
    pub async fn join(
        &self,
        node: &ManagedNode,
        ready_within: Duration,
    ) -> Result<NodeHandle, BootstrapError> {
        self.join_with_data(node, ready_within, None).await
    }

    /// Adds a node with a saved copy of another node's data: a label and that node.
    ///
    /// # Errors
    /// See [`join`]; also an unknown copy.
    pub async fn join_with_data(
        &self,
        node: &ManagedNode,
        ready_within: Duration,
        data: Option<(&str, &NodeName)>,
    ) -> Result<NodeHandle, BootstrapError> {
        let fleet = self.fleet_for(&node.name)?;
        self.journal()
            .note(format!("starting new node {}", node.name));
        let _turn = self.membership().turn_to_join(&node.name).await;
        let is_new = self.node(&node.name).is_err();
        self.timeline().set(FaultKind::Join, &node.name, is_new);
        let joined = Box::pin(join(JoinRequest {
            fleet,
            barrier: self.barrier(ready_within),
            node,
            data,
            planned: &self.inner.planned,
            opt_ins: &self.inner.spec.opt_ins,
        }));
        let logs = &self.inner.logs;
        let joined = logs.unless_alarm(self.journal(), &node.name, joined).await;
        self.record_nodes();
        // Also if it has failed.
        self.timeline().set(FaultKind::Join, &node.name, false);
        if is_new {
            start_monitor(self, &node.name);
        }
        joined
    }

    /// Starts a new or stopped node in the background and returns the task. Releasing the cluster cancels it.
    pub fn begin_start(
        &self,
        node: &ManagedNode,
        ready_within: Duration,
    ) -> JoinHandle<Result<NodeHandle, OperationError>> {
        let (cluster, node) = (self.clone(), node.clone());
        let cancelled = self.inner.tasks.token().clone();
        let pending = Arc::clone(&self.inner.pending_starts);
        tokio::spawn(async move {
            let is_new = cluster.node(&node.name).is_err();
            let failed = OperationError::bootstrap(Operation::Start, &node.name);
            let start = async {
                if is_new {
                    cluster.join(&node, ready_within).await.map_err(failed)
                } else {
                    cluster.start_as(&node).await
                }
            };
            let started = tokio::select! {
                started = start => started,
                () = cancelled.cancelled() => Err(failed(BootstrapError::Cancelled("starting a node"))),
            };
            drop(pending);
            started
        })
    }

    /// Whether a start of [`Cluster::begin_start`] is in progress.
    pub fn has_pending_starts(&self) -> bool {
        Arc::strong_count(&self.inner.pending_starts) > 1
    }
}
