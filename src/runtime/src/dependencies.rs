//! A cluster together with its dependencies, each of which is a cluster of one node.

use std::path::Path;

use futures::future::BoxFuture;
use trellis_domain::NodeName;
use trellis_network::Counters;

use crate::{Cluster, OperationError};

/// What concerns a cluster and its dependencies alike.
pub trait Dependencies {
    /// The clusters that it needs, directly or not, in the order of their start.
    fn dependencies(&self) -> &[Cluster];

    /// The cluster that has the node `name`. That is this one for its own nodes, and for an unknown name.
    fn of_node(&self, name: &NodeName) -> &Cluster;

    /// The folder with the logs of its own nodes.
    fn logs_folder(&self) -> &Path;

    /// The packets on each link of their common network so far.
    fn link_counters(&self) -> BoxFuture<'_, Result<Counters, OperationError>>;
}

impl Dependencies for Cluster {
    fn dependencies(&self) -> &[Cluster] {
        self.inner.dependencies.get().map_or(&[], Vec::as_slice)
    }

    fn of_node(&self, name: &NodeName) -> &Cluster {
        let mut clusters = std::iter::once(self).chain(self.dependencies());
        clusters.find(|it| it.node(name).is_ok()).unwrap_or(self)
    }

    fn logs_folder(&self) -> &Path {
        &self.inner.logs.folder
    }

    fn link_counters(&self) -> BoxFuture<'_, Result<Counters, OperationError>> {
        Box::pin(self.count_packets())
    }
}
