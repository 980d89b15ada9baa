//! Network faults on one port: These steps disturb [one protocol](../how-to/network-faults.md#one-port) between the nodes, and leave their other traffic alone.

use std::{str::FromStr, time::Duration};

use cucumber::{Parameter, gherkin::Step};
use trellis_domain::{EndpointName, NameError, Operation};
use trellis_harness::{
    parameter,
    phrase::{
        Declaration,
        Effect::{Does, Isolates, OnPort, Partitions},
        NodeRef, Percent, Reach, Topic, Within,
    },
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_network::{Impairment, NetworkFault};
use trellis_sessions::{StepError, StepResult};

use super::{CUT, FAULT, RateText, cuts, delay, inject, loss, partition_of, partitions};

parameter!(PortName);

/// The name of a port in the application file, such as `p2p` or `"p2p"`.
#[derive(Debug, Clone, Parameter)]
#[param(name = "port_name", regex = "\"[\\w-]+\"|[\\w-]+")]
pub(crate) struct PortName(EndpointName);

impl FromStr for PortName {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        text.trim_matches('"').parse().map(Self)
    }
}

const PHRASE: Declaration = Topic::Faults
    .phrase()
    .reaches(Reach::AllClusters)
    .counts_as(&[FAULT]);

/// Drops the packets of one port between the node and all others.
/// That includes the connections that the node opens to this port of other nodes.
///
/// ```gherkin
/// When I isolate NODE_1 on port p2p
/// ```
#[phrase(
    effect = Does(Operation::DisturbNetwork, node),
    effect = OnPort(port.0),
    effect = Isolates
)]
#[when(expr = "I isolate {node} on port {port_name}")]
async fn isolate(world: &mut TrellisWorld, node: NodeRef, port: PortName) -> StepResult {
    let name = world.resolve(&node).await?;
    port.disturb(world, NetworkFault::Isolate(name.clone()))
        .await?;
    world.attempt.steps.isolated = Some(name);
    Ok(())
}

/// Drops the packets of one port between nodes that are not in the same row.
/// The table is that of `I partition the network into:`.
///
/// ```gherkin
/// When I partition the network on port p2p into:
///   | NODE_1, NODE_2 |
///   | NODE_3         |
/// ```
#[phrase(effect = partitions(step)?, effect = OnPort(port.0), effect = Partitions)]
#[when(expr = "I partition the network on port {port_name} into:")]
async fn partition(world: &mut TrellisWorld, port: PortName, step: &Step) -> StepResult {
    port.disturb(world, partition_of(world, step).await?).await
}

/// Drops the packets of one port from the first node to the second.
/// `I heal the link from {node} to {node}` ends the cut.
///
/// ```gherkin
/// When I cut the link from NODE_1 to NODE_2 on port p2p
/// ```
#[phrase(counts_as(&[FAULT, CUT]), effect = cuts(from, to)?, effect = OnPort(port.0))]
#[when(expr = "I cut the link from {node} to {node} on port {port_name}")]
async fn cut(world: &mut TrellisWorld, from: NodeRef, to: NodeRef, port: PortName) -> StepResult {
    let from = world.resolve(&from).await?;
    let to = world.resolve(&to).await?;
    port.disturb(world, NetworkFault::Cut { from, to }).await
}

/// Holds back the packets of one port to and from the node.
///
/// ```gherkin
/// When the links of NODE_1 have 50 ms delay on port p2p
/// ```
#[phrase(
    check = delay(mean, Duration::ZERO),
    effect = Does(Operation::DisturbNetwork, node),
    effect = OnPort(port.0)
)]
#[when(expr = "the links of {node} have {duration} delay on port {port_name}")]
async fn have_delay(
    world: &mut TrellisWorld,
    node: NodeRef,
    mean: Within,
    port: PortName,
) -> StepResult {
    let impairment = delay(mean, Duration::ZERO).map_err(StepError::mistake)?;
    port.impair(world, &node, impairment).await
}

/// Holds back the packets of one port for a random time, which differs from the mean by at most the jitter.
///
/// ```gherkin
/// When the links of NODE_1 have 50 ms delay with 10 ms jitter on port p2p
/// ```
#[phrase(
    check = delay(mean, *jitter),
    effect = Does(Operation::DisturbNetwork, node),
    effect = OnPort(port.0)
)]
#[when(
    expr = "the links of {node} have {duration} delay with {duration} jitter on port {port_name}"
)]
async fn have_jitter(
    world: &mut TrellisWorld,
    node: NodeRef,
    mean: Within,
    jitter: Within,
    port: PortName,
) -> StepResult {
    let impairment = delay(mean, *jitter).map_err(StepError::mistake)?;
    port.impair(world, &node, impairment).await
}

/// Drops packets of one port to and from the node at random.
///
/// ```gherkin
/// When the links of NODE_1 lose 5 % of packets on port p2p
/// ```
#[phrase(
    check = loss(share),
    effect = Does(Operation::DisturbNetwork, node),
    effect = OnPort(port.0)
)]
#[when(expr = "the links of {node} lose {percent} of packets on port {port_name}")]
async fn lose(
    world: &mut TrellisWorld,
    node: NodeRef,
    share: Percent,
    port: PortName,
) -> StepResult {
    port.impair(world, &node, loss(share).map_err(StepError::mistake)?)
        .await
}

/// Limits the bandwidth of one port on each link to and from the node.
///
/// ```gherkin
/// When the links of NODE_1 carry at most 1 Mbit/s on port p2p
/// ```
#[phrase(effect = Does(Operation::DisturbNetwork, node), effect = OnPort(port.0))]
#[when(expr = "the links of {node} carry at most {rate} on port {port_name}")]
async fn carry(
    world: &mut TrellisWorld,
    node: NodeRef,
    rate: RateText,
    port: PortName,
) -> StepResult {
    port.impair(world, &node, Impairment::Rate(rate.0)).await
}

impl PortName {
    async fn impair(
        self,
        world: &TrellisWorld,
        node: &NodeRef,
        impairment: Impairment,
    ) -> StepResult {
        let name = world.resolve(node).await?;
        self.disturb(world, NetworkFault::Impair(name, impairment))
            .await
    }

    async fn disturb(self, world: &TrellisWorld, fault: NetworkFault) -> StepResult {
        inject(world, fault.on_port(Some(self.0))).await
    }
}
