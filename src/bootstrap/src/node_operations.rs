//! The operations of steps on nodes, as a backend implements them.
//!
//! For managed nodes they are part of [`NodeControl`](crate::NodeControl). A provider of borrowed nodes may offer them for nodes that a feature opts in. It offers nothing else, so a borrowed node can never be torn down.

use std::time::Duration;

use trellis_domain::{NodeName, Permit};
use trellis_macros::async_trait;

use crate::{Instance, LogTail, ProviderError, StopReport};

/// Executes operations on nodes.
///
/// Methods that change a node require a [`Permit`], which proves that ownership or opt-in, capability and state were checked.
/// Methods may be called concurrently for different nodes. Calls for the same node must not overlap.
/// Those that a backend does not implement return an error.
#[async_trait]
pub trait NodeOperations: Send + Sync + 'static {
    /// Starts a stopped node with its old data and command, and the latest artifacts.
    ///
    /// # Errors
    /// The program cannot be run.
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Requests the end of the node, and kills it after `grace`.
    ///
    /// # Errors
    /// The node is still running.
    async fn stop(&self, permit: &Permit, _grace: Duration) -> Result<StopReport, ProviderError> {
        Err(self.unsupported(permit))
    }

    /// The grace period that the node has in its backend, such as the `stop_grace_period` of a Compose service.
    #[doc(hidden)]
    async fn own_stop_grace(&self, _node: &NodeName) -> Option<Duration> {
        None
    }

    /// Kills the node and waits for its end.
    ///
    /// # Errors
    /// The node is still running.
    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Pauses the node. It keeps its sockets and does not answer.
    ///
    /// # Errors
    /// The node is not paused.
    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Resumes the node.
    ///
    /// # Errors
    /// The node is still paused.
    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Saves the data folder of a stopped node as `label`; replaces an earlier copy of the same node and label.
    ///
    /// # Errors
    /// A failed copy; the earlier one is kept.
    async fn save_data(&self, permit: &Permit, _label: &str) -> Result<(), ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Replaces the data folder of a stopped node with the copy that `source` saved as `label`.
    ///
    /// # Errors
    /// An unknown copy; the data is not changed.
    async fn restore_data(
        &self,
        permit: &Permit,
        _label: &str,
        _source: &NodeName,
    ) -> Result<(), ProviderError> {
        Err(self.unsupported(permit))
    }

    /// The last `lines` lines of the node's log.
    ///
    /// # Errors
    /// The log cannot be read.
    async fn log_tail(&self, node: &NodeName, lines: usize) -> Result<LogTail, ProviderError>;

    /// The error of an unsupported operation.
    fn unsupported(&self, permit: &Permit) -> ProviderError {
        ProviderError::Unsupported {
            node: permit.name().clone(),
            operation: permit.operation(),
        }
    }
}
