//! Network faults: These steps cut, delay and limit the links between managed nodes.
//! If a scenario has such a step, its nodes get [a network of their own](../how-to/network-faults.md).
//! Trellis can still reach every node, and the nodes can still reach external nodes.
//!
//! Faults add up, and last until they are healed, even across restarts.
//! A fault that ends without having affected a packet has tested nothing, so it fails the scenario.

mod ports;

use std::{collections::BTreeSet, time::Duration};

use cucumber::{Parameter, gherkin::Step};
use trellis_domain::Operation;
use trellis_harness::{
    parameter,
    phrase::{
        Companion, Declaration,
        Effect::{self, Does, Ends, Isolates, Partitions},
        Groups, NodeRef, Percent, Position, Reach, Topic, Within, does_to_each,
    },
    world::{TrellisWorld, managed_nodes},
};
use trellis_macros::phrase;
use trellis_network::{Impairment, Loss, NetworkFault, Rate};
use trellis_runtime::Fault as _;
use trellis_sessions::{StepError, StepResult};

use super::inject;

parameter!(RateText);

/// A bandwidth, such as `10 Mbit/s`, `500 kbit/s`, `1.5 MB/s` or `64 KiB/s`.
/// It counts whole IP packets, including their headers.
#[derive(Debug, Clone, Copy, Parameter)]
#[param(name = "rate", regex = "\\d+(?:\\.\\d+)?\\s?[A-Za-z/]+")]
pub(crate) struct RateText(Rate);

impl std::str::FromStr for RateText {
    type Err = trellis_network::InvalidFault;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
}

const FAULT: Companion = Companion(&["I isolate", "I partition", "I cut the link", "the links of"]);
const CUT: Companion = Companion(&["I cut the link"]);

const PHRASE: Declaration = Topic::Faults.phrase().reaches(Reach::AllClusters);

fn partitions(step: &Step) -> Result<(Vec<Effect>, Effect), String> {
    let named = does_to_each(Operation::DisturbNetwork, Groups::of(step)?.nodes());
    Ok((named, Effect::DoesToAll(Operation::DisturbNetwork)))
}

fn cuts(from: NodeRef, to: NodeRef) -> Result<Vec<Effect>, String> {
    if from == to {
        return Err(format!(
            "there is no link from {from} to itself; name two nodes"
        ));
    }
    Ok(does_to_each(Operation::DisturbNetwork, [from, to]))
}

fn loss(share: Percent) -> Result<Impairment, String> {
    let loss = Loss::from_percent(share.0).map_err(|error| error.to_string())?;
    Ok(Impairment::Loss(loss))
}

fn delay(delay: Within, jitter: Duration) -> Result<Impairment, String> {
    let delay = *delay;
    let impairment = Impairment::Delay { delay, jitter };
    impairment.check().map_err(|error| error.to_string())?;
    Ok(impairment)
}

/// Drops all packets between the node and all other nodes, including dependencies.
/// Connections are not closed, so they time out.
/// Later steps can call the node `the isolated node`, even after the network is healed.
///
/// ```gherkin
/// When I isolate NODE_1
/// ```
#[phrase(
    counts_as(&[FAULT]),
    effect = Does(Operation::DisturbNetwork, node),
    effect = Isolates
)]
#[when(expr = "I isolate {node}")]
async fn isolate(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    inject(world, NetworkFault::Isolate(name.clone())).await?;
    world.attempt.steps.isolated = Some(name);
    Ok(())
}

/// Splits the network into groups, one for each row of the table, and drops all packets between the groups.
/// The table has no header.
/// A cell lists nodes separated by commas, says `the other nodes`, or is empty.
///
/// Every managed node must be in a row, and a node that joins later is cut off.
/// A node that is in two rows is a bridge, which reaches both groups.
/// Another cluster reaches all groups, unless the table names one of its nodes. Then `the other nodes` include the rest of that cluster.
///
/// ```gherkin
/// When I partition the network into:
///   | NODE_1, NODE_2  |
///   | the other nodes |
/// ```
#[phrase(counts_as(&[FAULT]), effect = partitions(step)?, effect = Partitions)]
#[when(expr = "I partition the network into:")]
async fn partition(world: &mut TrellisWorld, step: &Step) -> StepResult {
    inject(world, partition_of(world, step).await?).await
}

async fn partition_of(world: &TrellisWorld, step: &Step) -> StepResult<NetworkFault> {
    let written = Groups::of(step).map_err(StepError::mistake)?;
    let mut names = Vec::new();
    let mut members = BTreeSet::from_iter(managed_nodes(world.cluster()?, |_| true));
    for node in written.nodes() {
        let (cluster, name) = world.locate(&node).await?;
        members.extend(managed_nodes(&cluster, |_| true));
        names.push((node, name));
    }
    let members = Vec::from_iter(members);
    let partition = written.partition(&names, &members);
    partition
        .check(&members)
        .map_err(|error| StepError::mistake(error.to_string()))?;
    Ok(partition)
}

/// Drops the packets from the first node to the second, but not those in the other direction.
/// TCP needs both directions, so TCP connections between the two nodes stall.
///
/// ```gherkin
/// When I cut the link from NODE_1 to NODE_2
/// ```
#[phrase(counts_as(&[FAULT, CUT]), effect = cuts(from, to)?)]
#[when(expr = "I cut the link from {node} to {node}")]
async fn cut(world: &mut TrellisWorld, from: NodeRef, to: NodeRef) -> StepResult {
    let from = world.resolve(&from).await?;
    let to = world.resolve(&to).await?;
    inject(world, NetworkFault::Cut { from, to }).await
}

/// Delays each packet to and from the node, so a round trip is delayed twice.
/// The delay may be at most 60 seconds.
/// The step replaces an earlier delay of the same node.
///
/// ```gherkin
/// When the links of NODE_1 have 50 ms delay
/// ```
#[phrase(
    counts_as(&[FAULT]),
    check = delay(mean, Duration::ZERO),
    effect = Does(Operation::DisturbNetwork, node)
)]
#[when(expr = "the links of {node} have {duration} delay")]
async fn have_delay(world: &mut TrellisWorld, node: NodeRef, mean: Within) -> StepResult {
    let impairment = delay(mean, Duration::ZERO).map_err(StepError::mistake)?;
    impair(world, &node, impairment).await
}

/// Delays each packet to and from the node by a random time, which differs from the given delay by at most the jitter.
/// Packets keep their order.
///
/// ```gherkin
/// When the links of NODE_1 have 50 ms delay with 20 ms jitter
/// ```
#[phrase(
    counts_as(&[FAULT]),
    check = delay(mean, *jitter),
    effect = Does(Operation::DisturbNetwork, node)
)]
#[when(expr = "the links of {node} have {duration} delay with {duration} jitter")]
async fn have_jitter(
    world: &mut TrellisWorld,
    node: NodeRef,
    mean: Within,
    jitter: Within,
) -> StepResult {
    let impairment = delay(mean, *jitter).map_err(StepError::mistake)?;
    impair(world, &node, impairment).await
}

/// Drops this share of the packets to and from the node, at random.
/// The step replaces an earlier packet loss of the same node.
/// The scenario fails if no packet was dropped.
///
/// ```gherkin
/// When the links of NODE_1 lose 5 % of packets
/// ```
#[phrase(counts_as(&[FAULT]), check = loss(share), effect = Does(Operation::DisturbNetwork, node))]
#[when(expr = "the links of {node} lose {percent} of packets")]
async fn lose(world: &mut TrellisWorld, node: NodeRef, share: Percent) -> StepResult {
    impair(world, &node, loss(share).map_err(StepError::mistake)?).await
}

/// Limits the bandwidth of each link to and from the node.
/// A link queues packets for up to 100 ms, and drops those that do not fit.
/// The step replaces an earlier limit of the same node.
/// The scenario fails if the limit never delayed a packet by at least 1 ms.
///
/// ```gherkin
/// When the links of NODE_1 carry at most 1 Mbit/s
/// ```
#[phrase(counts_as(&[FAULT]), effect = Does(Operation::DisturbNetwork, node))]
#[when(expr = "the links of {node} carry at most {rate}")]
async fn carry(world: &mut TrellisWorld, node: NodeRef, rate: RateText) -> StepResult {
    impair(world, &node, Impairment::Rate(rate.0)).await
}

/// Restores one direction of a link that was cut, and leaves all other faults in place.
/// The step fails if there is no such cut, or if the cut has not affected any packet.
///
/// ```gherkin
/// When I cut the link from NODE_1 to NODE_2
/// And the cluster runs for 5 seconds
/// And I heal the link from NODE_1 to NODE_2
/// ```
#[phrase(
    companions(&[(Position::Earlier, CUT)]),
    effect = does_to_each(Operation::DisturbNetwork, [from, to]),
    effect = Ends(Operation::DisturbNetwork)
)]
#[when(expr = "I heal the link from {node} to {node}")]
async fn heal_link(world: &mut TrellisWorld, from: NodeRef, to: NodeRef) -> StepResult {
    let from = world.resolve(&from).await?;
    let to = world.resolve(&to).await?;
    let cut = NetworkFault::Cut { from, to };
    let cluster = world.cluster()?;
    let mut active = cluster.links().map_or_default(|it| it.faults());
    active.retain(|fault| *fault.without_port() == cut);
    if active.is_empty() {
        return Err(StepError::mistake(format!("there is no {cut}")));
    }
    for fault in active {
        world.interruptible(fault.confirm(cluster)).await??;
        fault.heal(cluster).await?;
    }
    Ok(())
}

/// Ends all network faults at once, without waiting for the nodes to reconnect.
/// The step fails if there is no fault.
/// If a fault has not affected any packet yet, the step waits up to 2 seconds for one, and otherwise fails.
///
/// ```gherkin
/// When I isolate NODE_1
/// And the cluster runs for 5 seconds
/// And I heal the network
/// ```
#[phrase(
    companions(&[(Position::Earlier, FAULT)]),
    effect = Ends(Operation::DisturbNetwork)
)]
#[when(expr = "I heal the network")]
async fn heal(world: &mut TrellisWorld) -> StepResult {
    let healed = world.cluster()?.links()?.heal_all();
    Ok(world.interruptible(healed).await??)
}

async fn impair(world: &TrellisWorld, node: &NodeRef, impairment: Impairment) -> StepResult {
    let name = world.resolve(node).await?;
    inject(world, NetworkFault::Impair(name, impairment)).await
}
