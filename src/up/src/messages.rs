//! The JSON messages between a supervisor and its clients. They contain no credentials of borrowed nodes; a client reads those from the same place as the supervisor.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};
use trellis_bootstrap::DiscoveredNode;
use trellis_domain::{
    AppName, CapabilitySet, ClusterName, Endpoint, NodeKinds, NodeName, Operation,
};
use trellis_network::NetworkFault;

/// An operation on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// Start a stopped node and wait until it is ready.
    Start,
    /// Stop a node.
    Stop,
    /// Kill a node.
    Kill,
    /// Stop a node if it runs, and start it on the same data.
    Restart {
        /// Permanent changes to its configuration: dotted path to YAML value.
        with: BTreeMap<String, String>,
    },
    /// Suspend the process of a node.
    Pause,
    /// Resume a paused node.
    Resume,
    /// Copy the data of a stopped node.
    SaveData {
        /// The name of the copy.
        label: String,
    },
    /// Replace the data of a stopped node by a copy.
    RestoreData {
        /// The name of the copy.
        label: String,
        /// The node that the copy was made of.
        source: NodeName,
    },
}

impl Action {
    pub(crate) fn operation(&self) -> Operation {
        match self {
            Self::Start => Operation::Start,
            Self::Stop => Operation::Stop,
            Self::Kill => Operation::Kill,
            Self::Restart { .. } => Operation::Restart,
            Self::Pause => Operation::Pause,
            Self::Resume => Operation::Resume,
            Self::SaveData { .. } => Operation::SaveData,
            Self::RestoreData { .. } => Operation::RestoreData,
        }
    }
}

/// A request about the links between nodes. Its answer describes the faults and the links.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NetworkAction {
    /// Change nothing.
    Show,
    /// Add a fault.
    Inject(NetworkFault),
    /// Confirm and end all faults.
    Heal,
}

/// The result of an [`Action`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionReport {
    /// The result as text, such as `NODE_1 started (pid 4711) and ready`.
    pub message: String,
    /// The process of a started node.
    pub instance: Option<String>,
    /// How long a node took to stop.
    pub took: Duration,
    /// Whether a node had to be killed.
    pub forced: bool,
}

/// The result of ending a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Released {
    /// Nodes that the supervisor stopped.
    pub ended: Vec<NodeName>,
    /// Borrowed nodes.
    pub untouched: Vec<NodeName>,
    /// Resources that could not be removed, as text.
    pub left: Option<String>,
}

/// The state of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// Not ready yet.
    Starting,
    /// Ready.
    Running,
    /// Being ended.
    Ending,
}

/// The state of a cluster according to its supervisor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// Its name.
    pub name: ClusterName,
    /// Its state.
    pub phase: Phase,
    /// The process of the supervisor.
    pub pid: u32,
    /// The age of the cluster.
    pub up_for_seconds: u64,
    /// The file that describes it.
    pub spec: String,
    /// The application of its nodes.
    pub app: AppName,
    /// Its nodes; empty during the start.
    pub nodes: Vec<NodeStatus>,
    /// Its nodes and dependencies as a text table.
    pub table: String,
}

/// The members of a cluster, or one of its dependencies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterPart {
    /// The application of its nodes.
    pub app: AppName,
    /// Its nodes.
    pub nodes: Vec<NodeStatus>,
    /// The kinds of those that have one.
    pub kinds: NodeKinds,
}

/// The state of a node according to its supervisor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// Its name.
    pub name: NodeName,
    /// `owned` or `borrowed` by the supervisor.
    pub ownership: String,
    /// Its state, such as `running`.
    pub state: String,
    /// Whether it can be used.
    pub is_running: bool,
    /// The operations that a client can request; none if the supervisor borrows the node.
    pub capabilities: CapabilitySet,
    /// Its addresses.
    pub endpoints: Vec<Endpoint>,
    /// Its process.
    pub instance: Option<String>,
    /// The number of its starts.
    pub incarnation: u32,
    /// The last log lines, if it ended by itself.
    pub log: Vec<String>,
}

impl From<NodeStatus> for DiscoveredNode {
    fn from(node: NodeStatus) -> Self {
        Self {
            name: node.name,
            endpoints: node.endpoints.into_iter().collect(),
            credential: None,
            capabilities: node.capabilities,
        }
    }
}
