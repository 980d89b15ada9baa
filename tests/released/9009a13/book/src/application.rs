//! "Add an application": the application, with the code that the page leaves out.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use async_trait::async_trait;
use openraft_kv::Member;
use serde::Serialize;
use thiserror::Error;
use trellis::{
    Address, AppName, Application, ArtifactFile, Capability, CapabilitySet, DynError,
    NetworkIdentity, NodeCommand, NodeHandle, NodeName, NodePlan, PeerId, PeerPlan, PortSpec,
    Probe, SelfDescription, Transport,
};
use trellis_bootstrap::FileMode;
use trellis_domain::{EndpointName, Secret};

use crate::port::KvError;

const HTTP: &str = "http";
const CONFIG: &str = "node.yaml";
const TOKEN: &str = "token";

pub struct Own {
    pub name: AppName,
    pub program: PathBuf,
    pub token: Option<Secret>,
}

#[async_trait]
impl Application for Own {
    fn name(&self) -> &AppName {
        &self.name
    }

    fn capabilities(&self) -> CapabilitySet {
        Capability::ALL.into_iter().collect()
    }

    fn ports(&self) -> Vec<PortSpec> {
        vec![PortSpec {
            endpoint: http_endpoint(),
            scheme: "http",
            transport: Transport::Tcp,
            // Edit: this field.
            container_port: None,
        }]
    }

    fn command(&self, node: &NodePlan) -> NodeCommand {
        let config = node.config_dir.join(CONFIG);
        NodeCommand {
            // Edit: `Some` and `image`.
            program: Some(self.program.clone()),
            image: None,
            args: vec!["--config".to_owned(), config.display().to_string()],
            env: BTreeMap::new(),
        }
    }

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        let mut config = config_of(node, peers)?;
        config.token_file = self.token.as_ref().map(|_| TOKEN.into());
        let text = serde_saphyr::to_string(&config).map_err(|error| OpenRaftKvError::Config {
            node: node.name.clone(),
            source: error.into(),
        })?;
        let token = self
            .token
            .as_ref()
            .map(|token| ArtifactFile::new(TOKEN, token.expose()).with_mode(FileMode::PRIVATE));
        Ok([ArtifactFile::new(CONFIG, text)]
            .into_iter()
            .chain(token)
            .collect())
    }

    fn config_artifact(&self) -> Option<&str> {
        Some(CONFIG)
    }

    /// Ready is a node that serves, not a cluster that has a leader: the observer tells that.
    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        match self.client(node)?.health().await {
            Ok(_) => Ok(Probe::Ready),
            Err(KvError::Node { message, .. }) => Ok(Probe::NotYet(message)),
            Err(error) => Err(error.into()),
        }
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        let health = self.client(node)?.health().await?;
        Ok(SelfDescription {
            // A Raft id says nothing outside its cluster.
            peer_id: Some(PeerId::new(format!(
                "{}/{}",
                health.cluster, health.node_id
            ))),
            network: NetworkIdentity {
                network: Some(health.cluster),
                protocol: Some("openraft-0.9".to_owned()),
                api: Some("openraft-kv-1".to_owned()),
                auth: Some(health.auth.to_string()),
                ..NetworkIdentity::default()
            },
        })
    }
}

fn config_of(node: &NodePlan, peers: &[PeerPlan]) -> Result<NodeConfig, DynError> {
    let no_endpoint = || "the node has no HTTP port";
    let address = node.address(HTTP).ok_or_else(no_endpoint)?;
    let mut config = NodeConfig::new(
        node.index,
        node.name.to_string(),
        &node.network,
        listen_address(address),
        &node.data_dir,
    );
    config.advertise = Some(address.to_string());

    // Edit: `addresses` was a field.
    assert_eq!(node.addresses()[&http_endpoint()], *address);
    let others = peers.iter().filter(|peer| peer.name != node.name);
    for peer in others.cloned().chain([node.as_peer()]) {
        config.initial_voters.push(Member {
            id: peer.index.ok_or("a peer is borrowed")?,
            name: peer.name.to_string(),
            address: peer.address(HTTP).ok_or_else(no_endpoint)?.to_string(),
        });
    }
    config.initial_voters.sort();
    Ok(config)
}

#[derive(Debug, Error)]
enum OpenRaftKvError {
    #[error("cannot configure {node}")]
    Config { node: NodeName, source: DynError },
}

#[derive(Serialize)]
struct NodeConfig {
    node_id: u64,
    name: String,
    cluster: String,
    listen: SocketAddr,
    data_dir: PathBuf,
    initial_voters: Vec<Member>,
    token_file: Option<PathBuf>,
    #[serde(skip)]
    advertise: Option<String>,
}

impl NodeConfig {
    fn new(node_id: u64, name: String, cluster: &str, listen: SocketAddr, data: &Path) -> Self {
        Self {
            node_id,
            name,
            cluster: cluster.to_owned(),
            listen,
            data_dir: data.to_owned(),
            initial_voters: Vec::new(),
            token_file: None,
            advertise: None,
        }
    }
}

fn http_endpoint() -> EndpointName {
    HTTP.parse().unwrap()
}

fn listen_address(address: &Address) -> SocketAddr {
    address.to_string().parse().unwrap()
}

struct Client(openraft_kv::KvClient);

impl Client {
    async fn health(&self) -> Result<openraft_kv::NodeState, KvError> {
        Ok(self.0.health().await?)
    }
}

impl Own {
    fn client(&self, node: &NodeHandle) -> Result<Client, DynError> {
        let app = openraft_kv::OpenRaftKv::new(&self.program);
        Ok(Client(app.client(node)?))
    }
}
