//! The port to the network of a cluster, and its errors.

use std::io;

use thiserror::Error;
use trellis_domain::NodeName;
use trellis_macros::async_trait;

use crate::{Counters, NamedPort, NetworkState};

/// Controls the links between the nodes of a cluster and of its dependencies.
#[async_trait]
pub trait NetworkControl: Send + Sync + 'static {
    /// The nodes in the network.
    async fn nodes(&self) -> Vec<NodeName>;

    /// Replaces the rules of all links. They are in effect when it returns, and also apply to nodes that start later.
    ///
    /// # Errors
    /// A router or helper that has ended.
    async fn apply(&self, state: &NetworkState) -> Result<(), NetworkError>;

    /// The current counters.
    ///
    /// # Errors
    /// A router or helper that has ended.
    async fn counters(&self) -> Result<Counters, NetworkError>;

    /// Learns the ports of `node` before it starts. Without them, a fault on one port touches no packet.
    ///
    /// # Errors
    /// A router or helper that has ended.
    async fn name_ports(
        &self,
        _node: &NodeName,
        _ports: Vec<NamedPort>,
    ) -> Result<(), NetworkError> {
        Ok(())
    }

    /// Lets all nodes reach a TCP and UDP port outside the network. No rule applies to it.
    ///
    /// # Errors
    /// An unknown host, or a port that a node uses itself.
    async fn reach(&self, _host: &str, _port: u16) -> Result<(), NetworkError> {
        Ok(())
    }
}

/// A network that cannot be created or has stopped working.
#[derive(Debug, Clone, Error)]
#[non_exhaustive]
pub enum NetworkError {
    /// A failed system call.
    #[error("cannot {action}: {cause}")]
    System {
        /// What was being done.
        action: String,
        /// The cause.
        cause: String,
    },
    /// A part of the network that has ended or refused a request.
    #[error("{part} failed: {reason}")]
    Failed {
        /// The router, or a helper.
        part: String,
        /// What was seen.
        reason: String,
    },
}

/// Adds the action to the error of a system call.
pub(crate) trait During<T> {
    fn during(self, action: impl Into<String>) -> Result<T, NetworkError>;
}

impl<T, E: Into<io::Error>> During<T> for Result<T, E> {
    fn during(self, action: impl Into<String>) -> Result<T, NetworkError> {
        self.map_err(|source| NetworkError::System {
            action: action.into(),
            cause: source.into().to_string(),
        })
    }
}
