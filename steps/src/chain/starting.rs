//! Starts chain nodes and waits for them.

use std::{
    collections::BTreeSet,
    slice,
    time::{Duration, Instant},
};

use futures::FutureExt as _;
use trellis_chain::Mode;
use trellis_domain::NodeName;

use super::network::await_mode;
use crate::{
    Needs, NodeRef, StepError, StepResult, TrellisWorld,
    lifecycle::{check_room, start_nodes},
};

/// Starts a node and waits until it is ready, and until it is online if the scenario requires that.
pub(super) async fn start_connected(
    world: &mut TrellisWorld,
    node: &NodeRef,
    peers: &[NodeRef],
) -> StepResult {
    let name = set_peers(world, node, peers)?;
    start_nodes(world, slice::from_ref(&name)).await?;
    await_online(world, &name).await
}

pub(super) async fn start_timed(
    world: &mut TrellisWorld,
    node: &NodeRef,
    peers: &[NodeRef],
    least: u64,
    most: u64,
) -> StepResult {
    let (least, most) = (Duration::from_secs(least), Duration::from_secs(most));
    let name = set_peers(world, node, peers)?;
    let begun = Instant::now();
    world.draft.start_within = Some(most);
    let started = start_nodes(world, slice::from_ref(&name)).await;
    world.draft.start_within = None;
    started?;
    let left = most.saturating_sub(begun.elapsed());
    await_mode(world, &name, &Mode::Online, left).await?;
    let took = begun.elapsed();
    if took < least {
        return Err(StepError::new(format!(
            "{name} was ready after {took:.1?}, which is less than {least:?}"
        )));
    }
    Ok(())
}

pub(super) async fn start_in_background(
    world: &mut TrellisWorld,
    node: &NodeRef,
    peers: &[NodeRef],
) -> StepResult {
    let name = set_peers(world, node, peers)?;
    let Some(cluster) = world.cluster.clone() else {
        return start_nodes(world, slice::from_ref(&name)).await;
    };
    check_room(world, slice::from_ref(&name))?;
    if world.draft.begin_from.is_some() && cluster.node(&name).is_err() {
        return Err(StepError::new(format!(
            "cannot start {name} from a snapshot in the background; use `I start`"
        )));
    }
    let ready_within = cluster.spec().ready_within;
    let node = world.draft.node(name.clone());
    let mut start = cluster.begin_start(&node, ready_within);
    // The next step may name the node, so it must be in the inventory.
    let mut inventory = cluster.inventory().watch();
    let listed = inventory
        .wait_for(|all| all.nodes().any(|it| it.name() == &node.name))
        .map(drop);
    tokio::select! {
    ended = &mut start => drop(ended??),
    _ = world.interruptible(listed) => world.starting.push((name, start)),
    }
    Ok(())
}

/// Waits for the nodes that start in the background.
pub(super) async fn await_starting(world: &mut TrellisWorld, within: Duration) -> StepResult {
    let starting = std::mem::take(&mut world.starting);
    let deadline = Instant::now() + within;
    for (name, start) in starting {
        let left = deadline.saturating_duration_since(Instant::now());
        let goal = format!("{name} to come up");
        let seen = || format!("{name} is starting");
        let wait = tokio::time::timeout(left, start);
        let wait = world.watched(Needs::Nothing, &goal, within, seen, wait);
        let late = |_| StepError::new(format!("{name} did not come up within {within:?}"));
        let started = wait.await?.map_err(late)?;
        started??;
    }
    Ok(())
}

/// Records the peers of a node that is about to start.
fn set_peers(world: &mut TrellisWorld, node: &NodeRef, peers: &[NodeRef]) -> StepResult<NodeName> {
    let name = node.named()?;
    let peers: BTreeSet<NodeName> = peers
        .iter()
        .map(NodeRef::named)
        .collect::<StepResult<_>>()?;
    if !peers.is_empty() {
        world.draft.connections.insert(name.clone(), peers);
    }
    Ok(name)
}

/// Waits until the node is online, if the scenario requires that of each start.
pub(crate) async fn await_online(world: &TrellisWorld, name: &NodeName) -> StepResult {
    let Some(within) = world.draft.online_within else {
        return Ok(());
    };
    await_mode(world, name, &Mode::Online, within).await
}
