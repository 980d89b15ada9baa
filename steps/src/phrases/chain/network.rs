//! Heights and finality: These steps check heights, convergence, finality and peers.
//! The *LIB* of a node is its last irreversible block, which is the newest block that is final.

use std::{fmt::Write as _, time::Duration};

use trellis_chain::{ChainView, Head, Mode, NodeView};
use trellis_clock::Instant;
use trellis_domain::{Evidence, NodeName, VerdictKind};
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{Recalls, Records},
        NodeRef, Recorded, Topic, Within,
    },
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    Needs, StepError, StepResult,
    chain::{BlockStall, ChainFeature, ChainSession, Witnesses, describe_chain, describe_peers},
};

use super::records::{chain_records, recorded_height};
use crate::phrases::values::invariants::INVARIANT;

const PHRASE: Declaration = Topic::Chains.phrase();

/// Waits until the node is connected to at least this many peers.
///
/// ```gherkin
/// Then NODE_1 has at least 2 peers within 30 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Peers]))]
#[then(expr = "{node} has at least {int} peers within {duration}")]
async fn has_peers(
    world: &mut TrellisWorld,
    node: NodeRef,
    least: usize,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let goal = format!("{name} to have {least} peers");
    let peers = world.chain()?.peers();
    let (begun, mut answers) = (Instant::now(), 0);
    let wait = peers.wait_from_now(goal.clone(), *within, |view| {
        let answer = view.get(name.as_str()).and_then(|it| it.as_ref().ok());
        answers += u64::from(answer.is_some());
        answer.is_some_and(|found| found.count >= least)
    });
    let seen = || {
        let latest = peers.latest();
        latest.map_or_default(|seen| describe_peers(&seen.snapshot))
    };
    let waited = world
        .watched(Needs::node(&name), &goal, *within, seen, wait)
        .await?;
    waited.map_err(|error| {
        StepError::of_wait(&error, describe_peers, |it| {
            it.get(name.as_str()).is_some_and(Result::is_ok)
        })
    })?;
    world.passed(Evidence::new([name], answers, begun.elapsed())?)
}

/// Waits until all running nodes respond to the same poll.
/// Nodes that are starting in the background must come up within the same timeout.
///
/// ```gherkin
/// Then I wait for all nodes to be responsive in 30 seconds
/// ```
#[phrase]
#[then(expr = "I wait for all nodes to be responsive in {duration}")]
async fn all_responsive(world: &mut TrellisWorld, within: Within) -> Verdict {
    let begun = Instant::now();
    super::starting::await_starting(world, *within).await?;
    let left = within.saturating_sub(begun.elapsed());
    let chain = world.chain()?;
    let answered = chain.confirm(Witnesses::All, "all nodes to answer", left, |_| true);
    world.passed(answered.await?)
}

/// Waits until the chain of the node has at least this height.
///
/// ```gherkin
/// Then NODE_1 is at height 10 in 60 seconds
/// ```
#[phrase]
#[then(expr = "{node} is at height {int} in {duration}")]
async fn at_height(
    world: &mut TrellisWorld,
    node: NodeRef,
    height: u64,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    await_height(world, &name, height, within).await
}

/// Waits until the chain of the node has at least this height.
/// This is another wording of `{node} is at height {int} in {duration}`, and neither step needs a second node.
///
/// ```gherkin
/// Given a cluster of 1 node
/// Then NODE_1 alone reaches height 5 in 60 seconds
/// ```
#[phrase]
#[then(expr = "{node} alone reaches height {int} in {duration}")]
async fn alone_at_height(
    world: &mut TrellisWorld,
    node: NodeRef,
    height: u64,
    within: Within,
) -> Verdict {
    at_height(world, node, height, within).await
}

async fn await_height(
    world: &TrellisWorld,
    name: &NodeName,
    height: u64,
    within: Within,
) -> Verdict {
    let goal = format!("{name} to be at height {height} or more");
    let chain = world.chain()?;
    let mut stall = BlockStall::detect(chain).await;
    let stall = |view: &ChainView| stall.as_mut()?.reason(height, view);
    let reached = |view: &ChainView| height_of(view, name).is_some_and(|found| found >= height);
    let reached = chain.confirm_unless(stall, Witnesses::node(name), &goal, *within, reached);
    world.passed(reached.await?)
}

fn height_of(view: &ChainView, name: &NodeName) -> Option<u64> {
    let node = view.node(name.as_str())?;
    node.is_running().then(|| node.height()).flatten()
}

/// The height of a node in a fresh poll.
async fn height_now(world: &TrellisWorld, name: &NodeName) -> StepResult<u64> {
    let view = world.chain()?.now().await?;
    height_of(&view, name).ok_or_else(|| {
        let seen = describe_chain(&view);
        StepError::inconclusive(format!("the height of {name} is unknown\n{seen}"))
    })
}

/// Asserts that the chain of the node has exactly this height now, without waiting.
///
/// ```gherkin
/// Given a cluster of 1 node
/// When I mine 5 blocks on NODE_1
/// Then NODE_1 is exactly at height 5
/// ```
#[phrase]
#[then(expr = "{node} is exactly at height {int}")]
async fn exactly_at_height(world: &mut TrellisWorld, node: NodeRef, height: u64) -> Verdict {
    let name = world.resolve(&node).await?;
    let problem = |view: &ChainView| match height_of(view, &name) {
        Some(found) if found == height => None,
        Some(found) => Some(format!("{name} is at height {found}, not {height}")),
        None => Some(format!("the height of {name} is unknown")),
    };
    let checked = world.chain()?.confirm_now(Witnesses::node(&name), problem);
    world.passed(checked.await?)
}

/// Waits until the node is online, which means that it has downloaded the chain, and makes and finalises blocks.
///
/// ```gherkin
/// Then NODE_2 is online in 60 seconds
/// ```
#[phrase]
#[then(expr = "{node} is online in {duration}")]
async fn is_online(world: &mut TrellisWorld, node: NodeRef, within: Within) -> Verdict {
    let name = world.resolve(&node).await?;
    world.passed(await_mode(world.chain()?, &name, &Mode::Online, *within).await?)
}

/// Waits until the node reports that it is not taking part in the chain yet.
/// Such a node is downloading the chain, or waiting after the download.
///
/// ```gherkin
/// When I start peer NODE_4 connected to NODE_1
/// Then NODE_4 is bootstrapping in 10 seconds
/// ```
#[phrase]
#[then(expr = "{node} is bootstrapping in {duration}")]
async fn is_bootstrapping(world: &mut TrellisWorld, node: NodeRef, within: Within) -> Verdict {
    let name = world.resolve(&node).await?;
    world.passed(await_mode(world.chain()?, &name, &Mode::Bootstrapping, *within).await?)
}

pub(super) async fn await_mode(
    chain: &ChainSession,
    name: &NodeName,
    mode: &Mode,
    within: Duration,
) -> StepResult<Evidence> {
    let goal = format!("{name} to be {mode}");
    let has_mode =
        |view: &ChainView| view.node(name.as_str()).and_then(NodeView::mode) == Some(mode);
    let confirmed = chain
        .confirm(Witnesses::node(name), &goal, within, has_mode)
        .await;
    confirmed.map_err(doubting(chain, Some(name), |it| {
        matches!(it.mode(), Some(Mode::Other(_)))
    }))
}

/// Records the current height of the node under this name, for later steps.
///
/// ```gherkin
/// When I record NODE_1 height as "before"
/// ```
#[phrase(effect = Records(Recorded::Height, label))]
#[when(expr = "I record {node} height as {string}")]
async fn record_height(world: &mut TrellisWorld, node: NodeRef, label: String) -> StepResult {
    let name = world.resolve(&node).await?;
    let height = height_now(world, &name).await?;
    chain_records(world)?.heights.insert(label, height);
    Ok(())
}

/// Waits until the chain of the node is this many blocks higher than a recorded height.
/// The height may have been recorded on any node.
///
/// ```gherkin
/// When I record NODE_1 height as "before"
/// And I restart NODE_2
/// Then NODE_2 reaches 3 blocks beyond recorded height "before" in 60 seconds
/// ```
#[phrase(effect = Recalls(Recorded::Height, label))]
#[then(expr = "{node} reaches {int} blocks beyond recorded height {string} in {duration}")]
async fn beyond_recorded(
    world: &mut TrellisWorld,
    node: NodeRef,
    blocks: u64,
    label: String,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let height = recorded_height(world, &label)?;
    await_height(world, &name, height.saturating_add(blocks), within).await
}

/// Waits until all running nodes are on one chain, and none is more than this many blocks behind the highest.
/// Trellis compares the ancestry of their heads, so equal heights on different branches do not count.
/// All running nodes must respond.
///
/// ```gherkin
/// Then all nodes converged to within 2 blocks in 60 seconds
/// ```
#[phrase]
#[then(expr = "all nodes converged to within {int} blocks in {duration}")]
async fn converged(world: &mut TrellisWorld, blocks: u64, within: Within) -> Verdict {
    let goal = format!("all nodes to be on one chain within {blocks} blocks");
    let chain = world.chain()?;
    let converged = chain.confirm(Witnesses::All, &goal, *within, |view| {
        view.converged(blocks)
    });
    world.passed(converged.await?)
}

/// Waits until every running node has at least this many blocks above the genesis block, and the nodes have converged at the same time.
/// Convergence has the same meaning as in `all nodes converged to within {int} blocks in {duration}`.
///
/// ```gherkin
/// Then all nodes have at least 10 blocks and converged to within 2 blocks in 60 seconds
/// ```
#[phrase]
#[then(
    expr = "all nodes have at least {int} blocks and converged to within {int} blocks in {duration}"
)]
async fn high_and_converged(
    world: &mut TrellisWorld,
    height: u64,
    blocks: u64,
    within: Within,
) -> Verdict {
    let goal =
        format!("all nodes to have {height} blocks and to be on one chain within {blocks} blocks");
    let chain = world.chain()?;
    let mut stall = BlockStall::detect(chain).await;
    let stall = |view: &ChainView| stall.as_mut()?.reason(height, view);
    let reached = |view: &ChainView| {
        let is_high = |node: &NodeView| node.height().is_some_and(|found| found >= height);
        view.running().all(is_high) && view.converged(blocks)
    };
    let reached = chain.confirm_unless(stall, Witnesses::All, &goal, *within, reached);
    world.passed(reached.await?)
}

/// Waits until all running nodes have the same last irreversible block (LIB), and it is not the genesis block.
///
/// ```gherkin
/// Then all nodes agree on LIB in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Finality]))]
#[then(expr = "all nodes agree on LIB in {duration}")]
async fn agree_on_lib(world: &mut TrellisWorld, within: Within) -> Verdict {
    await_lib(world, 1, within).await
}

/// Waits until all running nodes have the same last irreversible block (LIB), and it has at least this height.
///
/// ```gherkin
/// Then all nodes share the same LIB at or above height 5 in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Finality]))]
#[then(expr = "all nodes share the same LIB at or above height {int} in {duration}")]
async fn share_lib(world: &mut TrellisWorld, height: u64, within: Within) -> Verdict {
    await_lib(world, height, within).await
}

async fn await_lib(world: &TrellisWorld, height: u64, within: Within) -> Verdict {
    let goal = format!("all nodes to have the same LIB at height {height} or more");
    let shared = |view: &ChainView| {
        let shared = view.shared_final();
        shared.is_some_and(|shared| shared.height >= height)
    };
    let chain = world.chain()?;
    let confirmed = chain.confirm(Witnesses::All, &goal, *within, shared).await;
    world.passed(confirmed.map_err(doubting(chain, None, lacks_final))?)
}

/// Prints and records the state of the chain on every running node, both as Trellis observes it and as the node reports it.
///
/// ```gherkin
/// When I query cryptarchia info for all nodes
/// ```
#[phrase]
#[when(expr = "I query cryptarchia info for all nodes")]
async fn query_info(world: &mut TrellisWorld) -> StepResult {
    let chain = world.chain()?;
    chain.check_all_observed()?;
    let view = chain.now().await?;
    let mut text = describe_chain(&view);
    for node in chain.running() {
        let info = chain.deployment().chain_info(&node);
        let info = world.interruptible(info).await??;
        write!(text, "\n  {} reports {info}", node.name())?;
    }
    world.report(&text);
    Ok(())
}

/// Checks for this many seconds that the genesis time has not passed and no node makes a block.
///
/// ```gherkin
/// Given the chain starts 20 seconds from now
/// And a cluster of 3 nodes
/// Then the configured genesis time has not passed for 5 seconds
/// ```
#[phrase(counts_as(&[INVARIANT]))]
#[then(expr = "the configured genesis time has not passed for {int} seconds")]
async fn genesis_not_passed(world: &mut TrellisWorld, seconds: u64) -> Verdict {
    let within = Duration::from_secs(seconds);
    let begun = |view: &ChainView| {
        let mut nodes = view.running();
        nodes.any(|node| node.mode() != Some(&Mode::Waiting) || node.height() > Some(0))
    };
    let what = format!("{seconds} seconds before the genesis time");
    let chain = super::chain_for_invariant(world)?;
    world.passed(chain.confirm_never(&what, within, |_| true, begun).await?)
}

/// Asserts that the last irreversible block of the node has at least this height now, without waiting.
///
/// ```gherkin
/// Then all nodes share the same LIB at or above height 5 in 60 seconds
/// When I restart NODE_1
/// Then NODE_1 has its LIB at or above height 5
/// ```
#[phrase(needs_chain(&[ChainFeature::Finality]))]
#[then(expr = "{node} has its LIB at or above height {int}")]
async fn lib_of(world: &mut TrellisWorld, node: NodeRef, height: u64) -> Verdict {
    let name = world.resolve(&node).await?;
    let last = |view: &ChainView| view.node(name.as_str())?.current_final();
    let problem = |view: &ChainView| match last(view) {
        Some(last) if last.height >= height => None,
        Some(last) => Some(format!(
            "the LIB of {name} is {last}, below height {height}"
        )),
        None => Some(format!("the LIB of {name} is unknown")),
    };
    let chain = world.chain()?;
    let checked = chain.confirm_now(Witnesses::node(&name), problem).await;
    world.passed(checked.map_err(doubting(chain, Some(&name), lacks_final))?)
}

/// Makes a violation inconclusive if the last answer of `node`, or of any node, `lacks` what the claim is about.
pub(super) fn doubting(
    chain: &ChainSession,
    node: Option<&NodeName>,
    lacks: fn(&NodeView) -> bool,
) -> impl FnOnce(StepError) -> StepError {
    move |error| {
        let is_unknown =
            |it: &NodeView| node.is_none_or(|node| *it.name == *node.as_str()) && lacks(it);
        let is_refuted = chain
            .chain()
            .latest()
            .is_some_and(|it| !it.snapshot.running().any(is_unknown));
        match error.kind() {
            Some(VerdictKind::Violation) => error.with_kind(VerdictKind::of_unmet(is_refuted)),
            _ => error,
        }
    }
}

fn lacks_final(node: &NodeView) -> bool {
    let reports_one = |head: &Head| head.finalised != Head::NOTHING_FINAL;
    node.current_final().is_none() && node.reported.as_ref().is_some_and(reports_one)
}
