//! The Kubernetes backend: runs nodes as pods.
//!
//! Readiness, peers and permissions are decided in `trellis-bootstrap` and `trellis-runtime`.
//!
//! Suggested order of reading: [`KubernetesDeployer`], `cluster` (a namespace), `node` (creates the objects of a node), `pod` (follows and signals its pod), `pods` (the watch of all pods), `forward` (connections from this machine), `namespace` (creation, heartbeat and deletion). [`KubernetesProvider`] finds borrowed pods, and [`HarnessJob`] runs the harness itself in the cluster.

mod api;
mod attach;
mod cluster;
mod config;
mod data;
mod deployer;
mod forward;
mod helper;
mod job;
mod log;
mod manifest;
mod namespace;
mod node;
mod pod;
mod pods;
mod script;
mod signal;
mod tools;

pub use attach::KubernetesProvider;
pub use config::KubernetesConfig;
pub use deployer::KubernetesDeployer;
pub use job::HarnessJob;
