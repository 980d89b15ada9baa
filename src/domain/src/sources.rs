//! Scenario sources: where the nodes of a scenario come from.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{AppName, Credential, Endpoint, NodeName, OptIns, ReadinessPolicy, UnknownIdentity};

/// The default deadline for the nodes of a scenario to become ready.
const READY_WITHIN: Duration = Duration::from_secs(30);

/// A node that the harness starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedNode {
    /// Its name in the feature.
    pub name: NodeName,
    /// Its configured peers, which start before it. `None`: the bootstrap policy decides; empty: no managed peers.
    pub connected_to: Option<Vec<NodeName>>,
    /// Changes to the generated configuration: dotted path (numbers index lists) to YAML value.
    pub overrides: BTreeMap<String, String>,
}

impl ManagedNode {
    /// A node with the default configuration and peers.
    pub fn new(name: NodeName) -> Self {
        Self {
            name,
            connected_to: None,
            overrides: BTreeMap::new(),
        }
    }

    /// The configured peers.
    pub fn named_peers(&self) -> &[NodeName] {
        self.connected_to.as_deref().unwrap_or_default()
    }
}

/// A running node whose address the scenario lists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalNode {
    /// Its name in the feature.
    pub name: NodeName,
    /// Its addresses.
    pub endpoints: BTreeSet<Endpoint>,
    /// The credential for its clients, if it needs one; never serialised.
    #[serde(skip)]
    pub credential: Option<Credential>,
    /// The feature and line or the file that lists it.
    pub listed_in: String,
}

/// A running cluster to discover nodes in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachSpec {
    /// The attach provider, such as `static`, `compose` or `k8s`.
    pub provider: String,
    /// The cluster, in the provider's format.
    pub cluster: String,
}

impl fmt::Display for AttachSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.provider, self.cluster)
    }
}

/// The sources of a scenario's nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScenarioSources {
    /// The harness starts nodes.
    Managed {
        /// The nodes to start; at least one.
        nodes: Vec<ManagedNode>,
        /// Further running nodes.
        external: Vec<ExternalNode>,
    },
    /// The harness starts the nodes that a file describes; the file also defines how they are placed and configured.
    Composed {
        /// The file, as named in the scenario.
        file: String,
        /// Its nodes; at least one.
        nodes: Vec<ManagedNode>,
        /// Further running nodes.
        external: Vec<ExternalNode>,
    },
    /// Nodes are discovered in a running cluster.
    Attached {
        /// The cluster.
        attach: AttachSpec,
        /// Further running nodes that are not part of it.
        external: Vec<ExternalNode>,
    },
    /// All nodes are external.
    ExternalOnly {
        /// The nodes; at least one.
        external: Vec<ExternalNode>,
    },
}

/// Invalid sources.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SourcesError {
    /// A managed scenario without a managed node.
    #[error("the scenario has no managed nodes; add at least one")]
    NoManagedNodes,
    /// A file without a node.
    #[error("{0} describes no node")]
    NoServices(String),
    /// An external-only scenario without a node.
    #[error("the scenario has no external nodes; list at least one endpoint")]
    NoExternalNodes,
    /// Two nodes with one name.
    #[error("two nodes of the scenario are called {0}; node names are unique within a scenario")]
    DuplicateName(NodeName),
    /// An external node without an address.
    #[error("external node {0} has no endpoint")]
    NoEndpoint(NodeName),
    /// A connection to an unknown node.
    #[error(
        "{node} lists the peer {wanted}, which the scenario does not have; known nodes: {}",
        readable::joined(known, ", ")
    )]
    UnknownPeer {
        /// The node.
        node: NodeName,
        /// The unknown name.
        wanted: NodeName,
        /// The known names.
        known: Vec<NodeName>,
    },
    /// Nodes that are each other's configured peers.
    #[error("nodes wait for each other and none can start first: {}", readable::joined(nodes.iter().chain(nodes.first()), " -> "))]
    Cycle {
        /// The nodes of the cycle; each waits for the next, and the last for the first.
        nodes: Vec<NodeName>,
    },
}

impl ScenarioSources {
    /// The nodes to start.
    pub fn managed(&self) -> &[ManagedNode] {
        match self {
            Self::Managed { nodes, .. } | Self::Composed { nodes, .. } => nodes,
            Self::Attached { .. } | Self::ExternalOnly { .. } => &[],
        }
    }

    /// The external nodes.
    pub fn external(&self) -> &[ExternalNode] {
        match self {
            Self::Managed { external, .. }
            | Self::Composed { external, .. }
            | Self::Attached { external, .. }
            | Self::ExternalOnly { external } => external,
        }
    }

    /// Checks counts, names and the start order.
    ///
    /// # Errors
    /// The first problem.
    pub fn validate(&self) -> Result<(), SourcesError> {
        match self {
            Self::Managed { nodes, .. } if nodes.is_empty() => {
                return Err(SourcesError::NoManagedNodes);
            }
            Self::Composed { file, nodes, .. } if nodes.is_empty() => {
                return Err(SourcesError::NoServices(file.clone()));
            }
            Self::ExternalOnly { external } if external.is_empty() => {
                return Err(SourcesError::NoExternalNodes);
            }
            _ => {}
        }
        let managed = self.managed().iter().map(|node| &node.name);
        let mut names = BTreeSet::new();
        for name in managed.chain(self.external().iter().map(|node| &node.name)) {
            if !names.insert(name) {
                return Err(SourcesError::DuplicateName(name.clone()));
            }
        }
        if let Some(node) = self.external().iter().find(|it| it.endpoints.is_empty()) {
            return Err(SourcesError::NoEndpoint(node.name.clone()));
        }
        let known = names.into_iter().cloned().collect::<Vec<_>>();
        start_waves(self.managed(), &known).map(drop)
    }
}

/// Sorts `nodes` into waves. Each node waits only for nodes of earlier waves, or for nodes of `known` that are not in `nodes`.
///
/// # Errors
/// [`SourcesError::UnknownPeer`] and [`SourcesError::Cycle`].
pub fn start_waves<'a>(
    nodes: &'a [ManagedNode],
    known: &[NodeName],
) -> Result<Vec<Vec<&'a ManagedNode>>, SourcesError> {
    let by_name: BTreeMap<&NodeName, &ManagedNode> = nodes.iter().map(|n| (&n.name, n)).collect();
    for node in nodes {
        let unknown = node
            .named_peers()
            .iter()
            .find(|peer| !by_name.contains_key(peer) && !known.contains(peer));
        if let Some(wanted) = unknown {
            return Err(SourcesError::UnknownPeer {
                node: node.name.clone(),
                wanted: wanted.clone(),
                known: known.to_vec(),
            });
        }
    }
    let mut left = by_name;
    let mut waves = Vec::new();
    while !left.is_empty() {
        let waits = |node: &ManagedNode| {
            node.named_peers()
                .iter()
                .any(|peer| left.contains_key(peer))
        };
        let wave: Vec<&ManagedNode> = left.values().filter(|node| !waits(node)).copied().collect();
        if wave.is_empty() {
            return Err(SourcesError::Cycle {
                nodes: find_cycle(&left),
            });
        }
        for node in &wave {
            left.remove(&node.name);
        }
        waves.push(wave);
    }
    Ok(waves)
}

/// Follows waiting nodes until a name repeats.
fn find_cycle(waiting: &BTreeMap<&NodeName, &ManagedNode>) -> Vec<NodeName> {
    let mut path: Vec<NodeName> = Vec::new();
    let mut next = waiting.keys().next().map(|name| (*name).clone());
    while let Some(name) = next {
        if let Some(begin) = path.iter().position(|seen| *seen == name) {
            return path.split_off(begin);
        }
        let peers = waiting[&name].named_peers();
        next = peers.iter().find(|it| waiting.contains_key(it)).cloned();
        path.push(name);
    }
    path
}

/// The cluster that a scenario requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScenarioSpec {
    /// The application.
    pub app: AppName,
    /// The sources of its nodes.
    pub sources: ScenarioSources,
    /// The readiness policy.
    pub readiness: ReadinessPolicy,
    /// The deadline for readiness.
    pub ready_within: Duration,
    /// Nodes that count as owned, even if some sources call them borrowed.
    pub adopted: BTreeSet<NodeName>,
    /// The operations that the feature allows on borrowed nodes.
    pub opt_ins: OptIns,
    /// The credential for attached nodes that have none of their own.
    pub attached_credential: Option<Credential>,
    /// Whether nodes may leave out parts of their network identity.
    pub unknown_identity: UnknownIdentity,
}

impl ScenarioSpec {
    /// A specification with defaults: all nodes ready within 30 s, no adopted nodes or opt-ins, unknown identities allowed.
    pub fn new(app: AppName, sources: ScenarioSources) -> Self {
        Self {
            app,
            sources,
            readiness: ReadinessPolicy::default(),
            ready_within: READY_WITHIN,
            adopted: BTreeSet::new(),
            opt_ins: OptIns::default(),
            attached_credential: None,
            unknown_identity: UnknownIdentity::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, connected_to: &[&str]) -> ManagedNode {
        ManagedNode {
            connected_to: Some(
                connected_to
                    .iter()
                    .map(|peer| peer.parse().unwrap())
                    .collect(),
            ),
            ..ManagedNode::new(name.parse().unwrap())
        }
    }

    fn managed(nodes: Vec<ManagedNode>) -> ScenarioSources {
        ScenarioSources::Managed {
            nodes,
            external: Vec::new(),
        }
    }

    #[test]
    fn each_variant_requires_nodes() {
        assert_eq!(
            managed(vec![]).validate(),
            Err(SourcesError::NoManagedNodes)
        );
        let none = ScenarioSources::ExternalOnly { external: vec![] };
        assert_eq!(none.validate(), Err(SourcesError::NoExternalNodes));
        let attach = AttachSpec {
            provider: "static".into(),
            cluster: "shop".into(),
        };
        let attached = ScenarioSources::Attached {
            attach,
            external: vec![],
        };
        assert_eq!(attached.validate(), Ok(()));
        assert!(attached.managed().is_empty());
    }

    #[test]
    fn node_names_are_unique() {
        let error = managed(vec![node("A", &[]), node("A", &[])])
            .validate()
            .unwrap_err();
        std::assert_matches!(error, SourcesError::DuplicateName(name) if name.as_str() == "A");
    }

    #[test]
    fn nodes_start_in_waves() {
        let nodes = [
            node("D", &["B", "C"]),
            node("B", &["A"]),
            node("C", &["A"]),
            node("A", &[]),
        ];
        let waves = start_waves(&nodes, &[]).unwrap();
        let names: Vec<Vec<&str>> = waves
            .iter()
            .map(|wave| wave.iter().map(|n| n.name.as_str()).collect())
            .collect();
        assert_eq!(names, [vec!["A"], vec!["B", "C"], vec!["D"]]);
    }

    #[test]
    fn an_error_shows_the_cycle() {
        let error = managed(vec![
            node("A", &["B"]),
            node("B", &["C"]),
            node("C", &["B"]),
        ])
        .validate();
        assert_eq!(
            error.unwrap_err().to_string(),
            "nodes wait for each other and none can start first: B -> C -> B"
        );
    }

    #[test]
    fn an_unknown_peer_lists_the_known_nodes() {
        let error = managed(vec![node("A", &["X"]), node("B", &[])])
            .validate()
            .unwrap_err();
        assert_eq!(
            error.to_string(),
            "A lists the peer X, which the scenario does not have; known nodes: A, B"
        );
    }
}
