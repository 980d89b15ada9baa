//! Origin and ownership of nodes.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The source of a node.
///
/// When sources disagree about a node's name, the first origin in this order decides.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Origin {
    /// The harness started it.
    Managed {
        /// The deployer, such as `local`.
        deployer: String,
    },
    /// It was discovered in a running cluster.
    Attached {
        /// The attach provider and cluster, such as `compose:shop`.
        cluster: String,
    },
    /// A scenario or configuration file lists its address.
    External {
        /// The location of the entry, such as `features/a.feature:7`.
        listed_in: String,
    },
}

impl Origin {
    /// The ownership of such a node unless the feature adopts it.
    pub fn default_ownership(&self) -> Ownership {
        match self {
            Self::Managed { .. } => Ownership::Owned,
            Self::Attached { .. } | Self::External { .. } => Ownership::Borrowed,
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Managed { deployer } => write!(f, "managed ({deployer})"),
            Self::Attached { cluster } => write!(f, "attached ({cluster})"),
            Self::External { listed_in } => write!(f, "external ({listed_in})"),
        }
    }
}

/// Which operations are allowed on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Ownership {
    /// All that its backend supports.
    Owned,
    /// Only query and submit, unless the feature allows more by node name.
    Borrowed,
}

impl fmt::Display for Ownership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Owned => "owned",
            Self::Borrowed => "borrowed",
        })
    }
}
