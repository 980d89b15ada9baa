//! Network faults as workloads.

use std::{collections::BTreeSet, fmt, ops::Range, time::Duration};

use trellis_domain::NodeName;
use trellis_network::{Impairment, NetworkFault};

use super::{Faults, Kind};
use crate::Plan;

/// Disturbs the network for `lasting`, at random intervals. A fault that touches no packet fails the scenario.
#[derive(Debug)]
pub enum NetworkFaults {}

impl NetworkFaults {
    /// Isolates a random node.
    pub fn isolations(interval: Range<Duration>, lasting: Duration) -> Faults {
        Faults::new(Kind::Network(LinkFault::Isolation), interval, lasting)
    }

    /// Partitions the nodes into two random halves.
    pub fn partitions(interval: Range<Duration>, lasting: Duration) -> Faults {
        Faults::new(Kind::Network(LinkFault::Halves), interval, lasting)
    }

    /// Impairs the links of a random node.
    pub fn impairments(
        interval: Range<Duration>,
        lasting: Duration,
        impairment: Impairment,
    ) -> Faults {
        let fault = LinkFault::Impairment(impairment);
        Faults::new(Kind::Network(fault), interval, lasting)
    }

    /// Injects the same fault each time.
    pub fn repeating(interval: Range<Duration>, lasting: Duration, fault: NetworkFault) -> Faults {
        Faults::new(Kind::Network(LinkFault::Fixed(fault)), interval, lasting)
    }
}

/// How a workload chooses its next network fault.
#[derive(Debug, Clone)]
pub(super) enum LinkFault {
    Isolation,
    Impairment(Impairment),
    Halves,
    Fixed(NetworkFault),
}

impl LinkFault {
    /// Checks it for the nodes of `plan`. `is_narrowed` is whether the workload spares nodes or takes all.
    pub(super) fn check(
        &self,
        plan: &Plan,
        lasting: Duration,
        is_narrowed: bool,
    ) -> Result<(), String> {
        let is_known = |node| plan.nodes.contains(node) || plan.dependencies.contains(node);
        let checked = match self {
            _ if lasting.is_zero() => return Err("it must last for more than 0s".to_owned()),
            Self::Halves | Self::Fixed(_) if is_narrowed => {
                return Err(
                    "only a fault of a random node can spare nodes or take all; remove `sparing`"
                        .to_owned(),
                );
            }
            Self::Halves if plan.nodes.len() < 2 => {
                return Err("a partition needs at least 2 nodes".to_owned());
            }
            Self::Fixed(fault) => match fault.nodes().into_iter().find(|node| !is_known(node)) {
                Some(node) => return Err(format!("the scenario starts no node {node}")),
                None => fault.check(&plan.nodes),
            },
            Self::Impairment(impairment) => impairment.check(),
            Self::Isolation | Self::Halves => Ok(()),
        };
        checked.map_err(|error| error.to_string())
    }

    /// The next fault, if it does not depend on a single free node.
    pub(super) fn for_cluster(
        &self,
        nodes: &[NodeName],
        random: &mut fastrand::Rng,
    ) -> Option<NetworkFault> {
        match self {
            Self::Fixed(fault) => Some(fault.clone()),
            Self::Halves => {
                let mut nodes = nodes.to_vec();
                random.shuffle(&mut nodes);
                let other = nodes.split_off(nodes.len() / 2);
                let groups = [nodes, other].map(BTreeSet::from_iter);
                Some(NetworkFault::Partition(groups.into()))
            }
            Self::Isolation | Self::Impairment(_) => None,
        }
    }

    /// The fault of a single node.
    pub(super) fn for_node(&self, node: NodeName) -> NetworkFault {
        match self {
            Self::Impairment(impairment) => NetworkFault::Impair(node, *impairment),
            _ => NetworkFault::Isolate(node),
        }
    }
}

impl fmt::Display for LinkFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Isolation => f.write_str("isolations"),
            Self::Impairment(impairment) => impairment.fmt(f),
            Self::Halves => f.write_str("partitions"),
            Self::Fixed(fault) => fault.fmt(f),
        }
    }
}
