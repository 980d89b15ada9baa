//! Node registration and config delivery: the registry, the protocol, its server and its client.
//!
//! Nodes register with a [`Registry`]. There are two ways to give them files:
//!
//! - A [`Deployment`] expects a number of nodes and makes the files for each request. A [`Bundle`] is a deployment with predefined files.
//! - A [`NodeConfigSource`] decides by itself when files are ready. [`StaticConfigSource`] and [`BundleConfigSource`] have predefined files; the sources of `cfgsync-adapter` ask an application.
//!
//! The default features add HTTP: `server` has `serve_cfgsync` and `build_cfgsync_router`, and `client` has `CfgsyncClient`.
//! `cfgsync-runtime` writes the files and has the two commands.

mod artifacts_bundle;
mod bundle;
mod bundle_source;
#[cfg(feature = "client")]
mod client;
mod error_body;
mod format;
mod payload;
mod registration;
mod registry;
#[cfg(feature = "server")]
mod server;
mod source;
mod static_source;
mod store;
mod token;

pub use artifacts_bundle::{
    BundleNode, BundlePlace, NodeArtifactsBundle, NodeArtifactsBundleError,
};
pub use bundle::{Bundle, BundleError};
pub use bundle_source::BundleConfigSource;
pub use cfgsync_artifacts::{ArtifactFile, FileMode};
#[cfg(feature = "client")]
pub use client::{CfgsyncClient, ClientError, ClientLimits, ConfigStatus, WaitProgress, WaitState};
pub use error_body::ErrorBody;
pub use payload::{NodeArtifactsPayload, SCHEMA_VERSION};
pub use registration::{MetadataError, NodeRegistration, RegistrationPayload};
pub use registry::{Deployment, Nodes, Registry};
#[cfg(feature = "server")]
pub use server::{CfgsyncServerState, ServerLimits, build_cfgsync_router, listen, serve_cfgsync};
pub use source::{
    ConfigResolution, DynCfgsyncError, NodeConfigSource, NotReady, RegisterError, RegisterOutcome,
    RegistrationOverview, RegistrationRecord, in_short,
};
pub use static_source::StaticConfigSource;
pub use store::{RegistrationLimits, RegistrationStore, StoredRegistrations};
pub use token::BearerToken;

/// Shared with `cfgsync-runtime`; not a public API.
#[doc(hidden)]
pub mod internal {
    pub use crate::format::{Version, from_yaml};
    #[cfg(feature = "server")]
    pub use crate::server::deployment::serve_deployment;
}
