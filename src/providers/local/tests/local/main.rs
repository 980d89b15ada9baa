//! Nodes as local processes: their exits, their files, and the cleanup after a killed harness.

#[path = "../support/mod.rs"]
mod support;

mod exits;
mod files;
mod killed_harness;
