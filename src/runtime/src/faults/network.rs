//! Faults of the network: who may cause them, and what a cluster offers for them.

use std::{collections::BTreeSet, sync::Arc};

use trellis_bootstrap::ClusterHooks;
use trellis_domain::{EndpointName, NodeName, Operation};
use trellis_macros::async_trait;
use trellis_network::{InvalidFault, NetworkFault};

use super::Links;
use crate::{Cluster, Fault, OperationError};

#[async_trait]
impl Fault for NetworkFault {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let links = cluster.links()?;
        let others = other_nodes(cluster, links).await;
        for node in self.nodes() {
            // A kept cluster has links only if its lease allows their faults.
            if !others.contains(node) && !cluster.is_lent(node) {
                cluster.permit(node, Operation::DisturbNetwork)?;
            }
        }
        self.check(&cluster.our_nodes())?;
        self.port()
            .map_or(Ok(()), |port| check_port(cluster, port))?;
        // A node of another cluster that a partition does not name is in all of its groups.
        let mut applied = self.without_port().clone();
        if let Self::Partition(groups) = &mut applied {
            let named = self.nodes();
            for node in others.iter().filter(|node| !named.contains(node)) {
                for group in &mut *groups {
                    group.insert(node.clone());
                }
            }
        }
        for node in self.nodes() {
            let owner = Some(cluster.of_node(node)).filter(|it| it.id() != cluster.id());
            for cluster in owner.into_iter().chain([cluster]) {
                let hooks = cluster.hooks();
                hooks.announce(Operation::DisturbNetwork, node).await;
            }
        }
        let applied = applied.on_port(self.port().cloned());
        links.inject(self, applied, cluster.tasks()).await
    }

    async fn confirm(&self, cluster: &Cluster) -> Result<(), OperationError> {
        cluster.links()?.confirm(|fault| fault == self).await
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        cluster.links()?.heal(|fault| fault == self).await
    }
}

impl Cluster {
    /// The network that it shares with the other clusters of its scenario.
    ///
    /// # Errors
    /// A cluster that was started without support for network faults.
    #[doc(hidden)]
    pub fn links(&self) -> Result<&Arc<Links>, OperationError> {
        self.inner.links.get().ok_or(OperationError::NoNetwork)
    }
}

/// The nodes of the other clusters in the network of `cluster`.
async fn other_nodes(cluster: &Cluster, links: &Links) -> Vec<NodeName> {
    let mut nodes = links.control().nodes().await;
    let hooks = cluster.app().hooks();
    let awaited = hooks.map_or_default(ClusterHooks::placed_early);
    nodes.retain(|node| cluster.node(node).is_err() && !awaited.contains(node));
    nodes
}

fn check_port(cluster: &Cluster, port: &EndpointName) -> Result<(), InvalidFault> {
    let mut known = BTreeSet::new();
    for node in cluster.all_nodes() {
        known.extend(node.endpoints.iter().map(|it| it.name().to_string()));
    }
    if known.contains(port.as_str()) {
        return Ok(());
    }
    let known = readable::joined(known, ", ");
    Err(InvalidFault::new(format!(
        "no node has a port {port}; the ports are {known}"
    )))
}
