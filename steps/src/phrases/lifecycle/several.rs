//! Several nodes: These steps stop, kill or pause several nodes at the same moment.

use std::str::FromStr;

use cucumber::Parameter;
use trellis_domain::{NameError, NodeName, NodeState, Operation};
use trellis_harness::{
    parameter,
    phrase::{Declaration, Effect::DoesToAll, NodeRef, SnapshotEffect, Topic, does_to_each},
    plain_argument,
    world::{TrellisWorld, managed_nodes},
};
use trellis_macros::phrase;
use trellis_runtime::Cluster;
use trellis_sessions::{StepError, StepResult};

use super::stop_nodes;

parameter!(NodeList);

/// Two or more nodes by name or role, such as `NODE_1 and NODE_2` or `the leader, NODE_4 and NODE_5`.
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "node_list",
    regex = "(?:(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node)(?:, (?:(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node))* and (?:(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node)"
)]
pub(crate) struct NodeList(Vec<NodeRef>);

impl FromStr for NodeList {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        let nodes = text.split(" and ").flat_map(|it| it.split(", "));
        nodes.map(str::parse).collect::<Result<_, _>>().map(Self)
    }
}

impl NodeList {
    /// Finds all roles before any node changes.
    async fn resolve(&self, world: &TrellisWorld) -> StepResult<Vec<NodeName>> {
        let mut names = Vec::new();
        for node in &self.0 {
            let name = world.resolve(node).await?;
            if names.contains(&name) {
                return Err(StepError::mistake(format!("the step names {name} twice")));
            }
            names.push(name);
        }
        Ok(names)
    }
}

plain_argument!(NodeList);

const PHRASE: Declaration = Topic::Lifecycle.phrase();

/// Stops these nodes at the same time, in the same way as `I stop {node}`.
///
/// ```gherkin
/// When I stop NODE_1 and NODE_2
/// ```
#[phrase(effect = does_to_each(Operation::Stop, nodes.0), effect = SnapshotEffect::Stops)]
#[when(expr = "I stop {node_list}")]
async fn stop(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    stop_nodes(world, &nodes.resolve(world).await?).await
}

/// Kills these nodes at the same time.
///
/// ```gherkin
/// When I kill NODE_2 and NODE_3
/// ```
#[phrase(effect = does_to_each(Operation::Kill, nodes.0))]
#[when(expr = "I kill {node_list}")]
async fn kill(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    kill_nodes(world.cluster()?, &nodes.resolve(world).await?).await
}

/// Freezes these nodes at the same time.
///
/// ```gherkin
/// When I pause NODE_1 and NODE_2
/// ```
#[phrase(effect = does_to_each(Operation::Pause, nodes.0))]
#[when(expr = "I pause {node_list}")]
async fn pause(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    pause_nodes(world.cluster()?, &nodes.resolve(world).await?).await
}

/// Kills all managed nodes at the same time.
/// Nodes that are already down are skipped, and the step fails if that leaves none.
///
/// ```gherkin
/// When I kill all nodes
/// ```
#[phrase(effect = DoesToAll(Operation::Kill))]
#[when(expr = "I kill all nodes")]
async fn kill_all(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    kill_nodes(cluster, &some(cluster, |state| !state.is_down())?).await
}

/// Freezes all running managed nodes at the same time.
/// The step fails if no node is running.
///
/// ```gherkin
/// When I pause all nodes
/// ```
#[phrase(effect = DoesToAll(Operation::Pause))]
#[when(expr = "I pause all nodes")]
async fn pause_all(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    pause_nodes(
        cluster,
        &some(cluster, |state| *state == NodeState::Running)?,
    )
    .await
}

fn some(cluster: &Cluster, wanted: fn(&NodeState) -> bool) -> StepResult<Vec<NodeName>> {
    let nodes = Some(managed_nodes(cluster, wanted)).filter(|it| !it.is_empty());
    nodes.ok_or_else(|| StepError::mistake("no managed node is running"))
}

pub(crate) async fn kill_nodes(cluster: &Cluster, nodes: &[NodeName]) -> StepResult {
    let kill = async |cluster: Cluster, node: NodeName| cluster.of_node(&node).kill(&node).await;
    Ok(cluster.on_all(nodes, kill).await.map(drop)?)
}

async fn pause_nodes(cluster: &Cluster, nodes: &[NodeName]) -> StepResult {
    let pause = async |cluster: Cluster, node: NodeName| cluster.of_node(&node).pause(&node).await;
    Ok(cluster.on_all(nodes, pause).await.map(drop)?)
}
