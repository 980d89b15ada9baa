//! Starts chain nodes and waits for them.

use std::{collections::BTreeSet, slice, time::Duration};

use tokio::sync::oneshot;
use tokio_util::task::AbortOnDropHandle;
use trellis_chain::Mode;
use trellis_clock::{Deadline, Instant, timeout};
use trellis_domain::{Evidence, NodeName};
use trellis_harness::{
    phrase::NodeRef,
    world::{TrellisWorld, Verdict},
};
use trellis_sessions::{Needs, StepError, StepResult, chain::ChainSession};

use super::{network::await_mode, records::chain_records};
use crate::phrases::lifecycle::start_nodes;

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
) -> Verdict {
    let (least, most) = (Duration::from_secs(least), Duration::from_secs(most));
    let name = set_peers(world, node, peers)?;
    let begun = Instant::now();
    world.draft.start_within = Some(most);
    let started = start_nodes(world, slice::from_ref(&name)).await;
    world.draft.start_within = None;
    started?;
    let left = most.saturating_sub(begun.elapsed());
    let online = await_mode(world.chain()?, &name, &Mode::Online, left).await?;
    let took = begun.elapsed();
    Deadline::new(begun, least).check()?;
    Deadline::new(begun, most).check()?;
    if took < least {
        return Err(StepError::violation(format!(
            "{name} was ready after {took:.1?}, which is less than {least:?}"
        )));
    }
    world.passed(Evidence::new(online.sources(), online.samples(), took)?)
}

pub(super) async fn start_in_background(
    world: &mut TrellisWorld,
    node: &NodeRef,
    peers: &[NodeRef],
) -> StepResult {
    let name = set_peers(world, node, peers)?;
    let Some(cluster) = world.cluster().ok().cloned() else {
        start_nodes(world, slice::from_ref(&name)).await?;
        return finish_in_background(world, name, async { Ok(()) });
    };
    if world.draft.begin_from.is_some() && cluster.node(&name).is_err() {
        return Err(StepError::mistake(format!(
            "cannot start {name} from a snapshot in the background; use `I start`"
        )));
    }
    let ready_within = cluster.spec().ready_within;
    let node = world.draft.node(name.clone());
    let mut start = AbortOnDropHandle::new(cluster.begin_start(&node, ready_within));
    // The next step may name the node or check all nodes, so it must be listed as running.
    let mut inventory = cluster.inventory().watch();
    let listed = async {
        let listed = inventory.wait_for(|all| all.running().any(|it| it.name() == &name));
        drop(listed.await);
    };
    let launched = async {
        tokio::select! {
            ended = &mut start => Some(ended),
            () = listed => None,
        }
    };
    let ended = world.interruptible(launched).await?.transpose()?;
    let is_ready = ended.transpose()?.is_some();
    finish_in_background(world, name, async move {
        if !is_ready {
            start.await??;
        }
        Ok(())
    })
}

/// Awaits `start` in a task, and then until the node is online if the scenario requires that. The end of the scenario waits for the task.
fn finish_in_background(
    world: &mut TrellisWorld,
    name: NodeName,
    start: impl Future<Output = StepResult> + Send + 'static,
) -> StepResult {
    let (chain, online_within) = (world.chain()?.clone(), world.draft.online_within);
    let (ready, is_ready) = oneshot::channel();
    chain_records(world)?.starts.push((name.clone(), is_ready));
    let node = name.clone();
    let task = tokio::spawn(async move {
        start.await?;
        // No step has to wait for it.
        let _ = ready.send(());
        match online_within {
            Some(within) => go_online(&chain, &node, within).await,
            None => Ok(()),
        }
    });
    world.running_mut()?.starting.push((name, task));
    Ok(())
}

async fn go_online(chain: &ChainSession, name: &NodeName, within: Duration) -> StepResult {
    let online = await_mode(chain, name, &Mode::Online, within).await;
    // After a failed step the cluster is stopped, but the run is not interrupted.
    if online.is_err() && chain.cluster().tasks().token().is_cancelled() {
        return Err(StepError::inconclusive(
            "the scenario ended before it was online",
        ));
    }
    online.map(drop)
}

/// Waits until the nodes that start in the background answer; they need not be online yet.
pub(super) async fn await_starting(world: &mut TrellisWorld, within: Duration) -> StepResult {
    let deadline = Instant::now() + within;
    for (name, is_ready) in std::mem::take(&mut chain_records(world)?.starts) {
        let left = deadline.saturating_duration_since(Instant::now());
        let goal = format!("{name} to come up");
        let seen = || format!("{name} is starting");
        let wait = timeout(left, is_ready);
        let wait = world.watched(Needs::Nothing, &goal, within, seen, wait);
        let late = |_| StepError::violation(format!("{name} did not come up within {within:?}"));
        if wait.await?.map_err(late)?.is_err() {
            // The start has failed, and its task has the error.
            let starting = &mut world.running_mut()?.starting;
            let tasks = starting.extract_if(.., |(node, _)| *node == name);
            for (_, task) in tasks.collect::<Vec<_>>() {
                world.interruptible(task).await???;
            }
        }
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
    await_mode(world.chain()?, name, &Mode::Online, within)
        .await
        .map(drop)
}
