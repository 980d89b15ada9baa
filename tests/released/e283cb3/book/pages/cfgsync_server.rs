//! "Integrate an application with cfgsync": the server. Its `main` is only compiled.

use std::error::Error;

use cfgsync_core::{ArtifactFile, Deployment, NodeRegistration, Nodes};
use serde::Deserialize;

/// The metadata that each node sends.
#[derive(Deserialize)]
struct Metadata {
    network_port: u16,
    api_port: u16,
}

struct MyDeployment;

impl Deployment for MyDeployment {
    type Node = NodeRegistration;
    type Error = Box<dyn Error + Send + Sync>;

    /// No node gets its files before five have registered.
    fn expected(&self) -> usize {
        5
    }

    fn files(
        &self,
        node: &NodeRegistration,
        nodes: &Nodes<NodeRegistration>,
    ) -> Result<Vec<ArtifactFile>, Self::Error> {
        let mut peers = Vec::new();
        for peer in nodes
            .values()
            .filter(|peer| peer.identifier != node.identifier)
        {
            let Metadata { network_port, .. } = peer.parse_metadata()?;
            peers.push(format!("{}:{network_port}", peer.ip));
        }
        let Metadata { api_port, .. } = node.parse_metadata()?;
        let config = format!("api_port: {api_port}\npeers: [{}]\n", peers.join(", "));
        Ok(vec![ArtifactFile::new("node.yaml", config)])
    }
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let listener = tokio::net::TcpListener::bind("0.0.0.0:4400").await?;
    cfgsync_runtime::serve_cfgsync(listener, MyDeployment, None).await
}

#[test]
fn a_node_gets_the_addresses_of_its_peers() {
    let registry = cfgsync_core::Registry::new(MyDeployment);
    let node = |number: u8| -> NodeRegistration {
        let metadata = serde_json::json!({"network_port": 3000, "api_port": 80});
        let node = serde_json::json!({"identifier": format!("node-{number}"), "ip": format!("127.0.0.{number}"), "metadata": metadata});
        serde_json::from_value(node).unwrap()
    };
    for node in (1..=5).map(node) {
        assert!(registry.missing().is_some());
        registry.register(node.identifier.clone(), node);
    }
    let config =
        "api_port: 80\npeers: [127.0.0.2:3000, 127.0.0.3:3000, 127.0.0.4:3000, 127.0.0.5:3000]\n";
    assert_eq!(
        registry.files(&node(1)).unwrap()[0].content,
        config.as_bytes()
    );
}
