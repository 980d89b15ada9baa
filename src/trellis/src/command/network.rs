//! `trellis network`: faults of the links of a cluster that is up.

use std::{collections::BTreeSet, time::Duration};

use clap::{Args, Subcommand};
use trellis_domain::{EndpointName, NameError, NodeName};
use trellis_network::{Impairment, Loss, NetworkFault, Rate};
use trellis_up::NetworkAction;

use super::{ClusterArguments, StateArguments, block_on, console::print_result, exit::Failure};

/// Cuts, delays or limits the links between nodes.
///
/// The cluster must have been started with `trellis up --network-faults`.
/// Faults last until they are healed; of two delays, losses or limits on one link, the stronger applies. Without a command, it shows them and the packets of each link.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Limits the fault to the port with this name in the application file
    #[arg(long, global = true, value_name = "NAME")]
    port: Option<EndpointName>,
    #[command(flatten)]
    cluster: ClusterArguments,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Drops all packets between a node and all others
    Isolate { node: NodeName },
    /// Drops all packets between nodes that share no group
    Partition {
        /// Nodes with commas between them, such as NODE_1,NODE_2
        #[arg(value_name = "GROUP", num_args = 2.., required = true, value_parser = parse_group)]
        groups: Vec<BTreeSet<NodeName>>,
    },
    /// Drops the packets from one node to another
    Cut { from: NodeName, to: NodeName },
    /// Holds back each packet to and from a node
    Delay {
        node: NodeName,
        /// Such as 50ms
        #[arg(value_parser = humantime::parse_duration)]
        delay: Duration,
        /// The most that a delay differs from the mean
        #[arg(long, value_parser = humantime::parse_duration, default_value = "0ms")]
        jitter: Duration,
    },
    /// Drops packets to and from a node at random
    Loss {
        node: NodeName,
        /// Such as 10%
        percent: Loss,
    },
    /// Limits the bandwidth of each link of a node
    Rate {
        node: NodeName,
        /// Such as 10Mbit/s
        rate: Rate,
    },
    /// Ends all faults; fails if one touched no packet
    Heal,
}

fn parse_group(text: &str) -> Result<BTreeSet<NodeName>, NameError> {
    text.split(',').map(|name| name.trim().parse()).collect()
}

pub(crate) fn run(state: &StateArguments, arguments: Arguments) -> Result<(), Failure> {
    let inject = |fault: NetworkFault| NetworkAction::Inject(fault.on_port(arguments.port.clone()));
    let impair = |node, impairment| inject(NetworkFault::Impair(node, impairment));
    let action = match arguments.command {
        None | Some(Command::Heal) if arguments.port.is_some() => {
            return Err(Failure::usage(
                "--port only limits a new fault; leave it out to show or heal all faults",
            ));
        }
        None => NetworkAction::Show,
        Some(Command::Heal) => NetworkAction::Heal,
        Some(Command::Isolate { node }) => inject(NetworkFault::Isolate(node)),
        Some(Command::Partition { groups }) => inject(NetworkFault::Partition(groups)),
        Some(Command::Cut { from, to }) => inject(NetworkFault::Cut { from, to }),
        Some(Command::Delay {
            node,
            delay,
            jitter,
        }) => impair(node, Impairment::Delay { delay, jitter }),
        Some(Command::Loss { node, percent }) => impair(node, Impairment::Loss(percent)),
        Some(Command::Rate { node, rate }) => impair(node, Impairment::Rate(rate)),
    };
    let client = arguments.cluster.client(&state.folder()?)?;
    print_result(readable::text(&block_on(client.network(&action))??))
}
