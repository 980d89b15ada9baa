//! A cluster together with its dependencies, as a user examines it.

use std::{iter, path::Path};

use trellis_bootstrap::ProviderError;
use trellis_domain::{NodeHandle, OwnedNode};

use crate::{Cluster, dependencies::Dependencies as _};

/// `cluster`, and then its dependencies.
pub fn all_clusters(cluster: &Cluster) -> impl Iterator<Item = &Cluster> {
    iter::once(cluster).chain(cluster.dependencies())
}

/// The nodes of all these clusters, as they are now.
pub fn all_nodes(cluster: &Cluster) -> Vec<NodeHandle> {
    let mut nodes = Vec::new();
    for part in all_clusters(cluster) {
        nodes.extend(part.inventory().snapshot().nodes().cloned());
    }
    nodes
}

/// Enters the alarms and the summaries of the logs into the journal without stopping the nodes.
pub async fn report_logs(cluster: &Cluster) {
    for part in all_clusters(cluster) {
        part.inner
            .logs
            .report_so_far(part.journal(), &part.running())
            .await;
    }
}

/// Copies the data of each managed node of a halted cluster to a folder in `target`. Returns the errors.
pub async fn collect_data(cluster: &Cluster, target: &Path) -> Vec<ProviderError> {
    let mut errors = Vec::new();
    for node in all_nodes(cluster) {
        if let Some(fleet) = &cluster.of_node(node.name()).inner.fleet
            && let Ok(node) = OwnedNode::try_from(&node)
        {
            let target = target.join(node.name().as_str());
            errors.extend(fleet.control().collect_data(&node, &target).await.err());
        }
    }
    errors
}

/// Whether the environment has ended `node`, as in an eviction.
pub fn is_disrupted(cluster: &Cluster, node: &NodeHandle) -> bool {
    let fleet = cluster.inner.fleet.as_ref();
    fleet.is_some_and(|fleet| fleet.control().is_disrupted(node.name()))
}
