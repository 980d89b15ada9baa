//! Faults of the processes of a node: kill, pause and restart.

use std::fmt;

use trellis_domain::{NodeName, NodeState};
use trellis_macros::async_trait;

use crate::{Cluster, Fault, OperationError};

/// Defines a fault from its operation, the state that the backend then confirms, and the operation that ends it.
macro_rules! process_fault {
    ($(#[$doc:meta])* $fault:ident, $name:literal, $inject:ident, $state:ident, $heal:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $fault(NodeName);

        impl $fault {
            /// The fault of `node`.
            pub fn of(node: NodeName) -> Self {
                Self(node)
            }
        }

        impl fmt::Display for $fault {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{} of {}", $name, self.0)
            }
        }

        #[async_trait]
        impl Fault for $fault {
            async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
                cluster.$inject(&self.0).await.map(drop)
            }

            async fn confirm(&self, cluster: &Cluster) -> Result<(), OperationError> {
                match &cluster.node(&self.0)?.state {
                    NodeState::$state => Ok(()),
                    state => Err(OperationError::Unconfirmed {
                        fault: self.to_string(),
                        seen: format!("the node is {state}"),
                    }),
                }
            }

            async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
                cluster.$heal(&self.0).await.map(drop)
            }
        }
    };
}

process_fault! {
    /// Kills a node; healing starts it with its data.
    Kill, "kill", kill, Stopped, start
}

process_fault! {
    /// Stops a node gracefully; healing starts it with its data.
    Restart, "restart", stop, Stopped, start
}

process_fault! {
    /// Freezes a node; healing resumes it.
    Pause, "pause", pause, Paused, resume
}
