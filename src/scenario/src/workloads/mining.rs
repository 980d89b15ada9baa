//! Mining in the background, for chains whose nodes make blocks only on request.

use std::{sync::Arc, time::Duration};

use trellis_domain::NodeName;

use crate::{
    StepResult,
    chain::{ChainSession, funding_wallet},
};

const BLOCK_EVERY: Duration = Duration::from_millis(500);

/// Mines two blocks a second on `node`, until the cluster is released or the node refuses.
///
/// # Errors
/// An unknown node, or one without a wallet for the rewards.
pub async fn keep_mining(chain: &ChainSession, node: &NodeName) -> StepResult {
    let (cluster, deployment) = (chain.cluster(), Arc::clone(chain.deployment()));
    let owner = chain.open(funding_wallet(node)).await?.owner;
    let node = cluster.node(node)?;
    cluster.tasks().spawn("miner", async move {
        while deployment.mine(&node, 1, &owner).await.is_ok() {
            tokio::time::sleep(BLOCK_EVERY).await;
        }
    });
    Ok(())
}
