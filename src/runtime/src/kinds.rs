//! The kinds of the nodes of a running cluster. A change of kind is an upgrade.

use std::slice;

use futures::FutureExt as _;
use trellis_bootstrap::BootstrapError;
use trellis_clock::Instant;
use trellis_domain::{KindName, NodeHandle, NodeName, Operation};

use crate::{Cluster, OperationError, restart::Restart};

impl Cluster {
    /// Sets the kind of a node that [joins](Cluster::join) later.
    ///
    /// # Errors
    /// An unknown kind, or a cluster without managed nodes.
    pub fn assign_kind(&self, name: &NodeName, kind: &KindName) -> Result<(), BootstrapError> {
        self.fleet_for(name)?.assign_kind(name, kind)
    }

    /// Stops a managed node if it runs, migrates it, starts it as `kind` with its data and addresses, and waits until it is ready. Then the setup of `kind` runs, unless it has run before.
    ///
    /// # Errors
    /// See [`Cluster::restart`]. A kind that is unknown or has other ports is refused before the node is stopped.
    pub async fn restart_as(
        &self,
        name: &NodeName,
        kind: &KindName,
    ) -> Result<NodeHandle, OperationError> {
        let permit = self.permit(name, Operation::Restart)?;
        let (fleet, name) = (self.fleet(&permit)?, permit.name());
        let failed = OperationError::bootstrap(permit.operation(), name);
        fleet.check_kind(name, kind).map_err(failed)?;
        if !permit.node().state.is_down() {
            self.stop(name).await?;
        }
        Restart::of(self, &self.permit(name, Operation::Restart)?)
            .prepare()
            .await?;
        self.timeline().explain_downtime(name, "upgrade");
        // The new kind may have other alarms.
        self.inner.logs.catch_up().await;
        // The backend reports the end of each command of a migration like that of the node.
        // So only an end that it has reported by now is that of the old process.
        let stopped = self.node(name)?;
        if let Some(report) = fleet.control().exited(name).now_or_never() {
            let is_disrupted = fleet.control().is_disrupted(name);
            self.journal().node_ended(&stopped, &report, is_disrupted);
        }
        self.journal().close_incarnation(&stopped);
        let announced = self.hooks().announce(permit.operation(), name).await;
        let begun = Instant::now();
        let instance = fleet.launch_as(name, kind).await.map_err(failed)?;
        drop(announced);
        let inventory = &self.inner.inventory;
        inventory.update(|nodes| nodes.set_kind(name, Some(kind.clone())))?;
        let result = format!("as {:?}, {}", kind.as_str(), instance.label);
        self.record_operation(&permit, begun.elapsed(), &result);
        let ready = Restart::of(self, &permit).admit(instance).await?;
        let (nodes, cluster) = (slice::from_ref(&ready), inventory.snapshot());
        fleet.set_up(nodes, &cluster).await.map_err(failed)?;
        Ok(ready)
    }
}
