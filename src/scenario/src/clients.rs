//! The clients of the nodes of a chain, by their kind.

use std::sync::Arc;

use trellis_chain::ChainSource;
use trellis_domain::{NodeHandle, NodeName};
use trellis_runtime::Cluster;

use crate::{StepError, StepResult, chain::ChainSession};

/// The kind of the nodes that submit data.
pub(crate) const EXECUTOR: &str = "executor";

/// The clients of all nodes of a scenario.
pub struct NodeClients {
    validators: Vec<NodeClient>,
    executors: Vec<NodeClient>,
}

/// The client of one node. It stays valid when the node restarts at another address.
#[derive(Clone)]
pub struct NodeClient {
    name: NodeName,
    cluster: Cluster,
    chain: Option<ChainSession>,
}

impl NodeClients {
    pub(crate) fn of(cluster: &Cluster, chain: Option<&ChainSession>) -> Self {
        let (mut validators, mut executors) = (Vec::new(), Vec::new());
        for node in cluster.inventory().snapshot().nodes() {
            let clients = match &node.kind {
                Some(kind) if kind.as_str() == EXECUTOR => &mut executors,
                _ => &mut validators,
            };
            clients.push(NodeClient {
                name: node.name().clone(),
                cluster: cluster.clone(),
                chain: chain.cloned(),
            });
        }
        Self {
            validators,
            executors,
        }
    }

    /// All nodes that are not executors.
    pub fn validator_clients(&self) -> &[NodeClient] {
        &self.validators
    }

    /// The nodes of the kind `executor`.
    pub fn executor_clients(&self) -> &[NodeClient] {
        &self.executors
    }
}

impl NodeClient {
    /// The name of the node.
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// Its current state and endpoints.
    ///
    /// # Errors
    /// A node that has left the cluster.
    pub fn node(&self) -> StepResult<NodeHandle> {
        Ok(self.cluster.node(&self.name)?)
    }

    /// Its chain interface, with its head, blocks, mempool and peers.
    ///
    /// # Errors
    /// An application without a chain port, or a node without the necessary endpoints.
    pub fn source(&self) -> StepResult<Arc<dyn ChainSource>> {
        let chain = self.chain.as_ref();
        let chain = chain.ok_or_else(|| StepError::mistake("the application has no chain port"))?;
        chain.source(&self.node()?)
    }
}
