//! Counters of packets: the proof that a fault had an effect.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};
use trellis_domain::{EndpointName, NodeName};

/// The packets of one directed link. Where no rule needs single packets, a batch of the kernel counts as one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkCounters {
    /// All that the router received.
    pub sent: u64,
    /// Dropped by a cut.
    pub cut: u64,
    /// Dropped by a loss.
    pub lost: u64,
    /// Held back by a delay.
    pub delayed: u64,
    /// Held back by a rate limit for at least 1 ms.
    pub paced: u64,
    /// Dropped because the queue of a rate limit was full.
    pub overflowed: u64,
}

impl LinkCounters {
    /// The counters by name.
    pub fn named(&self) -> [(&'static str, u64); 6] {
        [
            ("sent", self.sent),
            ("cut", self.cut),
            ("lost", self.lost),
            ("delayed", self.delayed),
            ("paced", self.paced),
            ("overflowed", self.overflowed),
        ]
    }

    /// Whether a fault touched any packet.
    pub fn is_affected(&self) -> bool {
        self.named()[1..].iter().any(|(_, count)| *count > 0)
    }

    /// The increase since `earlier`.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        self.combine(earlier, u64::saturating_sub)
    }

    /// The sum of both.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        self.combine(other, u64::saturating_add)
    }

    fn combine(&self, other: &Self, with: fn(u64, u64) -> u64) -> Self {
        Self {
            sent: with(self.sent, other.sent),
            cut: with(self.cut, other.cut),
            lost: with(self.lost, other.lost),
            delayed: with(self.delayed, other.delayed),
            paced: with(self.paced, other.paced),
            overflowed: with(self.overflowed, other.overflowed),
        }
    }
}

/// `12 sent, 9 cut`.
impl fmt::Display for LinkCounters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} sent", self.sent)?;
        let mut others = self.named().into_iter().skip(1).filter(|it| it.1 > 0);
        others.try_for_each(|(name, count)| write!(f, ", {count} {name}"))
    }
}

/// The counters of a network since its start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// By sender and receiver.
    links: BTreeMap<NodeName, BTreeMap<NodeName, LinkCounters>>,
    pub(crate) overload: u64,
    /// What the faults on each port did. They are kept apart, so that they cannot confirm a fault of the whole link.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) ports: BTreeMap<EndpointName, Self>,
}

impl Counters {
    /// The sender, the receiver and the counters of each link that carried a packet.
    pub fn links(&self) -> impl Iterator<Item = (&NodeName, &NodeName, &LinkCounters)> {
        let senders = self.links.iter();
        senders.flat_map(|(from, links)| links.iter().map(move |(to, link)| (from, to, link)))
    }

    /// The counters of one link.
    pub fn link(&self, from: &NodeName, to: &NodeName) -> LinkCounters {
        let link = self.links.get(from).and_then(|links| links.get(to));
        link.copied().unwrap_or_default()
    }

    /// The packets that no rule dropped, and that were lost because the router could not keep up.
    pub fn overload(&self) -> u64 {
        self.overload
    }

    /// The same without the links to `nodes`.
    #[doc(hidden)]
    #[must_use]
    pub fn without_receivers(&self, nodes: &BTreeSet<&NodeName>) -> Self {
        let mut rest = self.clone();
        for links in rest.links.values_mut() {
            links.retain(|to, _| !nodes.contains(to));
        }
        for port in rest.ports.values_mut() {
            *port = port.without_receivers(nodes);
        }
        rest
    }

    /// The counters of each link together with what the faults on its single ports did.
    #[must_use]
    pub fn totals(&self) -> Self {
        let mut totals = self.clone();
        totals.ports.clear();
        for (from, to, link) in self.ports.values().flat_map(Self::links) {
            totals.add_link(from, to, &LinkCounters { sent: 0, ..*link });
        }
        totals
    }

    /// Those of one `port`, or of whole links.
    pub(crate) fn on(&self, port: Option<&EndpointName>) -> Option<&Self> {
        port.map_or(Some(self), |port| self.ports.get(port))
    }

    pub(crate) fn add_link(&mut self, from: &NodeName, to: &NodeName, link: &LinkCounters) {
        let sum = self.link(from, to).plus(link);
        let links = self.links.entry(from.clone()).or_default();
        links.insert(to.clone(), sum);
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (from, to, link) in other.links() {
            self.add_link(from, to, link);
        }
        for (port, counters) in &other.ports {
            self.ports.entry(port.clone()).or_default().add(counters);
        }
        self.overload += other.overload;
    }
}
