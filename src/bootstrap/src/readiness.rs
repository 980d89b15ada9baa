//! What is known about the readiness of a node.

use std::fmt;

use trellis_domain::NodeName;

use crate::LogTail;

/// The result of a probe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe {
    /// The node is ready.
    Ready,
    /// The node answers but is not ready, with its message.
    NotYet(String),
}

/// The last known readiness of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeReadiness {
    /// The node.
    pub node: NodeName,
    /// Whether it was ready.
    pub ready: bool,
    /// The last answer or error.
    pub seen: String,
    /// The end of its log, for a managed node that was not ready.
    pub log: Option<LogTail>,
}

impl fmt::Display for NodeReadiness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.ready {
            write!(f, "  {}: ready", self.node)?;
        } else {
            write!(f, "  {}: not ready; last seen: {}", self.node, self.seen)?;
        }
        self.log.iter().try_for_each(|log| write!(f, "\n{log}"))
    }
}
