//! The shipped phrases, by subject. Each file declares its phrases with `declare!`, beside their steps.

pub(crate) mod chain;
pub(crate) mod cluster;
pub(crate) mod faults;
mod kv;
pub(crate) mod lifecycle;
mod snapshots;
mod sources;
pub(crate) mod values;
