//! Mining: phrases that mine blocks, on chains whose nodes do so on request.

use cucumber::when;
use trellis_domain::Operation;
use trellis_sessions::chain::funding_wallet;

use crate::{NodeRef, StepError, StepResult, TrellisWorld, effects};

effects! {
    "I mine {int} blocks on {node}" => |step| step.does(Operation::Submit, 1),
    "I mine {int} blocks on {node} for wallet {string}" => |step| {
        Ok([step.does(Operation::Submit, 1)?, step.wallets(&[2])?].concat())
    },
}

/// Makes the node mine this many blocks on top of its head, one after the other. Its funding wallet gets the reward. Only for chains whose nodes make blocks on request.
#[when(expr = "I mine {int} blocks on {node}")]
async fn mine(world: &mut TrellisWorld, blocks: u32, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    let wallet = funding_wallet(&name).name;
    mine_for(world, blocks, node, wallet).await
}

/// As `I mine {int} blocks on {node}`, but this wallet gets the reward. A chain may need more blocks before a reward can be spent.
#[when(expr = "I mine {int} blocks on {node} for wallet {string}")]
async fn mine_for(
    world: &mut TrellisWorld,
    blocks: u32,
    node: NodeRef,
    wallet: String,
) -> StepResult {
    let name = world.resolve(&node).await?;
    let chain = world.chain()?;
    let miner = chain.cluster().node(&name)?;
    if !miner.state.is_running() {
        return Err(StepError::new(format!("{name} is {}", miner.state)));
    }
    let wallet = super::wallets::wallet(world, &wallet).await?;
    let mined = chain.deployment().mine(&miner, blocks, &wallet.owner);
    world.interruptible(mined).await?
}
