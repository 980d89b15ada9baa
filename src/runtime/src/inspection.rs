//! A cluster together with its dependencies, as a user examines it.

use std::{iter, path::Path};

use trellis_bootstrap::ProviderError;
use trellis_domain::{NodeHandle, NodeName, OwnedNode};

use crate::Cluster;

impl Cluster {
    /// Whether Trellis has started `node`, in this process or in the one that has lent it to this cluster.
    #[doc(hidden)]
    pub fn is_ours(&self, node: &NodeHandle) -> bool {
        node.is_managed() || self.is_lent(node.name())
    }

    /// The names of the nodes for which [`Self::is_ours`] holds.
    #[doc(hidden)]
    pub fn our_nodes(&self) -> Vec<NodeName> {
        let inventory = self.inventory().snapshot();
        let ours = inventory.nodes().filter(|node| self.is_ours(node));
        ours.map(|node| node.name().clone()).collect()
    }

    /// Whether the node belongs to the lease of a kept cluster.
    pub(crate) fn is_lent(&self, node: &NodeName) -> bool {
        self.inner.kept.iter().any(|it| it.nodes.contains(node))
    }

    /// This cluster, and then its dependencies.
    #[doc(hidden)]
    pub fn all_clusters(&self) -> impl Iterator<Item = &Self> {
        iter::once(self).chain(self.dependencies())
    }

    /// The nodes of this cluster and of its dependencies, as they are now.
    #[doc(hidden)]
    pub fn all_nodes(&self) -> Vec<NodeHandle> {
        let mut nodes = Vec::new();
        for part in self.all_clusters() {
            nodes.extend(part.inventory().snapshot().nodes().cloned());
        }
        nodes
    }

    /// Copies the data of each managed node of a halted cluster to a folder in `target`. Returns the errors.
    #[doc(hidden)]
    pub async fn collect_data(&self, target: &Path) -> Vec<ProviderError> {
        let mut errors = Vec::new();
        for node in self.all_nodes() {
            if let Some(fleet) = &self.of_node(node.name()).inner.fleet
                && let Ok(node) = OwnedNode::try_from(&node)
            {
                let target = target.join(node.name().as_str());
                errors.extend(fleet.control().collect_data(&node, &target).await.err());
            }
        }
        errors
    }

    /// Whether the environment has ended `node`, as in an eviction.
    #[doc(hidden)]
    pub fn is_disrupted(&self, node: &NodeHandle) -> bool {
        self.control()
            .is_some_and(|it| it.is_disrupted(node.name()))
    }

    /// Enters the alarms and the summaries of the logs into the journal without stopping the nodes.
    #[doc(hidden)]
    pub async fn report_logs(&self) {
        for part in self.all_clusters() {
            part.inner.logs.report_so_far(part.journal()).await;
        }
    }
}
