//! Facts: values that observers report to the event log.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A value that an observer reports when it changes.
///
/// `trellis history` shows [`LeaderFact`], [`NodeFact`], [`ChainFact`], [`SyncFact`] and [`ReorgFact`]; an application may report others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fact {
    /// The kind of the value, such as `leader`.
    pub kind: String,
    /// The node; none if the value is about the whole cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The value.
    pub value: Value,
}

impl Fact {
    /// The kind of the list of the events that have failed an attempt by themselves.
    pub const INCIDENTS: &str = "incidents";

    /// A fact about `node`, or about the whole cluster.
    ///
    /// # Panics
    /// When `value` has maps whose keys are not strings.
    pub fn new(kind: &str, node: Option<&str>, value: impl Serialize) -> Self {
        Self {
            kind: kind.to_owned(),
            node: node.map(str::to_owned),
            value: serde_json::to_value(value).expect("facts are objects with named fields"),
        }
    }
}

/// Kind `leader`: the leader that a quorum agrees on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderFact {
    /// Its name; none without such a leader.
    pub leader: Option<String>,
    /// Its term.
    pub term: Option<u64>,
}

/// Kind `node`: the state of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFact {
    /// The state, such as `running`.
    pub state: String,
    /// The number of starts.
    pub starts: u32,
    /// Its process or container.
    pub instance: Option<String>,
}

/// Kind `chain`: the chain of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainFact {
    /// The height of its head.
    pub height: Option<u64>,
    /// The id of its head.
    pub block: Option<String>,
    /// The height of its last final block.
    pub final_height: Option<u64>,
    /// The number of blocks that it is behind the highest head of all reachable nodes.
    pub lag: Option<u64>,
    /// Its mode, such as `online`.
    pub mode: Option<String>,
    /// Why it did not answer.
    pub error: Option<String>,
}

/// Kind `sync`: how one node follows the public chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncFact {
    /// Its state, such as `synced` or `behind`.
    pub state: String,
    /// The number of blocks that it is behind the target of the public peers.
    pub lag: Option<u64>,
}

/// Kind `reorg`: a node replaced blocks of its chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReorgFact {
    /// The number of replaced blocks.
    pub depth: u64,
    /// The old head: height and id.
    pub from: (u64, String),
    /// The new head.
    pub to: (u64, String),
    /// The last common block.
    pub common_ancestor: (u64, String),
}
