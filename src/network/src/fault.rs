//! Network faults as data. Together they give one rule to each directed link.

use std::{collections::BTreeSet, fmt, mem::discriminant, time::Duration};

use serde::{Deserialize, Serialize};
use thiserror::Error;
use trellis_domain::{EndpointName, NodeName};

use crate::{Counters, LinkCounters, Loss, Rate, Rule};

/// The longest delay.
const DELAY_MAX: Duration = Duration::from_mins(1);

/// A fault that cannot be injected, with the reason.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct InvalidFault(String);

impl InvalidFault {
    /// A fault that is invalid for `reason`.
    pub fn new(reason: impl Into<String>) -> Self {
        Self(reason.into())
    }
}

/// A change of some links between nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NetworkFault {
    /// Cuts all links to and from a node.
    Isolate(NodeName),
    /// Cuts the links between all nodes that share no group.
    Partition(Vec<BTreeSet<NodeName>>),
    /// Cuts one direction.
    Cut {
        /// The sender.
        from: NodeName,
        /// The receiver.
        to: NodeName,
    },
    /// Impairs all links to and from a node.
    Impair(NodeName, Impairment),
    /// Limits a fault to the packets that come from this port of their sender, or go to this port of their receiver.
    OnPort(EndpointName, Box<Self>),
}

/// A defect of a link that still carries packets. It applies to each direction by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Impairment {
    /// Holds each packet back.
    Delay {
        /// The mean time.
        delay: Duration,
        /// The most that a delay differs from the mean.
        jitter: Duration,
    },
    /// Drops packets at random.
    Loss(Loss),
    /// Limits the bandwidth.
    Rate(Rate),
}

/// The active faults, oldest first. Where two impairments of one kind meet, the stronger one applies.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkState(Vec<NetworkFault>);

impl NetworkState {
    /// The rule of the link from `from` to `to`, without the faults on single ports.
    pub fn rule(&self, from: &NodeName, to: &NodeName) -> Rule {
        self.rule_on(None, from, to)
    }

    /// The ports that have faults of their own.
    pub(crate) fn ports(&self) -> impl Iterator<Item = &EndpointName> {
        self.0.iter().filter_map(NetworkFault::port)
    }

    /// Whether a fault applies to any packet of the link.
    pub(crate) fn disturbs(&self, from: &NodeName, to: &NodeName) -> bool {
        self.0.iter().any(|fault| fault.affects(from, to))
    }

    /// The rule for one `port` of a link, or for the whole link. A packet must pass both.
    pub(crate) fn rule_on(
        &self,
        port: Option<&EndpointName>,
        from: &NodeName,
        to: &NodeName,
    ) -> Rule {
        let mut rule = Rule::default();
        let faults = self.0.iter().filter(|fault| fault.port() == port);
        for fault in faults.filter(|it| self.governs(it, from, to)) {
            match fault.impairment() {
                None => rule.is_cut = true,
                Some(Impairment::Delay { delay, jitter }) => {
                    (rule.delay, rule.jitter) = (delay, jitter);
                }
                Some(Impairment::Loss(loss)) => rule.loss = Some(loss),
                Some(Impairment::Rate(rate)) => rule.rate = Some(rate),
            }
        }
        rule
    }

    /// The sum of `counters` over the links of `fault`, except those where a stronger impairment of its kind applies.
    pub fn counters_of(&self, fault: &NetworkFault, counters: &Counters) -> LinkCounters {
        let of_port = counters.on(fault.port());
        let links = of_port.into_iter().flat_map(Counters::links);
        let governed = links.filter(|(from, to, _)| self.governs(fault, from, to));
        governed.fold(LinkCounters::default(), |sum, (.., link)| sum.plus(link))
    }

    fn governs(&self, fault: &NetworkFault, from: &NodeName, to: &NodeName) -> bool {
        let is_rival = |it: &&NetworkFault| it.port() == fault.port() && it.affects(from, to);
        let mut rivals = self.0.iter().filter(is_rival);
        fault.affects(from, to) && !rivals.any(|other| other.is_stronger_than(fault))
    }

    /// Whether no fault is active.
    pub fn is_healed(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a rule must see single packets, and not the batches that the kernel makes of them.
    pub(crate) fn needs_single_packets(&self) -> bool {
        let mut impairments = self.0.iter().filter_map(NetworkFault::impairment);
        impairments.any(|it| matches!(it, Impairment::Loss(_) | Impairment::Rate(_)))
    }
}

impl FromIterator<NetworkFault> for NetworkState {
    fn from_iter<I: IntoIterator<Item = NetworkFault>>(faults: I) -> Self {
        Self(faults.into_iter().collect())
    }
}

impl NetworkFault {
    /// The same fault, limited to `port` if there is one.
    #[must_use]
    pub fn on_port(self, port: Option<EndpointName>) -> Self {
        match port {
            Some(port) => Self::OnPort(port, Box::new(self)),
            None => self,
        }
    }

    /// The port to which it is limited.
    pub fn port(&self) -> Option<&EndpointName> {
        match self {
            Self::OnPort(port, _) => Some(port),
            _ => None,
        }
    }

    /// The same fault on all ports.
    pub fn without_port(&self) -> &Self {
        match self {
            Self::OnPort(_, fault) => fault,
            _ => self,
        }
    }

    /// The nodes that it names.
    pub fn nodes(&self) -> BTreeSet<&NodeName> {
        match self {
            Self::Isolate(node) | Self::Impair(node, _) => BTreeSet::from([node]),
            Self::Partition(groups) => groups.iter().flatten().collect(),
            Self::Cut { from, to } => BTreeSet::from([from, to]),
            Self::OnPort(_, fault) => fault.nodes(),
        }
    }

    /// Its impairment; `None` if it cuts links.
    pub fn impairment(&self) -> Option<Impairment> {
        match self.without_port() {
            Self::Impair(_, impairment) => Some(*impairment),
            _ => None,
        }
    }

    /// Whether it takes the place of `earlier`: an impairment of the same kind, node and port.
    pub fn replaces(&self, earlier: &Self) -> bool {
        match (self, earlier) {
            (Self::OnPort(port, new), Self::OnPort(other, old)) => {
                port == other && new.replaces(old)
            }
            (Self::Impair(node, new), Self::Impair(other, old)) => {
                node == other && discriminant(new) == discriminant(old)
            }
            _ => false,
        }
    }

    /// Checks that it can have an effect in a cluster of the nodes `members`.
    ///
    /// # Errors
    /// A partition that leaves a member out or separates nothing, a link from a node to itself, or a delay out of range.
    pub fn check(&self, members: &[NodeName]) -> Result<(), InvalidFault> {
        let named = self.nodes();
        let problem = match self {
            Self::Partition(_) if members.iter().any(|node| !named.contains(node)) => {
                let missing = members.iter().filter(|node| !named.contains(node));
                format!(
                    "the partition has no group for {}; name every node",
                    list(missing)
                )
            }
            Self::Partition(groups) if groups.iter().any(BTreeSet::is_empty) => {
                "a group of the partition has no node".to_owned()
            }
            Self::Partition(_) if !self.separates(&named) => {
                "the partition separates no nodes; make at least two groups, each with a node of its own".to_owned()
            }
            Self::Cut { from, to } if from == to => {
                format!("there is no link from {from} to itself; name two nodes")
            }
            Self::Impair(_, impairment) => return impairment.check(),
            Self::OnPort(_, fault) if fault.port().is_some() => {
                "a fault can be limited to only one port; inject one for each port".to_owned()
            }
            Self::OnPort(_, fault) => return fault.check(members),
            _ => return Ok(()),
        };
        Err(InvalidFault(problem))
    }

    /// How many packets of `counters` were dropped or held back in the way of this fault.
    pub fn touched(&self, counters: &LinkCounters) -> u64 {
        match self.impairment() {
            None => counters.cut,
            Some(Impairment::Delay { .. }) => counters.delayed,
            Some(Impairment::Loss(_)) => counters.lost,
            Some(Impairment::Rate(_)) => counters.paced + counters.overflowed,
        }
    }

    /// Only impairments of one kind can be compared.
    fn is_stronger_than(&self, other: &Self) -> bool {
        use Impairment::{Delay, Loss, Rate};
        match (self.impairment(), other.impairment()) {
            (
                Some(Delay { delay, jitter }),
                Some(Delay {
                    delay: d,
                    jitter: j,
                }),
            ) => (delay, jitter) > (d, j),
            (Some(Loss(own)), Some(Loss(other))) => own > other,
            (Some(Rate(own)), Some(Rate(other))) => own < other,
            _ => false,
        }
    }

    fn separates(&self, nodes: &BTreeSet<&NodeName>) -> bool {
        let is_apart = |from: &&NodeName| nodes.iter().any(|to| self.affects(from, to));
        nodes.iter().any(is_apart)
    }

    fn affects(&self, sender: &NodeName, receiver: &NodeName) -> bool {
        sender != receiver
            && match self {
                Self::Isolate(node) | Self::Impair(node, _) => node == sender || node == receiver,
                Self::Partition(groups) => !groups
                    .iter()
                    .any(|group| group.contains(sender) && group.contains(receiver)),
                Self::Cut { from, to } => from == sender && to == receiver,
                Self::OnPort(_, fault) => fault.affects(sender, receiver),
            }
    }
}

impl Impairment {
    /// Checks its quantities.
    ///
    /// # Errors
    /// A delay of nothing or of more than a minute, or more jitter than delay.
    pub fn check(&self) -> Result<(), InvalidFault> {
        let problem = match *self {
            Self::Delay { delay, .. } if delay.is_zero() || delay > DELAY_MAX => {
                format!("cannot delay packets by {delay:?}; expected more than 0 and at most 60s")
            }
            Self::Delay { delay, jitter } if jitter > delay => format!(
                "a jitter of {jitter:?} is more than the delay of {delay:?}; packets cannot arrive early"
            ),
            _ => return Ok(()),
        };
        Err(InvalidFault(problem))
    }
}

fn list<'a>(nodes: impl IntoIterator<Item = &'a NodeName>) -> String {
    let names: Vec<&str> = nodes.into_iter().map(NodeName::as_str).collect();
    names.join(", ")
}

impl fmt::Display for NetworkFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Isolate(node) => write!(f, "isolation of {node}"),
            Self::Partition(groups) => {
                let groups: Vec<String> = groups.iter().map(list).collect();
                write!(f, "partition into {}", groups.join(" | "))
            }
            Self::Cut { from, to } => write!(f, "cut from {from} to {to}"),
            Self::Impair(node, impairment) => write!(f, "{impairment} on the links of {node}"),
            Self::OnPort(port, fault) => write!(f, "{fault} on port {port}"),
        }
    }
}

impl fmt::Display for Impairment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Delay { delay, jitter } if jitter.is_zero() => write!(f, "delay of {delay:?}"),
            Self::Delay { delay, jitter } => write!(f, "delay of {delay:?} ± {jitter:?}"),
            Self::Loss(loss) => write!(f, "loss of {loss}"),
            Self::Rate(rate) => write!(f, "limit of {rate}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: char) -> NodeName {
        name.to_string().parse().unwrap()
    }

    fn partition(groups: &[&str]) -> NetworkFault {
        let group = |names: &&str| names.chars().map(node).collect();
        NetworkFault::Partition(groups.iter().map(group).collect())
    }

    /// The cut links among A, B and C.
    fn cuts(fault: NetworkFault) -> String {
        let state = NetworkState::from_iter([fault]);
        let links = "ABC"
            .chars()
            .flat_map(|a| "ABC".chars().map(move |b| (a, b)));
        let cut = links.filter(|(a, b)| state.rule(&node(*a), &node(*b)).is_cut);
        let cut: Vec<String> = cut.map(|(a, b)| format!("{a}{b}")).collect();
        cut.join(" ")
    }

    #[test]
    fn each_fault_cuts_its_links_only() {
        assert_eq!(cuts(NetworkFault::Isolate(node('B'))), "AB BA BC CB");
        let (from, to) = (node('C'), node('A'));
        assert_eq!(cuts(NetworkFault::Cut { from, to }), "CA");
        assert_eq!(cuts(partition(&["A", "BC"])), "AB AC BA CA");
        assert_eq!(cuts(partition(&["AB", "BC"])), "AC CA", "B is a bridge");
        assert_eq!(cuts(partition(&["A", "B"])), "AB AC BA BC CA CB");
    }

    #[test]
    fn impairments_of_other_kinds_add_up_and_the_stronger_of_one_kind_applies() {
        let delay = |name, millis| {
            let (delay, jitter) = (Duration::from_millis(millis), Duration::ZERO);
            NetworkFault::Impair(node(name), Impairment::Delay { delay, jitter })
        };
        let loss = NetworkFault::Impair(node('A'), Impairment::Loss("5".parse().unwrap()));
        assert!(delay('A', 2).replaces(&delay('A', 1)));
        assert!(!delay('B', 2).replaces(&delay('A', 1)) && !loss.replaces(&delay('A', 1)));
        let state = NetworkState::from_iter([delay('B', 20), delay('A', 10), loss]);
        let rule = state.rule(&node('A'), &node('B'));
        assert!(rule.delay.as_millis() == 20 && rule.loss.is_some() && !rule.is_cut);
        assert_eq!(state.rule(&node('C'), &node('A')).delay.as_millis(), 10);
        assert!(state.rule(&node('C'), &node('D')).is_clear());
        let loss = |text: &str| Impairment::Loss(text.parse().unwrap());
        let rate = |text: &str| Impairment::Rate(text.parse().unwrap());
        for (strong, weak) in [(loss("9"), loss("1")), (rate("1 Mbit/s"), rate("9 Mbit/s"))] {
            let faults =
                [('A', strong), ('B', weak)].map(|it| NetworkFault::Impair(node(it.0), it.1));
            let [both, alone] = [&faults[..], &faults[..1]].map(|faults| {
                NetworkState::from_iter(faults.to_vec()).rule(&node('A'), &node('B'))
            });
            assert_eq!(both, alone);
        }
    }

    #[test]
    fn a_fault_without_an_effect_is_refused() {
        let members = ['A', 'B', 'C'].map(node);
        let delay = |delay, jitter| {
            let [delay, jitter] = [delay, jitter].map(Duration::from_secs);
            NetworkFault::Impair(node('A'), Impairment::Delay { delay, jitter })
        };
        let (from, to) = (node('A'), node('A'));
        for (fault, message) in [
            (partition(&["A", "B"]), "no group for C"),
            (partition(&["ABC"]), "separates no nodes"),
            (partition(&["AB", "BC", "AC"]), "separates no nodes"),
            (partition(&["A", "BC", ""]), "has no node"),
            (NetworkFault::Cut { from, to }, "to itself"),
            (delay(0, 0), "more than 0"),
            (delay(61, 0), "at most 60s"),
            (delay(1, 2), "more than the delay"),
        ] {
            let error = fault.check(&members).unwrap_err().to_string();
            assert!(error.contains(message), "{fault}: {error}");
        }
        assert_eq!(partition(&["AB", "BC"]).check(&members), Ok(()));
    }
}
