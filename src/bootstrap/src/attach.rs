//! The port to running clusters. Attach providers only find nodes; readiness, identity and permissions are decided by the orchestrator.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use thiserror::Error;
use trellis_domain::{AppName, CapabilitySet, Credential, Endpoint, KindName, NodeName};
use trellis_macros::async_trait;

use crate::{DynError, NodeOperations, Probe, lease::Lender};

/// Finds the nodes of running clusters.
#[async_trait]
pub trait AttachProvider: Send + Sync + 'static {
    /// The name in features and reports, such as `static`.
    fn name(&self) -> &'static str;

    /// The operations that it supports for nodes that a feature opts in, in addition to query and submit. A single node may support fewer, see [`DiscoveredNode::capabilities`].
    fn capabilities(&self) -> CapabilitySet;

    /// Finds the nodes of `cluster`, without waiting for missing ones.
    ///
    /// # Errors
    /// The cluster is unknown, or cannot be accessed.
    async fn discover(&self, cluster: &str) -> Result<Discovery, AttachError>;

    /// How Trellis has started `cluster`; `None` if the provider does not know that.
    ///
    /// # Errors
    /// As for [`AttachProvider::discover`].
    async fn layout(&self, _cluster: &str) -> Result<Option<ClusterLayout>, AttachError> {
        Ok(None)
    }

    /// Lets the owner of a cluster with a [layout](AttachProvider::layout) check once whether `node` is ready.
    ///
    /// # Errors
    /// The owner or the node cannot be reached.
    async fn probe(&self, _cluster: &str, _node: &NodeName) -> Result<Probe, DynError> {
        Err("the attach provider cannot probe nodes".into())
    }
}

/// The application, the kinds and the dependencies of a running cluster.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ClusterLayout {
    /// The application of its nodes.
    pub app: AppName,
    /// Its nodes in any state, with their kinds.
    pub nodes: BTreeMap<NodeName, Option<KindName>>,
    /// The running nodes of its dependencies. The provider finds each as the cluster `CLUSTER/NODE`.
    pub dependencies: BTreeSet<NodeName>,
    pub(crate) lender: Option<Arc<dyn Lender>>,
}

impl ClusterLayout {
    /// A cluster without dependencies.
    pub fn new(app: AppName, nodes: BTreeMap<NodeName, Option<KindName>>) -> Self {
        Self {
            app,
            nodes,
            dependencies: BTreeSet::new(),
            lender: None,
        }
    }
}

/// The result of a discovery.
#[derive(Clone, Default)]
pub struct Discovery {
    /// The found nodes.
    pub nodes: Vec<DiscoveredNode>,
    /// Expected nodes that were not found.
    pub missing: Vec<MissingNode>,
    /// Executes operations on nodes that a feature opts in; never a teardown.
    pub operations: Option<Arc<dyn NodeOperations>>,
}

impl fmt::Debug for Discovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Discovery")
            .field("nodes", &self.nodes)
            .field("missing", &self.missing)
            .field("operations", &self.operations.is_some())
            .finish()
    }
}

/// A found node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiscoveredNode {
    /// Its name in the cluster, which features use.
    pub name: NodeName,
    /// Its addresses.
    pub endpoints: BTreeSet<Endpoint>,
    /// The credential for its clients, if it needs one.
    pub credential: Option<Credential>,
    /// The operations that the provider supports for this node.
    pub capabilities: CapabilitySet,
}

/// An expected node that was not found.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MissingNode {
    /// Its name in the cluster.
    pub name: NodeName,
    /// Why it is missing.
    pub why: String,
}

impl fmt::Display for MissingNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.why)
    }
}

/// A failed discovery.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum AttachError {
    /// An unknown cluster.
    #[error("there is no cluster {cluster:?}; {hint}")]
    UnknownCluster {
        /// The cluster, in the provider's format.
        cluster: String,
        /// The known clusters, or where to list them.
        hint: String,
    },
    /// The cluster cannot be accessed.
    #[error("cannot access the cluster {cluster:?}")]
    Failed {
        /// The cluster, in the provider's format.
        cluster: String,
        /// The cause.
        #[source]
        source: DynError,
    },
}

/// A list of missing nodes, for errors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing(pub Vec<MissingNode>);

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("the provider lists no expected nodes");
        }
        f.write_str("missing:")?;
        self.0.iter().try_for_each(|node| write!(f, "\n  {node}"))
    }
}
