//! cfgsync in operation: servers, functions that fetch and write the files of a node, and the two commands.
//!
//! - Serve a materializer with [`serve_snapshot_cfgsync`], a configuration file with [`serve_cfgsync_from_config`], or a [`Deployment`](cfgsync_core::Deployment) with [`serve_cfgsync`].
//! - Get the files of a node with [`fetch_and_write_artifacts`] or [`run_cfgsync_client_from_env`].

mod client;
pub mod command;
mod config;
mod environment;
mod fetch;
mod output;
mod output_error;
mod serve;
mod server;

pub use client::{CfgsyncClient, ClientError};
pub use command::{ClientRunError, run_cfgsync_client_from_env};
pub use config::{CfgsyncServerConfig, CfgsyncServingMode, ServerConfigError};
pub use environment::{ClientSettings, EnvironmentError};
pub use fetch::{
    FETCH_WITHIN, FetchError, fetch_and_write_artifacts, fetch_and_write_with,
    register_and_fetch_artifacts,
};
pub use output::{ArtifactOutputMap, WriteError, write_artifacts};
pub use output_error::{OutputError, PathProblem};
pub use serve::{ListeningCfgsync, ServeError, serve_cfgsync_from_config, serve_snapshot_cfgsync};
pub use server::serve_cfgsync;

/// Compiles and runs the code of the page in the book.
#[cfg(doctest)]
#[doc = include_str!("../../../../docs/src/how-to/cfgsync.md")]
struct HowTo;
