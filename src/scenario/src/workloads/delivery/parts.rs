//! The parts that the nodes of a product play for one workload.

use std::collections::{BTreeMap, BTreeSet};

use trellis_domain::{Endpoint, KindName, NodeHandle, NodeName};

/// By default, the workload asks all members.
#[derive(Debug, Default)]
pub(super) struct Parts {
    /// The members that the workload does not ask.
    pub(super) left_out: BTreeSet<NodeName>,
    /// The dependency that it asks instead of any member.
    pub(super) dependency: Option<NodeName>,
    /// The members without a port. No node can pass a request on to them.
    pub(super) workers: BTreeSet<NodeName>,
    /// The kinds to which the targets may pass requests on, each with its nodes.
    backends: BTreeMap<KindName, BTreeSet<NodeName>>,
}

impl Parts {
    /// Sorts the `members` anew. A target that is no member is a dependency.
    pub(super) fn update(&mut self, members: &[&NodeHandle], targets: &BTreeSet<NodeName>) {
        let (asked, others): (Vec<&NodeHandle>, Vec<_>) =
            members.iter().partition(|it| targets.contains(it.name()));
        self.left_out = others.iter().map(|it| it.name().clone()).collect();
        self.dependency = targets.first().filter(|_| asked.is_empty()).cloned();
        // A node that has just joined may have been left out at first.
        self.workers.clear();
        self.backends.retain(|_, nodes| nodes.is_disjoint(targets));
        if self.dependency.is_some() {
            return;
        }
        for node in others {
            let name = node.name();
            if node.endpoints.iter().all(Endpoint::is_placeholder) {
                self.workers.insert(name.clone());
                continue;
            }
            // An upgraded node still stands in for the nodes of its earlier kind.
            let is_known = self.backends.values().any(|nodes| nodes.contains(name));
            let is_peer = asked.iter().any(|it| it.kind == node.kind);
            if let Some(kind) = node.kind.clone().filter(|_| !is_known && !is_peer) {
                self.backends.entry(kind).or_default().insert(name.clone());
            }
        }
    }

    /// Whether each node of some backend `is_down`, which leaves the targets nothing to fail over to.
    pub(super) fn lack_a_backend(&self, is_down: impl Fn(&NodeName) -> bool) -> bool {
        self.backends
            .values()
            .any(|nodes| nodes.iter().all(&is_down))
    }
}
