//! Kinds: An application file can define several *kinds* of nodes, such as a primary and a standby, or an old and a new version.
//! These steps start nodes of a kind, and upgrade nodes to another kind.

use std::slice;

use trellis_domain::{KindName, NodeName, Operation};
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{Does, Founds},
        KindEffect, KindList, KindRef, NodeRef, Topic,
    },
    world::{Draft, TrellisWorld},
};
use trellis_macros::phrase;
use trellis_sessions::{StepError, StepResult};

use crate::phrases::{
    chain::await_online,
    lifecycle::{NodeList, name_to_start, start_nodes, starts},
};

const PHRASE: Declaration = Topic::Cluster.phrase();

fn names_of(kinds: &KindList) -> Result<Vec<NodeName>, String> {
    Draft::checked_names(kinds.0.nodes())
}

/// Starts a cluster with nodes of several kinds, and waits until they are ready.
/// The nodes are named `NODE_1`, `NODE_2` and so on, in the order of the step.
/// In all other respects, it works like `a cluster of {count} nodes`.
///
/// ```gherkin
/// Given a cluster of 2 data and 3 sentinel nodes
/// ```
#[phrase(
    effect = Founds(names_of(&kinds)?),
    effect = KindEffect::Founds(kinds.0.assign(names_of(&kinds)?).into_iter().collect())
)]
#[given(expr = "a cluster of {node_kinds} node(s)")]
async fn cluster(world: &mut TrellisWorld, kinds: KindList) -> StepResult {
    world.replace_cluster().await?;
    let names = names_of(&kinds).map_err(StepError::mistake)?;
    let draft = world.draft()?;
    draft.only_named_peers = false;
    draft.kinds = kinds.0.assign(names.clone());
    world.boot(names).await
}

/// Starts a new or stopped node as this kind, and waits until it is ready.
/// A stopped node keeps its data and addresses.
///
/// ```gherkin
/// Given a cluster of 1 primary node
/// When I start NODE_2 as standby
/// ```
#[phrase(effect = starts(node.clone()), effect = KindEffect::Starts(node, kind.0))]
#[when(expr = "I start {node} as {node_kind}")]
async fn start_as(world: &mut TrellisWorld, node: NodeRef, kind: KindRef) -> StepResult {
    let name = name_to_start(world, &node).await?;
    if let Ok(cluster) = world.cluster()
        && cluster.node(&name).is_ok()
    {
        let permit = cluster.permit(&name, Operation::Start)?;
        if permit.node().kind.as_ref() != Some(&kind.0) {
            check_upgrade(world, slice::from_ref(&name), &kind.0)?;
        }
        let started = cluster.restart_as(&name, &kind.0);
        world.interruptible(started).await??;
    } else {
        world.draft.kinds.insert(name.clone(), kind.0);
        start_nodes(world, slice::from_ref(&name)).await?;
    }
    await_online(world, &name).await
}

/// Upgrades a node by restarting it with the program, image, arguments, files and `setup` of this kind.
/// The node keeps its data and addresses, so the new kind must have the same ports and must not have a different `init`.
/// Trellis refuses an upgrade that would change nothing.
///
/// ```gherkin
/// Given a cluster of 3 old nodes
/// When I restart NODE_1 as "new"
/// ```
#[phrase(
    effect = Does(Operation::Restart, node.clone()),
    effect = KindEffect::Upgrades(node, kind.0)
)]
#[when(expr = "I restart {node} as {node_kind}")]
async fn restart_as(world: &mut TrellisWorld, node: NodeRef, kind: KindRef) -> StepResult {
    let name = world.resolve(&node).await?;
    upgrade(world, &[name], &kind.0).await
}

/// Performs a rolling upgrade, which restarts the nodes as this kind. `all nodes` come in the order of their names.
/// Each node must be ready before the next one is stopped.
///
/// ```gherkin
/// Given a cluster of 2 api and 1 proxy nodes
/// When I restart all api nodes one after the other as "upgraded"
/// ```
#[phrase(effect = nodes.does(Operation::Restart), effect = upgrades(nodes, &kind.0))]
#[when(expr = "I restart {node_list} one after the other as {node_kind}")]
async fn upgrade_all(world: &mut TrellisWorld, nodes: NodeList, kind: KindRef) -> StepResult {
    upgrade(world, &nodes.members(world).await?, &kind.0).await
}

fn upgrades(nodes: NodeList, to: &KindName) -> Vec<KindEffect> {
    match nodes {
        NodeList::All(from) => vec![KindEffect::UpgradesAll(from, to.clone())],
        NodeList::Named(nodes) => {
            let upgrade = |node| KindEffect::Upgrades(node, to.clone());
            nodes.into_iter().map(upgrade).collect()
        }
    }
}

/// The check before the run does not know which node has a role.
fn check_upgrade(world: &TrellisWorld, nodes: &[NodeName], kind: &KindName) -> StepResult {
    let cluster = world.cluster()?;
    let nodes = nodes.iter().filter_map(|node| cluster.node(node).ok());
    let from: Vec<_> = nodes.map(|node| node.kind.clone()).collect();
    let checked = world.values()?.file().check_upgrade(&from, kind);
    checked.map_err(StepError::mistake)
}

async fn upgrade(world: &TrellisWorld, nodes: &[NodeName], kind: &KindName) -> StepResult {
    check_upgrade(world, nodes, kind)?;
    let cluster = world.cluster()?;
    for node in nodes {
        world
            .interruptible(cluster.restart_as(node, kind))
            .await??;
    }
    Ok(())
}
