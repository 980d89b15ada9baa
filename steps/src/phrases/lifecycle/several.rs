//! Several nodes: These steps stop, kill, pause, resume, start or restart several nodes.

use std::str::FromStr;

use cucumber::Parameter;
use trellis_domain::{KindName, NameError, NodeHandle, NodeName, NodeState, Operation};
use trellis_harness::{
    parameter,
    phrase::{Declaration, Effect, KindRef, NodeRef, SnapshotEffect, Topic, does_to_each},
    world::{TrellisWorld, managed_nodes},
};
use trellis_macros::phrase;
use trellis_runtime::Cluster;
use trellis_sessions::{StepError, StepResult};

use super::{start_again, stop_nodes, stop_one};

parameter!(NodeList);

/// `all nodes` that Trellis manages, those of a kind as in `all worker nodes`, or two or more nodes by name or role, such as `NODE_1 and NODE_2` or `the leader, NODE_4 and NODE_5`.
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "node_list",
    regex = "all (?:\"[^\"]*\" |[a-z][a-z0-9_-]* )?nodes|(?:(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node)(?:, (?:(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node))* and (?:(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node)"
)]
pub(crate) enum NodeList {
    All(Option<KindName>),
    Named(Vec<NodeRef>),
}

impl FromStr for NodeList {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        if let Some(kind) = text.strip_circumfix("all ", "nodes") {
            let kind = Some(kind.trim()).filter(|it| !it.is_empty());
            let kind = kind.map(KindRef::from_str).transpose()?;
            return Ok(Self::All(kind.map(|it| it.0)));
        }
        let nodes = text.split(" and ").flat_map(|it| it.split(", "));
        nodes
            .map(str::parse)
            .collect::<Result<_, _>>()
            .map(Self::Named)
    }
}

impl NodeList {
    /// The effects of an `operation` on each.
    pub(crate) fn does(&self, operation: Operation) -> Vec<Effect> {
        match self.clone() {
            Self::All(None) => vec![Effect::DoesToAll(operation)],
            Self::All(Some(kind)) => vec![Effect::DoesToKind(operation, kind)],
            Self::Named(nodes) => does_to_each(operation, nodes),
        }
    }

    /// Without those of `all nodes` that a step has removed from the cluster.
    pub(crate) async fn members(&self, world: &TrellisWorld) -> StepResult<Vec<NodeName>> {
        let mut names = self.resolve(world, |_| true).await?;
        if matches!(self, Self::All(_)) {
            let cluster = world.cluster()?;
            names.retain(|it| !cluster.membership().is_removed(it));
        }
        Ok(names)
    }

    /// Finds all roles before any node changes. Of `all nodes`, it takes those in a `wanted` state.
    async fn resolve(
        &self,
        world: &TrellisWorld,
        wanted: fn(&NodeState) -> bool,
    ) -> StepResult<Vec<NodeName>> {
        let mut names = Vec::new();
        match self {
            Self::All(kind) => {
                names = managed_nodes(world.cluster()?, wanted);
                if let Some(kind) = kind {
                    let of_kind = world.nodes_of_kind(kind)?;
                    names.retain(|it| of_kind.contains(it));
                }
            }
            Self::Named(nodes) => {
                for node in nodes {
                    let name = world.resolve(node).await?;
                    if names.contains(&name) {
                        return Err(StepError::mistake(format!("the step names {name} twice")));
                    }
                    names.push(name);
                }
            }
        }
        Ok(names)
    }
}

const PHRASE: Declaration = Topic::Lifecycle.phrase();

/// Stops these nodes at the same time, in the same way as `I stop {node}`.
/// `all nodes` leaves out those that are already down.
///
/// ```gherkin
/// When I stop all nodes
/// ```
#[phrase(effect = nodes.does(Operation::Stop), effect = SnapshotEffect::Stops)]
#[when(expr = "I stop {node_list}")]
async fn stop(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    stop_nodes(world, &nodes.resolve(world, |it| !it.is_down()).await?).await
}

/// Kills these nodes at the same time.
/// `all nodes` leaves out those that are already down, and the step fails if that leaves none.
///
/// ```gherkin
/// When I kill NODE_2 and NODE_3
/// ```
#[phrase(effect = nodes.does(Operation::Kill))]
#[when(expr = "I kill {node_list}")]
async fn kill(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    let nodes = some(nodes.resolve(world, |it| !it.is_down()).await?)?;
    kill_nodes(world.cluster()?, &nodes).await
}

/// Freezes these nodes at the same time.
/// `all nodes` are the running ones, and the step fails if there is none.
///
/// ```gherkin
/// When I pause NODE_1 and NODE_2
/// ```
#[phrase(effect = nodes.does(Operation::Pause))]
#[when(expr = "I pause {node_list}")]
async fn pause(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    let nodes = some(nodes.resolve(world, |it| *it == NodeState::Running).await?)?;
    let pause = async |cluster: Cluster, node: NodeName| cluster.of_node(&node).pause(&node).await;
    Ok(world.cluster()?.on_all(&nodes, pause).await.map(drop)?)
}

/// Resumes these nodes, without waiting for them to respond.
/// `all nodes` are the paused ones.
///
/// ```gherkin
/// When I pause NODE_1 and NODE_2
/// And I resume all nodes
/// ```
#[phrase(effect = nodes.does(Operation::Resume))]
#[when(expr = "I resume {node_list}")]
async fn resume(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    let cluster = world.cluster()?;
    for node in nodes.resolve(world, |it| *it == NodeState::Paused).await? {
        cluster.of_node(&node).resume(&node).await?;
    }
    Ok(())
}

/// Starts these nodes again at the same time, and waits until each is ready.
/// `all nodes` are those that are down.
///
/// ```gherkin
/// When I kill NODE_2 and NODE_3
/// And I start NODE_2 and NODE_3
/// ```
#[phrase(effect = nodes.does(Operation::Start))]
#[when(expr = "I start {node_list}")]
async fn start(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    let members = nodes.members(world).await?;
    let mut down = nodes.resolve(world, NodeState::is_down).await?;
    down.retain(|it| members.contains(it));
    start_again(world, &down).await
}

/// Stops these nodes, so that none of them runs for a moment.
/// It then starts them at the same time, including those that were down before, and waits until each is ready.
///
/// ```gherkin
/// When I restart all nodes
/// ```
#[phrase(effect = nodes.does(Operation::Restart))]
#[when(expr = "I restart {node_list}")]
async fn restart(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    let members = nodes.members(world).await?;
    let cluster = world.cluster()?;
    let mut running = match nodes {
        NodeList::All(_) => nodes.resolve(world, |_| true).await?,
        NodeList::Named(_) => members.clone(),
    };
    let is_up = |node: NodeHandle| !node.state.is_down();
    running.retain(|name| cluster.of_node(name).node(name).is_ok_and(is_up));
    cluster.on_all(&running, stop_one).await?;
    start_again(world, &members).await
}

/// Performs a rolling restart. `all nodes` come in the order of their names.
/// Each node must be ready before the next one is stopped.
/// A node that is already down is only started.
///
/// ```gherkin
/// When I restart all nodes one after the other
/// ```
#[phrase(effect = nodes.does(Operation::Restart))]
#[when(expr = "I restart {node_list} one after the other")]
async fn rolling_restart(world: &mut TrellisWorld, nodes: NodeList) -> StepResult {
    let cluster = world.cluster()?;
    for node in nodes.members(world).await? {
        world
            .interruptible(cluster.of_node(&node).restart(&node))
            .await??;
    }
    Ok(())
}

fn some(nodes: Vec<NodeName>) -> StepResult<Vec<NodeName>> {
    let nodes = Some(nodes).filter(|it| !it.is_empty());
    nodes.ok_or_else(|| StepError::mistake("no managed node is running"))
}

pub(crate) async fn kill_nodes(cluster: &Cluster, nodes: &[NodeName]) -> StepResult {
    let kill = async |cluster: Cluster, node: NodeName| cluster.of_node(&node).kill(&node).await;
    Ok(cluster.on_all(nodes, kill).await.map(drop)?)
}
