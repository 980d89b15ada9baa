//! Makes the configuration files of nodes from the registrations of their cluster.

use std::{collections::BTreeMap, sync::Arc};

use cfgsync_core::{ArtifactFile, Deployment, Nodes};
use parking_lot::Mutex;
use trellis_domain::{ManagedNode, NodeName};

use crate::{
    Application, BootstrapError, DynError, NodePlan, PatchError, PeerPlan, Provisioning,
    apply_overrides, peers::seeds,
};

/// The registration of a node, with all data for its own files and those of its peers.
#[derive(Debug, Clone)]
pub(crate) struct NodeRecord {
    /// Its name, addresses and folders.
    pub(crate) plan: NodePlan,
    /// Its specification in the scenario.
    pub(crate) spec: ManagedNode,
    /// Whether it was removed from the members, and has not started since.
    pub(crate) is_removed: bool,
    /// Whether its data was deleted since its last start.
    pub(crate) is_wiped: bool,
    /// The files that its last upgrade has made. They replace those of the application.
    pub(crate) migrated: Vec<ArtifactFile>,
}

/// Makes the files of nodes: those of the application, with the scenario's overrides.
pub(crate) struct NodeFiles {
    pub(crate) app: Arc<dyn Application>,
    pub(crate) provisioning: Option<Arc<dyn Provisioning>>,
    /// Borrowed peers, which do not register.
    pub(crate) borrowed_peers: Mutex<Vec<PeerPlan>>,
}

impl NodeFiles {
    pub(crate) fn new(app: Arc<dyn Application>) -> Self {
        Self {
            provisioning: app.provisioning(),
            app,
            borrowed_peers: Mutex::default(),
        }
    }

    /// The peers of a node. Managed peers are those that the scenario names, or all founding nodes for a founding node, or all nodes for one that joins later. Removed ones are left out, and borrowed peers are always included.
    pub(crate) fn peers(&self, node: &NodeRecord, nodes: &Nodes<NodeRecord>) -> Vec<PeerPlan> {
        let others = nodes
            .values()
            .filter(|other| other.plan.name != node.plan.name && !other.is_removed);
        let peers = others.filter(|other| match &node.spec.connected_to {
            None => other.plan.founding || !node.plan.founding,
            Some(names) => names.contains(&other.plan.name),
        });
        let borrowed = self.borrowed_peers.lock().clone();
        seeds(peers.map(|peer| peer.plan.as_peer()), borrowed)
    }

    /// The path of the file that takes the overrides of `node`.
    pub(crate) fn config_of(&self, node: &NodeName) -> Option<String> {
        let profile = self.provisioning.as_ref().map(|it| it.profile(node));
        let of_kind = profile.filter(|profile| profile.kind.is_some());
        let of_kind = of_kind.and_then(|profile| profile.config_artifact);
        // A binding may choose among several files, which its kinds have too.
        of_kind.or_else(|| self.app.config_artifact().map(str::to_owned))
    }

    /// Gives the application the overrides of `node` that name its values, and returns the others.
    pub(crate) fn set_values(
        &self,
        node: &NodeRecord,
    ) -> Result<BTreeMap<String, String>, BootstrapError> {
        let mut overrides = node.spec.overrides.clone();
        if let Some(provisioning) = &self.provisioning {
            let taken = provisioning.take_values(&node.plan.name, &mut overrides);
            taken.map_err(|source| self.failure(&node.plan.name, source))?;
        }
        Ok(overrides)
    }

    pub(crate) fn failure(&self, node: &NodeName, source: DynError) -> BootstrapError {
        BootstrapError::Artifacts {
            app: self.app.name().to_string(),
            node: node.clone(),
            source,
        }
    }

    fn patch(
        &self,
        node: &NodeName,
        files: &mut [ArtifactFile],
        overrides: &BTreeMap<String, String>,
    ) -> Result<(), PatchError> {
        let config = self.config_of(node);
        let config = files
            .iter_mut()
            .find(|file| Some(&file.path) == config.as_ref());
        let Some(file) = config else {
            return Err(PatchError::NoConfig {
                app: self.app.name().to_string(),
            });
        };
        let text = String::from_utf8_lossy(&file.content);
        file.content = apply_overrides(&file.path, &text, overrides)?.into();
        Ok(())
    }
}

impl Deployment for NodeFiles {
    type Node = NodeRecord;
    type Error = BootstrapError;

    fn files(
        &self,
        node: &NodeRecord,
        nodes: &Nodes<NodeRecord>,
    ) -> Result<Vec<ArtifactFile>, BootstrapError> {
        let name = &node.plan.name;
        let peers = self.peers(node, nodes);
        let overrides = self.set_values(node)?;
        let files = self.app.artifacts(&node.plan, &peers);
        let mut files = files.map_err(|source| self.failure(name, source))?;
        for migrated in &node.migrated {
            if let Some(file) = files.iter_mut().find(|it| it.path == migrated.path) {
                file.content.clone_from(&migrated.content);
            }
        }
        if !overrides.is_empty() {
            self.patch(name, &mut files, &overrides)
                .map_err(|source| BootstrapError::Patch {
                    node: name.clone(),
                    source,
                })?;
        }
        Ok(files)
    }
}
