//! Topics: the headings under which `trellis steps` and the catalogue list the shipped phrases.

use super::subject::{CHAIN, KEY_VALUE};

/// A topic, in the order in which scenarios need them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// Starting a cluster.
    Cluster,
    /// Requests, values, commands and logs.
    Values,
    /// Stops, kills and restarts.
    Lifecycle,
    /// Faults of the network, of disks and of clocks.
    Faults,
    /// Leaders, keys and histories.
    KeyValue,
    /// Blockchains.
    Chains,
    /// Nodes that already run.
    Sources,
}

impl Topic {
    pub(crate) fn heading(self) -> &'static str {
        match self {
            Self::Cluster => "Start a cluster",
            Self::Values => "Ask nodes and check values",
            Self::Lifecycle => "Stop, kill and restart",
            Self::Faults => "Network and disk faults",
            Self::KeyValue => "Leaders and keys",
            Self::Chains => "Chains",
            Self::Sources => "Running nodes",
        }
    }

    /// The subject that an application must support for its phrases.
    pub(crate) fn subject(self) -> Option<&'static str> {
        match self {
            Self::KeyValue => Some(KEY_VALUE),
            Self::Chains => Some(CHAIN),
            _ => None,
        }
    }
}
