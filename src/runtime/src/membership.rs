//! Changes of the members of a running cluster.

use tokio::sync::MutexGuard;
use trellis_bootstrap::{AdminRequest, change_membership};
use trellis_clock::Instant;
use trellis_domain::{NodeName, Operation};

use crate::{Cluster, FaultKind, OperationError};

/// Adds and removes the members of a cluster.
#[derive(Clone, Copy)]
pub struct Membership<'a> {
    cluster: &'a Cluster,
}

impl Cluster {
    /// Its members, as its nodes agree on them.
    #[doc(hidden)]
    pub fn membership(&self) -> Membership<'_> {
        Membership { cluster: self }
    }
}

impl<'a> Membership<'a> {
    /// Whether the application has `request` for this node.
    pub fn declares(self, request: AdminRequest<'_>, name: &NodeName) -> bool {
        let provisioning = self.cluster.app().provisioning();
        provisioning.is_some_and(|it| it.declares(request, name))
    }

    /// Whether the node was removed from the members, and has not started since.
    pub fn is_removed(self, name: &NodeName) -> bool {
        let view = self.cluster.timeline().view();
        view.open_on(FaultKind::Removal, name).is_some()
    }

    /// Asks the other nodes to add or remove this one, as the application declares it.
    ///
    /// # Errors
    /// A refusal, or a change that did not happen in time.
    pub async fn request_change(
        self,
        request: AdminRequest<'_>,
        name: &NodeName,
    ) -> Result<(), OperationError> {
        let cluster = self.cluster;
        let permit = cluster.permit(name, Operation::ChangeMembership)?;
        let (operation, node) = (permit.operation(), name.clone());
        let app = cluster.app().provisioning();
        let app = app.ok_or(OperationError::NoOperations { operation, node })?;
        let (nodes, opt_ins) = (cluster.inventory().snapshot(), &cluster.spec().opt_ins);
        let permits = nodes
            .nodes()
            .flat_map(|it| cluster.permit(it.name(), operation));
        permits.for_each(|permit| cluster.record_opt_in(&permit));
        let changed = change_membership(&*app, request, permit.node(), &nodes, opt_ins).await;
        changed.map_err(OperationError::bootstrap(operation, name))
    }

    /// Makes a node a voter by `change`. Until then it may fail requests, as during its start.
    ///
    /// # Errors
    /// A removed node, or the error of `change`.
    pub async fn add_member<E: From<OperationError>>(
        self,
        name: &NodeName,
        change: impl Future<Output = Result<(), E>>,
    ) -> Result<(), E> {
        let cluster = self.cluster;
        if self.is_removed(name) {
            let problem = "it was removed and is down; start it first";
            return Err(OperationError::pointless(format!("add {name}"), problem).into());
        }
        cluster.timeline().set(FaultKind::Join, name, true);
        let changed = change.await;
        cluster.timeline().set(FaultKind::Join, name, false);
        changed?;
        cluster
            .journal()
            .note(format!("{name} was added to the voters"));
        Ok(())
    }

    /// Removes a node by `change`, and kills it unless it ends by itself. It joins again with its next start.
    ///
    /// # Errors
    /// A refusal, a node that is removed already, or the error of `change`.
    pub async fn remove_member<E: From<OperationError>>(
        self,
        name: &NodeName,
        change: impl Future<Output = Result<(), E>>,
    ) -> Result<(), E> {
        let cluster = self.cluster;
        let permit = cluster.permit(name, Operation::ChangeMembership)?;
        let begun = Instant::now();
        let name = permit.name();
        if self.is_removed(name) {
            let problem = "it was removed before";
            return Err(OperationError::pointless(format!("remove {name}"), problem).into());
        }
        let _announced = cluster.hooks().announce(permit.operation(), name).await;
        let set = |is_open| cluster.timeline().set(FaultKind::Removal, name, is_open);
        set(true);
        let supervision = cluster.supervision();
        supervision.expect_crashes(permit.node(), true).await;
        change.await.inspect_err(|_| set(false))?;
        if let Some(fleet) = &cluster.inner.fleet {
            fleet.set_removed(name);
        }
        cluster.record_operation(&permit, begun.elapsed(), "removed");
        Ok(supervision.take_down(name).await?)
    }

    /// Waits until no other node joins, if nodes are announced.
    pub(crate) async fn turn_to_join(self, name: &NodeName) -> Option<MutexGuard<'a, ()>> {
        if !self.declares(AdminRequest::Announce, name) {
            return None;
        }
        Some(self.cluster.inner.announcing.lock().await)
    }
}
