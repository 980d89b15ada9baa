//! A cluster together with its dependencies, each of which is a cluster too.

use std::{path::Path, sync::Arc};

use trellis_domain::NodeName;

use crate::Cluster;

impl Cluster {
    /// The name by which steps call it, if it is a dependency.
    #[doc(hidden)]
    pub fn name(&self) -> Option<&NodeName> {
        self.inner.name.get()
    }

    /// Gives a cluster that has just started its `name` and its `dependencies`, which get its network.
    pub(crate) fn take_place(&self, name: Option<NodeName>, dependencies: Vec<Self>) {
        if let Some(name) = name {
            self.inner.name.get_or_init(|| name);
        }
        if let Ok(links) = self.links() {
            for dependency in &dependencies {
                dependency.inner.links.get_or_init(|| Arc::clone(links));
            }
        }
        self.inner.dependencies.get_or_init(|| dependencies);
    }

    /// The clusters that it needs, directly or not, each after its own dependencies.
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
