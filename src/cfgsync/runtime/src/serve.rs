//! Servers for a configuration file, a materializer and a deployment.

use std::{io, net::SocketAddr, path::Path, sync::Arc};

use cfgsync_adapter::{
    CachedSnapshotMaterializer, RegistrationSnapshotMaterializer, SnapshotConfigSource,
};
use cfgsync_core::{CfgsyncServerState, Deployment, DynCfgsyncError, NodeRegistration, listen};
use thiserror::Error;
use tokio::net::TcpListener;

use crate::{CfgsyncServerConfig, ServerConfigError};

/// Why a server cannot serve.
#[derive(Debug, Error)]
pub enum ServeError {
    /// The configuration is not valid.
    #[error("invalid server configuration")]
    Config(#[from] ServerConfigError),
    /// The server cannot listen on its address.
    #[error(
        "cannot listen on {address}; check that the port is free (`ss -ltnp`) and that this machine has the address"
    )]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
    /// The server failed.
    #[error("the server on {address} ended")]
    Ended {
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
}

/// Serves what a configuration file names, until it is dropped.
///
/// # Errors
/// An invalid configuration, such as one with an address other than loopback and no token, or a
/// port that is in use.
///
/// # Cancel safety
/// Dropping closes the listener, and closes each connection after its current request.
pub async fn serve_cfgsync_from_config(config: impl AsRef<Path>) -> Result<(), ServeError> {
    let config = CfgsyncServerConfig::from_file(config)?;
    let state = config.state()?;
    state
        .check_address(config.address())
        .map_err(ServerConfigError::Unprotected)?;
    serve(config.address(), state).await
}

/// Serves the files that `materializer` makes, with a cache, on 127.0.0.1 until it is dropped. With port 0 the system chooses one, which is logged.
///
/// For another address, a token or a graceful shutdown, use [`cfgsync_core::serve_cfgsync`] with a [`SnapshotConfigSource`].
///
/// # Errors
/// The port is in use.
///
/// # Cancel safety
/// Dropping closes the listener, and closes each connection after its current request.
pub async fn serve_snapshot_cfgsync(
    port: u16,
    materializer: impl RegistrationSnapshotMaterializer,
) -> Result<(), ServeError> {
    let source = SnapshotConfigSource::new(CachedSnapshotMaterializer::new(materializer));
    let state = CfgsyncServerState::new(Arc::new(source));
    serve(SocketAddr::from(([127, 0, 0, 1], port)), state).await
}

/// Serves the files that `deployment` makes, until it is dropped. With a `token`, clients must send it.
///
/// # Errors
/// A token with characters that a header cannot have, or no token for an address other than
/// loopback.
/// To serve public files there, use [`cfgsync_core::serve_cfgsync`] with
/// [`CfgsyncServerState::with_public_files`].
pub async fn serve_cfgsync<D>(
    listener: TcpListener,
    deployment: D,
    token: Option<&str>,
) -> io::Result<()>
where
    D: Deployment<Node = NodeRegistration>,
    D::Error: Into<DynCfgsyncError>,
{
    let mut state = CfgsyncServerState::for_deployment(deployment);
    if let Some(token) = token {
        state = state.with_bearer_token(token);
    }
    cfgsync_core::serve_cfgsync(listener, state, std::future::pending()).await
}

async fn serve(address: SocketAddr, state: CfgsyncServerState) -> Result<(), ServeError> {
    let listener = listen(address).map_err(|source| ServeError::Listen { address, source })?;
    let served = cfgsync_core::serve_cfgsync(listener, state, std::future::pending()).await;
    served.map_err(|source| ServeError::Ended { address, source })
}
