//! Snapshots: These steps save the data of a node, and restore it later.

use trellis_domain::{NodeName, Operation};
use trellis_harness::{
    phrase::{Declaration, Effect::Does, NodeRef, SnapshotEffect, Topic, Unknown},
    world::{TrellisWorld, managed_nodes, snapshots::SnapshotName},
};
use trellis_macros::phrase;
use trellis_sessions::StepResult;

use super::lifecycle::{start_again, stop_one};

const PHRASE: Declaration = Topic::Lifecycle.phrase();

/// Saves the data folder of a node as a [snapshot](../how-to/chains.md#snapshots).
/// If the node is up, Trellis stops it first and starts it again afterwards.
/// The snapshot replaces an earlier one with the same node and label.
///
/// ```gherkin
/// When I create a snapshot "backup" of NODE_1
/// ```
#[phrase(
    effect = Does(Operation::SaveData, node.clone()),
    effect = SnapshotEffect::Takes(label, Some(node))
)]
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
#[phrase(
    effect = Does(Operation::RestoreData, node.clone()),
    effect = SnapshotEffect::Restores(node, label, source.clone()),
    effect = source.name().is_some().then_some(Unknown(source))
)]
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
