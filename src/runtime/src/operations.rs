//! Operations on nodes. Each requires a [`Permit`].

use std::{collections::BTreeMap, future::Future, time::Duration};

use futures::future::join_all;
use tracing::warn;
use trellis_bootstrap::{
    BootstrapError, Fleet, LogTail, NodeOperations, ProviderError, StopReport,
};
use trellis_clock::Instant;
use trellis_domain::{ManagedNode, NodeHandle, NodeName, NodeState, Operation, Permit};
use trellis_report::ClusterEvent;

use crate::{Cluster, OperationError, restart::Restart};

/// The default time for a node to end after a stop request; then it is killed.
const STOP_GRACE: Duration = Duration::from_secs(5);
/// The number of log lines in an error.
const LOG_LINES: usize = 10;

/// Operations run on the caller's task. Dropping a future may leave an operation incomplete; [`Cluster::release`] handles that.
impl Cluster {
    /// Requests the end of a node, and kills it after the grace period of its application, or else of its container, by default 5 s.
    ///
    /// # Errors
    /// A refusal, or a node that is still running.
    pub async fn stop(&self, name: &NodeName) -> Result<StopReport, OperationError> {
        let permit = self.permit(name, Operation::Stop)?;
        let mut grace = self.inner.fleet.as_ref().and_then(|it| it.stop_grace(name));
        if grace.is_none() {
            grace = self.operations(&permit)?.own_stop_grace(name).await;
        }
        let is_stated = grace.is_some();
        let grace = grace.unwrap_or(STOP_GRACE);
        let (report, took) = self
            .execute(&permit, |node| node.stop(&permit, grace))
            .await?;
        let how = match (&report.crash, report.forced) {
            (Some(crash), _) => {
                self.journal().record_incident(ClusterEvent::StopCrashed {
                    node: name.clone(),
                    status: crash.clone(),
                });
                "crashed"
            }
            (None, true) => {
                let text = format!(
                    "{name} did not end within {grace:?} and had to be killed; `stop` in its application file sets the signal and the time"
                );
                self.inner.progress.note(&text);
                self.timeline()
                    .explain_downtime(name, &Operation::Kill.to_string());
                if !is_stated {
                    self.inner.journal.set_doubt(text);
                }
                "had to be killed"
            }
            (None, false) => "ended",
        };
        let how = format!("{how} after {:.1?}", report.took);
        self.record_state(&permit, took, NodeState::Stopped, &how)?;
        Ok(report)
    }

    /// Kills a node.
    ///
    /// # Errors
    /// A refusal, or a node that is still running.
    pub async fn kill(&self, name: &NodeName) -> Result<(), OperationError> {
        let permit = self.permit(name, Operation::Kill)?;
        let ((), took) = self.execute(&permit, |node| node.kill(&permit)).await?;
        self.record_state(&permit, took, NodeState::Stopped, "")
    }

    /// Pauses a node. It keeps its sockets and does not answer.
    ///
    /// # Errors
    /// A refusal, or a failed pause.
    pub async fn pause(&self, name: &NodeName) -> Result<(), OperationError> {
        let permit = self.permit(name, Operation::Pause)?;
        self.supervision().require_time("pause", name).await?;
        let ((), took) = self.execute(&permit, |node| node.pause(&permit)).await?;
        self.record_state(&permit, took, NodeState::Paused, "")
    }

    /// Resumes a node, once each running load has had a request during the pause.
    ///
    /// # Errors
    /// A refusal, or a failed resume.
    pub async fn resume(&self, name: &NodeName) -> Result<(), OperationError> {
        let permit = self.permit(name, Operation::Resume)?;
        self.timeline().await_load_in_outages().await;
        let ((), took) = self.execute(&permit, |node| node.resume(&permit)).await?;
        self.record_state(&permit, took, NodeState::Running, "")?;
        self.timeline().let_awaited_requests_end().await;
        Ok(())
    }

    /// Starts a stopped node with its old data, and waits until it is ready.
    ///
    /// The node stays down until each running load has had a request during the outage.
    ///
    /// # Errors
    /// A refusal, or a node that ends or is not ready before the scenario's deadline. The error contains its log.
    pub async fn start(&self, name: &NodeName) -> Result<NodeHandle, OperationError> {
        self.supervision().await_armed_crash(name).await?;
        let permit = self.permit(name, Operation::Start)?;
        Restart::of(self, &permit).run().await
    }

    /// Like [`Cluster::start`], with the peers in `node`.
    ///
    /// # Errors
    /// See [`Cluster::start`]; also invalid peers.
    pub async fn start_as(&self, node: &ManagedNode) -> Result<NodeHandle, OperationError> {
        self.supervision().await_armed_crash(&node.name).await?;
        let permit = self.permit(&node.name, Operation::Start)?;
        if permit.node().is_managed() {
            let reconnected = self.fleet(&permit)?.reconnect(node).await;
            reconnected.map_err(OperationError::bootstrap(permit.operation(), &node.name))?;
        }
        Restart::of(self, &permit).run().await
    }

    /// Stops a node if it runs, starts it with its old data, and waits until it is ready.
    ///
    /// # Errors
    /// See [`Cluster::stop`] and [`Cluster::start`].
    pub async fn restart(&self, name: &NodeName) -> Result<NodeHandle, OperationError> {
        let permit = self.permit(name, Operation::Restart)?;
        self.stop_for_restart(permit.node()).await?;
        Restart::of(self, &permit).run().await
    }

    /// Restarts a node with configuration overrides: dotted path to YAML value. They also apply to later starts.
    ///
    /// # Errors
    /// See [`Cluster::restart`]. An invalid override is rejected before the node is stopped.
    pub async fn restart_with(
        &self,
        name: &NodeName,
        overrides: &BTreeMap<String, String>,
    ) -> Result<NodeHandle, OperationError> {
        let permit = self.permit(name, Operation::PatchConfig)?;
        self.permit(name, Operation::Restart)?;
        let fleet = self.fleet(&permit)?;
        let failed = OperationError::bootstrap(Operation::PatchConfig, name);
        let written = fleet.override_config(permit.name(), overrides);
        let written = written.map_err(failed)?;
        fleet.configure(permit.name()).await.map_err(failed)?;
        self.stop_for_restart(permit.node()).await?;
        let data = fleet.write_data(permit.name(), &written);
        data.await.map_err(failed)?;
        self.restart(name).await
    }

    async fn stop_for_restart(&self, node: &NodeHandle) -> Result<(), OperationError> {
        if !node.state.is_down() {
            self.stop(node.name()).await?;
            self.timeline().explain_downtime(node.name(), "restart");
        }
        Ok(())
    }

    /// Runs `operation` on several nodes concurrently and waits for all.
    ///
    /// # Errors
    /// All failures.
    pub async fn on_all<T, F>(
        &self,
        nodes: &[NodeName],
        operation: impl Fn(Cluster, NodeName) -> F,
    ) -> Result<Vec<T>, OperationError>
    where
        F: Future<Output = Result<T, OperationError>>,
    {
        let run = |node: &NodeName| operation(self.clone(), node.clone());
        require_all(join_all(nodes.iter().map(run)).await)
    }

    /// The last `lines` lines of a node's log.
    ///
    /// # Errors
    /// The log is not accessible.
    pub async fn log_tail(&self, name: &NodeName, lines: usize) -> Result<LogTail, OperationError> {
        let permit = self.permit(name, Operation::ReadLogs)?;
        let operations = self.operations(&permit)?;
        let tail = operations.log_tail(permit.name(), lines).await;
        tail.map_err(OperationError::provider(&permit))
    }

    /// The provider that executes operations on the node of `permit`. Records operations that needed an opt-in.
    fn operations(&self, permit: &Permit) -> Result<&dyn NodeOperations, OperationError> {
        if permit.node().is_managed() {
            return Ok(&**self.fleet(permit)?.control());
        }
        let operations = self.inner.operations.as_deref();
        let operations = operations.ok_or_else(|| OperationError::no_operations(permit))?;
        self.record_opt_in(permit);
        Ok(operations)
    }

    pub(crate) fn record_opt_in(&self, permit: &Permit) {
        let (node, operation) = (permit.node(), permit.operation());
        if permit.is_opted_in() && !self.inner.kept.as_ref().is_some_and(|it| it.may_change()) {
            let origins = node.shown_origins();
            warn!(%node, %operation, %origins, "the feature allows an operation on a borrowed node");
            self.inner.journal.note(format!(
                "opted in by the feature: {operation} {node}, which is borrowed ({origins})"
            ));
        }
    }

    /// The owned nodes that the node of `permit` belongs to.
    pub(crate) fn fleet(&self, permit: &Permit) -> Result<&Fleet, OperationError> {
        let fleet = self.inner.fleet.as_deref();
        fleet.ok_or_else(|| OperationError::no_operations(permit))
    }

    /// The fleet, for a node that may not be in the inventory yet.
    pub(crate) fn fleet_for(&self, node: &NodeName) -> Result<&Fleet, BootstrapError> {
        let fleet = self.inner.fleet.as_deref();
        fleet.ok_or_else(|| BootstrapError::NoFleet { node: node.clone() })
    }

    /// Executes a permitted operation on the backend, and measures it. An error contains the end of the node's log.
    pub(crate) async fn execute<'a, T, F>(
        &'a self,
        permit: &Permit,
        operation: impl FnOnce(&'a dyn NodeOperations) -> F,
    ) -> Result<(T, Duration), OperationError>
    where
        F: Future<Output = Result<T, ProviderError>>,
    {
        let operations = self.operations(permit)?;
        let name = permit.name();
        let _announced = self.hooks().announce(permit.operation(), name).await;
        let injection = self.timeline().begin(permit.operation(), name);
        let begun = Instant::now();
        let source = match operation(operations).await {
            Ok(value) => {
                injection.succeeded();
                return Ok((value, begun.elapsed()));
            }
            Err(source) => source,
        };
        // Reading the log is an operation of its own, which may not be allowed on a borrowed node.
        let log = match self.permit(permit.name(), Operation::ReadLogs) {
            Ok(_) => operations.log_tail(permit.name(), LOG_LINES).await.ok(),
            Err(_) => None,
        };
        Err(OperationError::Provider {
            operation: permit.operation(),
            node: permit.name().clone(),
            log,
            source: Box::new(source),
        })
    }

    pub(crate) fn record_state(
        &self,
        permit: &Permit,
        took: Duration,
        state: NodeState,
        result: &str,
    ) -> Result<(), OperationError> {
        self.record_operation(permit, took, result);
        let inventory = &self.inner.inventory;
        inventory.update(|nodes| nodes.set_state(permit.name(), state))?;
        self.record_nodes();
        Ok(())
    }

    /// Records a completed operation.
    pub(crate) fn record_operation(&self, permit: &Permit, took: Duration, result: &str) {
        let journal = &self.inner.journal;
        journal.record_operation(permit.operation(), permit.name(), took, result);
    }
}

/// The values of `results`, or all of their failures.
pub fn require_all<T>(results: Vec<Result<T, OperationError>>) -> Result<Vec<T>, OperationError> {
    let mut failures = Vec::new();
    let mut values = Vec::with_capacity(results.len());
    for result in results {
        match result {
            Ok(value) => values.push(value),
            Err(failure) => failures.push(failure),
        }
    }
    match failures.len() {
        0 => Ok(values),
        1 => Err(failures.remove(0)),
        _ => Err(OperationError::Several(failures)),
    }
}
