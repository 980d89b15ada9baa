//! Applications as features, scenario files and Rust tests use them.
//!
//! An application supports key-value or chain operations through a port: [`kv::ReplicatedKv`] or [`chain::ChainApp`].
//! [`KvSession`](kv::KvSession) and [`ChainSession`](chain::ChainSession) use it on one cluster, and remember acknowledged writes and submitted transactions.

pub mod chain;
mod error;
pub mod kv;
mod needs;
mod waiter;

pub use error::{StepError, StepResult};
pub use needs::Needs;
pub use waiter::Waiter;
