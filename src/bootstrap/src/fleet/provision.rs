//! The kinds and the initialisation of managed nodes.

use std::sync::Arc;

use trellis_domain::{KindName, ManagedNode, NodeHandle, NodeInventory, NodeName};

use super::Fleet;
use crate::{
    ArtifactFile, BootstrapError, InitRunner, InitStage, Instance, NodeProfile, PortSpec,
    Provisioning, node_files::NodeRecord,
};

impl Fleet {
    /// Sets the kind of a node that is not placed yet.
    ///
    /// # Errors
    /// A kind that the application does not have.
    pub fn assign_kind(&self, node: &NodeName, kind: &KindName) -> Result<(), BootstrapError> {
        crate::assign_kind(&**self.app(), node, kind)
    }

    /// Checks that a placed node can run as `kind`, and changes nothing.
    ///
    /// # Errors
    /// An unknown kind, one with other ports, or files that cannot be made.
    pub fn check_kind(&self, node: &NodeName, kind: &KindName) -> Result<(), BootstrapError> {
        self.check_configures(node)?;
        let _change = self.changes.lock();
        let (record, before) = (self.record(node)?, self.profile(node));
        self.assign_kind(node, kind)?;
        let ports = self.profile(node).ports;
        let upgraded = self.after_upgrade(&record);
        let files = self.registry.files(&self.node_files, &upgraded);
        if let Some(provisioning) = self.provisioning() {
            let restored = provisioning.set_kind(node, before.kind.as_ref());
            restored.expect("the node had this kind");
            // An application keeps the variables of the files that it made last.
            self.registry.files(&self.node_files, &record)?;
        }
        if ports != before.ports {
            let problem = format!(
                "it keeps its addresses, but has the ports {} and would need {}",
                shown(&before.ports),
                shown(&ports)
            );
            return Err(BootstrapError::kind(node, kind, problem));
        }
        files.map(drop)
    }

    /// Starts a stopped node with the files and the command of `kind`, and with its data and addresses. If that changes its kind, the migration of `kind` runs first.
    ///
    /// A data file that both kinds give the same content is not written again, since the node may have changed it.
    ///
    /// # Errors
    /// The application or the backend failed.
    pub async fn launch_as(
        &self,
        node: &NodeName,
        kind: &KindName,
    ) -> Result<Instance, BootstrapError> {
        let written = self.data_files(node)?;
        if self.profile(node).kind.as_ref() != Some(kind) {
            self.migrate(node, kind).await?;
        }
        self.configure(node).await?;
        self.write_data(node, &written).await?;
        self.launch_configured(node).await
    }

    /// Gives a stopped node another kind, and runs the migration of that kind on the files of the old one.
    async fn migrate(&self, node: &NodeName, kind: &KindName) -> Result<(), BootstrapError> {
        let record = self.record(node)?;
        let old_kind = self.profile(node).kind;
        let old_files = self.registry.files(&self.node_files, &record)?;
        self.assign_kind(node, kind)?;
        let Some(provisioning) = self.provisioning() else {
            return Ok(());
        };
        // The new kind may bring the script that migrates.
        let upgraded = self.after_upgrade(&record);
        let mut files = self.registry.files(&self.node_files, &upgraded)?;
        files.retain(|new| old_files.iter().all(|old| old.path != new.path));
        files.extend(old_files);
        let runner = self.runner(node, "migrate.log");
        let migrated = provisioning.migrate(&record.plan, &files, &runner).await;
        let migrated = migrated.map_err(|source| {
            // Otherwise a second attempt would skip the migration.
            let restored = provisioning.set_kind(node, old_kind.as_ref());
            restored.expect("the node had this kind");
            BootstrapError::Migration {
                node: node.clone(),
                kind: kind.clone(),
                source,
            }
        })?;
        self.update(node, |record| {
            record.spec.overrides = upgraded.spec.overrides;
            record.migrated = migrated;
        });
        Ok(())
    }

    /// `record` without the parts that do not pass on to the kind that its node has just got.
    fn after_upgrade(&self, record: &NodeRecord) -> NodeRecord {
        let node = &record.plan.name;
        let config = self.node_files.config_of(node);
        let mut record = record.clone();
        record.migrated.clear();
        // The migration reads a file with the overrides. Applying them again would hide that it has lost one.
        if config.is_some_and(|it| self.profile(node).migrated_files.contains(&it)) {
            let of_file = self.node_files.set_values(&record).unwrap_or_default();
            let overrides = &mut record.spec.overrides;
            overrides.retain(|path, _| !of_file.contains_key(path));
        }
        record
    }

    /// Runs commands in the place of `node`. The output of a failed one is kept in the file `log`.
    fn runner<'a>(&'a self, node: &'a NodeName, log: &str) -> InitRunner<'a> {
        InitRunner {
            control: &*self.control,
            node,
            within: self.init_within,
            uses_images: self.uses_images,
            log: crate::log_file(&self.logs, node).with_file_name(log),
        }
    }

    pub(crate) fn provisioning(&self) -> Option<&Arc<dyn Provisioning>> {
        let provisioning = self.node_files.provisioning.as_ref();
        provisioning.filter(|_| self.configures)
    }

    pub(crate) fn profile(&self, node: &NodeName) -> NodeProfile {
        let profile = self.provisioning().map(|it| it.profile(node));
        // An application that wraps a file may have ports of its own.
        match profile {
            Some(profile) if profile.kind.is_some() => profile,
            profile => NodeProfile {
                ports: self.app().ports(),
                ..profile.unwrap_or_default()
            },
        }
    }

    /// `nodes`, each with the nodes that it starts after among its peers.
    pub(crate) fn with_start_order(&self, nodes: &[ManagedNode]) -> Vec<ManagedNode> {
        let profiles: Vec<NodeProfile> = nodes.iter().map(|it| self.profile(&it.name)).collect();
        let ordered = nodes.iter().zip(&profiles).map(|(node, profile)| {
            let mut node = node.clone();
            for kind in &profile.after {
                let earlier = nodes.iter().zip(&profiles);
                let earlier = earlier.filter(|(_, other)| other.kind.as_ref() == Some(kind));
                let peers = node.connected_to.get_or_insert_default();
                peers.extend(earlier.map(|(other, _)| other.name.clone()));
            }
            node
        });
        ordered.collect()
    }

    /// Runs the initialisation commands of `stage` for a placed node.
    pub(crate) async fn initialize(
        &self,
        node: &NodeName,
        stage: InitStage,
    ) -> Result<(), BootstrapError> {
        let provisioning = self.provisioning();
        let Some(provisioning) = provisioning.filter(|it| it.initializes(node, stage)) else {
            return Ok(());
        };
        if stage == InitStage::BeforeStart {
            // Its commands fetch nothing.
            self.control.configure(node, &self.files_of(node)?).await?;
        }
        let record = self.record(node)?;
        self.node_files.set_values(&record)?;
        let peers = self.node_files.peers(&record, &self.registry.nodes());
        let runner = self.runner(node, "init.log");
        let done = provisioning.initialize(stage, &record.plan, &peers, &runner);
        done.await.map_err(|source| BootstrapError::Init {
            node: node.clone(),
            source,
        })
    }

    /// Runs the setup for the new or upgraded `nodes` of `cluster`, unless that has borrowed nodes, which are not ours to change.
    ///
    /// # Errors
    /// A request that failed.
    pub async fn set_up(
        &self,
        nodes: &[NodeHandle],
        cluster: &NodeInventory,
    ) -> Result<(), BootstrapError> {
        let is_ours = cluster.nodes().all(NodeHandle::is_managed);
        let Some(provisioning) = self.provisioning().filter(|_| is_ours) else {
            return Ok(());
        };
        let done = provisioning.set_up(nodes, self.init_within).await;
        done.map_err(|source| BootstrapError::Setup { source })
    }

    /// Writes the data files of a configured node, except those that are `written` already.
    ///
    /// # Errors
    /// The application or the backend failed.
    pub async fn write_data(
        &self,
        node: &NodeName,
        written: &[ArtifactFile],
    ) -> Result<(), BootstrapError> {
        let mut files = self.data_files(node)?;
        files.retain(|file| !written.contains(file));
        if !files.is_empty() {
            self.control.write_data(node, &files).await?;
        }
        Ok(())
    }

    pub(super) fn data_files(&self, node: &NodeName) -> Result<Vec<ArtifactFile>, BootstrapError> {
        let Some(provisioning) = self.provisioning() else {
            return Ok(Vec::new());
        };
        let files = provisioning.data_files(&self.record(node)?.plan);
        files.map_err(|source| self.node_files.failure(node, source))
    }
}

fn shown(ports: &[PortSpec]) -> String {
    let port = |port: &PortSpec| {
        let number = port.container_port.unwrap_or_default();
        format!("{} ({number}/{})", port.endpoint, port.scheme)
    };
    ports.iter().map(port).collect::<Vec<_>>().join(", ")
}
