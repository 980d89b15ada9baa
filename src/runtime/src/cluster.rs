//! The nodes of a running scenario, from bootstrap to release.

use std::{
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::FutureExt as _;
use opaque::Opaque;
use tokio::time::Instant;
use tracing::warn;
use trellis_bootstrap::{
    Application, BootstrapError, BootstrapRequest, Bootstrapped, Fleet, MissingNode, NodeControl,
    NodeOperations, PlannedOperation, Progress, ProviderError, ReadinessBarrier, SharedInventory,
    UnknownField, assign_kind, bootstrap,
};
use trellis_domain::{
    Evidence, NodeHandle, NodeKinds, NodeName, NodeState, Operation, Permit, ReadinessPolicy,
    ScenarioSources, ScenarioSpec, UnknownNode, VerdictKind,
};
use trellis_observation::{
    ObservationConfig, ObservationHandle, ObservationRuntime, Observer, SourceProvider,
};

use crate::{
    Journal, NodeSources, OperationError, OperationHooks, Tasks, Timeline,
    checks::Checks,
    faults::Links,
    kept::Kept,
    logs::NodeLogs,
    monitor::{has_run, start_monitor},
    node_record::NodeRecord,
    supervision::state::SupervisionState,
};

/// The deadline for background tasks to end after cancellation.
const TASKS_END_WITHIN: Duration = Duration::from_secs(5);

/// A running cluster. Cheap to clone; clones share the cluster.
///
/// Call [`Cluster::release`] to remove it. If it is only dropped, the backend kills its processes, and its files remain until `trellis clean`.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) inner: Opaque<Inner>,
}

pub(crate) struct Inner {
    id: String,
    pub(crate) spec: ScenarioSpec,
    pub(crate) app: Arc<dyn Application>,
    pub(crate) fleet: Option<Arc<Fleet>>,
    /// Set if its nodes are lent by another process.
    pub(crate) kept: Option<Arc<Kept>>,
    pub(crate) inventory: SharedInventory,
    pub(crate) operations: Option<Arc<dyn NodeOperations>>,
    pub(crate) missing: Vec<MissingNode>,
    pub(crate) unknown: Vec<UnknownField>,
    pub(crate) planned: Vec<PlannedOperation>,
    pub(crate) progress: Arc<dyn Progress>,
    pub(crate) tasks: Tasks,
    pub(crate) journal: Journal,
    timeline: Timeline,
    pub(crate) logs: NodeLogs,
    pub(crate) dependencies: OnceLock<Vec<Cluster>>,
    /// Set if it is a dependency.
    pub(crate) name: OnceLock<NodeName>,
    /// The network of all clusters of its scenario, if that was started with support for faults.
    pub(crate) links: OnceLock<Arc<Links>>,
    /// Cloned by each start that runs in the background.
    pub(crate) pending_starts: Arc<()>,
    pub(crate) hooks: OperationHooks,
    pub(crate) supervision: SupervisionState,
    /// Set by the first recovery of a node.
    pub(crate) checks: OnceLock<Arc<Checks>>,
    /// Held while an announced node starts, since its files must list exactly the members.
    pub(crate) announcing: tokio::sync::Mutex<()>,
}

impl Cluster {
    /// Starts the nodes of `request` and waits until they are ready.
    ///
    /// # Errors
    /// See [`bootstrap`](trellis_bootstrap::bootstrap). A failed start is cleaned up.
    pub async fn boot(request: BootstrapRequest, journal: Journal) -> Result<Self, BootstrapError> {
        let timeline = Timeline::new(&journal);
        Self::boot_with_kinds(request, &NodeKinds::new(), None, journal, timeline).await
    }

    pub(crate) async fn boot_with_kinds(
        mut request: BootstrapRequest,
        kinds: &NodeKinds,
        kept: Option<Arc<Kept>>,
        journal: Journal,
        timeline: Timeline,
    ) -> Result<Self, BootstrapError> {
        trellis_clock::start_heartbeat();
        let access = request.deployer.port_access();
        if let Some(app) = request.app.for_cluster(&request.cluster.logs, access) {
            request.app = app;
        }
        for (node, kind) in kinds {
            assign_kind(&*request.app, node, kind)?;
        }
        if let Some(kept) = &kept {
            kept.hand_over(&*request.app)?;
        }
        let id = request.cluster.network.clone();
        let spec = request.spec.clone();
        let app = Arc::clone(&request.app);
        let planned = request.planned.clone();
        let progress = Arc::clone(&request.progress);
        journal.note(format!(
            "bringing up {} of {}",
            describe_sources(&spec),
            spec.app
        ));
        let folder = request.cluster.logs.clone();
        let logs = NodeLogs::new(folder, app.log_alarms(), app.provisioning());
        let tasks = Tasks::child_of(&request.cancel);
        if !spec.sources.managed().is_empty() || kept.is_some() {
            journal.set_output(request.cluster.logs.clone());
            let following = logs.clone().follow(journal.clone());
            tasks.rewindable().spawn("logs", following);
        }
        let bootstrapped = match bootstrap_until_alarm(request, &logs, &journal).await {
            Ok(bootstrapped) => bootstrapped,
            Err(error) => {
                journal.note(format!("the cluster did not start: {error}"));
                end(&tasks).await;
                logs.report(&journal).await;
                return Err(error);
            }
        };
        journal.note("the cluster is ready");
        for missing in &bootstrapped.missing {
            journal.note(format!("missing: {missing}"));
        }
        for unknown in &bootstrapped.unknown {
            journal.note(format!("unknown: {unknown}"));
        }
        let fleet = bootstrapped.fleet.as_ref();
        let network = fleet.and_then(|fleet| fleet.control().network());
        let network = network.or_else(|| kept.as_ref()?.lease.network());
        let network = network.filter(|_| !timeline.is_of_dependency());
        let links = network.map(|network| Links::new(network, journal.clone(), timeline.clone()));
        let cluster = Self {
            inner: Opaque::new(Inner {
                id,
                spec,
                app,
                fleet: bootstrapped.fleet,
                kept,
                inventory: bootstrapped.inventory,
                operations: bootstrapped.operations,
                missing: bootstrapped.missing,
                unknown: bootstrapped.unknown,
                planned,
                progress,
                tasks,
                journal,
                timeline,
                logs,
                dependencies: OnceLock::new(),
                name: OnceLock::new(),
                links: links.map_or_default(OnceLock::from),
                pending_starts: Arc::default(),
                hooks: OperationHooks::default(),
                supervision: SupervisionState::default(),
                checks: OnceLock::new(),
                announcing: tokio::sync::Mutex::default(),
            }),
        };
        serve_config(&cluster);
        cluster.record_nodes();
        let states = NodeRecord::of(&cluster).follow();
        cluster.tasks().rewindable().spawn("node states", states);
        for node in cluster.inventory().snapshot().nodes() {
            start_monitor(&cluster, node.name());
            cluster.note_ready(node.name());
        }
        if let Some(kept) = &cluster.inner.kept {
            let record = NodeRecord::of(&cluster);
            kept.look(&record, false).await;
            let following = Arc::clone(kept).follow(record);
            cluster.tasks().rewindable().spawn("kept nodes", following);
        }
        Ok(cluster)
    }

    /// Its nodes.
    pub fn inventory(&self) -> &SharedInventory {
        &self.inner.inventory
    }

    /// The application of its nodes.
    pub fn app(&self) -> &Arc<dyn Application> {
        &self.inner.app
    }

    /// The specification of the scenario.
    pub fn spec(&self) -> &ScenarioSpec {
        &self.inner.spec
    }

    /// The name of the cluster, unique among all clusters of all runs.
    pub fn id(&self) -> &str {
        &self.inner.id
    }

    /// Its background tasks; they end with the cluster.
    pub fn tasks(&self) -> &Tasks {
        &self.inner.tasks
    }

    /// Its journal.
    pub fn journal(&self) -> &Journal {
        &self.inner.journal
    }

    /// Its members and faults, with those of its dependencies.
    #[doc(hidden)]
    pub fn timeline(&self) -> &Timeline {
        &self.inner.timeline
    }

    /// The hooks that run before each of its operations.
    #[doc(hidden)]
    pub fn hooks(&self) -> &OperationHooks {
        &self.inner.hooks
    }

    /// Shows the progress of waits.
    pub fn progress(&self) -> &Arc<dyn Progress> {
        &self.inner.progress
    }

    /// Expected nodes of an attached cluster that were not found.
    pub fn missing(&self) -> &[MissingNode] {
        &self.inner.missing
    }

    /// Network identity fields that only some nodes reported.
    pub fn unknown(&self) -> &[UnknownField] {
        &self.inner.unknown
    }

    /// The current state of a node.
    ///
    /// # Errors
    /// An unknown name.
    pub fn node(&self, name: &NodeName) -> Result<NodeHandle, UnknownNode> {
        self.inner.inventory.node(name)
    }

    /// The running nodes.
    pub fn running(&self) -> Vec<NodeHandle> {
        self.inner.inventory.snapshot().running().cloned().collect()
    }

    /// Completes the evidence for a claim about all nodes: adds each node that is not among its sources, with its state.
    pub fn with_left_out(&self, mut evidence: Evidence) -> Evidence {
        for node in self.inner.inventory.snapshot().nodes() {
            let name = node.name().as_str();
            let left_out = evidence.left_out().map(|(node, _)| node);
            if !evidence.sources().chain(left_out).any(|it| it == name) {
                evidence = if node.state.is_running() {
                    evidence.leaving_out(name, "not observed")
                } else {
                    evidence.leaving_out(name, &node.state)
                };
            }
        }
        evidence
    }

    /// Checks whether `operation` is allowed on a node. Every operation requires it.
    ///
    /// # Errors
    /// An unknown node, or a [`Refusal`](trellis_domain::Refusal).
    pub fn permit(&self, name: &NodeName, operation: Operation) -> Result<Permit, OperationError> {
        let node = self.node(name)?;
        Ok(Permit::check(&node, operation, &self.inner.spec.opt_ins)?)
    }

    /// Starts to observe the running nodes; `client` creates the client of each node. Ends with the cluster; a panic of the observer is an incident then.
    pub fn observe<O, F>(
        &self,
        observer: O,
        client: F,
        config: ObservationConfig,
    ) -> ObservationHandle<O>
    where
        O: Observer,
        F: Fn(&NodeHandle) -> Option<O::Source> + Send + Sync + 'static,
    {
        let sources = NodeSources::new(self.inner.inventory.clone(), client);
        self.observe_sources(observer, sources, config)
    }

    /// Like [`Cluster::observe`], for any sources.
    pub fn observe_sources<O: Observer>(
        &self,
        observer: O,
        sources: impl SourceProvider<O::Source>,
        config: ObservationConfig,
    ) -> ObservationHandle<O> {
        let token = self.inner.tasks.token().clone();
        let config = config.with_cancel(token.clone());
        let runtime = ObservationRuntime::start(observer, sources, config);
        let handle = runtime.handle();
        let (observed, journal) = (handle.clone(), self.inner.journal.clone());
        let tasks = self.tasks().rewindable();
        tasks.spawn_to_end("observation", async move {
            token.cancelled().await;
            runtime.shutdown().await;
            // The runtime goes on after a panic, but has lost what the observer knew.
            if let Some(panic) = observed.first_panic() {
                let text = format!("the observer {:?}: {panic}", observed.name());
                journal.failed(VerdictKind::Environment, text);
            }
        });
        handle
    }

    /// Waits until `policy` is met, which may differ from the scenario's own. Stopped and paused nodes are ignored. An unreachable borrowed node that becomes ready counts as running again.
    ///
    /// # Errors
    /// See [`bootstrap`](trellis_bootstrap::bootstrap). The error shows the last state of each node.
    pub async fn await_ready(
        &self,
        policy: ReadinessPolicy,
        within: Duration,
    ) -> Result<(), BootstrapError> {
        let awaited =
            |node: &&NodeHandle| node.state.is_running() || node.state == NodeState::Unreachable;
        let inventory = self.inner.inventory.snapshot();
        let nodes: Vec<NodeHandle> = inventory.nodes().filter(awaited).cloned().collect();
        let missing = self.inner.missing.len();
        let barrier = self.barrier(within);
        let admitted = barrier.admit(&nodes, policy, missing, Instant::now()).await;
        self.record_nodes();
        admitted.map(drop)
    }

    /// Stops all managed nodes and reads their logs to the end, which completes [`Journal::incidents`]. Nothing can be started afterwards. Files remain until [`Cluster::release`].
    pub async fn halt(&self) {
        // The tasks are cancelled after an interruption, and after an earlier call.
        if !self.inner.tasks.token().is_cancelled() {
            let checks = Box::pin(self.finish_checks());
            self.inner.tasks.token().run_until_cancelled(checks).await;
            if let Some(links) = self.inner.links.get().filter(|_| self.name().is_none()) {
                links.finish().await;
            }
            Box::pin(self.supervision().confirm_crash_points()).await;
            Box::pin(self.supervision().confirm_interferences()).await;
            Box::pin(self.supervision().show_refused_calls()).await;
            Box::pin(self.read_log_files_for_alarms()).await;
            self.inner.logs.catch_up().await;
            self.supervision().confirm_power_losses();
            self.supervision().show_excused_ends();
        }
        end(&self.inner.tasks).await;
        self.record_nodes();
        if self.inner.kept.is_some() {
            self.inner.logs.report(&self.inner.journal).await;
        }
        let Some(control) = self.control() else {
            return;
        };
        self.inner.logs.note_teardown(&self.running()).await;
        if let Err(error) = control.halt().await {
            // The teardown retries, and fails the scenario if it cannot stop them either.
            warn!(%error, "cannot stop all nodes");
        }
        let nodes = self.inner.inventory.snapshot();
        for node in nodes.nodes().filter(|node| node.is_managed()) {
            if has_run(node)
                && let Some(report) = control.exited(node.name()).now_or_never()
            {
                let is_disrupted = control.is_disrupted(node.name());
                self.inner.journal.node_ended(node, &report, is_disrupted);
            }
            if let Some(error) = control.log_error(node.name()) {
                let subject = format!("the log of {}", node.name());
                self.inner.journal.not_kept(subject, error);
            }
        }
        self.inner.logs.report(&self.inner.journal).await;
    }

    /// Copies the configuration of each owned node to a folder in `target`. Logs a warning for files that cannot be copied.
    pub async fn collect(&self, target: &Path) {
        if let Some(fleet) = &self.inner.fleet {
            fleet.collect(&self.inventory().snapshot(), target).await;
        }
    }

    /// Ends all background tasks, stops all owned nodes and removes their files. May be called again.
    ///
    /// # Errors
    /// Resources that could not be removed.
    pub async fn release(&self) -> Result<(), ProviderError> {
        end(&self.inner.tasks).await;
        if let Some(provisioning) = self.inner.app.provisioning() {
            provisioning.release();
        }
        match &self.inner.fleet {
            Some(fleet) => fleet.control().teardown().await,
            None => Ok(()),
        }
    }

    /// Shows `text` below the step, and keeps it in the journal.
    pub(crate) fn tell(&self, text: String) {
        self.progress().note(&text);
        self.journal().note(text);
    }

    /// Waits for started nodes.
    pub(crate) fn barrier(&self, within: Duration) -> ReadinessBarrier<'_> {
        ReadinessBarrier {
            app: &*self.inner.app,
            control: self.control(),
            within,
            inventory: &self.inner.inventory,
            unknown: self.inner.spec.unknown_identity,
            progress: &*self.inner.progress,
        }
    }

    /// Records the states of the nodes at once, because the next step may depend on them or change them again.
    pub(crate) fn record_nodes(&self) {
        NodeRecord::of(self).update();
    }

    /// The backend of the managed nodes, if there are any.
    pub(crate) fn control(&self) -> Option<&dyn NodeControl> {
        Some(&**self.inner.fleet.as_ref()?.control())
    }
}

/// Serves cfgsync, if the templates of the application name its address.
fn serve_config(cluster: &Cluster) {
    let fleet = cluster.inner.fleet.as_ref();
    if let Some(server) = fleet.and_then(|fleet| fleet.serve_config()) {
        let journal = cluster.journal().clone();
        cluster.tasks().rewindable().spawn("cfgsync", async move {
            let error = server.await;
            journal.failed(error.verdict_kind(), error.to_string());
        });
    }
}

async fn bootstrap_until_alarm(
    mut request: BootstrapRequest,
    logs: &NodeLogs,
    journal: &Journal,
) -> Result<Bootstrapped, BootstrapError> {
    let cancel = request.cancel.child_token();
    request.cancel = cancel.clone();
    let mut start = Box::pin(bootstrap(request));
    let alarm = tokio::select! {
        biased;
        started = &mut start => return started,
        alarm = logs.await_alarm(journal, None) => alarm,
    };
    // A dropped start would leave its folders.
    cancel.cancel();
    start.await.map_err(|error| match error {
        BootstrapError::Cancelled(_) => alarm,
        other => other,
    })
}

async fn end(tasks: &Tasks) {
    if let Err(error) = tasks.shutdown(TASKS_END_WITHIN).await {
        warn!(%error, "some background tasks are still running");
    }
}

/// Describes the requested nodes.
fn describe_sources(spec: &ScenarioSpec) -> String {
    let external = match spec.sources.external().len() {
        0 => String::new(),
        n => format!(" and {n} external nodes"),
    };
    match &spec.sources {
        ScenarioSources::Managed { nodes, .. } => format!("{} nodes{external}", nodes.len()),
        ScenarioSources::Composed { file, nodes, .. } => {
            format!("{} nodes of {file}{external}", nodes.len())
        }
        ScenarioSources::Attached { attach, .. } => format!("the nodes of {attach}{external}"),
        ScenarioSources::ExternalOnly { external } => {
            format!("{} external nodes", external.len())
        }
    }
}
