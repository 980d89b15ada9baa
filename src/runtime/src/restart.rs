//! Later starts of a node, from their preparation until it is ready.

use trellis_bootstrap::{BootstrapError, Instance};
use trellis_clock::Instant;
use trellis_domain::{NodeHandle, Permit};

use crate::{Cluster, FaultKind, OperationError};

/// One start of a node that has run before.
pub(crate) struct Restart<'a> {
    cluster: &'a Cluster,
    permit: &'a Permit,
}

impl<'a> Restart<'a> {
    pub(crate) fn of(cluster: &'a Cluster, permit: &'a Permit) -> Self {
        Self { cluster, permit }
    }

    pub(crate) async fn run(&self) -> Result<NodeHandle, OperationError> {
        let name = self.permit.name();
        let _turn = if self.cluster.membership().is_removed(name) {
            self.cluster.membership().turn_to_join(name).await
        } else {
            None
        };
        let instance = self.launch().await?;
        self.admit(instance).await
    }

    /// Starts its process. [`Self::admit`] must follow.
    pub(crate) async fn launch(&self) -> Result<Instance, OperationError> {
        let Self { cluster, permit } = *self;
        let name = permit.name();
        let (instance, took) = if self.prepare().await? {
            let _announced = cluster.hooks().announce(permit.operation(), name).await;
            let begun = Instant::now();
            let failed = OperationError::bootstrap(permit.operation(), name);
            let instance = cluster.fleet(permit)?.relaunch(name).await;
            (instance.map_err(failed)?, begun.elapsed())
        } else {
            cluster.execute(permit, |node| node.start(permit)).await?
        };
        cluster.record_operation(permit, took, &instance.label);
        Ok(instance)
    }

    /// Does what earlier faults require before a start. Returns whether the node needs new files and a new command.
    pub(crate) async fn prepare(&self) -> Result<bool, OperationError> {
        let Self { cluster, permit } = *self;
        let name = permit.name();
        let node = permit.node();
        Box::pin(cluster.timeline().await_load_in_outages()).await;
        let supervision = cluster.supervision();
        Box::pin(supervision.copy_crash_data(name)).await;
        let are_expected = supervision.may_crash(name) || supervision.may_refuse(name);
        supervision.expect_crashes(node, are_expected).await;
        let Some(fleet) = cluster.inner.fleet.as_ref().filter(|_| node.is_managed()) else {
            return Ok(false);
        };
        let prepared = fleet.prepare_restart(name, cluster.inventory(), &cluster.spec().opt_ins);
        let failed = OperationError::bootstrap(permit.operation(), name);
        Box::pin(prepared).await.map_err(failed)
    }

    /// Records a start, and waits until the node is ready. A damaged node may stay down instead, if the scenario allows that.
    pub(crate) async fn admit(&self, instance: Instance) -> Result<NodeHandle, OperationError> {
        let Self { cluster, permit } = *self;
        let name = permit.name();
        let failed = OperationError::bootstrap(permit.operation(), name);
        let started = cluster.inventory().started(name, instance);
        started.map_err(failed)?;
        let barrier = cluster.barrier(cluster.spec().ready_within);
        let logs = &cluster.inner.logs;
        let ready = Box::pin(barrier.admit_one(name));
        let ready = logs.unless_alarm(cluster.journal(), name, ready).await;
        cluster.record_nodes();
        let how = match ready {
            Ok(node) => {
                cluster.timeline().set(FaultKind::Removal, name, false);
                cluster.note_ready(name);
                Box::pin(cluster.confirm_checks(&node)).await;
                Box::pin(cluster.timeline().let_awaited_requests_end()).await;
                return Ok(node);
            }
            Err(error) if !cluster.supervision().may_refuse(name) => {
                cluster.supervision().suggest_write_back(name);
                return Err(failed(error));
            }
            Err(BootstrapError::Exited { report, .. }) => {
                format!("it ended by itself ({})", report.status)
            }
            Err(BootstrapError::NotReady { within, .. }) => {
                format!("it was not ready within {within:?}, and was killed")
            }
            Err(BootstrapError::Identify { .. }) => {
                "it did not tell its identity, and was killed".to_owned()
            }
            Err(error) => return Err(failed(error)),
        };
        cluster.supervision().take_down(name).await?;
        cluster.tell(format!(
            "{name} refused to start with its damaged data: {how}"
        ));
        Ok(cluster.node(name)?)
    }
}
