//! "Integrate an application with cfgsync": the client. It is only compiled.

use std::time::Duration;

use cfgsync_core::NodeRegistration;
use cfgsync_runtime::{ArtifactOutputMap, CfgsyncClient};

async fn fetch() -> Result<(), Box<dyn std::error::Error>> {
    let node = NodeRegistration::new("node-1", "10.0.0.2".parse()?);
    let client = CfgsyncClient::new("http://10.0.0.1:4400".parse()?);
    let files = client
        .fetch_node_config(&node, Duration::from_secs(60))
        .await?;
    ArtifactOutputMap::default()
        .under("/etc/node")
        .route("genesis.json", "/var/lib/node/genesis.json")
        .write(&files)?;
    Ok(())
}
