//! The Kubernetes backend: runs nodes as pods.
//!
//! Readiness, peers and permissions are decided in `trellis-bootstrap` and `trellis-runtime`.
//!
//! Suggested order of reading: [`KubernetesDeployer`], `cluster` (what its nodes share), `node` (creates the objects of a node), `pod` (follows and signals its pod), `pods` (the watch of all pods), `forward` (connections from this machine), `tools` (the shell that sends signals and copies files), `scope` and `anchor` (names, heartbeat and deletion of objects). [`KubernetesProvider`] finds borrowed pods, and [`HarnessJob`] runs the harness itself in the cluster.

mod additions;
mod anchor;
mod api;
mod attach;
mod cluster;
mod config;
mod connection;
mod data;
mod deployer;
mod download;
mod events;
mod forward;
mod helper;
mod images;
mod job;
mod log;
mod manifest;
mod node;
mod pod;
mod pods;
mod restricted;
mod scope;
mod script;
mod signal;
mod tools;

pub use attach::KubernetesProvider;
pub use config::KubernetesConfig;
pub use deployer::KubernetesDeployer;
pub use job::HarnessJob;
