//! Mining: These steps are only for chains whose nodes make blocks on request.

use std::time::Duration;

use trellis_chain::{ChainView, NO_BLOCK, NodeView};
use trellis_domain::Operation;
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{Does, UsesWallet},
        NodeRef, Topic,
    },
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_sessions::{Needs, StepError, StepResult, chain::ChainFeature, until_admitted};

/// How long a node may take to show the blocks that it has agreed to mine.
const SHOWN_WITHIN: Duration = Duration::from_secs(10);

const PHRASE: Declaration = Topic::Chains.phrase();

/// Makes the node mine this many blocks on top of its head, one after the other.
/// The step fails unless the node shows the blocks within 10 seconds.
/// If the chain has wallets, the node's funding wallet gets the reward.
///
/// ```gherkin
/// Given a cluster of 3 nodes
/// When I mine 5 blocks on NODE_1
/// ```
#[phrase(needs_chain(&[ChainFeature::Mining]), effect = Does(Operation::Submit, node))]
#[when(expr = "I mine {int} blocks on {node}")]
async fn mine(world: &mut TrellisWorld, blocks: u32, node: NodeRef) -> StepResult {
    mine_on(world, blocks, &node, None).await
}

/// Makes the node mine this many blocks, and gives the reward to this wallet.
/// A chain may need further blocks before the reward can be spent.
///
/// ```gherkin
/// Given I start nodes with wallet resources:
///   | node_name | account_index | wallet_name | connected_to |
///   | NODE_1    | 1             | ALICE       |              |
///   | NODE_2    | 2             | BOB         | NODE_1       |
/// When I mine 101 blocks on NODE_1 for wallet "ALICE"
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets, ChainFeature::Mining]),
    effect = Does(Operation::Submit, node),
    effect = UsesWallet(wallet)
)]
#[when(expr = "I mine {int} blocks on {node} for wallet {string}")]
async fn mine_for(
    world: &mut TrellisWorld,
    blocks: u32,
    node: NodeRef,
    wallet: String,
) -> StepResult {
    mine_on(world, blocks, &node, Some(&wallet)).await
}

async fn mine_on(
    world: &TrellisWorld,
    blocks: u32,
    node: &NodeRef,
    wallet: Option<&str>,
) -> StepResult {
    let name = world.resolve(node).await?;
    let chain = world.chain()?;
    let miner = chain.cluster().node(&name)?;
    if !miner.state.is_running() {
        return Err(StepError::mistake(format!("{name} is {}", miner.state)));
    }
    let owner = match wallet {
        Some(wallet) => super::wallets::wallet(world, wallet).await?.owner,
        None => world.interruptible(chain.miner(&name)).await??,
    };
    let source = chain.source(&miner)?;
    let mined = async {
        let before = until_admitted(|| source.head()).await?;
        let mined = chain.deployment().mine_with_answer(&miner, blocks, &owner);
        let answer = mined.await?;
        let mut wanted = before.height.saturating_add(blocks.into());
        // The first of these blocks may be block 0.
        let identity = || until_admitted(|| source.identity());
        if before.tip == NO_BLOCK && identity().await?.genesis.is_some() {
            wanted = wanted.saturating_sub(1);
        }
        let after = until_admitted(|| source.head()).await?;
        StepResult::Ok((wanted, answer, after.height >= wanted))
    };
    let (wanted, answer, is_there) = world.interruptible(mined).await??;
    if is_there {
        // The next step may replace these blocks, which shows only if they were observed. A failed poll does not undo them.
        return world.interruptible(chain.now()).await.map(drop);
    }
    let goal = format!("{name} to have the mined blocks, up to height {wanted}");
    let has_them =
        |view: &ChainView| view.node(name.as_str()).and_then(NodeView::height) >= Some(wanted);
    let shown = chain.wait_for(Needs::node(&name), &goal, SHOWN_WITHIN, has_them);
    shown.await.map_err(|error| match answer {
        Some(answer) => error.within(format!("{name} answered `mine` with {answer}")),
        None => error,
    })
}
