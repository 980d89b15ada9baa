//! The Docker backend: runs nodes as containers.
//!
//! Readiness, peers and permissions are decided in `trellis-bootstrap` and `trellis-runtime`.
//!
//! Suggested order of reading: [`DockerDeployer`], `cluster` (a Compose project), `node` (creates the container of a node), `container` (runs and watches it), `image` (builds images from programs), `helper` (network faults), `removal` (removes all resources).
//!
//! `bollard` is used without `testcontainers`, which cannot add files between creation and start, kill a container, or restart it with other files.

mod cluster;
mod compose;
mod config;
mod container;
mod deployer;
mod engine;
mod export;
mod files;
mod helper;
mod image;
mod node;
mod owner;
mod removal;

pub use compose::{ComposeFiles, ComposeProvider, ComposeServices};
pub use config::DockerConfig;
pub use deployer::DockerDeployer;
pub use image::{ContainerProgram, Images};
