//! Faults of the network: who may cause them, and what a cluster offers for them.

use std::collections::BTreeSet;

use tokio::sync::watch;
use trellis_domain::{EndpointName, NodeName, Operation};
use trellis_macros::async_trait;
use trellis_network::{Counters, InvalidFault, NetworkFault};

use super::{Links, links::ended};
use crate::{Cluster, Fault, OperationError};

#[async_trait]
impl Fault for NetworkFault {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let links = cluster.links()?;
        let dependencies = cluster.dependency_nodes().await;
        for node in self.nodes() {
            // A kept cluster has links only if its lease allows their faults.
            let is_lent = cluster
                .inner
                .kept
                .iter()
                .any(|it| it.nodes().contains(node));
            if !dependencies.contains(node) && !is_lent {
                cluster.permit(node, Operation::DisturbNetwork)?;
            }
        }
        let nodes = cluster.inventory().snapshot();
        let managed = nodes.nodes().filter(|node| cluster.is_ours(node));
        self.check(&managed.map(|it| it.name().clone()).collect::<Vec<_>>())?;
        self.port()
            .map_or(Ok(()), |port| cluster.check_port(port))?;
        // A dependency that a partition does not name is in all of its groups.
        let mut applied = self.without_port().clone();
        if let Self::Partition(groups) = &mut applied {
            let named = self.nodes();
            for node in dependencies.iter().filter(|node| !named.contains(node)) {
                for group in &mut *groups {
                    group.insert(node.clone());
                }
            }
        }
        for node in self.nodes() {
            cluster.announce(Operation::DisturbNetwork, node).await;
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
    /// Confirms all network faults, and heals them at once, confirmed or not.
    ///
    /// # Errors
    /// No active fault, a fault that touched no packet, or a router that has ended.
    pub async fn heal_network(&self) -> Result<(), OperationError> {
        let links = self.links()?;
        let confirmed = links.confirm(|_| true).await;
        links.heal(|_| true).await?;
        confirmed.map_err(|error| ended(error, "the network is healed"))
    }

    /// Watches the active network faults, oldest first. There are never any in a cluster that was started without them.
    pub fn network_faults(&self) -> watch::Receiver<Vec<NetworkFault>> {
        let links = self.inner.links.as_ref();
        links.map_or_else(|| watch::channel(Vec::new()).1, |links| links.watch())
    }

    /// The active network faults and the recent counters of at most `links_max` links, as lines of text. `None` if there never was a fault.
    pub fn describe_network(&self, links_max: usize) -> Option<String> {
        self.inner.links.as_ref()?.describe(links_max)
    }

    /// The nodes of its dependencies that network faults can name.
    pub async fn dependency_nodes(&self) -> Vec<NodeName> {
        let Some(links) = &self.inner.links else {
            return Vec::new();
        };
        let mut nodes = links.control.nodes().await;
        let awaited = self
            .app()
            .hooks()
            .map_or_default(trellis_bootstrap::ClusterHooks::placed_early);
        nodes.retain(|node| self.node(node).is_err() && !awaited.contains(node));
        nodes
    }

    /// The packets on each link of the network that it shares with its dependencies, so far.
    #[doc(hidden)]
    pub async fn link_counters(&self) -> Result<Counters, OperationError> {
        Ok(self.links()?.control.counters().await?)
    }

    fn check_port(&self, port: &EndpointName) -> Result<(), InvalidFault> {
        let mut known = BTreeSet::new();
        for cluster in self.dependencies().iter().chain([self]) {
            let nodes = cluster.inventory().snapshot();
            let endpoints = nodes.nodes().flat_map(|node| &node.endpoints);
            known.extend(endpoints.map(|it| it.name().to_string()));
        }
        if known.contains(port.as_str()) {
            return Ok(());
        }
        let known = Vec::from_iter(known).join(", ");
        Err(InvalidFault::new(format!(
            "no node has a port {port}; the ports are {known}"
        )))
    }

    fn links(&self) -> Result<&std::sync::Arc<Links>, OperationError> {
        self.inner.links.as_ref().ok_or(OperationError::NoNetwork)
    }
}
