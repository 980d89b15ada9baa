//! The local backend: owned nodes as processes on this machine.
//!
//! Readiness, peers and permissions are decided in `trellis-bootstrap` and `trellis-runtime`.
//!
//! Suggested reading order: [`LocalDeployer`], `control` (the cluster), `node` (one node), `process` and `spawner` (the process of a node), `label`, `members` and `survivors` (all processes of a node), `ports` and `listeners`, `sandbox` (namespaces for faults), `reap` (killed runs).
//!
//! `processes` has one table for Linux, and a portable one.

mod artifacts;
mod config;
mod control;
mod copies;
mod damage;
mod deployer;
mod environment;
mod errors;
mod files;
mod folder;
#[cfg(test)]
mod forks;
mod label;
mod listeners;
mod log_files;
mod members;
mod node;
mod ports;
mod process;
mod processes;
mod programs;
mod reap;
#[cfg_attr(not(target_os = "linux"), path = "no_sandbox.rs")]
mod sandbox;
mod segments;
mod spawner;
mod survivors;
mod workspace;

pub use config::LocalConfig;
pub use deployer::LocalDeployer;
pub use workspace::Workspace;
