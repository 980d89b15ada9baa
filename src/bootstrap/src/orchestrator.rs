//! The orchestrator: nine steps from the sources of a scenario to an inventory of ready nodes.
//!
//! [`Attempt::run`] calls one function for each step:
//! resolve sources, discover attached nodes, identify them, place managed nodes, merge, start managed nodes with their peers, wait for readiness, preflight, hand over.
//! Borrowed nodes come first, because managed nodes join their network.
//! Managed nodes are placed before the merge and started after it, so that an invalid scenario is rejected before any process runs.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, TryStreamExt, future::OptionFuture, stream};
use tokio::{sync::Mutex, time::Instant};
use tokio_util::sync::CancellationToken;
use tracing::info;
use trellis_clock::timeout_at;
use trellis_domain::{
    NodeHandle, NodeInventory, NodeName, NodeSighting, NodeState, Ownership, ReadinessPolicy,
    ScenarioSpec, start_waves,
};

use crate::{
    Application, AttachProvider, BootstrapError, ClusterRequest, Deployer, Fleet, InitStage,
    MissingNode, NodeOperations, PlannedOperation, Progress, ReadinessBarrier, SavedData,
    SharedInventory, UnknownField, discovery,
    identity::{BorrowedNode, apply_kind, identify_borrowed},
    is_disk_full, log_file,
    peers::borrowed_peers,
    preflight::{self, check_compatible},
};

/// The number of attempts to start a cluster after port conflicts.
pub(crate) const PORT_ATTEMPTS: u32 = 3;
/// The number of nodes that are started concurrently.
const LAUNCHES_MAX: usize = 16;

/// The parameters of the start of a cluster.
pub struct BootstrapRequest {
    /// The specification of the scenario.
    pub spec: ScenarioSpec,
    /// The application of its nodes.
    pub app: Arc<dyn Application>,
    /// The backend for managed nodes.
    pub deployer: Arc<dyn Deployer>,
    /// The providers for running clusters.
    pub attach: Vec<Arc<dyn AttachProvider>>,
    /// The parameters of the managed cluster. Each attempt uses its own folder in `cluster.folder`.
    pub cluster: ClusterRequest,
    /// The data with which each managed node begins, in place of its initialisation.
    pub data: Option<SavedData>,
    /// The known operations of later steps.
    pub planned: Vec<PlannedOperation>,
    /// The folder for the configurations of a failed cluster, if they should be kept.
    pub keep_on_failure: Option<PathBuf>,
    /// Receives progress messages.
    pub progress: Arc<dyn Progress>,
    /// Cancels the start; started resources are removed.
    pub cancel: CancellationToken,
}

/// A ready cluster.
pub struct Bootstrapped {
    /// Its nodes.
    pub inventory: SharedInventory,
    /// The managed nodes, if there are any.
    pub fleet: Option<Arc<Fleet>>,
    /// Executes operations on attached nodes that the scenario opts in, if their provider supports any.
    pub operations: Option<Arc<dyn NodeOperations>>,
    /// Expected nodes of the attached cluster that were not found.
    pub missing: Vec<MissingNode>,
    /// Network identity fields that only some nodes report.
    pub unknown: Vec<UnknownField>,
}

/// Starts the cluster of a scenario.
///
/// # Errors
/// A failed start; all started resources have been removed. A port conflict is retried with other ports first.
///
/// # Cancel safety
/// Cancel the token of the request instead of dropping the future: a dropped start kills its processes but leaves their folders for `trellis clean`.
pub async fn bootstrap(request: BootstrapRequest) -> Result<Bootstrapped, BootstrapError> {
    let opening = Mutex::new(());
    let cancelled = async || {
        request.cancel.cancelled().await;
        // Otherwise the backend could create the cluster after the cleanup.
        drop(opening.lock().await);
    };
    for number in 1.. {
        let mut attempt = Attempt {
            request: &request,
            number,
            opening: &opening,
            fleet: None,
            inventory: None,
        };
        let result = tokio::select! {
            result = attempt.run() => result,
            () = cancelled() => Err(BootstrapError::Cancelled("starting the cluster")),
        };
        let error = match result {
            Ok(cluster) => return Ok(cluster),
            Err(error) => error,
        };
        let again = taken_port(&error).filter(|_| number < PORT_ATTEMPTS);
        // Before the removal of the cluster, which may free space.
        let is_disk_full = is_disk_full(&request.cluster.folder);
        attempt.abandon(again.is_none()).await;
        let Some((node, port)) = again else {
            if !is_disk_full {
                return Err(error);
            }
            return Err(BootstrapError::DiskFull {
                folder: request.cluster.folder.clone(),
                source: Box::new(error),
            });
        };
        request.progress.note(&format!(
            "another process listens on port {port} of {node}; starting the cluster with other ports"
        ));
    }
    unreachable!("the last attempt returns")
}

/// The node and port of a port conflict that made the start fail.
pub(crate) fn taken_port(error: &BootstrapError) -> Option<(&NodeName, u16)> {
    match error {
        BootstrapError::Exited { node, report } => report.taken_port.map(|port| (node, port)),
        BootstrapError::PortTaken { node, listener } => Some((node, listener.port)),
        _ => None,
    }
}

/// One attempt to start the cluster. The fleet is separate from the running steps, so that they can be dropped and it can still be removed.
struct Attempt<'a> {
    request: &'a BootstrapRequest,
    number: u32,
    /// Held while the backend opens the cluster.
    opening: &'a Mutex<()>,
    fleet: Option<Arc<Fleet>>,
    /// The merged nodes, after the merge.
    inventory: Option<SharedInventory>,
}

impl Attempt<'_> {
    /// The nine steps.
    async fn run(&mut self) -> Result<Bootstrapped, BootstrapError> {
        let attach = discovery::resolve(self.request)?;
        let borrowed = discovery::discover(self.request, attach).await?;
        let app = &*self.request.app;
        let queried = identify_borrowed(app, borrowed.sightings, &*self.request.progress).await?;
        let managed = self.deploy(&queried).await?;
        let inventory = SharedInventory::new(self.merge(managed, &queried, &borrowed.missing)?);
        self.inventory = Some(inventory.clone());
        if let Some(provisioning) = app.provisioning() {
            provisioning.attach(&inventory);
        }
        let server = self.fleet.as_ref().and_then(|it| it.serve_config());
        let unknown = tokio::select! {
            biased;
            Some(error) = OptionFuture::from(server) => return Err(error.into()),
            started = self.start(&inventory, borrowed.missing.len()) => started?,
        };
        info!(
            nodes = inventory.snapshot().len(),
            missing = borrowed.missing.len(),
            attempt = self.number,
            "cluster is ready"
        );
        Ok(Bootstrapped {
            inventory,
            fleet: self.fleet.clone(),
            operations: borrowed.operations,
            missing: borrowed.missing,
            unknown,
        })
    }

    /// Steps 6 to 8, from the first start to the setup. `missing` counts the expected nodes that were not found.
    async fn start(
        &self,
        inventory: &SharedInventory,
        missing: usize,
    ) -> Result<Vec<UnknownField>, BootstrapError> {
        let since = self.launch_in_waves(inventory).await?;
        // Steps 7 and 8: readiness and preflight.
        let nodes: Vec<NodeHandle> = inventory.snapshot().nodes().cloned().collect();
        let (barrier, policy) = (self.barrier(inventory), self.request.spec.readiness);
        let unknown = barrier.admit(&nodes, policy, missing, since).await?;
        if let Some(fleet) = &self.fleet {
            let all = inventory.snapshot();
            let nodes: Vec<NodeHandle> = all.nodes().cloned().collect();
            fleet.set_up(&nodes, &all).await?;
        }
        Ok(unknown)
    }

    /// Step 4: reserves ports and folders for the managed nodes. If there are borrowed nodes, the managed ones join their network, with numbers that are unique there.
    async fn deploy(
        &mut self,
        borrowed: &[BorrowedNode],
    ) -> Result<Vec<NodeSighting>, BootstrapError> {
        let nodes = self.request.spec.sources.managed();
        if nodes.is_empty() {
            return Ok(Vec::new());
        }
        let mut cluster = self.request.cluster.clone();
        cluster.folder = cluster.folder.join(format!("attempt-{}", self.number));
        let app = Arc::clone(&self.request.app);
        let own = cluster.network.clone();
        let opening = self.opening.lock().await;
        let within = self.request.spec.ready_within;
        let mut fleet = Fleet::open(app, &*self.request.deployer, cluster, within).await?;
        if !borrowed.is_empty() {
            let mut foreign = borrowed
                .iter()
                .map(|queried| &queried.sighting.network.network);
            let network = foreign.find_map(Clone::clone);
            let network_shown = network.as_deref().unwrap_or("unknown");
            self.request.progress.note(&format!(
                "managed nodes join the network of the borrowed ones: {network_shown}"
            ));
            fleet.join_network(network, index_offset(&own));
        }
        let fleet = Arc::new(fleet);
        self.fleet = Some(Arc::clone(&fleet));
        drop(opening);
        fleet.start_config_server().await?;
        let placed = fleet.place(nodes, borrowed.is_empty()).await?;
        fleet.reserve_early().await?;
        Ok(placed)
    }

    /// Step 5: merges all nodes, and runs the preflight checks that need no running nodes.
    fn merge(
        &self,
        managed: Vec<NodeSighting>,
        borrowed: &[BorrowedNode],
        missing: &[MissingNode],
    ) -> Result<NodeInventory, BootstrapError> {
        let spec = &self.request.spec;
        let mut inventory = NodeInventory::adopting(spec.adopted.clone());
        let sightings = borrowed.iter().map(|queried| queried.sighting.clone());
        inventory.merge(managed.into_iter().chain(sightings))?;
        if let Some(fleet) = &self.fleet {
            for node in spec.sources.managed() {
                inventory.set_kind(&node.name, fleet.profile(&node.name).kind)?;
            }
        }
        for node in borrowed {
            apply_kind(&*self.request.app, &node.sighting.name, &mut inventory)?;
        }
        for name in silent(&inventory, borrowed) {
            inventory.set_state(&name, NodeState::Unreachable)?;
        }
        // An opt-in for a missing node is valid; no operation can run on it.
        let is_missing = |name: &NodeName| missing.iter().any(|missing| missing.name == *name);
        for (name, _) in spec.opt_ins.iter().filter(|(name, _)| !is_missing(name)) {
            inventory.node(name)?;
        }
        preflight::check_operations(&inventory, &self.request.planned, &spec.opt_ins)?;
        let nodes: Vec<NodeHandle> = inventory.nodes().cloned().collect();
        check_compatible(&nodes)?;
        if self.fleet.as_ref().is_some_and(|fleet| fleet.configures) {
            preflight::check_reachable(&nodes)?;
        }
        Ok(inventory)
    }

    /// Step 6: sets the peers of the managed nodes, initialises them and starts them, as concurrently as their connections and kinds allow.
    ///
    /// All waits share one deadline, which initialisation does not use up. Returns the time from which it counts.
    async fn launch_in_waves(
        &self,
        inventory: &SharedInventory,
    ) -> Result<Instant, BootstrapError> {
        let mut since = Instant::now();
        let Some(fleet) = &self.fleet else {
            return Ok(since);
        };
        let nodes: Vec<NodeHandle> = inventory.snapshot().nodes().cloned().collect();
        let peers = borrowed_peers(&nodes, &self.request.app.ports());
        *fleet.node_files.borrowed_peers.lock() = peers;
        fleet.reach_borrowed(&nodes).await?;
        let known: Vec<NodeName> = nodes.iter().map(|node| node.name().clone()).collect();
        let managed = fleet.with_start_order(self.request.spec.sources.managed());
        let waves = start_waves(&managed, &known)?;
        let waves: Vec<Vec<NodeName>> = waves
            .iter()
            .map(|wave| wave.iter().map(|node| node.name.clone()).collect())
            .collect();
        if let Some(hooks) = self.request.app.hooks() {
            hooks.starting(waves.clone());
        }
        let last = waves.len().saturating_sub(1);
        let names: Vec<NodeName> = managed.iter().map(|node| node.name.clone()).collect();
        since += match &self.request.data {
            Some(data) => self.restore_all(fleet, inventory, &names, data).await?,
            None => initialize_all(fleet, &names, InitStage::BeforeConfiguration).await?,
        };
        for (position, names) in waves.into_iter().enumerate() {
            if self.request.data.is_none() {
                since += initialize_all(fleet, &names, InitStage::BeforeStart).await?;
            }
            let deadline =
                trellis_clock::Instant::from_real(since) + self.request.spec.ready_within;
            let launches = launch_all(fleet, inventory, &names);
            // A node that is not started by the deadline is not ready, which the barrier reports.
            if let Ok(launched) = timeout_at(deadline, launches).await {
                launched?;
            }
            if position < last {
                // Nodes that wait for a peer need that peer, whatever the policy of the cluster is.
                let started: Result<Vec<_>, _> =
                    names.iter().map(|name| inventory.node(name)).collect();
                self.barrier(inventory)
                    .wait(&started?, ReadinessPolicy::AllReady, 0, since)
                    .await?;
            }
        }
        Ok(since)
    }

    /// Gives placed nodes the data of another cluster. Returns the time that it took.
    async fn restore_all(
        &self,
        fleet: &Fleet,
        inventory: &SharedInventory,
        nodes: &[NodeName],
        data: &SavedData,
    ) -> Result<Duration, BootstrapError> {
        let (begun, opt_ins) = (Instant::now(), &self.request.spec.opt_ins);
        fleet.import(data).await?;
        for node in nodes {
            fleet.inherit(node, &data.label, &data.source);
            let copy = (data.label.as_str(), &data.source);
            fleet.begin_with(node, copy, inventory, opt_ins).await?;
        }
        Ok(begun.elapsed())
    }

    fn barrier<'a>(&'a self, inventory: &'a SharedInventory) -> ReadinessBarrier<'a> {
        ReadinessBarrier {
            app: &*self.request.app,
            control: self.fleet.as_ref().map(|fleet| &**fleet.control()),
            inventory,
            unknown: self.request.spec.unknown_identity,
            within: self.request.spec.ready_within,
            progress: &*self.request.progress,
        }
    }

    /// Removes the resources of the attempt. If it is the last one, copies the configurations first.
    async fn abandon(self, is_final: bool) {
        let Some(fleet) = self.fleet else { return };
        // Nothing is configured before the merge.
        if is_final
            && let Some(inventory) = self.inventory
            && let Some(target) = &self.request.keep_on_failure
        {
            fleet.collect(&inventory.snapshot(), target).await;
        }
        if let Err(error) = fleet.control().teardown().await {
            self.request.progress.note(&error.to_string());
        }
        if !is_final {
            for node in self.request.spec.sources.managed() {
                // The next attempt needs empty logs.
                let _ =
                    tokio::fs::remove_file(log_file(&self.request.cluster.logs, &node.name)).await;
            }
        }
    }
}

/// Borrowed nodes that did not report their identity, under all their names.
fn silent(inventory: &NodeInventory, borrowed: &[BorrowedNode]) -> Vec<NodeName> {
    let foreign = inventory
        .nodes()
        .filter(|node| node.ownership == Ownership::Borrowed);
    let silent = foreign.filter(|node| {
        let mut answered = borrowed.iter().filter(|queried| queried.answered);
        !answered.any(|queried| node.has_name(&queried.sighting.name))
    });
    silent.map(|node| node.name().clone()).collect()
}

/// The first number of managed nodes in a foreign cluster, whose numbers are unknown. It is far above usual numbers, and is derived from the unique network name of this cluster.
///
/// Below 2^53, so that every format and language can represent it.
fn index_offset(network: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    network.hash(&mut hasher);
    ((hasher.finish() >> 32) + 1) << 16
}

/// Initialises placed nodes concurrently. Returns the time that it took.
async fn initialize_all(
    fleet: &Fleet,
    nodes: &[NodeName],
    stage: InitStage,
) -> Result<Duration, BootstrapError> {
    let begun = Instant::now();
    stream::iter(nodes.to_vec())
        .map(|node| async move { fleet.initialize(&node, stage).await })
        .buffer_unordered(LAUNCHES_MAX)
        .try_collect::<()>()
        .await?;
    Ok(begun.elapsed())
}

/// Starts placed nodes concurrently, and records each start.
async fn launch_all(
    fleet: &Fleet,
    inventory: &SharedInventory,
    nodes: &[NodeName],
) -> Result<(), BootstrapError> {
    let mut launches = stream::iter(nodes.to_vec())
        .map(|node| async move { Ok::<_, BootstrapError>((fleet.launch(&node).await?, node)) })
        .buffer_unordered(LAUNCHES_MAX);
    while let Some((instance, node)) = launches.try_next().await? {
        inventory.started(&node, instance)?;
    }
    Ok(())
}
