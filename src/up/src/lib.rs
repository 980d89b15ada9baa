//! Clusters that `trellis up` starts and keeps running. A supervisor owns the cluster; other processes reach it over HTTP on a Unix socket.
//!
//! Suggested reading order: [`UpSpec`] (the file), [`up`] (the supervisor), `server` (its HTTP interface), [`ClusterClient`], [`UpClusters`] (the attach provider for features), `registry` (the running clusters).

mod client;
mod error;
mod events;
mod keeping;
mod lease;
mod lending;
mod messages;
mod paused;
mod provider;
mod registry;
mod server;
mod spec;

pub use client::ClusterClient;
pub use error::{ClientError, UpError};
pub use keeping::{UpOptions, UpRequest, up};
pub use messages::{
    Action, ActionReport, ClusterPart, ClusterStatus, NetworkAction, NodeStatus, Phase, Released,
};
pub use paused::share;
pub use provider::UpClusters;
pub use registry::{KnownClusters, check_cluster_version, known_clusters, remove_leftovers};
pub use spec::{SpecError, UpSpec};
