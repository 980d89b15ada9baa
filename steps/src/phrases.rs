//! The shipped phrases, by subject. The attribute `#[phrase]` of each function declares what it needs and does.

pub(crate) mod chain;
pub(crate) mod cluster;
pub(crate) mod faults;
mod kv;
pub(crate) mod lifecycle;
mod snapshots;
mod sources;
pub(crate) mod values;
