//! The application for Logos nodes, and for nodes with the same interface.
//!
//! Releases differ in their program and configuration, so an application file describes them; see `docs/src/how-to/logos.md`.
//! This module adds the client, and the values that depend on the scenario.

mod cluster;
mod deployment;
mod files;
mod peers;
mod releases;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
    time::SystemTime,
};

use parking_lot::Mutex;
use thiserror::Error;
use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::{
    Application, ArtifactFile, ClusterHooks, DynError, NodePlan, PatchError, PeerPlan, PortAccess,
    Probe, SelfDescription, delegate_application,
};
use trellis_chain::{
    ChainSource,
    http::{HttpAuth, HttpConfig, HttpConfigError},
};
use trellis_domain::{
    Capability, CapabilitySet, Credential, Endpoint, ExternalNode, KindName, NetworkIdentity,
    NoEndpoint, NodeHandle, NodeName, PeerId,
};
use trellis_macros::async_trait;

pub(super) use self::peers::Ibd;
use super::{
    costs::CostSchedule,
    generated::Generated,
    pace,
    release::{self, CONFIG, DEPLOYMENT, Release},
};
use crate::logos::rpc::LogosSource;

/// The port for clients.
const HTTP: &str = "http";
/// The port for peers.
const P2P: &str = "p2p";

/// An unusable deployment file, or a node without a usable endpoint.
#[derive(Debug, Error)]
pub enum LogosError {
    /// The deployment file is missing, or depends on the node.
    #[error("cannot render {DEPLOYMENT}")]
    Deployment(#[source] DynError),
    /// An override does not fit the deployment file.
    #[error(transparent)]
    Override(#[from] PatchError),
    /// The node has no such endpoint.
    #[error(transparent)]
    NoEndpoint(#[from] NoEndpoint),
    /// The endpoint of the node is invalid.
    #[error(transparent)]
    Endpoint(#[from] HttpConfigError),
}

/// Logos nodes that an application file describes. Cheap to clone.
#[derive(Clone)]
pub struct LogosApp {
    file: FileApp,
    initial_peers: Vec<String>,
    ibd: Ibd,
    existing_deployment: Option<String>,
    /// The deployment files of that chain for the kinds that have their own.
    existing_of_kinds: BTreeMap<String, String>,
    deployment_overrides: BTreeMap<String, String>,
    /// What values replace in the deployment file of a release, by path.
    release_values: BTreeMap<String, String>,
    /// That at the top of the file, and that of each kind which runs differently.
    releases: Arc<BTreeMap<Option<KindName>, Release>>,
    /// The release whose files this value makes.
    kind: Option<KindName>,
    /// The costs in each release, if the templates ask for keys.
    costs: BTreeMap<Option<KindName>, Arc<CostSchedule>>,
    /// A name for the locked note of a declaration, while the program is asked whether it accepts that.
    tried_note_field: Option<&'static str>,
    serves_time: bool,
    layout: Arc<Mutex<cluster::Layout>>,
    /// Set if the templates ask for keys.
    pub(super) generated: Option<Arc<Generated>>,
}

impl LogosApp {
    /// The application of `file`. Its chain begins now.
    pub fn new(file: AppFile) -> Self {
        Self::of(FileApp::new(file))
    }

    pub(crate) fn of(file: FileApp) -> Self {
        let time_server = file.file().value(cluster::TIME_SERVER);
        let app = Self {
            serves_time: time_server.is_some_and(|it| it == ""),
            layout: Arc::default(),
            releases: Arc::new(releases::of(file.file())),
            file,
            initial_peers: Vec::new(),
            ibd: Ibd::OfLateNodes,
            existing_deployment: None,
            deployment_overrides: BTreeMap::new(),
            release_values: BTreeMap::new(),
            existing_of_kinds: BTreeMap::new(),
            kind: None,
            costs: BTreeMap::new(),
            tried_note_field: None,
            generated: None,
        };
        app.with_genesis_time(SystemTime::now())
    }

    pub(super) fn file_app(&self) -> &FileApp {
        &self.file
    }

    /// Sets the start of the chain.
    #[must_use]
    pub fn with_genesis_time(mut self, time: SystemTime) -> Self {
        let since_1970 = time
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        self.file = self
            .file
            .with_value("genesis_time_unix_ms", since_1970.as_millis());
        self.with_value("genesis_time", humantime::format_rfc3339_seconds(time))
    }

    /// Replaces `values.NAME` of the file by a text.
    #[must_use]
    pub fn with_value(mut self, name: &str, value: impl ToString) -> Self {
        let value = value.to_string();
        self.serves_time &= name != cluster::TIME_SERVER;
        self.release_values.extend(release::change_by(name, &value));
        self.file = self.file.with_value(name, value);
        self
    }

    /// Also connects all nodes to these addresses outside the cluster.
    #[must_use]
    pub fn with_initial_peers(self, initial_peers: Vec<String>) -> Self {
        Self {
            initial_peers,
            ..self
        }
    }

    /// Makes all nodes download the chain first, from these peers, or from all if the set is empty.
    #[must_use]
    pub fn with_ibd_peers(self, peers: BTreeSet<NodeName>) -> Self {
        self.with_ibd(Ibd::From(peers))
    }

    pub(super) fn with_ibd(self, ibd: Ibd) -> Self {
        Self { ibd, ..self }
    }

    /// Uses this text as the deployment file, to join an existing chain.
    #[must_use]
    pub fn with_deployment(self, text: String) -> Self {
        Self {
            existing_deployment: Some(text),
            ..self
        }
    }

    /// Changes values at dotted paths of the deployment file.
    #[must_use]
    pub fn with_deployment_overrides(self, overrides: BTreeMap<String, String>) -> Self {
        Self {
            deployment_overrides: overrides,
            ..self
        }
    }

    /// The application file.
    pub fn file(&self) -> &AppFile {
        self.file.file()
    }

    /// Whether `node` keeps the chain, unlike a signer or a relayer.
    pub(super) fn serves(&self, node: &NodeHandle) -> bool {
        !self.file.file().is_beside_chain(node.kind.as_ref())
    }

    /// A chain source for `node`, with its credential.
    ///
    /// # Errors
    /// A node without an HTTP endpoint.
    pub fn source(&self, node: &NodeHandle) -> Result<LogosSource, LogosError> {
        let endpoint = node.required_endpoint(HTTP)?;
        self.source_at(config(node.name(), endpoint, node.credential.as_ref()))
    }

    /// A chain source for a node outside the inventory, such as a public peer.
    ///
    /// # Errors
    /// A node without endpoints.
    pub fn public_source(&self, node: &ExternalNode) -> Result<LogosSource, LogosError> {
        let missing = || NoEndpoint::new(&node.name, HTTP);
        let endpoint = node.endpoints.first().ok_or_else(missing)?;
        self.source_at(config(&node.name, endpoint, node.credential.as_ref()))
    }

    pub(super) fn source_at(&self, config: HttpConfig) -> Result<LogosSource, LogosError> {
        let stated = pace::block_time_of_peers(self.file());
        Ok(LogosSource::new(config)?.with_block_time(stated))
    }
}

#[async_trait]
impl Application for LogosApp {
    delegate_application!(file: name, ports, command, log_alarms, provisioning);

    fn capabilities(&self) -> CapabilitySet {
        let takes_overrides = self.config_artifact().is_some();
        let all = Capability::ALL.into_iter();
        all.filter(|capability| *capability != Capability::ConfigPatch || takes_overrides)
            .collect()
    }

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        self.for_node(&node.name).files_of(node, peers)
    }

    fn config_artifact(&self) -> Option<&str> {
        self.file().has_file(CONFIG).then_some(CONFIG)
    }

    fn for_cluster(&self, logs: &Path, access: PortAccess) -> Option<Arc<dyn Application>> {
        let file = self.file.in_cluster(logs, access);
        Some(Arc::new(Self {
            file,
            layout: Arc::default(),
            ..self.clone()
        }))
    }

    fn hooks(&self) -> Option<&dyn ClusterHooks> {
        Some(self)
    }

    fn with_dependencies(&self, nodes: &[(String, NodeHandle)]) -> Option<Arc<dyn Application>> {
        let file = self.file.with_needs(nodes.iter().cloned());
        Some(Arc::new(Self {
            file,
            ..self.clone()
        }))
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        if !self.serves(node) {
            return self.file.probe(node).await;
        }
        self.source(node)?.info().await?;
        // The file may not fit a borrowed node, which can be of another release.
        if node.is_managed() {
            self.file.probe(node).await
        } else {
            Ok(Probe::Ready)
        }
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        if !self.serves(node) {
            return self.file.identify(node).await;
        }
        let identity = self.source(node)?.identity().await?;
        Ok(SelfDescription {
            // The oldest releases do not report it.
            peer_id: identity.peer_id.map(PeerId::new),
            network: NetworkIdentity {
                network: identity.chain_id,
                genesis: identity.genesis.map(|genesis| genesis.to_string()),
                api: Some("logos-http".to_owned()),
                ..NetworkIdentity::default()
            },
        })
    }
}

fn config(name: &NodeName, endpoint: &Endpoint, credential: Option<&Credential>) -> HttpConfig {
    let auth = HttpAuth::of(credential);
    HttpConfig::new(name.as_str(), endpoint.url().clone(), auth)
}

#[cfg(test)]
mod tests;
