//! Ready-made expectations.
//!
//! Nodes that end by themselves, and panics and alarms in their logs, fail every scenario without an expectation.

mod chain;
mod kv;
mod latency;
mod no_failure;
mod query;
mod values;

pub use chain::{AllSubmitted, Convergence, FinalTransactions, Liveness};
pub use kv::NothingLost;
pub use latency::Latency;
pub use no_failure::NoFailedRequest;
pub use values::{Always, Finally};
