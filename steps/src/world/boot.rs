//! Boot: brings up the cluster that the first steps of a scenario describe, or another one after it.

use std::sync::Arc;

use trellis_bootstrap::FaultSupport;
use trellis_domain::{NodeName, ScenarioSpec};
use trellis_runtime::{Cluster, ClusterPlan};
use trellis_scenario::Monitoring;

use crate::{
    StepError, StepResult, TrellisWorld, cluster::ALREADY_RUNNING, disks::DiskSizes, roles::Holders,
};

impl TrellisWorld {
    /// Brings up a cluster that begins with the managed nodes `names`, and shows its inventory.
    ///
    /// # Errors
    /// A cluster that is already running, or the reason why this one does not come up.
    pub async fn boot(&mut self, names: impl IntoIterator<Item = NodeName>) -> StepResult {
        Box::pin(self.boot_nodes(names.into_iter().collect())).await
    }

    /// Not generic, so that it is compiled once.
    async fn boot_nodes(&mut self, names: Vec<NodeName>) -> StepResult {
        self.draft()?;
        self.plan.nodes.extend(names.iter().cloned());
        let app = self.app()?.clone();
        let snapshot = if names.is_empty() {
            None
        } else {
            self.founding_snapshot().await?
        };
        let (manifest, data) = snapshot.unzip();
        self.draft.restored_chain = manifest.as_ref().and_then(|it| it.chain.clone());
        let mut application = Arc::clone(app.inner.application());
        let ports = app.ports();
        for port in &ports {
            if let Some(configured) = port.application(self).await? {
                application = configured;
            }
        }
        let spec = self.draft.spec(application.name().clone(), names.clone())?;
        self.take_budget(&spec).await?;
        let id = format!("{}-{}", self.ledger.run(), self.suite.next_number());
        let mut plan = ClusterPlan::new(id, spec, application, &self.folder);
        plan.dependencies = app.inner.dependencies()?;
        plan.kinds.clone_from(&self.draft.kinds);
        plan.data = data;
        plan.logs = self.nodes_folder();
        plan.operations.clone_from(&self.plan.operations);
        plan.faults = self.fault_support()?;
        plan.progress = Some(Arc::clone(&self.progress));
        plan.ledger = Some(Arc::clone(&self.ledger));
        if let Some((_, described)) = &self.draft.described {
            plan.deployer = Some(Arc::clone(&described.deployer));
        }
        if let Some(public) = &self.public_chain {
            plan.reaches.push(public.cluster()?.id().to_owned());
        }
        let boot = Arc::clone(&self.suite.run).boot(plan, self.journal.clone());
        let cluster = self
            .owned
            .insert(tokio::spawn(boot).await??)
            .cluster()
            .clone();
        self.cluster = Some(cluster.clone());
        if let Some(manifest) = &manifest {
            self.note_restored(&manifest.name, &names);
            self.journal
                .note(format!("the first nodes started from {}", manifest.name));
        }
        self.add_session(Holders::default());
        self.add_session(Monitoring::start(&cluster, &self.suite.settings.run));
        for port in &ports {
            port.connect(self, &cluster);
        }
        if self.is_foreign {
            self.progress.note(&self.title);
        }
        self.progress.note(&describe_nodes(&cluster));
        Ok(())
    }

    /// What the backend must prepare for the faults of the next cluster.
    fn fault_support(&mut self) -> StepResult<FaultSupport> {
        let mut faults = self.plan.faults.clone();
        faults.disk_bytes = std::mem::take(&mut self.extension_mut::<DiskSizes>().0);
        faults.disks |= !faults.disk_bytes.is_empty();
        let peers = &self.draft.chain.initial_peers;
        faults.set_outside_peers(peers).map_err(StepError::new)?;
        Ok(faults)
    }

    /// Releases a cluster whose nodes were all stopped, so that the scenario can have another one. Its logs are kept apart.
    ///
    /// # Errors
    /// A node that is not stopped, or resources that are left.
    pub(crate) async fn replace_cluster(&mut self) -> StepResult {
        let Some(owned) = self.owned.clone() else {
            return Ok(());
        };
        self.finish_starts().await?;
        let nodes = owned.cluster().inventory().snapshot();
        if !nodes.nodes().all(|node| node.state.is_down()) {
            return Err(StepError::new(ALREADY_RUNNING));
        }
        Box::pin(self.keep_snapshots()).await?;
        // Incidents stay in the journal, for the verdict.
        self.halt_cluster().await;
        owned.collect().await;
        self.earlier_clusters += 1;
        self.sessions.release().await;
        self.draft = std::mem::take(&mut self.draft).for_another_cluster();
        self.journal.note("the cluster was replaced by another one");
        self.release_cluster().await
    }

    /// Waits for room in the node budget. A scenario takes its whole share at once, so that no two can block each other.
    async fn take_budget(&mut self, spec: &ScenarioSpec) -> StepResult {
        if self.budget.is_some() || self.is_foreign {
            // An earlier cluster took it, and the plan is for the largest one.
            return Ok(());
        }
        let wanted = self
            .plan
            .nodes_max
            .max(spec.sources.managed().len())
            .min(self.suite.budget);
        let wanted = u32::try_from(wanted).unwrap_or(u32::MAX);
        let permits = Arc::clone(&self.suite.permits).acquire_many_owned(wanted);
        self.budget = Some(self.interruptible(permits).await??);
        Ok(())
    }
}

/// The nodes of a cluster as a table, with missing nodes and unknown parts of their identity.
pub(crate) fn describe_nodes(cluster: &Cluster) -> String {
    let table = trellis_report::inventory_table(&cluster.inventory().snapshot());
    let missing = cluster.missing().iter();
    let missing = missing.map(|node| format!("\nmissing: {node}"));
    let unknown = cluster.unknown().iter();
    let unknown = unknown.map(|field| format!("\nnot known: {field}"));
    missing
        .chain(unknown)
        .fold(table, |text, line| text + &line)
}
