//! The application for Bitcoin-family nodes.
//!
//! An application file defines how a node runs. This module adds the JSON-RPC client.

use std::{path::Path, sync::Arc};

use thiserror::Error;
use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::{
    Application, ArtifactFile, DynError, FileMode, NodePlan, PeerPlan, PortAccess, Probe,
    SelfDescription, delegate_application,
};
use trellis_chain::{
    ChainSource, SourceErrorKind,
    http::{HttpAuth, HttpConfig, HttpConfigError},
};
use trellis_domain::{Credential, NetworkIdentity, NoEndpoint, NodeHandle, Secret};
use trellis_macros::async_trait;

use crate::bitcoin::rpc::{BitcoinSource, FINALITY_DEPTH, code};

/// The endpoint of clients.
const RPC: &str = "http";
/// The endpoint of peers.
const P2P: &str = "p2p";
/// The user of the harness.
pub const USER: &str = "trellis";

/// A node without a usable RPC endpoint.
#[derive(Debug, Error)]
#[error(transparent)]
pub enum BitcoinError {
    /// The node has no such endpoint.
    NoEndpoint(#[from] NoEndpoint),
    /// The endpoint is invalid.
    Endpoint(#[from] HttpConfigError),
}

/// A Bitcoin-family application on regtest. All its nodes have the same password.
#[derive(Clone)]
pub struct BitcoinApp {
    file: FileApp,
    password: Secret,
    finality_depth: u64,
    initial_peers: Vec<String>,
}

impl BitcoinApp {
    /// The application of a file like `litecoin.toml`, with the password of [`USER`].
    pub fn new(file: FileApp, password: Secret) -> Self {
        Self {
            file: file
                .with_value("user", USER)
                .with_value("password", password.expose()),
            password,
            finality_depth: FINALITY_DEPTH,
            initial_peers: Vec::new(),
        }
    }

    /// Litecoin Core.
    pub fn litecoin(password: Secret) -> Self {
        let file = AppFile::parse(Path::new("litecoin.toml"), super::LITECOIN);
        Self::new(
            FileApp::new(file.expect("the file comes with this crate")),
            password,
        )
    }

    /// Treats blocks at this depth below the tip as final. Nodes themselves have no finality.
    #[must_use]
    pub fn with_finality_depth(self, finality_depth: u64) -> Self {
        Self {
            finality_depth,
            ..self
        }
    }

    /// Also connects all nodes to these addresses (`host:port`) outside the cluster.
    #[must_use]
    pub fn with_initial_peers(self, peers: impl IntoIterator<Item = String>) -> Self {
        Self {
            initial_peers: peers.into_iter().collect(),
            ..self
        }
    }

    /// Whether `node` keeps the chain, unlike a signer or a relayer.
    pub(super) fn serves(&self, node: &NodeHandle) -> bool {
        !self.file.file().is_beside_chain(node.kind.as_ref())
    }

    /// A chain source for `node`, with its own credential if it has one.
    ///
    /// # Errors
    /// A node without an RPC endpoint.
    pub fn source(&self, node: &NodeHandle) -> Result<BitcoinSource, BitcoinError> {
        let endpoint = node.required_endpoint(RPC)?;
        let (user, password) = match &node.credential {
            Some(Credential::Basic { user, password }) => (user.as_str(), password),
            _ => (USER, &self.password),
        };
        let auth = HttpAuth::Basic {
            user: user.to_owned(),
            password: password.expose().to_owned(),
        };
        let config = HttpConfig::new(node.name().as_str(), endpoint.url().clone(), auth);
        Ok(BitcoinSource::new(config)?.with_finality_depth(self.finality_depth))
    }

    /// The address of `node` for peers, as `host:port`.
    ///
    /// # Errors
    /// A node without a p2p endpoint.
    pub fn peer_address(&self, node: &NodeHandle) -> Result<String, NoEndpoint> {
        Ok(node.required_endpoint(P2P)?.peer_address().to_string())
    }
}

#[async_trait]
impl Application for BitcoinApp {
    delegate_application!(file: name, capabilities, ports, command, config_artifact, log_alarms, provisioning);

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        let others = peers.iter().filter(|peer| peer.name != node.name);
        // A borrowed node may have no known p2p endpoint.
        let others = others.filter_map(|peer| Some(peer.address(P2P)?.to_string()));
        let addresses: Vec<String> = others.chain(self.initial_peers.clone()).collect();
        let files = self
            .file
            .clone()
            .with_value("peers", addresses)
            .artifacts(node, peers)?;
        // They contain the password.
        Ok(files
            .into_iter()
            .map(|file| file.with_mode(FileMode::PRIVATE))
            .collect())
    }

    fn for_cluster(&self, logs: &Path, access: PortAccess) -> Option<Arc<dyn Application>> {
        let file = self.file.in_cluster(logs, access);
        Some(Arc::new(Self {
            file,
            ..self.clone()
        }))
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
        let request = self.source(node)?.rpc().blockchain_info().await;
        match request {
            Ok(_) => Ok(Probe::Ready),
            Err(error) => match &error.kind {
                SourceErrorKind::Node { code, message } if *code == code::WARMING_UP => {
                    Ok(Probe::NotYet(message.clone()))
                }
                _ => Err(error.into()),
            },
        }
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        if !self.serves(node) {
            return self.file.identify(node).await;
        }
        let identity = self.source(node)?.identity().await?;
        // All regtest chains have the same name; only the genesis block differs.
        let genesis = identity.genesis.map(|genesis| genesis.to_string());
        Ok(SelfDescription {
            // Nodes have no peer id.
            peer_id: None,
            network: NetworkIdentity {
                network: genesis.clone(),
                genesis,
                protocol: identity.protocol,
                api: Some("bitcoin-rpc".to_owned()),
                auth: Some("basic".to_owned()),
            },
        })
    }
}
