//! Boot: brings up the cluster that the first steps of a scenario describe, or another one after it.

use std::sync::Arc;

use trellis_bootstrap::{Application, BootstrapError, FaultSupport, SavedData};
use trellis_domain::NodeName;
use trellis_runtime::ClusterPlan;
use trellis_scenario::{Observable, Observations};
use trellis_sessions::{StepError, StepResult, Trial};

use super::{
    Port, TrellisWorld, dependencies::PreparedDependencies, nodes::describe_nodes,
    snapshots::Manifest,
};

/// The error for a second cluster while one runs.
pub(crate) const ALREADY_RUNNING: &str =
    "the cluster is already running; stop all its nodes before another one is declared";

/// The error for a step that would choose the nodes of the dependency `name`.
pub(crate) fn started_by_needs(name: &NodeName) -> String {
    format!(
        "{name} is a dependency, so `needs` decides its application and its nodes, and it starts with the first managed node of the scenario"
    )
}

/// A cluster that is about to start.
pub(super) struct Prepared {
    pub(super) application: Arc<dyn Application>,
    pub(super) parts: Observable,
    pub(super) ports: Vec<Arc<dyn Port>>,
    /// The snapshot with which its nodes begin.
    manifest: Option<Manifest>,
    pub(super) data: Option<SavedData>,
}

impl TrellisWorld {
    /// Brings up a cluster that begins with the managed nodes `names`, and shows its inventory.
    ///
    /// # Errors
    /// A cluster that is already running, or the reason why this one does not come up.
    pub async fn boot(&mut self, names: impl IntoIterator<Item = NodeName>) -> StepResult {
        Box::pin(self.boot_nodes(names.into_iter().collect())).await
    }

    /// Not generic, so that it is compiled once.
    async fn boot_nodes(&mut self, mut names: Vec<NodeName>) -> StepResult {
        self.require_own_cluster()?;
        self.draft()?;
        if let Some(cluster) = &self.attempt.plan.against {
            if self.draft.begin_from.is_some() {
                return Err(StepError::mistake(
                    "borrowed nodes cannot start from a snapshot; run this scenario without --against",
                ));
            }
            let (attach, credential) = self.suite.attach_spec(cluster)?;
            self.draft.attach_to(attach, credential)?;
            names.clear();
        }
        self.attempt.plan.nodes.extend(names.iter().cloned());
        let app = self.app()?.clone();
        // Before the genesis time is set, since this wait can be long.
        self.take_budget(names.len()).await?;
        let mut needed = PreparedDependencies::new();
        let dependencies = Box::pin(self.plan_dependencies(&app.inner, &mut needed)).await?;
        let mut prepared = Box::pin(self.prepare_cluster(&names)).await?;
        let application = Arc::clone(&prepared.application);
        let mut spec = self.draft.spec(application.name().clone(), names)?;
        let stated = self.draft.ready_within.or(app.inner.ready_within());
        spec.ready_within = stated.unwrap_or(spec.ready_within);

        let id = format!("{}-{}", self.attempt.ledger.run(), self.next_number());
        let mut plan = ClusterPlan::new(id, spec, application, &self.attempt.folder);
        plan.dependencies = dependencies;
        plan.kinds.clone_from(&self.draft.kinds);
        plan.data = prepared.data.take();
        if self.attempt.plan.against.is_some() {
            plan.may_change = Some(self.attempt.plan.may_change);
        }
        plan.logs = self.nodes_folder();
        plan.operations.clone_from(&self.attempt.plan.operations);
        plan.faults = self.fault_support()?;
        plan.progress = Some(Arc::clone(&self.attempt.progress));
        plan.ledger = Some(Arc::clone(&self.attempt.ledger));
        if let Some((_, described)) = &self.draft.described {
            plan.deployer = Some(Arc::clone(&described.deployer));
        }
        if let Some(public) = &self.public_chain {
            plan.reaches.push(public.cluster()?.id().to_owned());
        }
        let boot = Arc::clone(&self.suite.run).boot(plan, self.attempt.journal.clone());
        let owned = tokio::spawn(boot).await?.map_err(with_advice)?;
        // Most trials of a search pass, and the copies would slow them down.
        if Trial::current().is_none_or(|it| it == Trial::Patient) {
            for cluster in owned.all() {
                cluster.supervision().keep_crash_data();
            }
        }
        let mut parts = std::mem::take(&mut prepared.parts);
        parts.wallets = std::mem::take(&mut self.draft.wallets);
        let observations = Observations::start(owned.cluster(), parts, &self.suite.settings.run);
        self.take_over(owned, observations, &prepared.ports);
        self.note_founding_snapshot(&prepared)?;
        if self.attempt.is_foreign {
            self.attempt.progress.note(&self.attempt.title);
        }
        self.attempt.progress.note(&describe_nodes(self.cluster()?));
        Box::pin(self.take_over_dependencies(needed)).await?;
        self.connect_sessions().await
    }

    /// Configures the application for the current cluster, which begins with the managed nodes `names`.
    pub(super) async fn prepare_cluster(&mut self, names: &[NodeName]) -> StepResult<Prepared> {
        let app = self.app()?.clone();
        let snapshot = if names.is_empty() {
            None
        } else {
            self.founding_snapshot().await?
        };
        let (manifest, data) = snapshot.unzip();
        self.draft.restored_chain = manifest.as_ref().and_then(|it| it.chain.clone());
        let mut application = Arc::clone(app.inner.application());
        let mut parts = Observable::of(&app.inner);
        if let Some(chain) = app.chain() {
            let (deployment, options) = self.deploy_chain(chain).await?;
            application = deployment.application();
            parts.chain = Some((deployment, options));
        }
        let ports = app.ports();
        let is_planned = !self.attempt.plan.steps.is_empty();
        if !self.attempt.plan.uses_keys && is_planned && ports.is_empty() {
            parts = parts.without_keys();
        }
        // A dependency that no step runs in starts as its application is.
        if self.current.as_ref().is_none_or(|it| self.is_observed(it)) {
            for port in &ports {
                if let Some(configured) = port.application(self).await? {
                    application = configured;
                }
            }
        }
        Ok(Prepared {
            application,
            parts,
            ports,
            manifest,
            data,
        })
    }

    /// Records the snapshot with which the nodes of the current cluster have started, if there is one.
    pub(super) fn note_founding_snapshot(&self, prepared: &Prepared) -> StepResult {
        if let Some(manifest) = &prepared.manifest {
            let nodes = self.cluster()?.spec().sources.managed().iter();
            let names: Vec<NodeName> = nodes.map(|it| it.name.clone()).collect();
            self.note_restored(&manifest.name, &names);
            self.note(format!("the first nodes started from {}", manifest.name));
        }
        Ok(())
    }

    /// Makes the chain and the keys of a cluster that has just started ready for steps.
    pub(super) async fn connect_sessions(&self) -> StepResult {
        self.update_public_peers()?;
        if let Some(chain) = self.observations()?.chain() {
            let genesis = chain.deployment().complete_genesis(chain);
            self.interruptible(genesis).await??;
        }
        if let Some(kv) = self.observations()?.kv() {
            // Otherwise the start of a driver would use up the time of a step. A step that needs a broken one reports it.
            drop(kv.connect().await);
        }
        Ok(())
    }

    fn require_own_cluster(&self) -> StepResult {
        match &self.current {
            Some(name) => Err(StepError::mistake(started_by_needs(name))),
            None => Ok(()),
        }
    }

    /// What the backend must prepare for the faults of the next cluster.
    fn fault_support(&mut self) -> StepResult<FaultSupport> {
        let mut faults = self.attempt.plan.faults.clone();
        for key in self.cluster_keys() {
            faults
                .disk_bytes
                .append(&mut self.turn_to(&key).draft.disk_bytes);
        }
        faults.disks |= !faults.disk_bytes.is_empty();
        faults.keeps_power = !self.attempt.plan.loses_writes;
        let peers = &self.draft.chain.initial_peers;
        faults
            .set_outside_peers(peers)
            .map_err(StepError::mistake)?;
        Ok(faults)
    }

    /// Releases a cluster whose nodes were all stopped, so that the scenario can have another one. Its logs are kept apart.
    ///
    /// # Errors
    /// A node that is not stopped, or resources that are left.
    #[doc(hidden)]
    pub async fn replace_cluster(&mut self) -> StepResult {
        self.require_own_cluster()?;
        let Ok(owned) = self.running().map(|it| it.owned.clone()) else {
            return Ok(());
        };
        self.finish_starts().await?;
        let nodes = owned.cluster().inventory().snapshot();
        if !nodes.nodes().all(|node| node.state.is_down()) {
            return Err(StepError::mistake(ALREADY_RUNNING));
        }
        for key in self.cluster_keys() {
            let world = self.turn_to(&key);
            if world.running.is_some() {
                Box::pin(world.keep_snapshots()).await?;
            }
        }
        // Incidents stay in the journal, for the verdict.
        self.finish_work(false).await;
        self.halt_cluster().await;
        owned.collect().await;
        self.attempt.earlier_clusters += 1;
        for key in self.cluster_keys() {
            let world = &mut *self.turn_to(&key);
            world.sessions.release().await;
            world.draft = std::mem::take(&mut world.draft).for_another_cluster();
        }
        self.note("the cluster was replaced by another one");
        self.release_cluster().await
    }

    /// Waits for room in the node budget. A scenario takes its whole share at once, so that no two can block each other.
    ///
    /// The share is that of its plan, or else `nodes` that a step in Rust starts without declaring them.
    pub(crate) async fn take_budget(&mut self, nodes: usize) -> StepResult {
        let own = self.attempt.plan.nodes_max.max(nodes);
        // A dependency with one node is free, like the processes that a node starts.
        let needed = self.app().map_or_default(|app| app.inner.all_needed());
        let further: usize = needed.iter().map(|it| it.nodes.names.len() - 1).sum();
        let wanted = (own + further).min(self.suite.budget);
        if own == 0 || wanted == 0 || self.attempt.budget.is_some() || self.attempt.is_foreign {
            return Ok(());
        }
        let wanted = u32::try_from(wanted).unwrap_or(u32::MAX);
        let permits = Arc::clone(&self.suite.permits).acquire_many_owned(wanted);
        self.attempt.budget = Some(self.interruptible(permits).await??);
        Ok(())
    }
}

fn with_advice(error: BootstrapError) -> StepError {
    let is_late = matches!(error, BootstrapError::NotReady { .. });
    let error = StepError::from(error);
    if !is_late {
        return error;
    }
    error.with_text(format!(
        "{error}\nif the nodes only need more time, set `ready_within` in the application file, or write `nodes must be ready within 2 minutes` before this step"
    ))
}
