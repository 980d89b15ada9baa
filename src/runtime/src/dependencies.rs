//! A cluster together with its dependencies, each of which is a cluster of one node.

use std::path::Path;

use trellis_domain::NodeName;

use crate::Cluster;

impl Cluster {
    /// The clusters that it needs, directly or not, in the order of their start.
    #[doc(hidden)]
    pub fn dependencies(&self) -> &[Self] {
        self.inner.dependencies.get().map_or(&[], Vec::as_slice)
    }

    /// The cluster that has the node `name`. That is this one for its own nodes, and for an unknown name.
    #[doc(hidden)]
    pub fn of_node(&self, name: &NodeName) -> &Self {
        let mut clusters = self.all_clusters();
        clusters.find(|it| it.node(name).is_ok()).unwrap_or(self)
    }

    /// The folder with the logs of its own nodes.
    #[doc(hidden)]
    pub fn logs_folder(&self) -> &Path {
        &self.inner.logs.folder
    }
}
