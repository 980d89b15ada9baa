//! Branches: These steps check which blocks are on the chain of each node, and detect forks and reorgs.

use std::time::Duration;

use trellis_chain::{BlockRef, ChainView, NodeView, Reorg};
use trellis_clock::Instant;
use trellis_domain::{Evidence, NodeName, VerdictKind};
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{Recalls, Records},
        NodeRef, Recorded, Topic, Within, require,
    },
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    Needs, StepError, StepResult,
    chain::{ChainFeature, Witnesses, describe_reorg},
};

use super::records::{chain_records, recorded_block};

/// How long a node may take to have a block that can be recorded.
const RECORDED_WITHIN: Duration = Duration::from_secs(30);

/// Refuses to wait for no blocks, slots or epochs.
pub(super) fn awaits_some(count: u64) -> Result<(), String> {
    require(
        count > 0,
        "with 0, the step would always pass; wait for at least 1",
    )
}

const PHRASE: Declaration = Topic::Chains.phrase();

/// Records the newest block of the node under this name, for later steps.
/// Every node has the genesis block, so the step waits for a later block, for up to 30 seconds or 14 block times.
///
/// ```gherkin
/// When I record the tip of NODE_3 as "tip"
/// ```
#[phrase(effect = Records(Recorded::Block, label))]
#[when(expr = "I record the tip of {node} as {string}")]
async fn record_tip(world: &mut TrellisWorld, node: NodeRef, label: String) -> StepResult {
    record(world, &node, label, 0, NodeView::current_head).await
}

/// Records the last irreversible block (LIB) of the node under this name, for later steps.
/// Every node has the genesis block, so the step waits until a later block is final, for up to 30 seconds or longer on a slow chain.
///
/// ```gherkin
/// When I record the LIB of NODE_1 as "final"
/// ```
#[phrase(needs_chain(&[ChainFeature::Finality]), effect = Records(Recorded::Block, label))]
#[when(expr = "I record the LIB of {node} as {string}")]
async fn record_lib(world: &mut TrellisWorld, node: NodeRef, label: String) -> StepResult {
    let depth = world.chain()?.final_depth();
    record(world, &node, label, depth, NodeView::current_final).await
}

async fn record(
    world: &mut TrellisWorld,
    node: &NodeRef,
    label: String,
    depth: u32,
    block: fn(&NodeView) -> Option<BlockRef>,
) -> StepResult {
    let name = &world.resolve(node).await?;
    let goal = format!("{name} to have a block for the name {label:?}");
    let mut found = None;
    let chain = world.chain()?;
    let within = chain.blocks_within(depth.saturating_add(1), RECORDED_WITHIN);
    let wait = chain.wait_for(Needs::node(name), &goal, within, |view| {
        let node = view.node(name.as_str());
        found = node.and_then(block).filter(|block| block.height > 0);
        found.is_some()
    });
    wait.await?;
    let found = found.expect("the wait ends when a block is found");
    world.note(format!("{label:?} is block {found} of {name}"));
    chain_records(world)?.blocks.insert(label, found);
    Ok(())
}

/// Waits until a recorded block is on the chain of this node.
/// The block may have been recorded on any node.
///
/// ```gherkin
/// When I record the LIB of NODE_1 as "final"
/// Then NODE_2 has the recorded block "final" on its chain in 30 seconds
/// ```
#[phrase(effect = Recalls(Recorded::Block, label))]
#[then(expr = "{node} has the recorded block {string} on its chain in {duration}")]
async fn has_recorded(
    world: &mut TrellisWorld,
    node: NodeRef,
    label: String,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let block = recorded_block(world, &label)?;
    let goal = format!("{name} to have {label:?}, block {block}, on its chain");
    let has_block = |view: &ChainView| is_on_chain(view, &name, &block) == Some(true);
    let chain = world.chain()?;
    let found = chain.confirm(Witnesses::node(&name), &goal, *within, has_block);
    world.passed(found.await?)
}

/// Asserts that a recorded block is not on the current chain of the node.
/// The step also fails if Trellis cannot tell.
///
/// ```gherkin
/// When I isolate NODE_3
/// Then NODE_1 and NODE_3 are on branches of at least 2 blocks in 60 seconds
/// When I record the tip of NODE_3 as "tip"
/// Then NODE_1 has not the recorded block "tip" on its chain
/// ```
#[phrase(effect = Recalls(Recorded::Block, label))]
#[then(expr = "{node} has not the recorded block {string} on its chain")]
async fn has_not_recorded(world: &mut TrellisWorld, node: NodeRef, label: String) -> Verdict {
    let name = world.resolve(&node).await?;
    let block = recorded_block(world, &label)?;
    let problem = |view: &ChainView| match is_on_chain(view, &name, &block) {
        Some(false) => None,
        Some(true) => Some(format!(
            "{label:?}, block {block}, is on the chain of {name}"
        )),
        None => Some(format!(
            "it is unknown whether {label:?}, block {block}, is on the chain of {name}"
        )),
    };
    let checked = world.chain()?.confirm_now(Witnesses::node(&name), problem);
    let doubting = super::network::doubting(world.chain()?, Some(&name), |it| {
        it.current_head().is_none()
    });
    world.passed(checked.await.map_err(doubting)?)
}

/// Whether `block` is on the chain of the node; `None` while its chain is unknown.
fn is_on_chain(view: &ChainView, name: &NodeName, block: &BlockRef) -> Option<bool> {
    let head = view.node(name.as_str())?.current_head()?;
    view.graph.is_on_chain_of(&block.id, &head.id)
}

/// Waits until some node has abandoned at least this many blocks for another branch.
/// Earlier reorgs in the cluster count too.
/// A node that was merely behind and has caught up has not abandoned any block.
///
/// ```gherkin
/// When I isolate NODE_3
/// Then NODE_1 and NODE_3 are on branches of at least 2 blocks in 60 seconds
/// When I heal the network
/// Then a reorg of at least 1 blocks was seen in 60 seconds
/// ```
#[phrase]
#[then(expr = "a reorg of at least {int} blocks was seen in {duration}")]
async fn reorg_seen(world: &mut TrellisWorld, blocks: u64, within: Within) -> Verdict {
    let goal = format!("a reorg of {blocks} blocks or more");
    await_reorg(world, &goal, within, &|reorg| reorg.depth() >= blocks).await
}

async fn await_reorg(
    world: &TrellisWorld,
    goal: &str,
    within: Within,
    predicate: &(dyn Fn(&Reorg) -> bool + Sync),
) -> Verdict {
    let begun = Instant::now();
    let reorg = world
        .chain()?
        .wait_for_reorg(goal, *within, |it| it.is_to_other_branch() && predicate(it))
        .await?;
    world.note(describe_reorg(&reorg));
    // A reorg is two answers of its node: the heads before and after.
    world.passed(Evidence::new([reorg.node], 2, begun.elapsed())?)
}

/// Waits until the node has switched to another branch, abandoning at least this many blocks including the recorded one.
/// Earlier reorgs count too.
///
/// ```gherkin
/// When I isolate NODE_3
/// Then NODE_1 and NODE_3 are on branches of at least 2 blocks in 60 seconds
/// When I record the tip of NODE_3 as "tip"
/// And I heal the network
/// Then NODE_3 leaves the recorded block "tip" in a reorg of at least 1 blocks in 60 seconds
/// ```
#[phrase(effect = Recalls(Recorded::Block, label))]
#[then(
    expr = "{node} leaves the recorded block {string} in a reorg of at least {int} blocks in {duration}"
)]
async fn leaves_recorded(
    world: &mut TrellisWorld,
    node: NodeRef,
    label: String,
    blocks: u64,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let block = recorded_block(world, &label)?;
    let goal =
        format!("{name} to leave {label:?}, block {block}, in a reorg of {blocks} blocks or more");
    let has_left = |reorg: &Reorg| {
        *reorg.node == *name.as_str()
            && reorg.depth() >= blocks
            && reorg.blocks_out.contains(&block.id)
    };
    await_reorg(world, &goal, within, &has_left).await
}

/// Waits until the two nodes are on different branches, so that neither has the head of the other on its chain.
/// The longer branch must have at least this many blocks above the fork.
///
/// ```gherkin
/// When I isolate NODE_3
/// Then NODE_1 and NODE_3 are on branches of at least 2 blocks in 60 seconds
/// ```
#[phrase]
#[then(expr = "{node} and {node} are on branches of at least {int} blocks in {duration}")]
async fn on_branches(
    world: &mut TrellisWorld,
    one: NodeRef,
    other: NodeRef,
    blocks: u64,
    within: Within,
) -> Verdict {
    let (one, other) = (world.resolve(&one).await?, world.resolve(&other).await?);
    let goal = format!("{one} and {other} to be on branches of {blocks} blocks");
    let both = Witnesses::Each(vec![one.clone(), other.clone()]);
    let forked = |view: &ChainView| {
        let head = |name: &NodeName| view.node(name.as_str())?.current_head();
        let Some((left, right)) = head(&one).zip(head(&other)) else {
            return false;
        };
        let common = view.graph.common_ancestor(&left.id, &right.id);
        common.is_some_and(|common| {
            let depths = [left, right].map(|head| head.height - common.height);
            depths.into_iter().min() > Some(0) && depths.into_iter().max() >= Some(blocks)
        })
    };
    world.passed(world.chain()?.confirm(both, &goal, *within, forked).await?)
}

/// Waits until all other running nodes have added this many blocks to their common chain, while this node has taken none of them.
/// The node may be on a branch of its own or stand still, but it must answer.
/// Each block that it takes from the others starts the count again, so choose more blocks than a healthy node can miss in a row.
///
/// ```gherkin
/// When I isolate NODE_3
/// Then only NODE_3 leaves the chain for 10 blocks in 60 seconds
/// ```
#[phrase(check = awaits_some(blocks))]
#[then(expr = "only {node} leaves the chain for {int} block(s) in {duration}")]
async fn leaves_alone(
    world: &mut TrellisWorld,
    node: NodeRef,
    blocks: u64,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let chain = world.chain()?;
    let running = chain.running();
    if running.len() < 2 || running.iter().all(|it| *it.name() != name) {
        return Err(StepError::inconclusive(format!(
            "cannot compare {name} with the other nodes, unless it and at least one other node are running"
        )));
    }
    let goal = format!(
        "all nodes but {name} to add {blocks} blocks to one chain, of which {name} takes none"
    );
    let mut first: Option<Parting> = None;
    let mut is_known = true;
    let has_left = |view: &ChainView| {
        let now = Parting::of(view, &name);
        is_known = now.is_some();
        let Some(now) = now else { return false };
        first.take_if(|first| first.last_shared != now.last_shared);
        now.others
            .height
            .saturating_sub(first.get_or_insert(now).others.height)
            >= blocks
    };
    match chain
        .confirm(Witnesses::All, &goal, *within, has_left)
        .await
    {
        Err(error) if !is_known && error.kind() == Some(VerdictKind::Violation) => Err(error
            .with_kind(VerdictKind::Inconclusive)
            .within("no common block of all nodes was observed")),
        confirmed => world.passed(confirmed?),
    }
}

/// Where one node stands relative to all others.
#[derive(Clone, Copy)]
struct Parting {
    /// The highest block that all others have.
    others: BlockRef,
    /// The highest block of that chain that the node has too.
    last_shared: BlockRef,
}

impl Parting {
    fn of(view: &ChainView, name: &NodeName) -> Option<Self> {
        let own = view.node(name.as_str())?.current_head()?;
        let others = view.running().filter(|it| *it.name != *name.as_str());
        let heads = others.map(NodeView::current_head);
        let others =
            heads.reduce(|one, other| view.graph.common_ancestor(&one?.id, &other?.id))??;
        let last_shared = view.graph.common_ancestor(&others.id, &own.id)?;
        Some(Self {
            others,
            last_shared,
        })
    }
}
