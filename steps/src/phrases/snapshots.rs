//! Snapshots: These steps save the data of a node, and restore it later.

use cucumber::when;
use trellis_domain::{NodeName, Operation};
use trellis_sessions::StepResult;

use super::lifecycle::{start_again, stop_one};
use crate::{
    phrase::{Effect, NodeRef, Reach, SnapshotEffect, Topic, declare},
    world::{TrellisWorld, managed_nodes, snapshots::SnapshotName},
};

declare! {
    Topic::Lifecycle.phrase().reaches(Reach::Members);
    "I create a snapshot {string} of {node}" =>
        effects(|step| step.does(Operation::SaveData, 1))
        .also(|step| Ok(SnapshotEffect::Takes(step.get(0)?, Some(step.get(1)?)).into())),
    "I restore {node} from snapshot {string} of {node}" =>
        effects(|step| {
            let mut effects = step.does(Operation::RestoreData, 0)?;
            let source: NodeRef = step.get(2)?;
            // A name may be that of a node of another cluster.
            effects.extend(source.name().is_none().then_some(Effect::Mentions(source)));
            Ok(effects)
        })
        .also(|step| Ok(SnapshotEffect::Restores(step.get(0)?, step.get(1)?, step.get(2)?).into())),
}

/// Saves the data folder of a node as a [snapshot](../how-to/chains.md#snapshots).
/// If the node is up, Trellis stops it first and starts it again afterwards.
/// The snapshot replaces an earlier one with the same node and label.
///
/// ```gherkin
/// When I create a snapshot "backup" of NODE_1
/// ```
#[when(expr = "I create a snapshot {string} of {node}")]
async fn save(world: &mut TrellisWorld, label: String, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    save_nodes(world, &label, &[name]).await
}

/// Replaces the data folder of the first node with a [snapshot](../how-to/chains.md#snapshots) of the second node.
/// The first node must be down, and stays down.
///
/// For a blockchain, Trellis refuses a snapshot of another chain.
/// The step that starts the node again fails if the node lacks the last block of the snapshot.
///
/// ```gherkin
/// When I create a snapshot "backup" of NODE_1
/// And I stop NODE_1
/// And I restore NODE_1 from snapshot "backup" of NODE_1
/// And I start NODE_1
/// ```
#[when(expr = "I restore {node} from snapshot {string} of {node}")]
async fn restore(
    world: &mut TrellisWorld,
    node: NodeRef,
    label: String,
    source: NodeRef,
) -> StepResult {
    let name = world.resolve(&node).await?;
    let node = match source.name() {
        // It was a node of another cluster.
        Some(source) if world.cluster()?.node(source).is_err() => source.clone(),
        _ => world.resolve(&source).await?,
    };
    world
        .restore_snapshot(&name, &SnapshotName { label, node })
        .await
}

/// Takes a snapshot of all managed nodes, while all of them are down.
pub(super) async fn save_all(world: &TrellisWorld, label: &str) -> StepResult {
    save_nodes(world, label, &managed_nodes(world.cluster()?, |_| true)).await
}

/// Takes a snapshot of each of `nodes`. Those that are up are stopped meanwhile, since a copy of their data could be inconsistent.
async fn save_nodes(world: &TrellisWorld, label: &str, nodes: &[NodeName]) -> StepResult {
    let cluster = world.cluster()?;
    let is_up = |node: &&NodeName| cluster.node(node).is_ok_and(|node| !node.state.is_down());
    let up: Vec<NodeName> = nodes.iter().filter(is_up).cloned().collect();
    let heads = world.heads(&up).await?;
    cluster.on_all(&up, stop_one).await?;
    world.save_stopped(label, nodes, &heads).await?;
    start_again(world, &up).await
}
