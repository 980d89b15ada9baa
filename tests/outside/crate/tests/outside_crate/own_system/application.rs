//! How a node of the store is configured, started, probed and identified.

use std::path::PathBuf;

use serde_json::{Value, json};
use trellis::{
    AppName, Application, ArtifactFile, Capability, CapabilitySet, DynError, NetworkIdentity,
    NodeCommand, NodeHandle, NodePlan, PeerId, PeerPlan, PortSpec, Probe, SelfDescription,
    async_trait, kv::KvError,
};

use super::client::{HTTP, State, get};

const CONFIG: &str = "node.yaml";

pub(super) struct Store {
    name: AppName,
    program: PathBuf,
}

impl Store {
    /// `program` contains Trellis, and so can run as a node.
    pub(super) fn new(program: impl Into<PathBuf>) -> Self {
        Self {
            name: "store".parse().unwrap(),
            program: program.into(),
        }
    }
}

#[async_trait]
impl Application for Store {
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
            env: [("TRELLIS_RUN_AS".to_owned(), "openraft-kv".to_owned())].into(),
        }
    }

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        // Founding nodes know each other. A node that joins later waits until it is added.
        let own = node.as_peer();
        let others = peers.iter().filter(|peer| peer.name != node.name);
        let founders = others
            .chain([&own])
            .filter(|peer| node.founding && peer.founding);
        let member = |peer: &PeerPlan| {
            let address = peer.address(HTTP)?.to_string();
            Some(json!({"id": peer.index?, "name": peer.name, "address": address}))
        };
        let voters: Vec<Value> = founders.filter_map(member).collect();
        // JSON is also YAML.
        let config = json!({
            "node_id": node.index,
            "name": node.name,
            "cluster": node.network,
            "listen": node.port(HTTP)?.listen,
            "data_dir": node.data_dir,
            "initial_voters": voters,
        });
        Ok(vec![ArtifactFile::new(CONFIG, config.to_string())])
    }

    fn config_artifact(&self) -> Option<&str> {
        Some(CONFIG)
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        match get::<State>(node, "/health").await {
            Ok(_) => Ok(Probe::Ready),
            Err(error @ KvError::Unreachable(_)) => Err(error.into()),
            Err(refusal) => Ok(Probe::NotYet(refusal.to_string())),
        }
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        let state: State = get(node, "/health").await?;
        Ok(SelfDescription {
            peer_id: Some(PeerId::new(format!("{}/{}", self.name, state.name))),
            network: NetworkIdentity {
                network: Some(state.cluster),
                ..NetworkIdentity::default()
            },
        })
    }
}
