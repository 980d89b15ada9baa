//! An application's part of cfgsync: when its nodes are ready, and which files they get.
//!
//! An application implements one of three traits:
//! a [`DeploymentAdapter`] has typed metadata and expects a number or list of nodes;
//! a [`RegistrationSnapshotMaterializer`] makes the files of all nodes at once;
//! a [`NodeArtifactsMaterializer`] makes the files of one node.
//! [`SnapshotConfigSource`] and [`MaterializingConfigSource`] connect them to the server of `cfgsync-core`.

mod cached;
mod catalog;
mod deployment;
mod error;
mod expected;
mod flight;
mod materializer;
mod node_source;
mod snapshot_source;

pub use cached::CachedSnapshotMaterializer;
pub use catalog::{CatalogError, NodeArtifacts, NodeArtifactsCatalog};
pub use cfgsync_core::{DynCfgsyncError, RegistrationSnapshot};
pub use deployment::{DeploymentAdapter, DeploymentMaterializer, TypedRegistration};
pub use error::MaterializeError;
pub use expected::Expected;
pub use materializer::{NodeArtifactsMaterializer, RegistrationSnapshotMaterializer};
pub use node_source::MaterializingConfigSource;
pub use snapshot_source::SnapshotConfigSource;
