//! Power and syncs: phrases that [cut the power](../how-to/disks-and-clocks.md) of local nodes, and that make their syncs slow or fail. In a scenario with such a phrase, the nodes are traced.

use std::{str::FromStr, time::Duration};

use cucumber::{Parameter, given, when};
use trellis_bootstrap::{FaultSupport, Loss};
use trellis_domain::{NodeName, Operation};
use trellis_runtime::{__private::Dependencies as _, CallFault, Fault as _};
use trellis_sessions::{StepError, StepResult};

use crate::{
    phrase::{Companion, Effect, NodeRef, OwnEffect, Position, Topic, Within, declare, parameter},
    world::{TrellisWorld, member_nodes},
};

const DELAY_MAX: Duration = Duration::from_mins(10);

pub(super) const SYNC_FAULT: Companion = Companion(&[
    "the disk of .. takes .. to sync",
    "the disk of .. fails to sync",
]);

parameter!(Outcome);

/// What a power loss spares, by the seed of the run: with `torn writes`, the unsynced writes up to a sector within one of them; with `reordered writes`, some of their pages.
#[derive(Debug, Clone, Copy, Parameter)]
#[param(name = "outcome", regex = "(?:torn|reordered) writes")]
pub(crate) enum Outcome {
    Lost,
    Torn,
    Reordered,
}

impl Outcome {
    pub(super) fn seeded(self, seed: u64) -> Loss {
        match self {
            Self::Lost => Loss::All,
            Self::Torn => Loss::Torn(seed),
            Self::Reordered => Loss::Reordered(seed),
        }
    }
}

impl FromStr for Outcome {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "torn writes" => Ok(Self::Torn),
            "reordered writes" => Ok(Self::Reordered),
            _ => Err("expected `torn writes` or `reordered writes`"),
        }
    }
}

declare! {
    Topic::Faults.phrase().effects(|step| step.does(Operation::DisturbSyncs, 0));
    "I cut the power of {node}" => effects(|step| step.does(Operation::CutPower, 0)),
    "I cut the power of all nodes" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::CutPower)])),
    "I cut the power of {node} with {outcome}" => effects(|step| step.does(Operation::CutPower, 0)),
    "I cut the power of all nodes with {outcome}" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::CutPower)])).variant(),
    "all earlier writes have reached the disks" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::TraceFiles)])).passive(),
    "the disks keep only what is synced" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::TraceFiles)])).passive(),
    "the disk of {node} takes {duration} to sync" => counts_as(&[SYNC_FAULT]).effects(|step| {
        delay(step.get(1)?).and(step.does(Operation::DisturbSyncs, 0))
    }),
    "the disk of {node} fails to sync" => counts_as(&[SYNC_FAULT]),
    "I repair the disk of {node}" => companions(&[(Position::Earlier, SYNC_FAULT)])
        .also(|_| Ok(OwnEffect::Ends(Operation::DisturbSyncs))),
}

pub(super) fn delay(delay: Within) -> Result<Duration, String> {
    if delay.is_zero() || *delay > DELAY_MAX {
        return Err("expected a delay of more than 0 seconds, and at most 10 minutes".to_owned());
    }
    Ok(*delay)
}

/// Kills the node, and undoes its writes of the last 30 seconds that were not synced, also those from before an earlier kill or stop. Reports their files, bytes and age. Fails if the node has never written to its data folder, or if it is unknown what Linux would keep.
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

/// The same as `I cut the power of {node}`, but a part of those writes has reached the disk.
#[when(expr = "I cut the power of {node} with {outcome}")]
async fn cut_with(world: &mut TrellisWorld, node: NodeRef, outcome: Outcome) -> StepResult {
    let (name, loss) = (world.resolve(&node).await?, outcome.seeded(world.seed()));
    Ok(world.cluster()?.cut_power_as(&[name], loss).await?)
}

/// The same for all managed nodes at one moment.
#[when(expr = "I cut the power of all nodes with {outcome}")]
async fn cut_all_with(world: &mut TrellisWorld, outcome: Outcome) -> StepResult {
    let (cluster, loss) = (world.cluster()?, outcome.seeded(world.seed()));
    let nodes = member_nodes(cluster, |_| true);
    Ok(cluster.cut_power_as(&nodes, loss).await?)
}

/// Counts the writes of all managed nodes so far as written back, as 30 seconds would. Use it if a node does not sync the files of its first start.
#[given(expr = "all earlier writes have reached the disks")]
async fn write_back(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for name in traced_nodes(world)? {
        cluster.of_node(&name).write_back(&name).await?;
    }
    Ok(())
}

/// Sets the strict rules for the present managed nodes: from now on, a new size needs a sync of its file, a creation, rename or deletion one of its folder, and no write is kept for its age.
#[given(expr = "the disks keep only what is synced")]
async fn make_strict(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for name in traced_nodes(world)? {
        cluster.of_node(&name).make_disk_strict(&name).await?;
    }
    Ok(())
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

/// Each sync of its data fails with "Input/output error", and no later sync stores what it should have stored. The node may panic or end, until it is started with a repaired disk. The scenario fails if the node makes no sync.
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

/// The members, and each dependency whose power or syncs a step of the scenario disturbs.
fn traced_nodes(world: &TrellisWorld) -> StepResult<Vec<NodeName>> {
    let mut nodes = member_nodes(world.cluster()?, |_| true);
    for planned in &world.attempt.plan.operations {
        let mut needs = FaultSupport::default();
        needs.add(planned.operation);
        if needs.syncs && world.is_dependency(&planned.node) && !nodes.contains(&planned.node) {
            nodes.push(planned.node.clone());
        }
    }
    Ok(nodes)
}
