//! Power and syncs: These steps [cut the power](../how-to/disks-and-clocks.md) of local nodes, and make syncs such as `fsync` slow or fail.
//! In a scenario with such a step, Trellis traces the system calls of the nodes.

use std::{str::FromStr, time::Duration};

use cucumber::Parameter;
use trellis_bootstrap::{FaultSupport, Loss};
use trellis_domain::{NodeName, Operation};
use trellis_harness::{
    parameter,
    phrase::{
        Companion, Declaration,
        Effect::{Does, DoesToAll, Ends},
        NodeRef, Position, Topic, Within,
    },
    world::{TrellisWorld, member_nodes},
};
use trellis_macros::phrase;
use trellis_runtime::CallFault;
use trellis_sessions::{StepError, StepResult};

use crate::phrases::lifecycle::NodeList;

const DELAY_MAX: Duration = Duration::from_mins(10);

pub(super) const SYNC_FAULT: Companion = Companion(&[
    "the disk of .. takes .. to sync",
    "the disk of .. fails to sync",
]);

parameter!(Outcome);

/// Which unsynced data survives a power loss: `kept names`, `torn writes` or `reordered writes`.
/// With `kept names`, no write survives, but the names and sizes of all files do.
/// With `torn writes`, the writes survive in their order, up to a sector in the middle of one write.
/// With `reordered writes`, a random selection of their pages survives.
/// The seed of the run makes these choices, and both keep the names too.
#[derive(Debug, Clone, Copy, Parameter)]
#[param(name = "outcome", regex = "kept names|(?:torn|reordered) writes")]
pub(crate) enum Outcome {
    Lost,
    KeptNames,
    Torn,
    Reordered,
}

impl Outcome {
    pub(super) fn seeded(self, seed: u64) -> Loss {
        match self {
            Self::Lost => Loss::All,
            Self::KeptNames => Loss::KeptNames,
            Self::Torn => Loss::Torn(seed),
            Self::Reordered => Loss::Reordered(seed),
        }
    }
}

impl FromStr for Outcome {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "kept names" => Ok(Self::KeptNames),
            "torn writes" => Ok(Self::Torn),
            "reordered writes" => Ok(Self::Reordered),
            _ => Err("expected `kept names`, `torn writes` or `reordered writes`"),
        }
    }
}

const PHRASE: Declaration = Topic::Faults.phrase();

pub(super) fn delay(delay: Within) -> Result<Duration, String> {
    if delay.is_zero() || *delay > DELAY_MAX {
        return Err("expected a delay of more than 0 seconds, and at most 10 minutes".to_owned());
    }
    Ok(*delay)
}

/// Simulates a power loss, which kills the node and undoes its unsynced writes of the last 30 seconds.
/// That includes writes from before an earlier kill or stop, and each creation, rename or deletion that no sync has followed.
/// Trellis reports the files, size and age of the lost writes.
/// The step fails if the node has never written to its folder, or if Trellis cannot tell what Linux would keep.
///
/// ```gherkin
/// When I cut the power of NODE_1
/// And I start NODE_1
/// ```
#[phrase(effect = Does(Operation::CutPower, node))]
#[when(expr = "I cut the power of {node}")]
async fn cut(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    let supervision = world.cluster()?.supervision();
    Ok(supervision.cut_power(&[name], Loss::All).await?)
}

/// Simulates a power loss on these nodes at the same moment.
/// At least one node must have written to its folder.
///
/// ```gherkin
/// When I write 20 keys
/// And I cut the power of all nodes
/// And I start the stopped nodes
/// Then no acknowledged write is lost
/// ```
#[phrase(effect = nodes.does(Operation::CutPower))]
#[when(expr = "I cut the power of {node_list}")]
async fn cut_all(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    let cluster = world.cluster()?;
    let nodes = nodes.members(world).await?;
    Ok(cluster.supervision().cut_power(&nodes, Loss::All).await?)
}

/// Simulates a power loss in which a part of the unsynced changes has reached the disk.
///
/// ```gherkin
/// When I cut the power of NODE_1 with torn writes
/// ```
#[phrase(effect = Does(Operation::CutPower, node))]
#[when(expr = "I cut the power of {node} with {outcome}")]
async fn cut_with(world: &mut TrellisWorld, node: NodeRef, outcome: Outcome) -> StepResult {
    let (name, loss) = (world.resolve(&node).await?, outcome.seeded(world.seed()));
    let supervision = world.cluster()?.supervision();
    Ok(supervision.cut_power(&[name], loss).await?)
}

/// Simulates a power loss on these nodes at the same moment, in which a part of the unsynced changes has reached the disks.
///
/// ```gherkin
/// When I cut the power of all nodes with reordered writes
/// ```
#[phrase(effect = nodes.does(Operation::CutPower))]
#[when(expr = "I cut the power of {node_list} with {outcome}")]
async fn cut_all_with(world: &mut TrellisWorld, nodes: NodeList, outcome: Outcome) -> StepResult {
    let (cluster, loss) = (world.cluster()?, outcome.seeded(world.seed()));
    let nodes = nodes.members(world).await?;
    Ok(cluster.supervision().cut_power(&nodes, loss).await?)
}

/// Treats everything that the managed nodes have written so far as safely on disk, as if 30 seconds had passed.
/// Use it if a node does not sync the files that it creates at its first start.
///
/// ```gherkin
/// When all earlier writes have reached the disks
/// And I write 20 keys
/// And I cut the power of NODE_1
/// ```
#[phrase(passive, effect = DoesToAll(Operation::TraceFiles))]
#[given(expr = "all earlier writes have reached the disks")]
async fn write_back(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for name in traced_nodes(world)? {
        let supervision = cluster.of_node(&name).supervision();
        supervision.write_back(&name).await?;
    }
    Ok(())
}

/// Makes later power losses stricter for the managed nodes that exist now.
/// A new file size then survives only if the file was synced.
/// A creation, rename or deletion survives only if the folder was synced.
/// No write survives merely because it is old.
///
/// ```gherkin
/// When the disks keep only what is synced
/// And I write 20 keys
/// And I cut the power of NODE_1
/// ```
#[phrase(passive, effect = DoesToAll(Operation::TraceFiles))]
#[given(expr = "the disks keep only what is synced")]
async fn make_strict(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for name in traced_nodes(world)? {
        let supervision = cluster.of_node(&name).supervision();
        supervision.make_disk_strict(&name).await?;
    }
    Ok(())
}

/// Delays each sync of the node's data by this time, which may be up to 10 minutes.
/// The scenario fails if the node does not sync before the disk is repaired or the scenario ends.
///
/// ```gherkin
/// When the disk of NODE_1 takes 2 seconds to sync
/// ```
#[phrase(
    counts_as(&[SYNC_FAULT]),
    check = delay(time),
    effect = Does(Operation::DisturbSyncs, node)
)]
#[when(expr = "the disk of {node} takes {duration} to sync")]
async fn slow(world: &mut TrellisWorld, node: NodeRef, time: Within) -> StepResult {
    let time = delay(time).map_err(StepError::mistake)?;
    let fault = CallFault::slow_disk(world.resolve(&node).await?, time);
    super::inject(world, fault).await
}

/// Makes each sync of the node's data fail with "Input/output error".
/// A later sync does not store the data of a failed one.
/// The node is allowed to panic or exit until it is started with a repaired disk.
/// The scenario fails if the node never tries to sync.
///
/// ```gherkin
/// When the disk of NODE_1 fails to sync
/// ```
#[phrase(counts_as(&[SYNC_FAULT]), effect = Does(Operation::DisturbSyncs, node))]
#[when(expr = "the disk of {node} fails to sync")]
async fn failing(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let fault = CallFault::failing_disk(world.resolve(&node).await?);
    super::inject(world, fault).await
}

/// Makes a slow or failing disk work normally again.
/// If the fault has had no effect yet, a running node first gets 10 seconds to sync.
/// The step does not start a node that has exited.
///
/// ```gherkin
/// When the disk of NODE_1 fails to sync
/// And I write 20 keys
/// And I repair the disk of NODE_1
/// ```
#[phrase(
    companions(&[(Position::Earlier, SYNC_FAULT)]),
    effect = Does(Operation::DisturbSyncs, node),
    effect = Ends(Operation::DisturbSyncs)
)]
#[when(expr = "I repair the disk of {node}")]
async fn repair(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    Ok(world
        .interruptible(world.cluster()?.supervision().repair_disk(&name))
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
