//! Cluster: phrases that configure and start the cluster.

pub(crate) mod kinds;

use cucumber::{given, then};
use trellis_domain::{Evidence, NodeName, NodeState, ReadinessPolicy};
use trellis_runtime::Cluster;
use trellis_sessions::{Probes, StepError, StepResult};

use crate::{
    phrase::{Count, Effect, NodeRef, Topic, Within, declare},
    world::{Draft, TrellisWorld, Verdict, describe_nodes},
};

declare! {
    Topic::Cluster.phrase();
    "the application is {string}" => effects(|step| Ok(vec![Effect::Uses(step.get(0)?)])),
    "nodes must be ready within {duration}",
    "at least {count} node(s) must be ready",
    "I have user config override {string} as {string}" => effects(|step| {
        Ok(vec![Effect::Overrides(None, step.get(0)?, step.get(1)?)])
    }),
    "{node} has user config override {string} as {string}" => effects(|step| {
        let name = step.node_name(0)?;
        Ok(vec![
            Effect::Configures(name.clone()),
            Effect::Overrides(Some(name), step.get(1)?, step.get(2)?),
        ])
    }),
    "I have a cluster with capacity of {int} nodes" => effects(|step| Ok(vec![Effect::Capacity(step.get(0)?)])),
    "a cluster of {count} node(s)" => effects(|step| match step.get(0)? {
        0 => Err("a cluster has at least one node".to_owned()),
        count => Ok(vec![Effect::Founds(Draft::checked_names(count)?)]),
    }),
    "the cluster of the compose file {string}" => effects(|step| Ok(vec![Effect::Describes(step.get(0)?)])),
    "{count} node(s) is/are running",
}

/// The error for configuring a node that is already in the cluster.
pub(crate) fn already_in_cluster(name: &NodeName) -> String {
    format!(
        "{name} is already in the cluster, with its configuration; move this step before it starts, or restart it with the override"
    )
}

/// Chooses the application that the nodes run. The default is that of `--app` or the settings, or else the first registered one. Must come before the cluster.
#[given(expr = "the application is {string}")]
fn application(world: &mut TrellisWorld, name: String) -> StepResult {
    let name = name.parse()?;
    world.suite.app(Some(&name))?;
    world.draft()?.app = Some(name);
    Ok(())
}

/// Sets the readiness deadline of the cluster and of nodes that start later. The default is 30 seconds. Must come before the cluster.
#[given(expr = "nodes must be ready within {duration}")]
fn ready_within(world: &mut TrellisWorld, within: Within) -> StepResult {
    world.draft()?.ready_within = Some(*within);
    Ok(())
}

/// Lets the cluster count as ready when this many of its nodes are, instead of all. A node that ends before it is ready still fails the cluster. Must come before the cluster.
#[given(expr = "at least {count} node(s) must be ready")]
fn quorum(world: &mut TrellisWorld, count: Count) -> StepResult {
    world.draft()?.readiness = Some(ReadinessPolicy::Quorum(*count));
    Ok(())
}

/// Sets a YAML value at a dotted path in the configuration of every node that joins from now on; existing nodes keep theirs. An unknown path is refused, with the nearest known one.
#[given(expr = "I have user config override {string} as {string}")]
fn override_all(world: &mut TrellisWorld, path: String, value: String) {
    // Allowed while the cluster runs, since it applies to later nodes.
    world.draft.overrides.insert(path, value);
}

/// Sets a YAML value at a dotted path in the configuration of one named node, before its first start. Takes precedence over an override for all nodes.
#[given(expr = "{node} has user config override {string} as {string}")]
fn override_one(
    world: &mut TrellisWorld,
    node: NodeRef,
    path: String,
    value: String,
) -> StepResult {
    let name = node.named()?;
    if world
        .cluster()
        .ok()
        .is_some_and(|cluster| cluster.node(&name).is_ok())
    {
        return Err(StepError::mistake(already_in_cluster(&name)));
    }
    world
        .draft
        .node_overrides
        .entry(name)
        .or_default()
        .insert(path, value);
    Ok(())
}

/// Declares a cluster, and starts no node. The number is not a limit: the node budget counts the nodes that steps start. Later steps start them by name, each with only the peers that `connected to` or a table names. If all nodes of an earlier cluster are stopped, this declares a new cluster with the same settings on a new network, or on the chain of the [snapshot](../how-to/chains.md#snapshots) that its nodes start from.
#[given(expr = "I have a cluster with capacity of {int} nodes")]
async fn with_capacity(world: &mut TrellisWorld, nodes: usize) -> StepResult {
    world.replace_cluster().await?;
    let draft = world.draft()?;
    draft.capacity = Some(nodes);
    draft.only_named_peers = true;
    draft.chain.joins_existing = false;
    Ok(())
}

/// Starts the nodes `NODE_1`, `NODE_2` and so on as one cluster, with all others as peers, and waits until they are ready. Does not wait for a leader. Fails at once if a node exits, or at the readiness deadline (30 seconds by default).
#[given(expr = "a cluster of {count} node(s)")]
async fn cluster(world: &mut TrellisWorld, count: Count) -> StepResult {
    world.replace_cluster().await?;
    world.draft()?.only_named_peers = false;
    world.boot(Draft::names(*count)).await
}

/// Starts a copy of a Compose project and waits until its services are ready, according to their health checks, or else when they listen on their published ports. Each service is an owned node with its name; replicas are `web-1`, `web-2`. The file is searched in the folder of the feature and in the folders above it; separate several files by `:`, later ones override earlier ones. A running copy of the project is never touched.
#[given(expr = "the cluster of the compose file {string}")]
async fn composed(world: &mut TrellisWorld, files: String) -> StepResult {
    world.replace_cluster().await?;
    let Some(described) = world.attempt.plan.described.get(&files).cloned() else {
        return Err(StepError::mistake(format!(
            "{files} was not read before the run; name it in the feature itself"
        )));
    };
    let nodes = described.nodes.clone();
    let draft = world.draft()?;
    draft.only_named_peers = false;
    draft.described = Some((files, described));
    world.boot(nodes).await
}

/// Fails unless exactly this many nodes run at this moment, and each answers a readiness probe as for `{node} is running`. A node that is starting counts when it answers; one that is paused, stopped or has ended does not. Fails if a node is unreachable.
#[then(expr = "{count} node(s) is/are running")]
async fn running(world: &mut TrellisWorld, count: Count) -> Verdict {
    let cluster = world.cluster()?;
    require_reachable(cluster)?;
    let running = cluster.running();
    if running.len() != *count {
        return Err(StepError::violation(format!(
            "{} nodes are running, not {count}\n{}",
            running.len(),
            describe_nodes(cluster)
        )));
    }
    let evidence = if running.is_empty() {
        Evidence::of("the inventory")
    } else {
        Probes::of(cluster).confirm_running(&running).await?
    };
    world.passed(cluster.with_left_out(evidence))
}

/// Refuses a claim about all running nodes while one is unreachable: observers skip it, but it may be running.
pub(crate) fn require_reachable(cluster: &Cluster) -> StepResult {
    let inventory = cluster.inventory().snapshot();
    let mut nodes = inventory.nodes();
    match nodes.find(|node| node.state == NodeState::Unreachable) {
        None => Ok(()),
        Some(node) => Err(StepError::inconclusive(format!(
            "{node} is unreachable, so a claim about all nodes cannot be confirmed; wait for it with `all nodes are ready within 30 seconds`, or remove it from the scenario"
        ))),
    }
}
