//! The Docker backend: runs nodes as containers.
//!
//! Readiness, peers and permissions are decided in `trellis-bootstrap` and `trellis-runtime`.
//!
//! Suggested order of reading: [`DockerDeployer`], `control` (the cluster), `node` (creates the container of a node), `container` (runs and watches it), `image` (builds images from programs), `remains` (removes all resources).
//!
//! `bollard` is used without `testcontainers`, which cannot add files between creation and start, kill a container, or restart it with other files.

mod by_hand;
mod compose;
mod config;
mod container;
mod control;
mod copies;
mod deployer;
mod engine;
mod files;
mod image;
mod node;
mod remains;

pub use compose::{ComposeFiles, ComposeProvider, ComposeServices};
pub use config::DockerConfig;
pub use deployer::DockerDeployer;
pub use image::{ContainerProgram, Images};
