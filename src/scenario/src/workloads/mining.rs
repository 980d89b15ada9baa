//! Mining in the background, for chains whose nodes make blocks only on request.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use trellis_domain::{NodeName, NodeState, VerdictKind};

use crate::{StepResult, chain::ChainSession, latency::ANSWER_WITHIN};

const BLOCK_EVERY: Duration = Duration::from_millis(500);

/// Mines two blocks a second on `node`, whenever it runs, until the cluster is released. A running node that refuses for 10 seconds fails the scenario.
///
/// # Errors
/// An unknown node, or one that does not give the owner of its rewards.
pub async fn keep_mining(chain: &ChainSession, node: &NodeName) -> StepResult {
    let (cluster, deployment) = (chain.cluster(), Arc::clone(chain.deployment()));
    let owner = chain.miner(node).await?;
    let name = cluster.node(node)?.name().clone();
    let journal = cluster.journal().clone();
    let inventory = cluster.inventory().clone();
    cluster.tasks().spawn("miner", async move {
        let mut failing_since = None;
        // The address of a node may change when it restarts.
        while let Ok(node) = inventory.node(&name) {
            if node.state == NodeState::Running
                && let Err(error) = deployment.mine(&node, 1, &owner).await
            {
                if failing_since.get_or_insert_with(Instant::now).elapsed() >= ANSWER_WITHIN {
                    let text = format!("cannot keep mining on {name}: {error}");
                    return journal.failed(VerdictKind::Inconclusive, text);
                }
            } else {
                failing_since = None;
            }
            sleep(BLOCK_EVERY).await;
        }
    });
    Ok(())
}
