//! Clocks: These steps [set the wall clock](../how-to/disks-and-clocks.md#clocks) of a local node.
//! They do not change monotonic clocks, or the clock of your machine.

use std::time::Duration;

use trellis_domain::{NodeName, Operation};
use trellis_harness::{
    phrase::{Companion, Declaration, Effect::Does, NodeRef, Position, Topic, Within},
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_runtime::CallFault;
use trellis_sessions::{StepError, StepResult};

/// About 45 years, so that no clock shows a time before 1970.
const OFFSET_MAX: Duration = Duration::from_hours(400_000);

const WRONG_CLOCK: Companion = Companion(&[
    "the clock of .. is .. ahead",
    "the clock of .. is .. behind",
]);

const PHRASE: Declaration = Topic::Faults.phrase();

fn offset(offset: Within) -> Result<Duration, String> {
    if offset.is_zero() || *offset > OFFSET_MAX {
        return Err(
            "expected an offset of more than 0 seconds, and at most 400000 hours".to_owned(),
        );
    }
    Ok(*offset)
}

/// Sets the node's wall clock to the true time plus this offset.
/// The node keeps the offset across restarts.
/// The scenario fails if the node does not read its clock before the clock is corrected or the scenario ends.
///
/// ```gherkin
/// When the clock of NODE_1 is 5 minutes ahead
/// ```
#[phrase(counts_as(&[WRONG_CLOCK]), check = offset(by), effect = Does(Operation::SetClock, node))]
#[when(expr = "the clock of {node} is {duration} ahead")]
async fn ahead(world: &mut TrellisWorld, node: NodeRef, by: Within) -> StepResult {
    set(world, &node, by, CallFault::clock_ahead).await
}

/// Sets the node's wall clock to the true time minus this offset.
/// The node keeps the offset across restarts.
/// The scenario fails if the node does not read its clock before the clock is corrected or the scenario ends.
///
/// ```gherkin
/// When the clock of NODE_1 is 30 seconds behind
/// ```
#[phrase(counts_as(&[WRONG_CLOCK]), check = offset(by), effect = Does(Operation::SetClock, node))]
#[when(expr = "the clock of {node} is {duration} behind")]
async fn behind(world: &mut TrellisWorld, node: NodeRef, by: Within) -> StepResult {
    set(world, &node, by, CallFault::clock_behind).await
}

/// Sets the node's wall clock back to the true time.
/// If the node has not read the wrong time yet, it first gets 10 seconds to do so.
///
/// ```gherkin
/// When the clock of NODE_1 is 5 minutes ahead
/// And the cluster runs for 5 seconds
/// And I correct the clock of NODE_1
/// ```
#[phrase(companions(&[(Position::Earlier, WRONG_CLOCK)]), effect = Does(Operation::SetClock, node))]
#[when(expr = "I correct the clock of {node}")]
async fn correct(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    let supervision = world.cluster()?.supervision();
    Ok(world
        .interruptible(supervision.correct_clock(&name))
        .await??)
}

async fn set(
    world: &TrellisWorld,
    node: &NodeRef,
    by: Within,
    fault: fn(NodeName, Duration) -> CallFault,
) -> StepResult {
    let name = world.resolve(node).await?;
    let offset = offset(by).map_err(StepError::mistake)?;
    super::inject(world, fault(name, offset)).await
}
