//! The life of a cluster: its dependencies start first, and end last.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures::{
    FutureExt as _,
    future::{BoxFuture, join_all},
};
use trellis_bootstrap::{
    Application, BootstrapError, BootstrapRequest, ClusterRequest, Deployer, FaultSupport, Lease,
    PlannedOperation, Progress, ProviderError, RunLedger, SavedData, in_one_line,
};
use trellis_domain::{NodeHandle, NodeKinds, NodeName, ScenarioSpec};

use super::{Run, attached};
use crate::{Cluster, Journal, Timeline};

/// A cluster that starts before the one that needs it.
#[derive(Clone)]
pub struct Dependency {
    /// Its name in `needs`.
    pub name: String,
    /// The name by which steps call it.
    pub cluster: NodeName,
    /// Its application.
    pub app: Arc<dyn Application>,
    /// Its nodes, and when it is ready. It gets at least as much time as the cluster that needs it.
    pub spec: ScenarioSpec,
    /// Replaces that time.
    pub ready_within: Option<Duration>,
    /// The kinds of its nodes.
    pub kinds: NodeKinds,
    /// The data with which each of them begins.
    pub data: Option<SavedData>,
    /// What its faults need, in addition to the operations on its nodes.
    pub faults: FaultSupport,
    /// Its own dependencies.
    pub dependencies: Vec<Self>,
}

impl Dependency {
    /// The names of its nodes, and of those of its own dependencies.
    pub fn nodes(&self) -> Vec<NodeName> {
        let others = self.dependencies.iter().flat_map(Self::nodes);
        others.chain(self.own_nodes().cloned()).collect()
    }

    pub(super) fn own_nodes(&self) -> impl Iterator<Item = &NodeName> {
        self.spec.sources.managed().iter().map(|node| &node.name)
    }
}

/// A cluster to start.
pub struct ClusterPlan {
    /// Its name, unique among all clusters of all runs.
    pub id: String,
    /// The name by which steps call it, if it is a dependency.
    name: Option<NodeName>,
    /// Its managed and borrowed nodes, and when it is ready.
    pub spec: ScenarioSpec,
    /// The application of its nodes.
    pub app: Arc<dyn Application>,
    /// The kinds of its managed nodes.
    pub kinds: NodeKinds,
    /// The data with which each of them begins.
    pub data: Option<SavedData>,
    /// The applications that start before it.
    pub dependencies: Vec<Dependency>,
    /// The folder that gets the files of its nodes and dependencies.
    pub folder: PathBuf,
    /// The folder for the logs and the collected configurations of its nodes.
    pub logs: PathBuf,
    /// Other clusters that its nodes must reach, by their names.
    pub reaches: Vec<String>,
    /// Operations that are checked before the cluster is handed over.
    pub operations: Vec<PlannedOperation>,
    /// What its faults need, in addition to those among the operations.
    pub faults: FaultSupport,
    /// Replaces the backend of the run.
    pub deployer: Option<Arc<dyn Deployer>>,
    /// The backend with the network for faults, which its dependencies must be in too.
    fault_deployer: Option<Arc<dyn Deployer>>,
    /// The timeline of the cluster that needs it.
    timeline: Option<Timeline>,
    /// Set if it takes its attached cluster on a lease, where the owner offers one: whether it may change the nodes.
    pub may_change: Option<bool>,
    /// That lease, which its dependencies share.
    pub(super) lease: Option<Arc<dyn Lease>>,
    /// Replaces the ledger of the run.
    pub ledger: Option<Arc<RunLedger>>,
    /// Replaces the progress of the run.
    pub progress: Option<Arc<dyn Progress>>,
}

impl ClusterPlan {
    /// A cluster without dependencies, with its logs in `nodes` below `folder`.
    pub fn new(id: String, spec: ScenarioSpec, app: Arc<dyn Application>, folder: &Path) -> Self {
        Self {
            id,
            name: None,
            spec,
            app,
            kinds: NodeKinds::new(),
            data: None,
            dependencies: Vec::new(),
            folder: folder.to_owned(),
            logs: folder.join("nodes"),
            reaches: Vec::new(),
            operations: Vec::new(),
            faults: FaultSupport::default(),
            deployer: None,
            fault_deployer: None,
            timeline: None,
            may_change: None,
            lease: None,
            ledger: None,
            progress: None,
        }
    }

    fn of_dependency(&self, dependency: &Dependency, number: usize) -> Self {
        let mut spec = dependency.spec.clone();
        attached::borrow_like(&self.spec, &mut spec, &dependency.nodes());
        let longest = spec.ready_within.max(self.spec.ready_within);
        spec.ready_within = dependency.ready_within.unwrap_or(longest);
        let id = format!("{}-n{number}", self.id);
        let folder = self.folder.join("needs").join(&dependency.name);
        let mut plan = Self {
            name: Some(dependency.cluster.clone()),
            kinds: dependency.kinds.clone(),
            data: dependency.data.clone(),
            dependencies: dependency.dependencies.clone(),
            deployer: self.fault_deployer.clone(),
            fault_deployer: self.fault_deployer.clone(),
            timeline: self.timeline.as_ref().map(Timeline::for_dependency),
            lease: self.lease.clone(),
            ledger: self.ledger.clone(),
            progress: self.progress.clone(),
            ..Self::new(id, spec, Arc::clone(&dependency.app), &folder)
        };
        // The backend with the common network is prepared for all faults already.
        if self.fault_deployer.is_none() {
            let nodes = dependency.nodes();
            plan.operations.clone_from(&self.operations);
            plan.operations.retain(|it| nodes.contains(&it.node));
            plan.faults.clone_from(&dependency.faults);
            plan.faults.disk_bytes.clone_from(&self.faults.disk_bytes);
            plan.faults
                .disk_bytes
                .retain(|node, _| nodes.contains(node));
            plan.faults.disks |= !plan.faults.disk_bytes.is_empty();
        }
        plan
    }
}

/// A running cluster with those of its dependencies. Cheap to clone; clones share them.
#[derive(Clone)]
pub struct OwnedCluster {
    /// Each with the folder of its logs, in the order of their start.
    clusters: Vec<(Cluster, PathBuf)>,
    lease: Option<Arc<dyn Lease>>,
}

impl Run {
    /// Starts the dependencies of `plan` and then its nodes, and waits until they are ready. Incidents of all of them go to `journal`.
    ///
    /// # Errors
    /// A cluster that did not start. Only logs and configurations are left then.
    pub fn boot(
        self: Arc<Self>,
        plan: ClusterPlan,
        journal: Journal,
    ) -> BoxFuture<'static, Result<OwnedCluster, BootstrapError>> {
        let boot = async move {
            let mut owned = OwnedCluster {
                clusters: Vec::new(),
                lease: None,
            };
            let Err(error) = self.boot_into(&mut owned, plan, &journal).await else {
                return Ok(owned);
            };
            owned.halt().await;
            for problem in owned.release().await {
                journal.note(problem);
            }
            Err(error)
        };
        boot.boxed()
    }

    async fn boot_into(
        self: &Arc<Self>,
        owned: &mut OwnedCluster,
        mut plan: ClusterPlan,
        journal: &Journal,
    ) -> Result<(), BootstrapError> {
        if let Some(own) = plan.app.own_deployer(self.request.deployer.name()) {
            plan.deployer = Some(own);
            // It must join the network for faults, or refuse.
            plan.faults.network |= plan.fault_deployer.is_some();
        }
        self.prepare_faults(&mut plan)?;
        let timeline = plan
            .timeline
            .get_or_insert_with(|| Timeline::new(journal))
            .clone();
        if let Some(may_change) = plan.may_change {
            plan.lease = self.take_lease(&plan, may_change).await?;
            owned.lease.clone_from(&plan.lease);
        }
        let owner = self.follow_layout(&mut plan).await?;
        // The dependencies of other borrowed nodes are unknown.
        let has_dependencies = owner.is_some() || !plan.spec.sources.managed().is_empty();
        if has_dependencies && !plan.dependencies.is_empty() {
            let nodes = self.boot_dependencies(owned, &mut plan, journal).await?;
            plan.app = plan.app.with_dependencies(&nodes).unwrap_or(plan.app);
            attached::keep_own_opt_ins(&mut plan);
        }
        let kept = owner.as_ref().and_then(|it| it.kept_part(&mut plan));
        if let Some(owner) = owner {
            plan.app = owner.probing(plan.app);
        }
        let progress = Arc::clone(self.progress_of(&plan));
        let request = BootstrapRequest {
            spec: plan.spec,
            app: plan.app,
            deployer: plan
                .deployer
                .unwrap_or_else(|| Arc::clone(&self.request.deployer)),
            attach: self.request.attach.clone(),
            cluster: ClusterRequest {
                network: plan.id,
                reaches: plan.reaches,
                folder: plan.folder.join("cluster"),
                logs: plan.logs.clone(),
                ledger: plan.ledger.unwrap_or_else(|| Arc::clone(&self.ledger)),
            },
            data: plan.data,
            planned: plan.operations,
            keep_on_failure: Some(plan.logs.clone()),
            progress,
            cancel: self.request.cancel.child_token(),
        };
        let cluster =
            Cluster::boot_with_kinds(request, &plan.kinds, kept, journal.clone(), timeline).await?;
        cluster.take_place(plan.name, owned.all().cloned().collect());
        owned.clusters.push((cluster, plan.logs));
        Ok(())
    }

    fn progress_of<'a>(&'a self, plan: &'a ClusterPlan) -> &'a Arc<dyn Progress> {
        plan.progress.as_ref().unwrap_or(&self.request.progress)
    }

    /// Gives `plan` a backend that supports its faults, if it has any.
    fn prepare_faults(&self, plan: &mut ClusterPlan) -> Result<(), ProviderError> {
        for planned in &plan.operations {
            plan.faults.add(planned.operation);
        }
        if plan.faults.is_needed() && !plan.spec.sources.managed().is_empty() {
            let deployer = plan.deployer.as_ref().unwrap_or(&self.request.deployer);
            plan.deployer = Some(deployer.with_faults(&plan.faults)?);
            plan.fault_deployer = plan.deployer.clone().filter(|_| plan.faults.network);
        }
        Ok(())
    }

    /// Starts the dependencies of `plan` at the same time, and lets `plan` reach them. Returns their nodes.
    async fn boot_dependencies(
        self: &Arc<Self>,
        owned: &mut OwnedCluster,
        plan: &mut ClusterPlan,
        journal: &Journal,
    ) -> Result<Vec<(String, NodeHandle)>, BootstrapError> {
        let numbered = plan.dependencies.iter().zip(1..);
        let boots = numbered.map(|(dependency, number)| {
            Arc::clone(self).boot(plan.of_dependency(dependency, number), journal.clone())
        });
        // Each start runs to its end, since a dropped one would leave its folders.
        let results = join_all(boots).await;
        let mut nodes = Vec::new();
        let mut failure = None;
        for (dependency, result) in plan.dependencies.iter().zip(results) {
            let (app, name) = (plan.spec.app.as_str(), &dependency.name);
            let started = match result {
                Ok(started) => started,
                Err(error) => {
                    failure.get_or_insert(match error {
                        BootstrapError::Cancelled(_) => error,
                        error => BootstrapError::dependency(app, name, error),
                    });
                    continue;
                }
            };
            let inventory = started.cluster().inventory().snapshot();
            for node in inventory.nodes() {
                let endpoints = node.endpoints.iter().filter(|it| !it.is_placeholder());
                let addresses = endpoints.map(|it| format!(" {}={}", it.name(), it.address()));
                let line = format!("{name} for {app}: {node}{}", addresses.collect::<String>());
                self.progress_of(plan).note(&line);
            }
            nodes.extend(inventory.nodes().map(|node| (name.clone(), node.clone())));
            plan.reaches.push(started.cluster().id().to_owned());
            owned.clusters.extend(started.clusters);
        }
        failure.map_or(Ok(nodes), Err)
    }
}

impl OwnedCluster {
    /// The cluster that was asked for.
    pub fn cluster(&self) -> &Cluster {
        &self.clusters.last().expect("it has started").0
    }

    /// That cluster and those of its dependencies.
    pub fn all(&self) -> impl Iterator<Item = &Cluster> {
        self.clusters.iter().map(|(cluster, _)| cluster)
    }

    /// Stops all managed nodes, which completes [`Journal::incidents`].
    pub async fn halt(&self) {
        for (cluster, _) in self.clusters.iter().rev() {
            cluster.halt().await;
        }
    }

    /// Copies the configurations of the owned nodes next to their logs.
    pub async fn collect(&self) {
        for (cluster, logs) in &self.clusters {
            cluster.collect(logs).await;
        }
    }

    /// Removes all owned resources. Returns the problems: resources that are left, and panics of background tasks.
    #[must_use]
    pub async fn release(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (cluster, _) in self.clusters.iter().rev() {
            if let Err(error) = cluster.release().await {
                let error = in_one_line(&error);
                problems.push(format!("cannot release all resources: {error}"));
            }
            let panics = cluster.tasks().panics();
            problems.extend(panics.iter().map(|panic| in_one_line(panic)));
        }
        if let Some(lease) = &self.lease
            && let Err(error) = lease.end(self.last_in_sequence()).await
        {
            let error = in_one_line(&*error);
            problems.push(format!("cannot restore the kept cluster: {error}"));
        }
        problems
    }

    fn last_in_sequence(&self) -> u64 {
        let apps = self.all().filter_map(|it| it.app().provisioning());
        let last = apps.filter_map(|it| Some(it.sequence()?.load(Ordering::Relaxed)));
        last.max().unwrap_or_default()
    }
}
