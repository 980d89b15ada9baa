//! The inventory: the list of all nodes of a scenario, with a version. `trellis-runtime` notifies watchers of new versions.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use thiserror::Error;

use crate::{
    ClusterContext, Endpoint, KindName, MergeError, NetworkIdentity, NodeHandle, NodeName,
    NodeSighting, NodeState, PeerId, merge::merge,
};

/// An unknown node name; the message lists the known names.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("there is no node {name:?}; {}", known_nodes(known))]
pub struct UnknownNode {
    /// The unknown name.
    pub name: String,
    /// The known names.
    pub known: Vec<NodeName>,
}

fn known_nodes(names: &[NodeName]) -> String {
    if names.is_empty() {
        return "the inventory is empty".to_owned();
    }
    format!("known nodes: {}", readable::joined(names, ", "))
}

/// A rejected change of the inventory.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InventoryError {
    /// The node is unknown.
    #[error(transparent)]
    Unknown(#[from] UnknownNode),
    /// The sightings contradict each other.
    #[error(transparent)]
    Merge(#[from] MergeError),
}

/// The list of all nodes of a scenario. Every change raises its version; a rejected change has no effect.
#[derive(Debug, Clone, Default)]
pub struct NodeInventory {
    version: u64,
    sightings: BTreeSet<NodeSighting>,
    adopted: BTreeSet<NodeName>,
    nodes: BTreeMap<NodeName, NodeHandle>,
    context: ClusterContext,
}

impl NodeInventory {
    /// An empty inventory. The `adopted` nodes count as owned, even if some sources call them borrowed.
    pub fn adopting(adopted: BTreeSet<NodeName>) -> Self {
        Self {
            adopted,
            ..Self::default()
        }
    }

    /// Adds sightings.
    ///
    /// # Errors
    /// Contradicting sightings.
    pub fn merge(
        &mut self,
        sightings: impl IntoIterator<Item = NodeSighting>,
    ) -> Result<(), MergeError> {
        let mut all = self.sightings.clone();
        all.extend(sightings);
        self.rebuild(all)
    }

    /// Replaces the addresses at which the harness reaches a node, after a start that published other ports. Other nodes keep using the first addresses.
    ///
    /// # Errors
    /// An unknown node, or an address that another node has.
    pub fn publish(
        &mut self,
        name: &NodeName,
        endpoints: &BTreeSet<Endpoint>,
    ) -> Result<(), InventoryError> {
        self.amend([(name, ())], |sighting, ()| {
            let published = endpoints.iter().cloned().map(|endpoint| {
                let mut before = sighting.endpoints.iter();
                match before.find(|before| before.name() == endpoint.name()) {
                    Some(before) => endpoint.with_peer_address(before.peer_address().clone()),
                    None => endpoint,
                }
            });
            sighting.endpoints = published.collect();
        })
    }

    /// Stores the peer id and network that the node reported.
    ///
    /// # Errors
    /// An unknown node, or an id that another node has.
    pub fn identify(
        &mut self,
        name: &NodeName,
        peer_id: Option<&PeerId>,
        network: &NetworkIdentity,
    ) -> Result<(), InventoryError> {
        self.identify_all([(name, peer_id, network)])
    }

    /// Like [`Self::identify`] for many nodes, which are merged again only once.
    ///
    /// # Errors
    /// An unknown node, or an id that another node has. Then no report is stored.
    pub fn identify_all<'a>(
        &mut self,
        reports: impl IntoIterator<Item = (&'a NodeName, Option<&'a PeerId>, &'a NetworkIdentity)>,
    ) -> Result<(), InventoryError> {
        let reports = reports.into_iter();
        let reports = reports.map(|(name, peer_id, network)| (name, (peer_id, network)));
        self.amend(reports, |sighting, (peer_id, network)| {
            sighting.peer_id = peer_id.cloned();
            sighting.network = network.clone();
        })
    }

    /// Removes a node.
    ///
    /// # Errors
    /// An unknown node.
    pub fn leave(&mut self, name: &NodeName) -> Result<(), InventoryError> {
        let node = self.node(name)?.clone();
        let mut all = self.sightings.clone();
        all.retain(|sighting| !node.has_name(&sighting.name));
        Ok(self.rebuild(all)?)
    }

    /// Sets the state of a node.
    ///
    /// # Errors
    /// An unknown node.
    pub fn set_state(&mut self, name: &NodeName, state: NodeState) -> Result<(), UnknownNode> {
        let node = self.node_mut(name)?;
        if node.state != state {
            node.facts_mut().state = state;
            self.version += 1;
        }
        Ok(())
    }

    /// Sets the kind of a node.
    ///
    /// # Errors
    /// An unknown node.
    pub fn set_kind(&mut self, name: &NodeName, kind: Option<KindName>) -> Result<(), UnknownNode> {
        let node = self.node_mut(name)?;
        if node.kind != kind {
            node.facts_mut().kind = kind;
            self.version += 1;
        }
        Ok(())
    }

    /// Links all nodes, also later ones, to the state of their application.
    pub fn set_context(&mut self, context: ClusterContext) {
        for node in self.nodes.values_mut() {
            node.facts_mut().context = context.clone();
        }
        self.context = context;
        self.version += 1;
    }

    /// Records a start of a node: its instance, one more incarnation, and the state [`NodeState::Starting`].
    ///
    /// # Errors
    /// An unknown node.
    pub fn started(
        &mut self,
        name: &NodeName,
        instance: Option<String>,
    ) -> Result<(), UnknownNode> {
        let facts = self.node_mut(name)?.facts_mut();
        facts.state = NodeState::Starting;
        facts.instance = instance;
        facts.incarnation += 1;
        self.version += 1;
        Ok(())
    }

    /// The version; every change raises it.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// All nodes, in natural order of their names.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = &NodeHandle> {
        self.nodes.values()
    }

    /// The running nodes.
    pub fn running(&self) -> impl Iterator<Item = &NodeHandle> {
        self.nodes().filter(|node| node.state.is_running())
    }

    /// The number of nodes in any state.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether there is no node.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The node with this name or alias.
    ///
    /// # Errors
    /// An unknown name.
    pub fn node(&self, name: &NodeName) -> Result<&NodeHandle, UnknownNode> {
        self.nodes
            .get(name)
            .or_else(|| self.nodes.values().find(|node| node.has_name(name)))
            .ok_or_else(|| UnknownNode {
                name: name.as_str().to_owned(),
                known: self.nodes.keys().cloned().collect(),
            })
    }

    fn node_mut(&mut self, name: &NodeName) -> Result<&mut NodeHandle, UnknownNode> {
        let canonical = self.node(name)?.name().clone();
        Ok(self
            .nodes
            .get_mut(&canonical)
            .expect("the name was just looked up"))
    }

    /// Changes every sighting of the named nodes with the value beside the name, then merges again.
    fn amend<'a, T: Copy>(
        &mut self,
        nodes: impl IntoIterator<Item = (&'a NodeName, T)>,
        change: impl Fn(&mut NodeSighting, T),
    ) -> Result<(), InventoryError> {
        let mut values = HashMap::new();
        for (name, value) in nodes {
            values.extend(names(self.node(name)?).map(|name| (name, value)));
        }
        let amended = self.sightings.iter().cloned().map(|mut sighting| {
            if let Some(value) = values.get(&sighting.name) {
                change(&mut sighting, *value);
            }
            sighting
        });
        Ok(self.rebuild(amended.collect())?)
    }

    /// Merges `sightings` again and keeps the state of running instances.
    fn rebuild(&mut self, sightings: BTreeSet<NodeSighting>) -> Result<(), MergeError> {
        let mut by_any_name = HashMap::new();
        for node in self.nodes.values() {
            by_any_name.extend(names(node).map(|name| (name, node)));
        }
        let mut nodes = BTreeMap::new();
        for (name, mut facts) in merge(&sightings, &self.adopted)? {
            let absorbed = facts.aliases.iter().filter_map(|it| self.nodes.get(it));
            let before = absorbed.chain(by_any_name.get(&name).copied());
            let before = before.min_by_key(|node| node.name());
            if let Some(before) = before {
                facts.state = before.state.clone();
                facts.incarnation = before.incarnation;
                facts.instance.clone_from(&before.instance);
                facts.kind.clone_from(&before.kind);
            }
            facts.context = self.context.clone();
            nodes.insert(name, NodeHandle::new(facts));
        }
        if nodes != self.nodes {
            self.version += 1;
        }
        self.sightings = sightings;
        self.nodes = nodes;
        Ok(())
    }
}

/// The name of a node and its aliases.
fn names(node: &NodeHandle) -> impl Iterator<Item = &NodeName> {
    node.aliases.iter().chain([node.name()])
}

#[cfg(test)]
mod tests;
