//! Node registration and config delivery: the registry, the protocol, its server and its client.
//!
//! A [`NodeConfigSource`] keeps registrations in a [`RegistrationStore`], and decides when files are ready:
//!
//! - [`StaticConfigSource`] and [`BundleConfigSource`] have predefined files.
//! - [`DeploymentSource`] asks a [`Deployment`] for each request.
//! - The sources of `cfgsync-adapter` ask a materializer, and cache its files.
//!
//! The default features add HTTP: `server` has `serve_cfgsync` and `build_cfgsync_router`, and `client` has `CfgsyncClient`.
//! `cfgsync-runtime` writes the files and has the two commands.

mod bundle;
#[cfg(feature = "client")]
mod client;
mod deployment;
mod error_body;
mod format;
mod payload;
mod registration;
#[cfg(feature = "server")]
mod server;
mod snapshot;
mod source;
mod static_source;
mod store;
mod token;

pub use bundle::{BundleNode, BundlePlace, NodeArtifactsBundle, NodeArtifactsBundleError};
pub use cfgsync_artifacts::{ArtifactFile, FileMode};
#[cfg(feature = "client")]
pub use client::{CfgsyncClient, ClientError, ClientLimits, ConfigStatus, WaitProgress, WaitState};
pub use deployment::{BundleConfigSource, Deployment, DeploymentSource};
pub use error_body::ErrorBody;
pub use format::{Version, from_yaml};
pub use payload::{NodeArtifactsPayload, SCHEMA_VERSION};
pub use registration::{MetadataError, NodeRegistration, RegistrationPayload};
#[cfg(feature = "server")]
pub use server::{
    CfgsyncServerState, ServerLimits, UnprotectedError, build_cfgsync_router, listen, serve_cfgsync,
};
pub use snapshot::RegistrationSnapshot;
pub use source::{
    ConfigResolution, DynCfgsyncError, NodeConfigSource, NotReady, RegisterError, RegisterOutcome,
    RegistrationOverview, RegistrationRecord,
};
pub use static_source::StaticConfigSource;
pub use store::{Nodes, RegistrationLimits, RegistrationStore};
pub use token::BearerToken;
