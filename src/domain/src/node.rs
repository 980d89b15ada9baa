//! Nodes: the sightings of a node, and the handle that they are merged into.

use std::{collections::BTreeSet, fmt, sync::Arc};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{
    CapabilitySet, ClusterContext, Credential, Endpoint, HostPort, KindName, NetworkIdentity,
    NodeName, Origin, Ownership, PeerId,
};

/// The identity of a node: two sightings with the same identity are one node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NodeIdentity {
    /// The id that the node reports.
    Peer(PeerId),
    /// Its address, if it reports no id.
    Address(HostPort),
}

impl fmt::Display for NodeIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Peer(peer) => write!(f, "peer {peer}"),
            Self::Address(address) => write!(f, "{address}"),
        }
    }
}

/// A node as one source lists it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeSighting {
    /// The name in this source.
    pub name: NodeName,
    /// The source.
    pub origin: Origin,
    /// The ownership according to this source.
    pub ownership: Ownership,
    /// The capabilities that this source offers.
    pub capabilities: CapabilitySet,
    /// The id that the node reported, if any.
    pub peer_id: Option<PeerId>,
    /// Its addresses.
    pub endpoints: BTreeSet<Endpoint>,
    /// The credential for its clients.
    pub credential: Option<Credential>,
    /// The network that it reported.
    pub network: NetworkIdentity,
}

impl NodeSighting {
    /// A sighting with the default ownership of its origin, and no capabilities, endpoints or network.
    pub fn new(name: NodeName, origin: Origin) -> Self {
        Self {
            name,
            ownership: origin.default_ownership(),
            origin,
            capabilities: CapabilitySet::NONE,
            peer_id: None,
            endpoints: BTreeSet::new(),
            credential: None,
            network: NetworkIdentity::default(),
        }
    }
}

/// The last known state of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum NodeState {
    /// Started, not ready yet.
    Starting,
    /// Ready.
    #[default]
    Running,
    /// Paused by a step.
    Paused,
    /// Stopped by a step. It stays in the inventory; cluster-wide steps skip it.
    Stopped,
    /// Ended by itself, with this exit status.
    Exited(String),
    /// A borrowed node that did not answer when the cluster started. Observers and cluster-wide steps skip it until a step has waited for it.
    Unreachable,
}

impl NodeState {
    /// Whether observers and cluster-wide steps include it.
    pub fn is_running(&self) -> bool {
        matches!(self, Self::Running | Self::Starting)
    }

    /// Whether it has no process.
    pub fn is_down(&self) -> bool {
        matches!(self, Self::Stopped | Self::Exited(_))
    }
}

impl fmt::Display for NodeState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Starting => f.pad("starting"),
            Self::Running => f.pad("running"),
            Self::Paused => f.pad("paused"),
            Self::Stopped => f.pad("stopped"),
            Self::Exited(status) => write!(f, "exited ({status})"),
            Self::Unreachable => f.pad("unreachable"),
        }
    }
}

/// A node without an endpoint that its application needs.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{node} has no endpoint {endpoint:?}")]
pub struct NoEndpoint {
    node: NodeName,
    endpoint: String,
}

impl NoEndpoint {
    /// `node` has no endpoint called `endpoint`.
    pub fn new(node: &NodeName, endpoint: &str) -> Self {
        Self {
            node: node.clone(),
            endpoint: endpoint.to_owned(),
        }
    }
}

/// A node of a scenario, as it was when the handle was taken. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeHandle {
    inner: Arc<NodeFacts>,
}

/// The data of a node; [`NodeHandle`] derefs to it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeFacts {
    /// The name in features.
    pub name: NodeName,
    /// Its names in other sources; features may use them too.
    pub aliases: BTreeSet<NodeName>,
    /// Its identity.
    pub identity: NodeIdentity,
    /// All sources that list it.
    pub origins: BTreeSet<Origin>,
    /// Owned or borrowed.
    pub ownership: Ownership,
    /// The supported operations.
    pub capabilities: CapabilitySet,
    /// Its addresses.
    pub endpoints: BTreeSet<Endpoint>,
    /// The credential for its clients, if it needs one.
    pub credential: Option<Credential>,
    /// The network that it reported.
    pub network: NetworkIdentity,
    /// Its last known state.
    pub state: NodeState,
    /// The number of starts by the harness.
    pub incarnation: u32,
    /// Its process, container or pod, such as `pid 4711`.
    pub instance: Option<String>,
    /// Its kind, if the scenario gave it one.
    pub kind: Option<KindName>,
    /// The state of its application for the cluster.
    pub context: ClusterContext,
}

impl NodeHandle {
    pub(crate) fn new(facts: NodeFacts) -> Self {
        Self {
            inner: Arc::new(facts),
        }
    }

    pub(crate) fn facts_mut(&mut self) -> &mut NodeFacts {
        Arc::make_mut(&mut self.inner)
    }

    /// The name in features.
    pub fn name(&self) -> &NodeName {
        &self.inner.name
    }

    /// The first endpoint with this name.
    pub fn endpoint(&self, name: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|it| it.name().as_str() == name)
    }

    /// The first endpoint with this name.
    ///
    /// # Errors
    /// The node has none.
    pub fn required_endpoint(&self, name: &str) -> Result<&Endpoint, NoEndpoint> {
        let missing = || NoEndpoint::new(self.name(), name);
        self.endpoint(name).ok_or_else(missing)
    }

    /// Whether the harness started it.
    pub fn is_managed(&self) -> bool {
        let is_managed = |origin| matches!(origin, &Origin::Managed { .. });
        self.origins.iter().any(is_managed)
    }

    /// All its sources, for display.
    pub fn shown_origins(&self) -> String {
        readable::joined(&self.origins, ", ")
    }

    /// Whether `name` is its name or an alias.
    pub fn has_name(&self, name: &NodeName) -> bool {
        self.inner.name == *name || self.inner.aliases.contains(name)
    }
}

impl std::ops::Deref for NodeHandle {
    type Target = NodeFacts;

    fn deref(&self) -> &NodeFacts {
        &self.inner
    }
}

impl fmt::Display for NodeHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.name.fmt(f)
    }
}
