//! Compose projects: a running project that a scenario attaches to, or a Compose file as the cluster of a scenario.

mod attach;
mod cluster;
mod command;
mod endpoints;
mod health;
mod helpers;
mod isolation;
mod model;
mod mounts;
mod obstacles;
mod operations;
mod project;
mod services;

pub use attach::ComposeProvider;
pub use project::ComposeFiles;
pub use services::ComposeServices;

/// The name of the attach provider and of the application in features.
const PROVIDER: &str = "compose";
