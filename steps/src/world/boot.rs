//! Boot: brings up the cluster that the first steps of a scenario describe, or another one after it.

use std::sync::Arc;

use trellis_bootstrap::{BootstrapRequest, ClusterRequest};
use trellis_domain::{NodeName, ScenarioSpec};
use trellis_runtime::Cluster;
use trellis_scenario::Monitoring;

use super::release::release;
use crate::{StepError, StepResult, TrellisWorld, cluster::ALREADY_RUNNING};

impl TrellisWorld {
    /// Brings up a cluster that begins with the managed nodes `names`, and shows its inventory.
    ///
    /// # Errors
    /// A cluster that is already running, or the reason why this one does not come up.
    pub async fn boot(&mut self, names: impl IntoIterator<Item = NodeName>) -> StepResult {
        self.boot_nodes(names.into_iter().collect()).await
    }

    /// Not generic, so that it is compiled once.
    async fn boot_nodes(&mut self, names: Vec<NodeName>) -> StepResult {
        self.draft()?;
        self.plan.nodes.extend(names.iter().cloned());
        let app = self.app()?.clone();
        let mut application = Arc::clone(&app.application);
        for port in &app.ports {
            if let Some(configured) = port.application(self).await? {
                application = configured;
            }
        }
        let spec = self.draft.spec(application.name().clone(), names)?;
        self.take_budget(&spec).await?;
        let described = self.draft.described.as_ref();
        let deployer = described.map_or(&self.suite.deployer, |(_, cluster)| &cluster.deployer);
        let needed = self.needed.iter().filter_map(|it| it.cluster.as_ref());
        let request = BootstrapRequest {
            app: application,
            deployer: Arc::clone(deployer),
            attach: self.suite.attach.clone(),
            cluster: ClusterRequest {
                network: format!("{}-{}", self.ledger.run(), self.suite.next_number()),
                reaches: needed.map(|cluster| cluster.id().to_owned()).collect(),
                folder: self.folder.join("cluster"),
                logs: self.nodes_folder(),
                ledger: Arc::clone(&self.ledger),
            },
            planned: self.plan.operations.clone(),
            keep_on_failure: Some(self.nodes_folder()),
            progress: Arc::clone(&self.suite.progress),
            cancel: self.suite.cancel.child_token(),
            spec,
        };
        let journal = self.journal.clone();
        let boot = tokio::spawn(Cluster::boot(request, journal));
        let cluster = boot.await.map_err(StepError::from)??;
        self.cluster = Some(cluster.clone());
        self.add_session(Monitoring::start(&cluster, &self.suite.settings.run));
        for port in &app.ports {
            port.connect(self, &cluster);
        }
        self.suite
            .progress
            .note(&format!("{}\n{}", self.title, describe_nodes(&cluster)));
        Ok(())
    }

    /// Releases a cluster whose nodes were all stopped, so that the scenario can have another one. Its logs are kept apart.
    ///
    /// # Errors
    /// A node that is not stopped, or resources that are left.
    pub(crate) async fn replace_cluster(&mut self) -> StepResult {
        let Some(cluster) = self.cluster.clone() else {
            return Ok(());
        };
        self.finish_starts().await?;
        let nodes = cluster.inventory().snapshot();
        if !nodes.nodes().all(|node| node.state.is_down()) {
            return Err(StepError::new(ALREADY_RUNNING));
        }
        // Incidents stay in the journal, for the verdict.
        self.halt().await;
        cluster.collect(&self.nodes_folder()).await;
        self.earlier_clusters += 1;
        self.sessions.release().await;
        self.cluster = None;
        self.draft = std::mem::take(&mut self.draft).for_another_cluster();
        self.journal.note("the cluster was replaced by another one");
        release(&cluster).await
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
