//! cfgsync in operation: servers, functions that fetch and write the files of a node, and the two commands.
//!
//! - Serve a materializer with [`serve_snapshot_cfgsync`], a configuration file with [`serve_cfgsync_from_config`], or a [`Deployment`](cfgsync_core::Deployment) with [`serve_cfgsync`].
//! - Get the files of a node with [`fetch_and_write_artifacts`] or [`run_cfgsync_client_from_env`].
//!
//! # Serve other machines
//!
//! `serve_snapshot_cfgsync` listens on 127.0.0.1. For another address, a token or a graceful shutdown, use the server of `cfgsync-core`:
//!
//! ```no_run
//! use std::sync::Arc;
//!
//! use cfgsync_adapter::{CachedSnapshotMaterializer, SnapshotConfigSource};
//! use cfgsync_core::{CfgsyncServerState, serve_cfgsync};
//!
//! # async fn serve(materializer: impl cfgsync_adapter::RegistrationSnapshotMaterializer, token: String) -> std::io::Result<()> {
//! let source = SnapshotConfigSource::new(CachedSnapshotMaterializer::new(materializer));
//! let state = CfgsyncServerState::new(Arc::new(source)).with_bearer_token(token);
//! let listener = tokio::net::TcpListener::bind("0.0.0.0:4400").await?;
//! serve_cfgsync(listener, state, async { drop(tokio::signal::ctrl_c().await) }).await
//! # }
//! ```
//!
//! Without a token, that server refuses any address other than loopback. If the files contain no
//! secrets, call `with_public_files` instead of `with_bearer_token`.
//!
//! # Fetch the files in Rust
//!
//! This waits for up to five minutes, and writes the files:
//!
//! ```no_run
//! use cfgsync_core::NodeRegistration;
//! use cfgsync_runtime::{ArtifactOutputMap, fetch_and_write_artifacts};
//!
//! # async fn fetch() -> Result<(), Box<dyn std::error::Error>> {
//! let node = NodeRegistration::new("node-1", "10.0.0.2".parse()?)
//!     .with_metadata(&serde_json::json!({"network_port": 3000}))?;
//! let outputs = ArtifactOutputMap::new()
//!     .under("/etc/node")
//!     .route("peers.txt", "/var/lib/node/peers.txt");
//! fetch_and_write_artifacts(&node, "http://10.0.0.1:4400", &outputs).await?;
//! # Ok(())
//! # }
//! ```
//!
//! For a token or another deadline, pass a `cfgsync_core::CfgsyncClient` to `fetch_and_write_with`. To keep the files in memory, call `wait_for_node_config` of that client.

pub mod command;
mod config;
mod environment;
mod fetch;
mod output;
mod serve;

pub use command::{ClientRunError, run_cfgsync_client_from_env};
pub use config::{CfgsyncServerConfig, CfgsyncServingMode, ServerConfigError};
pub use environment::EnvironmentError;
pub use fetch::{
    FETCH_WITHIN, FetchError, fetch_and_write_artifacts, fetch_and_write_with,
    register_and_fetch_artifacts,
};
pub use output::{ArtifactOutputMap, WriteError};
pub use serve::{ServeError, serve_cfgsync, serve_cfgsync_from_config, serve_snapshot_cfgsync};

/// Compiles and runs the code of the page in the book.
#[cfg(doctest)]
#[doc = include_str!("../../../../docs/src/how-to/cfgsync.md")]
struct HowTo;
