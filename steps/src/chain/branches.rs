//! Branches: phrases about the blocks on each node's chain, and about reorgs.

use std::time::Duration;

use cucumber::{then, when};
use trellis_chain::{BlockRef, ChainView, NodeView};
use trellis_domain::NodeName;
use trellis_sessions::chain::{describe_chain, describe_reorg};

use crate::{
    Needs, NodeRef, StepError, StepResult, TrellisWorld, Within,
    effect::{Effect, Recorded, StepArguments},
    effects,
};

/// How long a node may take to have a block that can be recorded.
const RECORDED_WITHIN: Duration = Duration::from_secs(30);

/// The effects of a phrase that names a node and then a recorded block.
fn recalls_block(step: &StepArguments) -> Result<Vec<Effect>, String> {
    Ok(vec![
        Effect::Mentions(step.get(0)?),
        Effect::Recalls(Recorded::Block, step.get(1)?),
    ])
}

/// The effects of a phrase that names a node and then the name for its block.
fn records_block(step: &StepArguments) -> Result<Vec<Effect>, String> {
    Ok(vec![
        Effect::Mentions(step.get(0)?),
        Effect::Records(Recorded::Block, step.get(1)?),
    ])
}

effects! {
    "I record the tip of {node} as {string}" => records_block,
    "I record the LIB of {node} as {string}" => records_block,
    "{node} has the recorded block {string} on its chain in {duration}" => recalls_block,
    "{node} has not the recorded block {string} on its chain" => recalls_block,
    "{node} leaves the recorded block {string} in a reorg of at least {int} blocks in {duration}" => recalls_block,
}

/// Records the head of the node under this name, for later steps. Waits for at most 30 seconds while the head is the genesis block, which every node has.
#[when(expr = "I record the tip of {node} as {string}")]
async fn record_tip(world: &mut TrellisWorld, node: NodeRef, label: String) -> StepResult {
    record(world, &node, label, |node| {
        node.current_tip().and(node.head)
    })
    .await
}

/// Records the last irreversible block (LIB) of the node under this name, for later steps. Waits for at most 30 seconds while that is the genesis block, which every node has.
#[when(expr = "I record the LIB of {node} as {string}")]
async fn record_lib(world: &mut TrellisWorld, node: NodeRef, label: String) -> StepResult {
    record(world, &node, label, |node| node.finalised).await
}

async fn record(
    world: &mut TrellisWorld,
    node: &NodeRef,
    label: String,
    block: fn(&NodeView) -> Option<BlockRef>,
) -> StepResult {
    let name = &world.resolve(node).await?;
    let goal = format!("{name} to have a block for the name {label:?}");
    let mut found = None;
    let chain = world.chain()?;
    let wait = chain.wait_for(Needs::node(name), &goal, RECORDED_WITHIN, |view| {
        let node = view.node(name.as_str()).filter(|node| node.is_running());
        found = node.and_then(block).filter(|block| block.height > 0);
        found.is_some()
    });
    wait.await?;
    let found = found.expect("the wait ends when a block is found");
    world
        .journal
        .note(format!("{label:?} is block {found} of {name}"));
    world.chain_records()?.blocks.insert(label, found);
    Ok(())
}

/// Waits until the recorded block, which may be from any node, is on the chain of this node.
#[then(expr = "{node} has the recorded block {string} on its chain in {duration}")]
async fn has_recorded(
    world: &mut TrellisWorld,
    node: NodeRef,
    label: String,
    within: Within,
) -> StepResult {
    let name = world.resolve(&node).await?;
    let block = world.recorded_block(&label)?;
    let goal = format!("{name} to have {label:?}, block {block}, on its chain");
    let has_block = |view: &ChainView| is_on_chain(view, &name, &block) == Some(true);
    let chain = world.chain()?;
    chain
        .wait_for(Needs::node(&name), &goal, *within, has_block)
        .await
}

/// Fails if the recorded block is on the current chain of the node, or if that is unknown.
#[then(expr = "{node} has not the recorded block {string} on its chain")]
async fn has_not_recorded(world: &mut TrellisWorld, node: NodeRef, label: String) -> StepResult {
    let name = world.resolve(&node).await?;
    let block = world.recorded_block(&label)?;
    let view = world.chain()?.now().await?;
    let problem = match is_on_chain(&view, &name, &block) {
        Some(false) => return Ok(()),
        Some(true) => format!("{label:?}, block {block}, is on the chain of {name}"),
        None => {
            format!("it is unknown whether {label:?}, block {block}, is on the chain of {name}")
        }
    };
    let seen = describe_chain(&view);
    Err(StepError::new(format!("{problem}\n{seen}")))
}

/// Whether `block` is on the chain of the node; `None` while its chain is unknown.
fn is_on_chain(view: &ChainView, name: &NodeName, block: &BlockRef) -> Option<bool> {
    let node = view.node(name.as_str()).filter(|node| node.is_running())?;
    view.graph.is_on_chain_of(&block.id, &node.current_tip()?)
}

/// Waits until a node has left this many blocks or more for another branch. Earlier reorgs of the cluster count; a node that was behind and caught up has left none.
#[then(expr = "a reorg of at least {int} blocks was seen in {duration}")]
async fn reorg_seen(world: &mut TrellisWorld, blocks: u64, within: Within) -> StepResult {
    let goal = format!("a reorg of {blocks} blocks or more");
    let deep = world
        .chain()?
        .wait_for_reorg(&goal, *within, |reorg| reorg.depth() >= blocks);
    let reorg = deep.await?;
    world.journal.note(describe_reorg(&reorg));
    Ok(())
}

/// Waits until the node has left the recorded block for another branch, and at least this many blocks with it. Earlier reorgs count.
#[then(
    expr = "{node} leaves the recorded block {string} in a reorg of at least {int} blocks in {duration}"
)]
async fn leaves_recorded(
    world: &mut TrellisWorld,
    node: NodeRef,
    label: String,
    blocks: u64,
    within: Within,
) -> StepResult {
    let name = world.resolve(&node).await?;
    let block = world.recorded_block(&label)?;
    let goal =
        format!("{name} to leave {label:?}, block {block}, in a reorg of {blocks} blocks or more");
    let left = world.chain()?.wait_for_reorg(&goal, *within, |reorg| {
        *reorg.node == *name.as_str()
            && reorg.depth() >= blocks
            && reorg.blocks_out.contains(&block.id)
    });
    let reorg = left.await?;
    world.journal.note(describe_reorg(&reorg));
    Ok(())
}

/// Waits until the two nodes are on different branches: neither head is on the chain of the other node, and the fork is at least this many blocks below the higher head.
#[then(expr = "{node} and {node} are on branches of at least {int} blocks in {duration}")]
async fn on_branches(
    world: &mut TrellisWorld,
    one: NodeRef,
    other: NodeRef,
    blocks: u64,
    within: Within,
) -> StepResult {
    let (one, other) = (world.resolve(&one).await?, world.resolve(&other).await?);
    let goal = format!("{one} and {other} to be on branches of {blocks} blocks");
    let needs = Needs::All(vec![one.clone(), other.clone()]);
    let forked = |view: &ChainView| {
        let head = |name: &NodeName| view.node(name.as_str())?.head;
        let Some((left, right)) = head(&one).zip(head(&other)) else {
            return false;
        };
        let common = view.graph.common_ancestor(&left.id, &right.id);
        common.is_some_and(|common| {
            let depths = [left, right].map(|head| head.height - common.height);
            depths.into_iter().min() > Some(0) && depths.into_iter().max() >= Some(blocks)
        })
    };
    world.chain()?.wait_for(needs, &goal, *within, forked).await
}
