//! Later starts of a node, from their preparation until it is ready.

use trellis_bootstrap::{BootstrapError, Instance};
use trellis_clock::Instant;
use trellis_domain::{NodeHandle, Permit, VerdictKind};

use crate::{
    Cluster, FaultKind, OperationError,
    excuses::{Excuses, Symptom},
};

impl Cluster {
    pub(crate) async fn start_again(&self, permit: &Permit) -> Result<NodeHandle, OperationError> {
        let name = permit.name();
        let _turn = if self.is_removed(name) {
            self.turn_to_join(name).await
        } else {
            None
        };
        let instance = self.launch_again(permit).await?;
        self.admit(permit, instance).await
    }

    /// Starts its process. [`Cluster::admit`] must follow.
    pub(crate) async fn launch_again(&self, permit: &Permit) -> Result<Instance, OperationError> {
        let name = permit.name();
        let (instance, took) = if self.prepare_start(permit).await? {
            let _announced = self.announce(permit.operation(), name).await;
            let begun = Instant::now();
            let failed = OperationError::bootstrap(permit.operation(), name);
            let instance = self.fleet(permit)?.relaunch(name).await.map_err(failed)?;
            (instance, begun.elapsed())
        } else {
            self.execute(permit, |node| node.start(permit)).await?
        };
        self.record_operation(permit, took, &instance.label);
        Ok(instance)
    }

    /// Does what earlier faults require before a start. Returns whether the node needs new files and a new command.
    pub(crate) async fn prepare_start(&self, permit: &Permit) -> Result<bool, OperationError> {
        let (name, node) = (permit.name(), permit.node());
        Box::pin(self.copy_crash_data(name)).await;
        self.expect_crashes(node, self.may_crash(name) || self.may_refuse(name))
            .await;
        let Some(fleet) = self.inner.fleet.as_ref().filter(|_| node.is_managed()) else {
            return Ok(false);
        };
        let prepared = fleet.prepare_restart(name, self.inventory(), &self.spec().opt_ins);
        let failed = OperationError::bootstrap(permit.operation(), name);
        Box::pin(prepared).await.map_err(failed)
    }

    /// Records a start, and waits until the node is ready. A damaged node may stay down instead, if the scenario allows that.
    pub(crate) async fn admit(
        &self,
        permit: &Permit,
        instance: Instance,
    ) -> Result<NodeHandle, OperationError> {
        let name = permit.name();
        let failed = OperationError::bootstrap(permit.operation(), name);
        self.inventory().started(name, instance).map_err(failed)?;
        let barrier = self.barrier(self.spec().ready_within);
        let logs = &self.inner.logs;
        let ready = Box::pin(barrier.admit_one(name));
        let ready = logs.unless_alarm(self.journal(), name, ready).await;
        self.record_nodes();
        let how = match ready {
            Ok(node) => {
                self.timeline().set(FaultKind::Removal, name, false);
                self.note_ready(name);
                Box::pin(self.confirm_checks(&node)).await;
                return Ok(node);
            }
            Err(error) if !self.may_refuse(name) => {
                self.suggest_write_back(name);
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
        self.take_down(name).await?;
        self.tell(format!(
            "{name} refused to start with its damaged data: {how}"
        ));
        Ok(self.node(name)?)
    }

    /// Fails the scenario if a check of the application does not hold for a `node` that has recovered, unless a fault excuses that.
    async fn confirm_checks(&self, node: &NodeHandle) {
        let provisioning = self.app().provisioning();
        let Some(provisioning) = provisioning.filter(|_| self.is_ours(node)) else {
            return;
        };
        let begun_us = self.timeline().now_us();
        let Some(failed) = provisioning.failed_check(node).await else {
            return;
        };
        let (check, seen) = (failed.name, failed.seen);
        let (name, view) = (node.name(), self.timeline().view());
        let mut faults = view.during(begun_us, self.timeline().now_us());
        let is_disturbed = faults.any(|it| it.affects(name) && it.begin_us > begun_us)
            || Excuses(&view).of(name, Symptom::Failure).is_some();
        if is_disturbed || self.may_refuse(name) {
            self.tell(format!(
                "note: the check {check} fails on {name}, which a fault may explain: {seen}"
            ));
        } else if !failed.is_answered {
            let text = format!(
                "the check {check} gets no answer after a recovery: {name}: {seen}; if it needs longer, give it `answer_within`"
            );
            self.journal().failed(VerdictKind::Inconclusive, text);
        } else {
            let text = format!("the check {check} fails after a recovery: {name}: {seen}");
            self.journal().failed(VerdictKind::Violation, text);
        }
    }
}
