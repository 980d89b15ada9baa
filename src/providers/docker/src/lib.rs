//! The Docker backend: runs nodes as containers.
//!
//! Readiness, peers and permissions are decided in `trellis-bootstrap` and `trellis-runtime`.
//!
//! Suggested order of reading: [`DockerDeployer`], `cluster` (a Compose project), `node` (creates the container of a node), `container` (runs and watches it), `engine` (the engine of the user), `image` (builds images from programs), `helper` (network faults), `supervisors` (power loss, sync faults and clocks), `removal` (removes all resources).
//!
//! Nodes use `bollard` directly, because they need what `testcontainers` does not offer: files with an owner, any signal, a volume that outlives its container, and the engine of a Docker context.
//! With the cargo feature `testcontainers`, that crate starts the services that a cluster needs; see `service`.

mod cluster;
mod compose;
mod config;
mod container;
mod deployer;
mod engine;
mod events;
mod export;
mod files;
mod helper;
mod hooks;
mod image;
mod node;
mod owner;
mod proxy;
mod registry;
mod removal;
#[cfg(feature = "testcontainers")]
mod service;
mod supervisors;

pub use compose::{ComposeFiles, ComposeProvider, ComposeServices};
pub use config::DockerConfig;
pub use deployer::DockerDeployer;
pub use image::{ContainerProgram, Images};
#[cfg(feature = "testcontainers")]
pub use {service::TestcontainersService, testcontainers};
