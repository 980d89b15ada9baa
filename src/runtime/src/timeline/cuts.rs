//! The victims of a fault of links. A partition names all nodes, but its majority can go on.

use std::collections::BTreeSet;

use trellis_domain::NodeName;
use trellis_network::NetworkFault;

use super::Member;

/// The `members` that `fault` may keep from their leader, their quorum or a dependency.
pub(super) fn cut_off(fault: &NetworkFault, members: &[Member]) -> Vec<NodeName> {
    let named = fault.nodes();
    let (dependencies, own): (Vec<_>, Vec<_>) = members.iter().partition(|it| it.is_dependency);
    // A dependency that a partition does not name is in all of its groups.
    let can_work = |group: &BTreeSet<NodeName>| {
        2 * own.iter().filter(|it| group.contains(&it.name)).count() > own.len()
            && dependencies
                .iter()
                .all(|it| group.contains(&it.name) || !named.contains(&it.name))
    };
    let is_victim = |node: &&NodeName| match fault.without_port() {
        NetworkFault::Partition(groups) => {
            !groups.iter().any(|it| it.contains(*node) && can_work(it))
        }
        NetworkFault::Isolate(isolated) if dependencies.iter().any(|it| it.name == *isolated) => {
            true
        }
        _ => named.contains(node),
    };
    members
        .iter()
        .map(|it| &it.name)
        .filter(is_victim)
        .cloned()
        .collect()
}

/// The ends of the only link that `fault` cuts, unless one is a dependency.
pub(super) fn link_of(fault: &NetworkFault, members: &[Member]) -> Option<[NodeName; 2]> {
    let NetworkFault::Cut { from, to } = fault.without_port() else {
        return None;
    };
    let ends = [from.clone(), to.clone()];
    members
        .iter()
        .all(|it| !(it.is_dependency && ends.contains(&it.name)))
        .then_some(ends)
}
