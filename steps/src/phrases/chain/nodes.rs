//! Chain nodes: These steps start the nodes of a chain with their wallets and peers, and connect or separate them.

use std::collections::{BTreeMap, BTreeSet};

use cucumber::gherkin::Step;
use trellis_clock::Instant;
use trellis_domain::{ManagedNode, NodeHandle, NodeName, Operation};
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{self, Does, DoesToAll},
        NodeRef, SnapshotEffect, Topic, Unknown, cell, does_to_each, rows_of,
    },
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_report::ClusterEvent;
use trellis_sessions::{
    StepError, StepResult,
    chain::{AccountRef, ChainFeature, NamedWallet},
    until_admitted,
};

use super::{
    starting::{await_online, start_connected, start_in_background, start_timed},
    transactions::node_names,
};
use crate::phrases::lifecycle::start_nodes;

const WALLETS: [&str; 4] = ["node_name", "account_index", "wallet_name", "connected_to"];

/// The effects of a step that starts `node`, which must have a name.
fn starts(node: &NodeRef) -> Result<Vec<Effect>, String> {
    node.written_name()?;
    Ok(crate::phrases::lifecycle::starts(node.clone()))
}

fn starts_with_wallets(step: &Step) -> Result<Vec<Effect>, String> {
    let rows = wallet_nodes(step)?;
    let nodes = connections(&rows).into_iter().map(|(name, peers)| {
        let connected_to = Some(peers.into_iter().collect());
        ManagedNode {
            connected_to,
            ..ManagedNode::new(name)
        }
    });
    let mut effects = vec![Effect::StartsAll(nodes.collect())];
    for row in rows {
        if let Some(account) = row.account {
            effects.push(Effect::OpensWallet(row.wallet, account, row.name));
        }
    }
    Ok(effects)
}

/// The peers of each node, merged from all its rows.
fn connections(rows: &[WalletNode]) -> BTreeMap<NodeName, BTreeSet<NodeName>> {
    let mut connected: BTreeMap<NodeName, BTreeSet<NodeName>> = BTreeMap::new();
    for row in rows {
        let peers = connected.entry(row.name.clone()).or_default();
        peers.extend(row.connected_to.iter().cloned());
    }
    connected
}

const PHRASE: Declaration = Topic::Chains.phrase();

/// A row of a table of nodes with wallets.
struct WalletNode {
    name: NodeName,
    account: Option<u64>,
    wallet: String,
    connected_to: BTreeSet<NodeName>,
}

/// The rows of the table; a node has one row for each of its wallets.
fn wallet_nodes(step: &Step) -> Result<Vec<WalletNode>, String> {
    let row = |[name, account, wallet, connected]: &[String; 4]| {
        let peers = connected.split(',').map(str::trim);
        let peers = peers.filter(|peer| !peer.is_empty());
        let peers = peers.map(|peer| cell(WALLETS[3], peer));
        let account = (!account.is_empty()).then(|| cell(WALLETS[1], account));
        Ok(WalletNode {
            name: cell(WALLETS[0], name)?,
            account: account.transpose()?,
            wallet: wallet.clone(),
            connected_to: peers.collect::<Result<_, String>>()?,
        })
    };
    rows_of(step, WALLETS)?.iter().map(row).collect()
}

/// Starts a node in the background, and continues without waiting for it.
/// Only for the first node of a cluster does the step wait until the node responds.
/// If the node does not come up, the next step that waits for all nodes fails, and so does the scenario.
/// The scenario also fails if the node misses the timeout of `all peers must be mode online after startup in {duration}`.
///
/// ```gherkin
/// When I immediate start NODE_4
/// Then I wait for all nodes to be responsive in 30 seconds
/// ```
#[phrase(effect = starts(&node)?)]
#[when(expr = "I immediate start {node}")]
async fn start_at_once(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    start_in_background(world, &node, &[]).await
}

/// Starts a node, and asserts that the time it takes to become ready lies between these two limits.
///
/// ```gherkin
/// Then I start NODE_4 to be ready between 0 and 30 seconds
/// ```
#[phrase(effect = starts(&node)?)]
#[then(expr = "I start {node} to be ready between {int} and {int} seconds")]
async fn start_between(world: &mut TrellisWorld, node: NodeRef, least: u64, most: u64) -> Verdict {
    start_timed(world, &node, &[], least, most).await
}

/// Starts a node with one peer, and waits until it is ready.
///
/// ```gherkin
/// When I start peer NODE_4 connected to NODE_1
/// ```
#[phrase(effect = starts(&node)?)]
#[when(expr = "I start peer {node} connected to {node}")]
async fn start_peer(world: &mut TrellisWorld, node: NodeRef, peer: NodeRef) -> StepResult {
    start_connected(world, &node, &[peer]).await
}

/// Starts a node with two peers, and waits until it is ready.
///
/// ```gherkin
/// When I start peer NODE_4 connected to NODE_1 and NODE_2
/// ```
#[phrase(effect = starts(&node)?)]
#[when(expr = "I start peer {node} connected to {node} and {node}")]
async fn start_peer_of_two(
    world: &mut TrellisWorld,
    node: NodeRef,
    one: NodeRef,
    other: NodeRef,
) -> StepResult {
    start_connected(world, &node, &[one, other]).await
}

/// Starts a node in the background, with one peer.
///
/// ```gherkin
/// When I immediate start peer NODE_4 connected to NODE_1
/// Then I wait for all nodes to be responsive in 30 seconds
/// ```
#[phrase(effect = starts(&node)?)]
#[when(expr = "I immediate start peer {node} connected to {node}")]
async fn start_peer_at_once(world: &mut TrellisWorld, node: NodeRef, peer: NodeRef) -> StepResult {
    start_in_background(world, &node, &[peer]).await
}

/// Starts a node in the background, with two peers.
///
/// ```gherkin
/// When I immediate start peer NODE_4 connected to NODE_1 and NODE_2
/// Then I wait for all nodes to be responsive in 30 seconds
/// ```
#[phrase(effect = starts(&node)?)]
#[when(expr = "I immediate start peer {node} connected to {node} and {node}")]
async fn start_peer_of_two_at_once(
    world: &mut TrellisWorld,
    node: NodeRef,
    one: NodeRef,
    other: NodeRef,
) -> StepResult {
    start_in_background(world, &node, &[one, other]).await
}

/// Starts a node with one peer, and asserts that the time it takes to become ready lies between these two limits.
///
/// ```gherkin
/// Then I start peer NODE_4 connected to NODE_1 to be ready between 0 and 30 seconds
/// ```
#[phrase(effect = starts(&node)?)]
#[then(
    expr = "I start peer {node} connected to {node} to be ready between {int} and {int} seconds"
)]
async fn start_peer_between(
    world: &mut TrellisWorld,
    node: NodeRef,
    peer: NodeRef,
    least: u64,
    most: u64,
) -> Verdict {
    start_timed(world, &node, &[peer], least, most).await
}

/// Starts a node with two peers, and asserts that the time it takes to become ready lies between these two limits.
///
/// ```gherkin
/// Then I start peer NODE_4 connected to NODE_1 and NODE_2 to be ready between 0 and 30 seconds
/// ```
#[phrase(effect = starts(&node)?)]
#[then(
    expr = "I start peer {node} connected to {node} and {node} to be ready between {int} and {int} seconds"
)]
async fn start_peer_of_two_between(
    world: &mut TrellisWorld,
    node: NodeRef,
    one: NodeRef,
    other: NodeRef,
    least: u64,
    most: u64,
) -> Verdict {
    start_timed(world, &node, &[one, other], least, most).await
}

/// Starts the nodes in the table with their wallets, and waits until all are ready.
/// Each row defines one wallet of a node, unless `account_index` is empty, and a node may have several rows.
///
/// `connected_to` lists the peers of the node, separated by commas.
/// An empty cell means all other nodes, or no peers if the cluster was declared with a capacity.
/// Nodes start concurrently, except that each starts after its peers.
/// A stopped node starts again with its data, and a node that is already running fails the step.
///
/// ```gherkin
/// Given the genesis block has the following wallet resources:
///   | account_index | token_count | token_amount |
///   | 1             | 10          | 1000         |
/// When I start nodes with wallet resources:
///   | node_name | account_index | wallet_name | connected_to |
///   | NODE_1    | 1             | ALICE       |              |
///   | NODE_2    | 2             | BOB         | NODE_1       |
/// ```
#[phrase(effect = starts_with_wallets(step)?)]
#[when(expr = "I start nodes with wallet resources:")]
async fn start_with_wallets(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let nodes = wallet_nodes(step).map_err(StepError::mistake)?;
    let connected = connections(&nodes);
    for node in &nodes {
        if let Some(account) = node.account {
            let wallet = NamedWallet {
                name: node.wallet.clone(),
                account: AccountRef::Index(account),
                home: node.name.clone(),
            };
            world.with_wallets(|wallets| wallets.add(wallet))?;
        }
    }
    let names: Vec<NodeName> = connected.keys().cloned().collect();
    world.draft.connections.extend(connected);
    start_nodes(world, &names).await?;
    for name in &names {
        await_online(world, name).await?;
    }
    Ok(())
}

/// Splits the running nodes into two groups: those in the table, and all others.
/// Each node drops its peers in the other group, and refuses them until the step `all nodes accept each other as peers again`.
///
/// ```gherkin
/// When these nodes and the others refuse each other as peers:
///   | node_name |
///   | NODE_3    |
/// ```
#[phrase(
    needs_chain(&[ChainFeature::RefusingPeers]),
    effect = does_to_each(Operation::Submit, node_names(step)?.into_iter().map(NodeRef::Named))
)]
#[given(expr = "these nodes and the others refuse each other as peers:")]
async fn split(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let names = node_names(step).map_err(StepError::mistake)?;
    let chain = world.chain()?;
    let running = chain.running();
    let (ones, others): (Vec<NodeHandle>, Vec<NodeHandle>) = running
        .into_iter()
        .partition(|node| names.contains(node.name()));
    if ones.is_empty() || others.is_empty() {
        return Err(StepError::mistake(
            "one of the two groups has no running node",
        ));
    }
    chain.note_refusals(true);
    for (side, opposite) in [(&ones, &others), (&others, &ones)] {
        let refused: Vec<&str> = opposite.iter().map(|node| node.name().as_str()).collect();
        let result = format!("refuses {} as peers", refused.join(", "));
        for node in side {
            let refusal = chain.deployment().refuse_peers(node, opposite);
            change_peers(world, "split", node.name(), &result, refusal).await?;
        }
    }
    Ok(())
}

/// Ends every refusal of peers, so that the nodes connect to each other as before.
///
/// ```gherkin
/// When these nodes and the others refuse each other as peers:
///   | node_name |
///   | NODE_3    |
/// And the cluster runs for 5 seconds
/// And all nodes accept each other as peers again
/// ```
#[phrase(needs_chain(&[ChainFeature::RefusingPeers]))]
#[given(expr = "all nodes accept each other as peers again")]
async fn join_again(world: &mut TrellisWorld) -> StepResult {
    let chain = world.chain()?;
    chain.note_refusals(false);
    for node in chain.running() {
        let acceptance = chain.deployment().refuse_peers(&node, &[]);
        let result = "accepts all peers";
        change_peers(world, "rejoin", node.name(), result, acceptance).await?;
    }
    Ok(())
}

/// Makes a running node connect to another node.
///
/// ```gherkin
/// When I connect NODE_2 to NODE_3 at runtime
/// ```
#[phrase(needs_chain(&[ChainFeature::Dialing]), effect = Does(Operation::Submit, node))]
#[when(expr = "I connect {node} to {node} at runtime")]
async fn connect(world: &mut TrellisWorld, node: NodeRef, to: NodeRef) -> StepResult {
    let (node, to) = (world.resolve(&node).await?, world.resolve(&to).await?);
    let chain = world.chain()?;
    let cluster = chain.cluster();
    let address = chain.deployment().peer_address(&cluster.node(&to)?)?;
    let source = chain.source(&cluster.node(&node)?)?;
    let connect = async { Ok(until_admitted(|| source.connect(&address)).await?) };
    change_peers(world, "connect", &node, &format!("to {to}"), connect).await
}

/// Awaits a `change` of the peers of `node`, and records it as an operation.
async fn change_peers(
    world: &TrellisWorld,
    operation: &str,
    node: &NodeName,
    result: &str,
    change: impl Future<Output = StepResult>,
) -> StepResult {
    let begun = Instant::now();
    world.interruptible(change).await??;
    world.attempt.journal.record(ClusterEvent::Operation {
        operation: operation.to_owned(),
        node: node.clone(),
        duration_us: u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX),
        result: result.to_owned(),
    });
    Ok(())
}

/// Saves the data folders of all managed nodes under one label.
/// Trellis stops the running nodes together, and starts them again afterwards.
///
/// ```gherkin
/// When I create a snapshot "base" of all nodes
/// ```
#[phrase(effect = DoesToAll(Operation::SaveData), effect = SnapshotEffect::Takes(label, None))]
#[when(expr = "I create a snapshot {string} of all nodes")]
async fn save_all(world: &mut TrellisWorld, label: String) -> StepResult {
    crate::phrases::snapshots::save_all(world, &label).await
}

/// From now on, saves the data folder of a managed node under this label whenever a step stops the node.
///
/// ```gherkin
/// When I will create a snapshot "base" of all nodes when stopping
/// And I stop all nodes
/// ```
#[phrase(
    effect = DoesToAll(Operation::SaveData),
    effect = SnapshotEffect::TakesWhenStopping(label)
)]
#[when(expr = "I will create a snapshot {string} of all nodes when stopping")]
fn save_when_stopping(world: &mut TrellisWorld, label: String) {
    world.draft.save_when_stopping = Some(label);
}

/// From now on, gives each new node the data from the [snapshot](../how-to/chains.md#snapshots) of one node.
/// This also applies to later clusters, which then continue the chain of the snapshot.
/// The step that starts a node fails if the node lacks the last block of the snapshot.
///
/// ```gherkin
/// When I create a snapshot "base" of NODE_1
/// And I will initialize started nodes from snapshot "base" source NODE_1
/// And I start peer NODE_4 connected to NODE_1
/// ```
#[phrase(
    effect = SnapshotEffect::Initializes(label, source.written_name()?),
    effect = Unknown(source)
)]
#[when(expr = "I will initialize started nodes from snapshot {string} source {node}")]
fn begin_from_snapshot(world: &mut TrellisWorld, label: String, source: NodeRef) -> StepResult {
    let source = source.named()?;
    world.draft.begin_from = Some((label, source));
    Ok(())
}
