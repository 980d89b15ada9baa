//! Slots and epochs: These steps wait for the time of a chain, for example to [test an upgrade](../how-to/test-an-upgrade.md) that takes effect at a boundary.

use trellis_harness::{
    phrase::{Declaration, NodeRef, Topic, Within},
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{ChainClock, StepResult, TimeUnit, chain::ChainFeature};

use super::branches::awaits_some;

const PHRASE: Declaration = Topic::Chains.phrase();

/// Waits until the node reports this epoch or a later one.
///
/// ```gherkin
/// Then NODE_1 reaches epoch 2 in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Epochs]))]
#[then(expr = "{node} reaches epoch {int} in {duration}")]
async fn reaches_epoch(
    world: &mut TrellisWorld,
    node: NodeRef,
    epoch: u64,
    within: Within,
) -> Verdict {
    let clock = clock(world, TimeUnit::Epoch, Some(node)).await?;
    world.passed(clock.confirm_reached(epoch, *within).await?)
}

/// Waits until all running nodes report this epoch or a later one.
///
/// ```gherkin
/// Then all nodes reach epoch 2 in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Epochs]))]
#[then(expr = "all nodes reach epoch {int} in {duration}")]
async fn all_reach_epoch(world: &mut TrellisWorld, epoch: u64, within: Within) -> Verdict {
    let clock = clock(world, TimeUnit::Epoch, None).await?;
    world.passed(clock.confirm_reached(epoch, *within).await?)
}

/// Waits until this many new epochs have begun on the node, counted from the beginning of the step.
///
/// ```gherkin
/// Then NODE_1 advances by 1 epoch in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Epochs]), check = awaits_some(count))]
#[then(expr = "{node} advances by {int} epoch(s) in {duration}")]
async fn advances_by_epochs(
    world: &mut TrellisWorld,
    node: NodeRef,
    count: u64,
    within: Within,
) -> Verdict {
    let clock = clock(world, TimeUnit::Epoch, Some(node)).await?;
    world.passed(clock.confirm_advance(count, *within).await?)
}

/// Checks that all running nodes are still before this epoch, and so that the earlier steps were in time.
/// Otherwise the scenario is inconclusive.
///
/// ```gherkin
/// Then no node has reached epoch 8
/// ```
#[phrase(needs_chain(&[ChainFeature::Epochs]))]
#[then(expr = "no node has reached epoch {int}")]
async fn before_epoch(world: &mut TrellisWorld, epoch: u64) -> Verdict {
    let clock = clock(world, TimeUnit::Epoch, None).await?;
    world.passed(clock.confirm_before(epoch).await?)
}

/// Waits until the node reports this slot or a later one.
///
/// ```gherkin
/// Then NODE_1 reaches slot 200 in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Slots]))]
#[then(expr = "{node} reaches slot {int} in {duration}")]
async fn reaches_slot(
    world: &mut TrellisWorld,
    node: NodeRef,
    slot: u64,
    within: Within,
) -> Verdict {
    let clock = clock(world, TimeUnit::Slot, Some(node)).await?;
    world.passed(clock.confirm_reached(slot, *within).await?)
}

/// Waits until all running nodes report this slot or a later one.
///
/// ```gherkin
/// Then all nodes reach slot 200 in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Slots]))]
#[then(expr = "all nodes reach slot {int} in {duration}")]
async fn all_reach_slot(world: &mut TrellisWorld, slot: u64, within: Within) -> Verdict {
    let clock = clock(world, TimeUnit::Slot, None).await?;
    world.passed(clock.confirm_reached(slot, *within).await?)
}

/// Waits until this many new slots have begun on the node, counted from the beginning of the step.
///
/// ```gherkin
/// Then NODE_1 advances by 20 slots in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Slots]), check = awaits_some(count))]
#[then(expr = "{node} advances by {int} slot(s) in {duration}")]
async fn advances_by_slots(
    world: &mut TrellisWorld,
    node: NodeRef,
    count: u64,
    within: Within,
) -> Verdict {
    let clock = clock(world, TimeUnit::Slot, Some(node)).await?;
    world.passed(clock.confirm_advance(count, *within).await?)
}

/// Checks that all running nodes are still before this slot, and so that the earlier steps were in time.
/// Otherwise the scenario is inconclusive.
///
/// ```gherkin
/// Then no node has reached slot 800
/// ```
#[phrase(needs_chain(&[ChainFeature::Slots]))]
#[then(expr = "no node has reached slot {int}")]
async fn before_slot(world: &mut TrellisWorld, slot: u64) -> Verdict {
    let clock = clock(world, TimeUnit::Slot, None).await?;
    world.passed(clock.confirm_before(slot).await?)
}

async fn clock(
    world: &TrellisWorld,
    unit: TimeUnit,
    node: Option<NodeRef>,
) -> StepResult<ChainClock<'_>> {
    let node = match node {
        Some(node) => Some(world.resolve(&node).await?),
        None => None,
    };
    let chain = world.chain()?;
    Ok(ChainClock { chain, unit, node })
}
