//! Lists of the nodes of a cluster, for steps and reports.

use trellis_domain::{NodeName, NodeState};
use trellis_report::{inventory_table, nodes_table};
use trellis_runtime::Cluster;
use trellis_sessions::StepResult;
use trellis_watch::LogMarks;

use super::TrellisWorld;

impl TrellisWorld {
    /// The present end of each log, also of those of dependencies.
    #[doc(hidden)]
    pub fn log_marks(&self) -> LogMarks {
        let marks = |it: &Cluster| LogMarks::now(it.logs_folder(), &managed_nodes(it, |_| true));
        LogMarks::merged(self.all_clusters().into_iter().map(marks))
    }

    /// Waits until each log has what its node has written to its own log files so far.
    #[doc(hidden)]
    pub async fn read_log_files(&self) -> StepResult {
        for cluster in self.all_clusters() {
            self.interruptible(cluster.read_log_files()).await?;
        }
        Ok(())
    }

    /// The nodes whose logs are collected.
    #[doc(hidden)]
    pub fn logging_nodes(&self) -> Vec<NodeName> {
        let cluster = self.cluster().ok();
        cluster.map_or_default(|it| managed_nodes(it, |_| true))
    }

    /// Like [`describe_nodes`], with the nodes of the dependencies; `None` without a cluster.
    pub(crate) fn describe_all_nodes(&self) -> Option<String> {
        let cluster = self.running().ok()?.owned.cluster();
        Some(with_gaps(nodes_table(&cluster.all_nodes()), cluster))
    }

    fn all_clusters(&self) -> Vec<&Cluster> {
        self.running().map_or_default(|it| it.owned.all().collect())
    }
}

/// The managed nodes whose state matches, by name. Those of a kept cluster count too.
pub fn managed_nodes(cluster: &Cluster, wanted: fn(&NodeState) -> bool) -> Vec<NodeName> {
    let inventory = cluster.inventory().snapshot();
    let managed = inventory
        .nodes()
        .filter(|node| cluster.is_ours(node) && wanted(&node.state));
    managed.map(|node| node.name().clone()).collect()
}

/// The same without those that were removed from the members.
pub fn member_nodes(cluster: &Cluster, wanted: fn(&NodeState) -> bool) -> Vec<NodeName> {
    let mut nodes = managed_nodes(cluster, wanted);
    nodes.retain(|node| !cluster.membership().is_removed(node));
    nodes
}

/// The nodes of a cluster as a table, with missing nodes and unknown parts of their identity.
pub fn describe_nodes(cluster: &Cluster) -> String {
    with_gaps(inventory_table(&cluster.inventory().snapshot()), cluster)
}

fn with_gaps(table: String, cluster: &Cluster) -> String {
    let missing = cluster.missing().iter();
    let missing = missing.map(|node| format!("\nmissing: {node}"));
    let unknown = cluster.unknown().iter();
    let unknown = unknown.map(|field| format!("\nnot known: {field}"));
    table + &missing.chain(unknown).collect::<String>()
}
