//! Lifecycle: phrases that start, stop, kill, pause and restart nodes, and that check their state.

mod several;

use std::{collections::BTreeMap, slice};

use cucumber::{given, then, when};
use trellis_clock::{Instant, timeout};
use trellis_domain::{
    Evidence, ManagedNode, NodeHandle, NodeName, NodeState, Operation, start_waves,
};
use trellis_runtime::{__private::Dependencies as _, Cluster, OperationError};
use trellis_sessions::{Needs, Probes, StepError, StepResult};

use super::chain::await_online;
use crate::{
    phrase::{
        Effect, NodeRef, OwnEffectFn, Reach, SnapshotEffect, StepArguments, Topic, Within, declare,
    },
    world::{Draft, TrellisWorld, Verdict, managed_nodes, member_nodes},
};

/// The effects of a phrase that starts a new or a stopped node by name.
pub(crate) fn starts(step: &StepArguments) -> Result<Vec<Effect>, String> {
    let node: NodeRef = step.get(0)?;
    let named = node.name().cloned().map(Effect::Starts);
    Ok(named
        .into_iter()
        .chain([Effect::Does(Operation::Start, node)])
        .collect())
}

const STOPS: OwnEffectFn = |_| Ok(SnapshotEffect::Stops.into());

declare! {
    Topic::Lifecycle.phrase();
    "I start {node}" => effects(starts),
    "I stop {node}" => effects(|step| step.does(Operation::Stop, 0)).also(STOPS),
    "I kill {node}" => effects(|step| step.does(Operation::Kill, 0)),
    "I pause {node}" => effects(|step| step.does(Operation::Pause, 0)),
    "I resume {node}" => effects(|step| step.does(Operation::Resume, 0)),
    "I resume the paused nodes" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::Resume)])),
    "I restart {node}" => effects(|step| step.does(Operation::Restart, 0)),
    "I restart {node} with user config override {string} as {string}" => reaches(Reach::Members).effects(|step| {
        let node: NodeRef = step.get(0)?;
        let name = node.name().cloned();
        Ok(vec![
            Effect::Does(Operation::PatchConfig, node),
            Effect::Overrides(name, step.get(1)?, step.get(2)?),
        ])
    }),
    "I stop all nodes" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::Stop)])).also(STOPS),
    "I stop a majority of the nodes" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::Stop)])).also(STOPS),
    "I start the stopped nodes" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::Start)])),
    "I restart all nodes" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::Restart)])),
    "I restart all nodes one after the other" => effects(|_| Ok(vec![Effect::DoesToAll(Operation::Restart)])),
    "{node} is running",
    "{node} is stopped",
    "{node} is paused",
    "{node} ends by itself within {duration}",
    "log lines with {string} are allowed" => effects(|step| log_text(step, 0).map(|_| Vec::new())),
}

/// Starts a node and waits until it is ready. A stopped node keeps its data and peers; a new one joins the cluster, or founds it. Fails if the node is already running, exits, or misses the readiness deadline (30 seconds by default).
#[when(expr = "I start {node}")]
async fn start(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = match node.name() {
        Some(name) => name.clone(),
        None => world.resolve(&node).await?,
    };
    if world.is_dependency(&name) {
        world.interruptible(world.cluster()?.start(&name)).await??;
        return Ok(());
    }
    start_nodes(world, slice::from_ref(&name)).await?;
    if world.cluster()?.may_refuse(&name) && world.cluster()?.node(&name)?.state.is_down() {
        return Ok(());
    }
    await_online(world, &name).await
}

/// Starts a node that is down, or adds one that the cluster does not have yet.
async fn start_or_join(cluster: &Cluster, draft: &Draft, node: &ManagedNode) -> StepResult {
    if cluster.node(&node.name).is_ok() {
        cluster.start_as(node).await?;
        return Ok(());
    }
    if let Some(kind) = draft.kinds.get(&node.name) {
        cluster.assign_kind(&node.name, kind)?;
    }
    let ready_within = draft.start_within.unwrap_or(cluster.spec().ready_within);
    let data = draft.begin_from.as_ref();
    let data = data.map(|(label, source)| (label.as_str(), source));
    cluster.join_with_data(node, ready_within, data).await?;
    Ok(())
}

/// Starts new or stopped nodes, each after its peers, and waits until all are ready. Boots the cluster if there is none.
pub async fn start_nodes(world: &mut TrellisWorld, names: &[NodeName]) -> StepResult {
    let Some(cluster) = world.cluster().ok().cloned() else {
        return world.boot(names.to_vec()).await;
    };
    let present = cluster.inventory().snapshot();
    let known: Vec<NodeName> = present.nodes().map(|node| node.name().clone()).collect();
    let nodes = names.iter().map(|name| world.draft.node(name.clone()));
    let nodes: Vec<ManagedNode> = nodes.collect();
    let is_new = |name: &&NodeName| cluster.node(name).is_err();
    let new: Vec<NodeName> = names.iter().filter(is_new).cloned().collect();
    let snapshot = world.initial_snapshot().filter(|_| !new.is_empty());
    if let Some(snapshot) = &snapshot {
        world.provide_snapshot(snapshot).await?;
    }
    for wave in start_waves(&nodes, &known)? {
        let starts = wave
            .into_iter()
            .map(|node| start_or_join(&cluster, &world.draft, node));
        let starts = futures::future::try_join_all(starts);
        world.interruptible(starts).await??;
    }
    if let Some(snapshot) = &snapshot {
        world.note_restored(snapshot, &new);
    }
    Ok(())
}

/// Starts nodes that are down, concurrently.
pub(super) async fn start_again(world: &TrellisWorld, nodes: &[NodeName]) -> StepResult {
    let start = async |cluster: Cluster, node: NodeName| cluster.start(&node).await;
    let starts = world.cluster()?.on_all(nodes, start);
    world.interruptible(starts).await??;
    Ok(())
}

/// Stops nodes at the same time, and saves their data if the scenario requires that.
async fn stop_nodes(world: &TrellisWorld, nodes: &[NodeName]) -> StepResult {
    let cluster = world.cluster()?;
    let mut members = nodes.to_vec();
    members.retain(|node| !world.is_dependency(node));
    let has_only_dependencies = members.is_empty() && !nodes.is_empty();
    let Some(label) = world
        .draft
        .save_when_stopping
        .as_ref()
        .filter(|_| !has_only_dependencies)
    else {
        cluster.on_all(nodes, stop_one).await?;
        return Ok(());
    };
    let heads = world.heads(&members).await?;
    cluster.on_all(nodes, stop_one).await?;
    world.save_stopped(label, &members, &heads).await
}

/// Stops a node gracefully and waits for its exit; after 5 seconds, or the time in `stop` of its file, it is killed. Fails if the node is already down. Like the other steps on one node, it also accepts the node of an application in `needs`, such as `DB`.
#[when(expr = "I stop {node}")]
async fn stop(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    stop_nodes(world, &[name]).await
}

/// Kills a node and waits for its exit. Fails if the node is already down.
#[when(expr = "I kill {node}")]
async fn kill(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let (cluster, name) = world.locate(&node).await?;
    Ok(cluster.kill(&name).await?)
}

/// Freezes a running node: it keeps its connections and answers nothing. Waits until it is frozen.
#[when(expr = "I pause {node}")]
async fn pause(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let (cluster, name) = world.locate(&node).await?;
    Ok(cluster.pause(&name).await?)
}

/// Resumes a node, which must be paused. Does not wait for the node to answer.
#[when(expr = "I resume {node}")]
async fn resume(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let (cluster, name) = world.locate(&node).await?;
    Ok(cluster.resume(&name).await?)
}

/// Resumes all managed nodes that are paused, each as by `I resume {node}`.
#[when(expr = "I resume the paused nodes")]
async fn resume_paused(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for node in managed_nodes(cluster, |state| *state == NodeState::Paused) {
        cluster.resume(&node).await?;
    }
    Ok(())
}

/// Stops a node unless it is down, starts it with the same data, and waits until it is ready (up to 30 seconds by default).
#[when(expr = "I restart {node}")]
async fn restart(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let (cluster, name) = world.locate(&node).await?;
    world.interruptible(cluster.restart(&name)).await??;
    Ok(())
}

/// Restarts a node with a YAML value at a dotted path in its configuration; later starts keep it. An unknown path is refused before the node is stopped.
#[when(expr = "I restart {node} with user config override {string} as {string}")]
async fn restart_with(
    world: &mut TrellisWorld,
    node: NodeRef,
    path: String,
    value: String,
) -> StepResult {
    let name = world.resolve(&node).await?;
    let overrides = BTreeMap::from([(path, value)]);
    world
        .interruptible(world.cluster()?.restart_with(&name, &overrides))
        .await??;
    Ok(())
}

/// Stops all managed nodes that are not down at the same time, each as by `I stop {node}`. Fails when one of them does.
#[when(expr = "I stop all nodes")]
async fn stop_all(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    let nodes = managed_nodes(cluster, |state| !state.is_down());
    stop_nodes(world, &nodes).await
}

/// Stops more than half of the managed nodes that are not down, the first ones by name, at the same time.
#[when(expr = "I stop a majority of the nodes")]
async fn stop_majority(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    let mut nodes = managed_nodes(cluster, |state| !state.is_down());
    nodes.truncate(nodes.len() / 2 + 1);
    stop_nodes(world, &nodes).await
}

/// Starts all managed nodes that are down, also those that ended by themselves, at the same time, and waits until each is ready.
#[when(expr = "I start the stopped nodes")]
async fn start_stopped(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    let nodes = member_nodes(cluster, NodeState::is_down);
    start_again(world, &nodes).await
}

/// Stops all managed nodes that are not down, then starts all managed nodes at the same time, and waits until each is ready. In between no node runs.
#[when(expr = "I restart all nodes")]
async fn restart_all(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    let nodes = member_nodes(cluster, |_| true);
    let running = managed_nodes(cluster, |state| !state.is_down());
    cluster.on_all(&running, stop_one).await?;
    start_again(world, &nodes).await
}

/// Restarts the managed nodes in the order of their names; each must be ready before the next one is stopped. A node that is down is only started.
#[when(expr = "I restart all nodes one after the other")]
async fn rolling_restart(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for node in member_nodes(cluster, |_| true) {
        world.interruptible(cluster.restart(&node)).await??;
    }
    Ok(())
}

/// Fails unless the node runs at this moment, and answers a readiness probe within 10 seconds, even with "not ready"; a probe that is a command must succeed. An application whose probes do not ask the node, such as `log` and `port`, cannot show that it hangs. A node whose readiness was not awaited is starting, and fails it.
#[then(expr = "{node} is running")]
async fn is_running(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let node = expect_state(world, &node, &NodeState::Running).await?;
    world.passed(
        Probes::of(world.cluster()?)
            .confirm_running(&[node])
            .await?,
    )
}

/// Fails unless a step stopped or killed the node and did not start it again; it does not wait. A node that ended by itself is not stopped.
#[then(expr = "{node} is stopped")]
async fn is_stopped(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let node = expect_state(world, &node, &NodeState::Stopped).await?;
    world.passed(Evidence::of(format!("the confirmed end of {node}")))
}

/// Fails unless a step paused the node and did not resume it; it does not wait.
#[then(expr = "{node} is paused")]
async fn is_paused(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let node = expect_state(world, &node, &NodeState::Paused).await?;
    world.passed(Evidence::of(format!("the confirmed pause of {node}")))
}

/// Waits until the node has exited by itself; an earlier exit counts. It allows one exit, which would otherwise fail the scenario.
#[then(expr = "{node} ends by itself within {duration}")]
async fn ends(world: &mut TrellisWorld, node: NodeRef, within: Within) -> Verdict {
    let name = world.resolve(&node).await?;
    let inventory = world.cluster()?.inventory().clone();
    let began = Instant::now();
    let ended = world.attempt.journal.expect_end(&name);
    let seen = || trellis_report::inventory_table(&inventory.snapshot());
    let goal = format!("{name} to end by itself");
    let wait = timeout(world.time_left(*within)?, ended);
    let ended = world
        .watched(Needs::Nothing, &goal, *within, seen, wait)
        .await?;
    if ended.is_err() {
        return Err(StepError::violation(format!(
            "waited {within} for {goal}; last seen:\n{}",
            seen()
        )));
    }
    world.passed(Evidence::new([name], 1, began.elapsed())?)
}

/// Allows log lines with this text, in the whole scenario. Any other panic or alarm in the log of a managed node fails the scenario.
#[given(expr = "log lines with {string} are allowed")]
fn allow_alarm(world: &mut TrellisWorld, text: String) {
    world.attempt.journal.allow_alarm(&text);
}

/// The text at `position`, which a step looks for in logs.
pub(crate) fn log_text(
    step: &crate::phrase::StepArguments,
    position: usize,
) -> Result<String, String> {
    let text: String = step.get(position)?;
    if text.is_empty() {
        return Err("an empty text matches every log line; write a part of the line".to_owned());
    }
    Ok(text)
}

/// The node, if the inventory lists it in the `expected` state.
pub(crate) async fn expect_state(
    world: &TrellisWorld,
    node: &NodeRef,
    expected: &NodeState,
) -> StepResult<NodeHandle> {
    let (cluster, name) = world.locate(node).await?;
    let node = cluster.node(&name)?;
    let state = &node.state;
    if state == expected {
        return Ok(node);
    }
    Err(StepError::violation(format!(
        "{name} is {state}, not {expected}"
    )))
}

pub(super) async fn stop_one(cluster: Cluster, node: NodeName) -> Result<(), OperationError> {
    cluster.of_node(&node).stop(&node).await.map(drop)
}
