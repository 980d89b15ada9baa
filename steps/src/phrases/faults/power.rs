//! Power and syncs: phrases that [cut the power](../how-to/disks-and-clocks.md) of local nodes, and that make their syncs slow or fail. In a scenario with such a phrase, the nodes are traced.

use std::time::Duration;

use cucumber::when;
use trellis_domain::Operation;
use trellis_runtime::{CallFault, Fault as _};
use trellis_sessions::{StepError, StepResult};

use crate::{
    phrase::{Companion, Effect, NodeRef, OwnEffect, Position, Topic, Within, declare},
    world::{TrellisWorld, member_nodes},
};

const DELAY_MAX: Duration = Duration::from_mins(10);

const SYNC_FAULT: Companion = Companion(&[
    "the disk of .. takes .. to sync",
    "the disk of .. fails to sync",
]);

declare! {
    Topic::Faults.phrase().effects(|step| step.does(Operation::DisturbSyncs, 0));
    "I cut the power of {node}" => effects(|step| step.does(Operation::CutPower, 0)),
    "I cut the power of all nodes" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::CutPower)])),
    "the disk of {node} takes {duration} to sync" => counts_as(&[SYNC_FAULT]).effects(|step| {
        delay(step.get(1)?).and(step.does(Operation::DisturbSyncs, 0))
    }),
    "the disk of {node} fails to sync" => counts_as(&[SYNC_FAULT]),
    "I repair the disk of {node}" => companions(&[(Position::Earlier, SYNC_FAULT)])
        .also(|_| Ok(OwnEffect::Ends(Operation::DisturbSyncs))),
}

fn delay(delay: Within) -> Result<Duration, String> {
    if delay.is_zero() || *delay > DELAY_MAX {
        return Err("expected a delay of more than 0 seconds, and at most 10 minutes".to_owned());
    }
    Ok(*delay)
}

/// Kills the node, and undoes its writes that were not synced, also those from before an earlier kill or stop. Reports their files, bytes and age. Fails if the node has never written to its data folder, or if it is unknown what Linux would keep.
#[when(expr = "I cut the power of {node}")]
async fn cut(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    Ok(world.cluster()?.cut_power(&[name]).await?)
}

/// The same for all managed nodes at one moment. One of them must have written.
#[when(expr = "I cut the power of all nodes")]
async fn cut_all(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    Ok(cluster.cut_power(&member_nodes(cluster, |_| true)).await?)
}

/// Delays each sync of its data, by up to 10 minutes. The scenario fails if the node makes none before the repair or the end.
#[when(expr = "the disk of {node} takes {duration} to sync")]
async fn slow(world: &mut TrellisWorld, node: NodeRef, time: Within) -> StepResult {
    let time = delay(time).map_err(StepError::mistake)?;
    let fault = CallFault::slow_disk(world.resolve(&node).await?, time);
    Ok(world
        .interruptible(fault.inject(world.cluster()?))
        .await??)
}

/// Each sync of its data fails with "Input/output error", and stores nothing. The node may panic or end, until it is started with a repaired disk. The scenario fails if the node makes no sync.
#[when(expr = "the disk of {node} fails to sync")]
async fn failing(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let fault = CallFault::failing_disk(world.resolve(&node).await?);
    Ok(world
        .interruptible(fault.inject(world.cluster()?))
        .await??)
}

/// Ends either fault. If it has had no effect yet, a running node gets 10 seconds to sync. Starts no node.
#[when(expr = "I repair the disk of {node}")]
async fn repair(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    Ok(world
        .interruptible(world.cluster()?.repair_disk(&name))
        .await??)
}
