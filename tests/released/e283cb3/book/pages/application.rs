//! "Bring your own application": an `Application`, with the names of the facade.

use std::{
    collections::BTreeMap, net::SocketAddr, path::PathBuf, process::ExitCode, time::Duration,
};

use async_trait::async_trait;
use openraft_kv::{ClientError, KvClient, KvError, Member, OpenRaftKv};
use trellis::{
    AppName, Application, ArtifactFile, Capability, CapabilitySet, DynError, NetworkIdentity,
    NodeCommand, NodeHandle, NodePlan, PeerId, PeerPlan, PortSpec, Probe, SelfDescription,
    observation::{ObservedSource, poll_sources},
};

const HTTP: &str = "http";
const CONFIG: &str = "node.yaml";
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
const CONCURRENT_MAX: usize = 64;

#[derive(serde::Serialize)]
struct NodeConfig {
    node_id: u64,
    name: String,
    cluster: String,
    listen: SocketAddr,
    data_dir: PathBuf,
    initial_voters: Vec<Member>,
}

pub struct Own {
    pub name: AppName,
    pub program: PathBuf,
}

impl Own {
    fn client(&self, node: &NodeHandle) -> Result<KvClient, KvError> {
        OpenRaftKv::new(&self.program).client(node)
    }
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
        vec![PortSpec::tcp(HTTP, "http")]
    }

    fn command(&self, node: &NodePlan) -> NodeCommand {
        let config = node.config_dir.join(CONFIG);
        NodeCommand {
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
        let founders = peers.iter().filter(|peer| node.founding && peer.founding);
        let member = |peer: &PeerPlan| {
            Some(Member {
                id: peer.index?,
                name: peer.name.to_string(),
                address: peer.address(HTTP)?.to_string(),
            })
        };
        let initial_voters = founders.filter_map(member).collect();
        let config = NodeConfig {
            node_id: node.index,
            name: node.name.to_string(),
            cluster: node.network.clone(),
            listen: node.port(HTTP)?.listen,
            data_dir: node.data_dir.clone(),
            initial_voters,
        };
        let mut files = vec![ArtifactFile::new(CONFIG, serde_saphyr::to_string(&config)?)];
        Ok(files)
    }

    fn config_artifact(&self) -> Option<&str> {
        Some(CONFIG)
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        match self.client(node)?.health().await {
            Ok(_) => Ok(Probe::Ready),
            Err(ClientError::Refused { message, .. }) => Ok(Probe::NotYet(message)),
            Err(error) => Err(error.into()),
        }
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        let state = self.client(node)?.health().await?;
        Ok(SelfDescription {
            // A Raft id is unique only within its cluster.
            peer_id: Some(PeerId::new(format!("{}/{}", state.cluster, state.node_id))),
            network: NetworkIdentity {
                network: Some(state.cluster),
                protocol: Some("openraft-0.9".to_owned()),
                auth: Some(state.auth),
                ..NetworkIdentity::default()
            },
        })
    }
}

async fn poll(nodes: &[ObservedSource<KvClient>]) {
    let request = async |client: KvClient| client.state().await;
    let answers = poll_sources(nodes, CONCURRENT_MAX, ANSWER_WITHIN, request).await;
}

fn main() -> ExitCode {
    openraft_kv::node::main()
}
