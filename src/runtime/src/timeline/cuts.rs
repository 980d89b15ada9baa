//! The victims of a fault of links. A partition names all nodes, but its majority can go on.

use std::collections::BTreeSet;

use trellis_domain::NodeName;
use trellis_network::NetworkFault;

use super::{Member, TimelineView};

impl TimelineView {
    /// Whether `fault` may disturb the cluster of a dependency. A link to one of its clients does not.
    pub(super) fn is_concerned_by(&self, fault: &NetworkFault) -> bool {
        let is_known = |node: &NodeName| self.members.iter().any(|it| it.name == *node);
        match fault.without_port() {
            NetworkFault::Cut { from, to } => is_known(from) && is_known(to),
            _ => fault.nodes().into_iter().any(is_known),
        }
    }

    /// The nodes that `fault` may keep from their leader, their quorum or a dependency.
    pub(super) fn cut_off(&self, fault: &NetworkFault) -> Vec<NodeName> {
        let named = fault.nodes();
        let mut own = self.members();
        let names_own = own.any(|it| named.contains(&it.name));
        // A cluster that a partition does not name is in all of its groups.
        let has = |group: &BTreeSet<NodeName>, member: &Member| {
            let is_named = named.contains(&member.name) || names_own && !member.is_dependency;
            group.contains(&member.name) || !is_named
        };
        let can_work = |group: &BTreeSet<NodeName>| {
            let mut needed = self.members.iter().filter(|it| it.is_dependency);
            is_majority(self.members(), |it| has(group, it))
                && needed
                    .all(|node| is_majority(self.dependency_of(&node.name), |it| has(group, it)))
        };
        let is_victim = |member: &&Member| match fault.without_port() {
            NetworkFault::Partition(groups) => {
                !groups.iter().any(|it| has(it, member) && can_work(it))
            }
            _ => named.contains(&member.name),
        };
        let victims = self.members.iter().filter(is_victim);
        victims.map(|it| it.name.clone()).collect()
    }

    /// The nodes of dependencies that `fault` may keep from the majority of their own cluster.
    pub(super) fn weakened_by(&self, fault: &NetworkFault) -> Vec<NodeName> {
        let named = fault.nodes();
        let is_weakened = |node: &NodeName| match fault.without_port() {
            NetworkFault::Partition(groups) => !groups.iter().any(|group| {
                let has = |it: &Member| group.contains(&it.name) || !named.contains(&it.name);
                group.contains(node) && is_majority(self.dependency_of(node), has)
            }),
            // The other end can go on with the other nodes.
            NetworkFault::Cut { from, to } => {
                node == from.min(to) && self.dependency_of(node).any(|it| it.name == *from.max(to))
            }
            _ => true,
        };
        let needed = self.members.iter().filter(|it| it.is_dependency);
        let names = needed.map(|it| &it.name);
        names
            .filter(|it| named.contains(it) && is_weakened(it))
            .cloned()
            .collect()
    }

    /// The ends of the only link that `fault` cuts, unless one is in a dependency.
    pub(super) fn link_of(&self, fault: &NetworkFault) -> Option<[NodeName; 2]> {
        let NetworkFault::Cut { from, to } = fault.without_port() else {
            return None;
        };
        let ends = [from.clone(), to.clone()];
        let mut members = self.members.iter();
        members
            .all(|it| !(it.is_dependency && ends.contains(&it.name)))
            .then_some(ends)
    }
}

/// Whether more than half of `members` count.
fn is_majority<'a>(
    members: impl Iterator<Item = &'a Member>,
    counts: impl Fn(&Member) -> bool,
) -> bool {
    let (counted, others): (Vec<_>, Vec<_>) = members.partition(|it| counts(it));
    counted.len() > others.len()
}
