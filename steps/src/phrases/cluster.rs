//! Cluster: These steps configure the cluster and start it.
//! The nodes that Trellis starts are called *managed* nodes.

pub(crate) mod kinds;

use trellis_domain::{Evidence, NodeState, ReadinessPolicy};
use trellis_harness::{
    phrase::{
        Count, Declaration,
        Effect::{Capacity, Configures, Describes, Founds, Overrides, Uses},
        NodeRef, Template, Topic, Within, already_in_cluster, parsed, require,
    },
    world::{Draft, TrellisWorld, Verdict, describe_nodes},
};
use trellis_macros::phrase;
use trellis_runtime::Cluster;
use trellis_sessions::{Probes, StepError, StepResult};

const PHRASE: Declaration = Topic::Cluster.phrase();

/// Chooses the application that the nodes run.
/// Without this step, Trellis uses the application from `--app` or the settings, or else [the first application of your project](application-file.md#finding-an-application).
/// Write this step before the cluster starts.
///
/// ```gherkin
/// Given the application is "etcd"
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Uses(parsed(&name)?))]
#[given(expr = "the application is {string}")]
fn application(world: &mut TrellisWorld, name: String) -> StepResult {
    let name = name.parse()?;
    world.suite.app(Some(&name))?;
    world.draft()?.app = Some(name);
    Ok(())
}

/// Sets how long nodes may take to become ready.
/// The timeout also applies to nodes that start later, and is 30 seconds by default.
/// Write this step before the cluster starts.
///
/// ```gherkin
/// Given nodes must be ready within 2 minutes
/// And a cluster of 3 nodes
/// ```
#[phrase]
#[given(expr = "nodes must be ready within {duration}")]
fn ready_within(world: &mut TrellisWorld, within: Within) -> StepResult {
    world.draft()?.ready_within = Some(*within);
    Ok(())
}

/// Lets the scenario continue as soon as this many nodes are ready, instead of waiting for all of them.
/// A node that exits before it is ready still fails the scenario.
/// Write this step before the cluster starts.
///
/// ```gherkin
/// Given at least 2 nodes must be ready
/// And a cluster of 3 nodes
/// ```
#[phrase]
#[given(expr = "at least {count} node(s) must be ready")]
fn quorum(world: &mut TrellisWorld, count: Count) -> StepResult {
    world.draft()?.readiness = Some(ReadinessPolicy::Quorum(*count));
    Ok(())
}

/// Changes a setting in the configuration of every node that joins from now on.
/// The first argument is a dotted path, and the second is a YAML value, which may use recorded values.
/// A path such as `values.trust_hash` changes that entry of the application file, and so any file or flag that uses it.
/// Existing nodes keep their configuration.
/// If the path is unknown, Trellis refuses it and suggests the nearest known path.
///
/// ```gherkin
/// Given I have user config override "election-timeout" as "2000"
/// And a cluster of 3 nodes
/// ```
#[phrase(effect = Template::plain(&value), effect = Overrides(None, path, value))]
#[given(expr = "I have user config override {string} as {string}")]
fn override_all(world: &mut TrellisWorld, path: String, value: String) -> StepResult {
    let value = world.value_state().fill_override(&value)?;
    // Allowed while the cluster runs, since it applies to later nodes.
    world.draft.overrides.insert(path, value);
    Ok(())
}

/// Changes a setting in the configuration of one named node, before its first start.
/// The setting is given as a dotted path and a YAML value.
/// It takes precedence over an override for all nodes.
///
/// ```gherkin
/// Given NODE_2 has user config override "election-timeout" as "5000"
/// And a cluster of 3 nodes
/// ```
#[phrase(
    effect = Configures(node.written_name()?),
    effect = Template::plain(&value),
    effect = Overrides(node.name().cloned(), path, value)
)]
#[given(expr = "{node} has user config override {string} as {string}")]
fn override_one(
    world: &mut TrellisWorld,
    node: NodeRef,
    path: String,
    value: String,
) -> StepResult {
    let name = node.named()?;
    if let Ok(cluster) = world.cluster()
        && cluster.node(&name).is_ok()
    {
        return Err(StepError::mistake(already_in_cluster(&name)));
    }
    let value = world.value_state().fill_override(&value)?;
    let overrides = world.draft.node_overrides.entry(name).or_default();
    overrides.insert(path, value);
    Ok(())
}

/// Declares a cluster without starting any node.
/// Later steps start the nodes by name, and each node gets only the peers that `connected to` or a table names.
/// The number is not a limit, because the node budget counts the nodes that steps really start.
///
/// If all nodes of an earlier cluster are stopped, this step declares a new cluster with the same settings on a new network.
/// If its nodes start from a [snapshot](../how-to/chains.md#snapshots), they continue the chain of that snapshot instead.
///
/// ```gherkin
/// Given I have a cluster with capacity of 2 nodes
/// When I start NODE_1
/// ```
#[phrase(effect = Capacity(nodes))]
#[given(expr = "I have a cluster with capacity of {int} nodes")]
async fn with_capacity(world: &mut TrellisWorld, nodes: usize) -> StepResult {
    world.replace_cluster().await?;
    let draft = world.draft()?;
    draft.capacity = Some(nodes);
    draft.only_named_peers = true;
    draft.chain.joins_existing = false;
    Ok(())
}

/// Starts the nodes `NODE_1`, `NODE_2` and so on as one cluster, and waits until they are ready.
/// Each node has all the others as its peers.
/// The step does not wait for a leader.
/// It fails as soon as a node exits, or when the readiness timeout has passed (30 seconds by default).
///
/// ```gherkin
/// Given a cluster of 3 nodes
/// ```
#[phrase(
    check = require(*count > 0, "a cluster has at least one node"),
    effect = Founds(Draft::checked_names(*count)?)
)]
#[given(expr = "a cluster of {count} node(s)")]
async fn cluster(world: &mut TrellisWorld, count: Count) -> StepResult {
    world.replace_cluster().await?;
    world.draft()?.only_named_peers = false;
    world.boot(Draft::names(*count)).await
}

/// Starts a copy of a Docker Compose project, and waits until its services are ready.
/// A service is ready when its health check passes or, if it has none, when it listens on its published ports.
/// Each service becomes an owned node of the same name, and replicas are called `web-1`, `web-2` and so on.
///
/// Trellis looks for the file in the folder of the feature, and then in the folders above it.
/// To merge several files, separate them with `:`, and put the overriding file last.
/// A copy of the project that is already running is never touched.
///
/// ```gherkin
/// Given the cluster of the compose file "compose.yaml"
/// ```
#[phrase(effect = Describes(files))]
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

/// Asserts that exactly this many nodes are running now.
/// Each must respond to a readiness probe, as for `{node} is running`.
/// A node that is still starting counts once it responds, but a node that is paused, stopped or has exited does not count.
/// The step fails if a node is unreachable.
///
/// ```gherkin
/// When I stop NODE_3
/// Then 2 nodes are running
/// ```
#[phrase]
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
