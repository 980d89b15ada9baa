//! Lifecycle: These steps start, stop, kill, pause and restart nodes, and check their state.
//! They also accept the nodes of [a dependency](../how-to/dependencies.md), such as `DB`.

mod several;

use std::{collections::BTreeMap, slice};

use trellis_clock::{Instant, timeout};
use trellis_domain::{
    Evidence, ManagedNode, NodeHandle, NodeName, NodeState, Operation, start_waves,
};
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{self, AllowsAlarms, Does, DoesToAll, Overrides},
        NodeRef, SnapshotEffect, Template, Topic, Within, require,
    },
    world::{Draft, TrellisWorld, Verdict, managed_nodes, member_nodes},
};
use trellis_macros::phrase;
use trellis_runtime::{Cluster, OperationError};
use trellis_sessions::{Needs, Probes, StepError, StepResult};

pub(crate) use self::several::{NodeList, kill_nodes};
use super::chain::await_online;

/// The effects of a step that starts a new or a stopped node.
pub(crate) fn starts(node: NodeRef) -> Vec<Effect> {
    let named = node.name().cloned().map(Effect::Starts);
    named
        .into_iter()
        .chain([Does(Operation::Start, node)])
        .collect()
}

const PHRASE: Declaration = Topic::Lifecycle.phrase();

/// Starts a node, and waits until it is ready.
/// A stopped node keeps its data and peers.
/// A new node joins the cluster, or founds it if there is none yet.
/// The step fails if the node is already running, exits, or is not ready in time (30 seconds by default).
///
/// ```gherkin
/// When I stop NODE_2
/// And I start NODE_2
/// ```
#[phrase(effect = starts(node))]
#[when(expr = "I start {node}")]
async fn start(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = name_to_start(world, &node).await?;
    start_nodes(world, slice::from_ref(&name)).await?;
    if world.cluster()?.supervision().may_refuse(&name)
        && world.cluster()?.node(&name)?.state.is_down()
    {
        return Ok(());
    }
    await_online(world, &name).await
}

/// Unlike `resolve`, it also takes the name of a node that is not in the cluster yet.
pub(crate) async fn name_to_start(world: &TrellisWorld, node: &NodeRef) -> StepResult<NodeName> {
    match node.name() {
        Some(name) => Ok(name.clone()),
        None => world.resolve(node).await,
    }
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
    let start = async |cluster: Cluster, node: NodeName| cluster.of_node(&node).start(&node).await;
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
    let label = world.draft.save_when_stopping.as_ref();
    let Some(label) = label.filter(|_| !has_only_dependencies) else {
        cluster.on_all(nodes, stop_one).await?;
        return Ok(());
    };
    let heads = world.heads(&members).await?;
    cluster.on_all(nodes, stop_one).await?;
    world.save_stopped(label, &members, &heads).await
}

/// Stops a node gracefully, and waits until it has exited.
/// Trellis kills the node if that takes more than 5 seconds, or the time that `stop` in the application file allows.
/// The step fails if the node is already down.
///
/// ```gherkin
/// When I stop NODE_2
/// ```
#[phrase(effect = Does(Operation::Stop, node), effect = SnapshotEffect::Stops)]
#[when(expr = "I stop {node}")]
async fn stop(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    stop_nodes(world, &[name]).await
}

/// Kills a node, and waits until it has exited.
/// The step fails if the node is already down.
///
/// ```gherkin
/// When I kill NODE_1
/// ```
#[phrase(effect = Does(Operation::Kill, node))]
#[when(expr = "I kill {node}")]
async fn kill(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let (cluster, name) = world.locate(&node).await?;
    Ok(cluster.kill(&name).await?)
}

/// Freezes a running node, and waits until it is frozen.
/// The node keeps its connections open, but responds to nothing.
///
/// ```gherkin
/// When I pause NODE_2
/// ```
#[phrase(effect = Does(Operation::Pause, node))]
#[when(expr = "I pause {node}")]
async fn pause(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let (cluster, name) = world.locate(&node).await?;
    Ok(cluster.pause(&name).await?)
}

/// Resumes a node, which must be paused.
/// The step does not wait for the node to respond.
///
/// ```gherkin
/// When I pause NODE_2
/// And I resume NODE_2
/// ```
#[phrase(effect = Does(Operation::Resume, node))]
#[when(expr = "I resume {node}")]
async fn resume(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let (cluster, name) = world.locate(&node).await?;
    Ok(cluster.resume(&name).await?)
}

/// Resumes all managed nodes that are paused, without waiting for them to respond.
///
/// ```gherkin
/// When I pause NODE_1 and NODE_2
/// And I resume the paused nodes
/// ```
#[phrase(effect = DoesToAll(Operation::Resume))]
#[when(expr = "I resume the paused nodes")]
async fn resume_paused(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    for node in managed_nodes(cluster, |state| *state == NodeState::Paused) {
        cluster.resume(&node).await?;
    }
    Ok(())
}

/// Stops a node, starts it again with the same data, and waits until it is ready (up to 30 seconds by default).
/// A node that is already down is only started.
///
/// ```gherkin
/// When I restart NODE_2
/// ```
#[phrase(effect = Does(Operation::Restart, node))]
#[when(expr = "I restart {node}")]
async fn restart(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let (cluster, name) = world.locate(&node).await?;
    world.interruptible(cluster.restart(&name)).await??;
    Ok(())
}

/// Restarts a node with a changed setting, given as a dotted path and a YAML value.
/// Later starts keep the setting.
/// Trellis refuses an unknown path before it stops the node.
///
/// ```gherkin
/// When I restart NODE_2 with user config override "election-timeout" as "2000"
/// ```
#[phrase(
    effect = Does(Operation::PatchConfig, node.clone()),
    effect = Template::plain(&value),
    effect = Overrides(node.name().cloned(), path, value)
)]
#[when(expr = "I restart {node} with user config override {string} as {string}")]
async fn restart_with(
    world: &mut TrellisWorld,
    node: NodeRef,
    path: String,
    value: String,
) -> StepResult {
    let name = world.resolve(&node).await?;
    let value = world.value_state().fill_override(&value)?;
    let overrides = BTreeMap::from([(path, value)]);
    world
        .interruptible(world.cluster()?.restart_with(&name, &overrides))
        .await??;
    Ok(())
}

/// Stops more than half of the managed nodes that are still up, at the same time.
/// Trellis chooses the first nodes by name.
///
/// ```gherkin
/// When I stop a majority of the nodes
/// ```
#[phrase(effect = DoesToAll(Operation::Stop), effect = SnapshotEffect::Stops)]
#[when(expr = "I stop a majority of the nodes")]
async fn stop_majority(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    let mut nodes = managed_nodes(cluster, |state| !state.is_down());
    nodes.truncate(nodes.len() / 2 + 1);
    stop_nodes(world, &nodes).await
}

/// Starts all managed nodes that are down at the same time, and waits until each is ready.
/// This includes nodes that exited by themselves.
///
/// ```gherkin
/// When I kill all nodes
/// And I start the stopped nodes
/// ```
#[phrase(effect = DoesToAll(Operation::Start))]
#[when(expr = "I start the stopped nodes")]
async fn start_stopped(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    let nodes = member_nodes(cluster, NodeState::is_down);
    start_again(world, &nodes).await
}

/// Asserts that the node is running now, and responds to a readiness probe within 10 seconds.
/// A response of "not ready" is enough, but a probe that is a command must succeed.
/// Probes such as `log` and `port` do not ask the node, so they cannot detect a node that hangs.
/// If no step has waited for the node to be ready, it still counts as starting, and this step fails.
///
/// ```gherkin
/// Then NODE_1 is running
/// ```
#[phrase]
#[then(expr = "{node} is running")]
async fn is_running(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let node = expect_state(world, &node, &NodeState::Running).await?;
    let probes = Probes::of(world.cluster()?);
    world.passed(probes.confirm_running(&[node]).await?)
}

/// Asserts that a step has stopped or killed the node, and that it has not been started again.
/// The step does not wait.
/// A node that exited by itself does not count as stopped.
///
/// ```gherkin
/// When I stop NODE_2
/// Then NODE_2 is stopped
/// ```
#[phrase]
#[then(expr = "{node} is stopped")]
async fn is_stopped(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let node = expect_state(world, &node, &NodeState::Stopped).await?;
    world.passed(Evidence::of(format!("the confirmed end of {node}")))
}

/// Asserts that a step has paused the node, and that it has not been resumed.
/// The step does not wait.
///
/// ```gherkin
/// When I pause NODE_2
/// Then NODE_2 is paused
/// ```
#[phrase]
#[then(expr = "{node} is paused")]
async fn is_paused(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let node = expect_state(world, &node, &NodeState::Paused).await?;
    world.passed(Evidence::of(format!("the confirmed pause of {node}")))
}

/// Waits until the node has exited by itself, which may have happened before this step.
/// Such an exit normally fails the scenario, but this step allows it once.
///
/// ```gherkin
/// When I send POST /shutdown to NODE_2
/// Then NODE_2 ends by itself within 10 seconds
/// ```
#[phrase]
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

/// Allows panics and alarms whose log line contains this text, in the whole scenario.
/// Any other panic or alarm in the log of a managed node still fails the scenario.
///
/// ```gherkin
/// Given log lines with "No space left on device" are allowed
/// And a cluster of 3 nodes
/// ```
#[phrase(check = check_log_text(&text), effect = AllowsAlarms)]
#[given(expr = "log lines with {string} are allowed")]
fn allow_alarm(world: &mut TrellisWorld, text: String) {
    world.attempt.journal.allow_alarm(&text);
}

/// Refuses a text that every line has.
pub(crate) fn check_log_text(text: &str) -> Result<(), String> {
    require(
        !text.is_empty(),
        "an empty text matches every log line; write a part of the line",
    )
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
