//! The running cluster.
//!
//! Steps access the nodes of a scenario through [`Cluster`], which checks ownership, capability and state before each operation.

mod cluster;
mod error;
mod join;
mod journal;
mod logs;
mod monitor;
mod operations;
mod panics;
mod recording;
mod sources;
mod tasks;

pub use cluster::Cluster;
pub use error::OperationError;
pub use journal::{Journal, JournalEntry};
pub use logs::LogDigest;
pub use sources::NodeSources;
pub use tasks::{TaskFailure, Tasks, panic_message};
pub use trellis_bootstrap::SharedInventory;
