//! Topology: how many nodes a cluster begins with, and which of them are connected.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Deserialize;
use trellis_domain::{ManagedNode, NodeName};
use trellis_settings::{Limit, LimitError};

/// The nodes `NODE_1`, `NODE_2` and so on, and the peers of each. Connections are symmetric.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topology {
    /// How many nodes there are.
    pub nodes: usize,
    /// Which nodes are connected.
    pub shape: Shape,
}

/// Which nodes of a [`Topology`] are connected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Shape {
    /// All nodes with each other.
    #[default]
    FullMesh,
    /// `NODE_1` with all others.
    Star,
    /// Each node with the next one.
    Line,
    /// Each node with the next one, and the last with the first.
    Ring,
    /// All nodes of a group with each other, and the first node of each group with one of the group before, which the seed selects. The numbers are the sizes of the groups.
    #[serde(skip)]
    Groups(Vec<usize>),
}

impl Topology {
    /// All nodes are connected with each other.
    pub fn full_mesh(nodes: usize) -> Self {
        let shape = Shape::FullMesh;
        Self { nodes, shape }
    }

    /// `NODE_1` is connected with all others.
    pub fn star(nodes: usize) -> Self {
        let shape = Shape::Star;
        Self { nodes, shape }
    }

    /// Each node is connected with the next one.
    pub fn line(nodes: usize) -> Self {
        let shape = Shape::Line;
        Self { nodes, shape }
    }

    /// Each node is connected with the next one, and the last with the first.
    pub fn ring(nodes: usize) -> Self {
        let shape = Shape::Ring;
        Self { nodes, shape }
    }

    /// Groups of these sizes, connected as in [`Shape::Groups`].
    pub fn groups(sizes: impl IntoIterator<Item = usize>) -> Self {
        let sizes: Vec<usize> = sizes.into_iter().collect();
        Self {
            nodes: sum(&sizes),
            shape: Shape::Groups(sizes),
        }
    }

    /// The name of the node with this number, from 1.
    pub fn name(number: usize) -> NodeName {
        let name = format!("NODE_{number}");
        name.parse().expect("NODE_n is a node name")
    }

    /// Checks the number of nodes against its limit.
    pub(crate) fn check_size(&self) -> Result<(), LimitError> {
        let in_groups = match &self.shape {
            Shape::Groups(sizes) => sum(sizes),
            _ => 0,
        };
        Limit::NODES.check(self.nodes.max(in_groups)).map(drop)
    }

    /// The nodes, each with those of its peers that start before it.
    pub(crate) fn managed_nodes(&self, seed: u64) -> Vec<ManagedNode> {
        // All founding nodes know each other in a full mesh.
        let names_peers = self.shape != Shape::FullMesh;
        let mut peers = BTreeMap::<usize, Vec<NodeName>>::new();
        if names_peers {
            for (earlier, later) in self.connections(seed) {
                peers.entry(later).or_default().push(Self::name(earlier));
            }
        }
        let node = |number| ManagedNode {
            connected_to: names_peers.then(|| peers.remove(&number).unwrap_or_default()),
            ..ManagedNode::new(Self::name(number))
        };
        (1..=self.nodes).map(node).collect()
    }

    /// Pairs of connected nodes, the lower number first.
    fn connections(&self, seed: u64) -> BTreeSet<(usize, usize)> {
        let line = (2..=self.nodes).map(|node| (node - 1, node));
        match &self.shape {
            Shape::FullMesh => mesh(1, self.nodes).collect(),
            Shape::Star => (2..=self.nodes).map(|node| (1, node)).collect(),
            Shape::Line => line.collect(),
            Shape::Ring if self.nodes < 3 => line.collect(),
            Shape::Ring => line.chain([(1, self.nodes)]).collect(),
            Shape::Groups(sizes) => {
                let mut random = fastrand::Rng::with_seed(seed);
                let mut connections = BTreeSet::new();
                let mut before: Option<(usize, usize)> = None;
                for size in sizes.iter().filter(|size| **size > 0) {
                    let first = before.map_or(1, |(_, last)| last + 1);
                    let group = (first, first + size - 1);
                    connections.extend(mesh(group.0, group.1));
                    if let Some((first, last)) = before.replace(group) {
                        connections.insert((random.usize(first..=last), group.0));
                    }
                }
                connections
            }
        }
    }
}

fn sum(sizes: &[usize]) -> usize {
    sizes.iter().copied().fold(0, usize::saturating_add)
}

fn mesh(first: usize, last: usize) -> impl Iterator<Item = (usize, usize)> {
    (first..=last).flat_map(move |node| (node + 1..=last).map(move |other| (node, other)))
}

#[cfg(test)]
mod tests {
    use trellis_domain::start_waves;

    use super::*;

    fn pairs(topology: &Topology) -> Vec<(usize, usize)> {
        topology.connections(7).into_iter().collect()
    }

    #[test]
    fn each_shape_has_its_connections() {
        assert_eq!(pairs(&Topology::star(4)), [(1, 2), (1, 3), (1, 4)]);
        assert_eq!(pairs(&Topology::line(4)), [(1, 2), (2, 3), (3, 4)]);
        assert_eq!(pairs(&Topology::ring(4)), [(1, 2), (1, 4), (2, 3), (3, 4)]);
        assert_eq!(pairs(&Topology::ring(2)), [(1, 2)]);
        assert_eq!(pairs(&Topology::full_mesh(3)), [(1, 2), (1, 3), (2, 3)]);
    }

    #[test]
    fn groups_are_bridged_by_connections_that_the_seed_selects() {
        let topology = Topology::groups([3, 1, 4]);
        assert_eq!(topology.nodes, 8);
        // 3 + 0 + 6 inside the groups, and 2 between them.
        assert_eq!(pairs(&topology).len(), 11);
        assert_eq!(topology.managed_nodes(1), topology.managed_nodes(1));
        let different =
            (2..20).any(|seed| topology.managed_nodes(seed) != topology.managed_nodes(1));
        assert!(different);
    }

    #[test]
    fn all_nodes_can_start() {
        for topology in [
            Topology::star(5),
            Topology::ring(5),
            Topology::groups([2, 3]),
        ] {
            let nodes = topology.managed_nodes(3);
            assert!(start_waves(&nodes, &[]).is_ok(), "{topology:?}");
            let alone = nodes[1..].iter().find(|node| node.named_peers().is_empty());
            assert_eq!(alone, None);
        }
    }
}
