//! Kinds: phrases that start nodes of a kind, and that upgrade nodes to another one.

use std::{fmt, slice, str::FromStr};

use cucumber::{Parameter, given, when};
use trellis_domain::{KindCounts, KindCountsError, KindName, NameError, NodeName, Operation};

use crate::{
    Draft, NodeRef, StepError, StepResult, TrellisWorld,
    chain::await_online,
    effect::Effect,
    effects,
    lifecycle::{managed_nodes, start_nodes, starts},
    parameter,
};

parameter!(KindRef, KindList);

effects! {
    "a cluster of {node_kinds} node(s)" => |step| {
        let KindList(counts) = step.get(0)?;
        Ok(vec![Effect::Founds(Draft::checked_names(counts.nodes())?)])
    },
    "I start {node} as {node_kind}" => starts,
    "I restart {node} as {node_kind}" => |step| step.does(Operation::Restart, 0),
    "I restart all nodes one after the other as {node_kind}" => |_| {
        Ok(vec![Effect::DoesToAll(Operation::Restart)])
    },
    "I restart all {node_kind} nodes one after the other as {node_kind}" => |_| {
        Ok(vec![Effect::DoesToAll(Operation::Restart)])
    },
}

/// A kind of the application file, with or without quotes: `sentinel`, `"new"`.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(name = "node_kind", regex = "\"[^\"]*\"|[a-z][a-z0-9_-]*")]
pub(crate) struct KindRef(pub(crate) KindName);

/// Numbers of nodes with their kinds: `3 old`, `2 data and 3 sentinel`, `1 a, 2 b and 3 c`.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "node_kinds",
    regex = "\\d+ [a-z][a-z0-9_-]*(?:(?:, and|,| and) \\d+ [a-z][a-z0-9_-]*)*"
)]
pub(crate) struct KindList(pub(crate) KindCounts);

impl FromStr for KindRef {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        text.trim_matches('"').parse().map(Self)
    }
}

impl fmt::Display for KindRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for KindList {
    type Err = KindCountsError;

    fn from_str(text: &str) -> Result<Self, KindCountsError> {
        text.parse().map(Self)
    }
}

/// Like `a cluster of {count} nodes`, with the kinds of the application file. The nodes are `NODE_1`, `NODE_2` and so on, in this order. For example `a cluster of 2 data and 3 sentinel nodes`.
#[given(expr = "a cluster of {node_kinds} node(s)")]
async fn cluster(world: &mut TrellisWorld, kinds: KindList) -> StepResult {
    world.replace_cluster().await?;
    let names = Draft::checked_names(kinds.0.nodes()).map_err(StepError::new)?;
    let draft = world.draft()?;
    draft.only_named_peers = false;
    draft.kinds = kinds.0.assign(names.clone());
    world.boot(names).await
}

/// Like `I start {node}`, as this kind. A stopped node keeps its data and addresses.
#[when(expr = "I start {node} as {node_kind}")]
async fn start_as(world: &mut TrellisWorld, node: NodeRef, kind: KindRef) -> StepResult {
    let name = match node.name() {
        Some(name) => name.clone(),
        None => world.resolve(&node).await?,
    };
    if let Some(cluster) = world.cluster.clone().filter(|it| it.node(&name).is_ok()) {
        cluster.permit(&name, Operation::Start)?;
        let started = cluster.restart_as(&name, &kind.0);
        world.interruptible(started).await??;
    } else {
        world.draft.kinds.insert(name.clone(), kind.0);
        start_nodes(world, slice::from_ref(&name)).await?;
    }
    await_online(world, &name).await
}

/// Like `I restart {node}`, with the program, image, arguments and files of this kind. The node keeps its data and addresses, so the kind must have the same ports. For example `I restart NODE_1 as "new"`.
#[when(expr = "I restart {node} as {node_kind}")]
async fn restart_as(world: &mut TrellisWorld, node: NodeRef, kind: KindRef) -> StepResult {
    let name = world.resolve(&node).await?;
    upgrade(world, &[name], &kind.0).await
}

/// A rolling upgrade: restarts the managed nodes as this kind, in the order of their names. Each must be ready before the next one is stopped.
#[when(expr = "I restart all nodes one after the other as {node_kind}")]
async fn upgrade_all(world: &mut TrellisWorld, kind: KindRef) -> StepResult {
    let nodes = managed_nodes(world.cluster()?, |_| true);
    upgrade(world, &nodes, &kind.0).await
}

/// The same for the nodes of one kind. Fails if there is none.
#[when(expr = "I restart all {node_kind} nodes one after the other as {node_kind}")]
async fn upgrade_kind(world: &mut TrellisWorld, from: KindRef, to: KindRef) -> StepResult {
    let nodes = world.nodes_of_kind(&from.0)?;
    upgrade(world, &nodes, &to.0).await
}

async fn upgrade(world: &TrellisWorld, nodes: &[NodeName], kind: &KindName) -> StepResult {
    let cluster = world.cluster()?;
    for node in nodes {
        world
            .interruptible(cluster.restart_as(node, kind))
            .await??;
    }
    Ok(())
}

impl TrellisWorld {
    /// The nodes of `kind`, in any state. Fails if there is none.
    pub(crate) fn nodes_of_kind(&self, kind: &KindName) -> StepResult<Vec<NodeName>> {
        let inventory = self.cluster()?.inventory().snapshot();
        let nodes = inventory.nodes();
        let nodes = nodes.filter(|node| node.kind.as_ref() == Some(kind));
        let names: Vec<NodeName> = nodes.map(|node| node.name().clone()).collect();
        if names.is_empty() {
            return Err(StepError::new(format!("the cluster has no {kind} node")));
        }
        Ok(names)
    }
}
