//! Boot: brings up the cluster that the first steps of a scenario describe, or another one after it.

use std::sync::Arc;

use trellis_bootstrap::{BootstrapError, FaultSupport};
use trellis_domain::NodeName;
use trellis_runtime::ClusterPlan;
use trellis_scenario::Observable;
use trellis_sessions::{StepError, StepResult, Trial};

use super::{TrellisWorld, nodes::describe_nodes, roles::Holders};

/// The error for a second cluster while one runs.
pub(crate) const ALREADY_RUNNING: &str =
    "the cluster is already running; stop all its nodes before another one is declared";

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
        let snapshot = if names.is_empty() {
            None
        } else {
            self.founding_snapshot().await?
        };
        let (manifest, data) = snapshot.unzip();
        self.draft.restored_chain = manifest.as_ref().and_then(|it| it.chain.clone());
        let mut application = Arc::clone(app.inner.application());
        // Before the genesis time is set, since this wait can be long.
        self.take_budget(names.len()).await?;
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
        for port in &ports {
            if let Some(configured) = port.application(self).await? {
                application = configured;
            }
        }
        let mut spec = self.draft.spec(application.name().clone(), names.clone())?;
        let stated = self.draft.ready_within.or(app.inner.ready_within());
        spec.ready_within = stated.unwrap_or(spec.ready_within);

        let id = format!("{}-{}", self.attempt.ledger.run(), self.suite.next_number());
        let mut plan = ClusterPlan::new(id, spec, application, &self.attempt.folder);
        plan.dependencies = app.inner.dependencies()?;
        plan.kinds.clone_from(&self.draft.kinds);
        plan.data = data;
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
        parts.wallets = std::mem::take(&mut self.draft.wallets);
        self.add_session(Holders::default());
        self.take_over(owned, parts, &ports);
        if let Some(manifest) = &manifest {
            self.note_restored(&manifest.name, &names);
            self.attempt
                .journal
                .note(format!("the first nodes started from {}", manifest.name));
        }
        if self.attempt.is_foreign {
            self.attempt.progress.note(&self.attempt.title);
        }
        self.attempt.progress.note(&describe_nodes(self.cluster()?));
        self.update_public_peers()?;
        if let Some(chain) = self.observations()?.chain() {
            self.interruptible(chain.deployment().complete_genesis(chain))
                .await??;
        }
        if let Some(kv) = self.observations()?.kv() {
            // Otherwise the start of a driver would use up the time of a step. A step that needs a broken one reports it.
            drop(kv.connect().await);
        }
        Ok(())
    }

    /// What the backend must prepare for the faults of the next cluster.
    fn fault_support(&mut self) -> StepResult<FaultSupport> {
        let mut faults = self.attempt.plan.faults.clone();
        faults.disk_bytes = std::mem::take(&mut self.draft.disk_bytes);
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
        let Ok(owned) = self.running().map(|it| it.owned.clone()) else {
            return Ok(());
        };
        self.finish_starts().await?;
        let nodes = owned.cluster().inventory().snapshot();
        if !nodes.nodes().all(|node| node.state.is_down()) {
            return Err(StepError::mistake(ALREADY_RUNNING));
        }
        Box::pin(self.keep_snapshots()).await?;
        // Incidents stay in the journal, for the verdict.
        self.finish_work(false).await;
        self.halt_cluster().await;
        owned.collect().await;
        self.attempt.earlier_clusters += 1;
        self.sessions.release().await;
        self.draft = std::mem::take(&mut self.draft).for_another_cluster();
        self.attempt
            .journal
            .note("the cluster was replaced by another one");
        self.release_cluster().await
    }

    /// Waits for room in the node budget. A scenario takes its whole share at once, so that no two can block each other.
    ///
    /// The share is that of its plan, or else `nodes` that a step in Rust starts without declaring them.
    pub(crate) async fn take_budget(&mut self, nodes: usize) -> StepResult {
        let wanted = self
            .attempt
            .plan
            .nodes_max
            .max(nodes)
            .min(self.suite.budget);
        if wanted == 0 || self.attempt.budget.is_some() || self.attempt.is_foreign {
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
