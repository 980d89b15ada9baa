//! The clusters of a plan: a step is checked against the nodes and the file of the cluster in which it runs.
//!
//! As in the World, the planner describes one cluster, and a step in another one exchanges them.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    mem::{replace, swap},
    rc::Rc,
};

use cucumber::gherkin::Step;
use trellis_bootstrap::DescribedCluster;
use trellis_domain::{AppName, KindName, NodeName};

use super::{
    Planner, chains::PlannedChain, dependencies::NeededCluster, names::Names, overrides::Overrides,
    snapshots::PlannedSnapshots,
};
use crate::{
    phrase::Effect,
    world::{ClusterKey, PlannedDependency},
};

/// The clusters of a scenario.
#[derive(Default)]
pub(super) struct Clusters {
    /// The dependencies of its application.
    pub(super) needed: Rc<[NeededCluster]>,
    /// The one that the planner describes.
    pub(super) current: ClusterKey,
    parked: BTreeMap<ClusterKey, Parked>,
}

/// The simulated state of one cluster.
#[derive(Default)]
pub(super) struct PlannedCluster {
    pub(super) app: Option<AppName>,
    pub(super) managed: BTreeSet<NodeName>,
    /// Set if a file describes it.
    pub(super) described: Option<DescribedCluster>,
    /// Nodes that steps stopped or killed last.
    pub(super) down: BTreeSet<NodeName>,
    /// Nodes that were configured before they were declared, with the step.
    pub(super) configured: Vec<(NodeName, Step)>,
    pub(super) has_victim: bool,
    /// Whether a step has named a kind.
    pub(super) uses_kinds: bool,
    /// The kinds of the managed nodes, as far as they are certain.
    pub(super) kinds: HashMap<NodeName, Option<KindName>>,
    pub(super) overrides: Overrides,
    pub(super) chain: PlannedChain,
    pub(super) snapshots: PlannedSnapshots,
}

/// A cluster while the planner describes another one.
#[derive(Default)]
struct Parked {
    cluster: PlannedCluster,
    /// Without the recorded values, which belong to the scenario.
    names: Names,
    earlier_nodes: BTreeSet<NodeName>,
}

impl Clusters {
    /// The names of all dependencies.
    pub(super) fn names(&self) -> impl Iterator<Item = &NodeName> {
        self.needed.iter().map(|it| &it.nodes.cluster)
    }
    pub(super) fn find(&self, name: &NodeName) -> Option<&NeededCluster> {
        self.needed.iter().find(|it| it.nodes.cluster == *name)
    }

    /// The dependency that the planner describes.
    pub(super) fn dependency(&self) -> Option<&NeededCluster> {
        self.find(self.current.as_ref()?)
    }

    /// The dependencies in which a step has run.
    pub(super) fn used(&self) -> Vec<NodeName> {
        self.parked.keys().flatten().cloned().collect()
    }
}

impl Planner<'_> {
    /// Whether the scenario has started a managed node, or is attached to a cluster.
    pub(super) fn has_cluster(&self) -> bool {
        self.has_started() || self.borrowed.is_attached()
    }
    /// Whether the scenario has started its nodes, and with them the dependencies.
    pub(super) fn has_started(&self) -> bool {
        let own = self.clusters.parked.get(&None);
        !own.map_or(&self.cluster.managed, |it| &it.cluster.managed)
            .is_empty()
    }

    /// The nodes of a cluster so far. A dependency has them before it starts.
    pub(super) fn nodes_of(&self, key: &ClusterKey) -> BTreeSet<NodeName> {
        let parked = self.clusters.parked.get(key).map(|it| &it.cluster.managed);
        let managed = parked.or((*key == self.clusters.current).then_some(&self.cluster.managed));
        let needed = key.as_ref().and_then(|name| self.clusters.find(name));
        let declared = needed.into_iter().flat_map(|it| &it.nodes.names);
        let nodes = managed.into_iter().flatten().chain(declared);
        nodes.cloned().collect()
    }

    /// The clusters that have a node `name`. The current one hides all others, and so does the scenario's own.
    pub(super) fn clusters_with(&self, name: &NodeName) -> Vec<ClusterKey> {
        let has = |key: &ClusterKey| self.nodes_of(key).contains(name);
        if has(&self.clusters.current) {
            return vec![self.clusters.current.clone()];
        }
        if self.borrowed.has(name) || has(&None) {
            return vec![None];
        }
        let needed = self.clusters.names().cloned().map(Some);
        needed.filter(has).collect()
    }

    /// The requirements of the current cluster, if it is a dependency.
    pub(super) fn planned_dependency(&mut self) -> Option<&mut PlannedDependency> {
        let name = self.clusters.current.clone()?;
        Some(self.plan.needed.entry(name).or_default())
    }

    /// Makes the planner describe the cluster `key`.
    pub(super) fn turn_to(&mut self, key: &ClusterKey) {
        if *key == self.clusters.current {
            return;
        }
        let mut other = self.clusters.parked.remove(key).unwrap_or_default();
        swap(&mut self.cluster, &mut other.cluster);
        self.names.swap_chain(&mut other.names);
        swap(&mut self.plan.nodes, &mut other.earlier_nodes);
        let earlier = replace(&mut self.clusters.current, key.clone());
        self.clusters.parked.insert(earlier, other);
        self.follow_start();
    }

    /// Gives the current dependency its nodes, once the scenario has started its own.
    fn follow_start(&mut self) {
        let Some(needed) = self.clusters.dependency() else {
            return;
        };
        let nodes = needed.nodes.clone();
        self.cluster.app = Some(needed.facts.name.clone());
        self.cluster.uses_kinds |= !nodes.kinds.is_empty();
        if self.cluster.managed.is_empty() && self.has_started() {
            let with_kind = |name: &NodeName| (name.clone(), nodes.kinds.get(name).cloned());
            self.cluster.kinds = nodes.names.iter().map(with_kind).collect();
            self.cluster.managed.extend(nodes.names.iter().cloned());
            self.cluster
                .snapshots
                .follow_cluster(&Effect::Founds(nodes.names));
        }
    }

    /// Forgets the nodes of all dependencies, which end with the scenario's own cluster.
    pub(super) fn end_dependencies(&mut self) {
        for parked in self.clusters.parked.values_mut() {
            parked.earlier_nodes.append(&mut parked.cluster.managed);
            parked.cluster.down.clear();
            parked.names = Names::default();
        }
    }
}
