//! Servers for a configuration file and for a materializer.

use std::{io, net::SocketAddr, path::Path, sync::Arc};

use cfgsync_adapter::{
    CachedSnapshotMaterializer, RegistrationSnapshotMaterializer, SnapshotConfigSource,
};
use cfgsync_core::{CfgsyncServerState, bind_loopback, internal::listen, serve_cfgsync};
use thiserror::Error;
use tokio::net::TcpListener;

use crate::{CfgsyncServerConfig, ServerConfigError};

/// Why a server cannot serve.
#[derive(Debug, Error)]
#[non_exhaustive]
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

/// A server that has its port, but does not serve yet.
#[must_use]
pub struct ListeningCfgsync {
    listener: TcpListener,
    address: SocketAddr,
    state: CfgsyncServerState,
}

impl ListeningCfgsync {
    /// Reads the files that `config` names, and binds the port.
    ///
    /// # Errors
    /// An invalid file, or a port that is in use.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn open(config: &CfgsyncServerConfig) -> Result<Self, ServeError> {
        let mut state = CfgsyncServerState::new(config.open()?);
        if let Some(token) = config.token()? {
            state = state.with_bearer_token(token);
        }
        let address = config.address();
        let bound = listen(address).and_then(|listener| Ok((listener.local_addr()?, listener)));
        let (address, listener) = bound.map_err(|source| ServeError::Listen { address, source })?;
        Ok(Self {
            listener,
            address,
            state,
        })
    }

    /// The address on which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until `shutdown` completes and running requests have finished.
    ///
    /// # Errors
    /// [`ServeError::Ended`].
    ///
    /// # Cancel safety
    /// Dropping closes the listener, and closes each connection after its current request.
    pub async fn serve(self, shutdown: impl Future<Output = ()>) -> Result<(), ServeError> {
        let address = self.address;
        let served = serve_cfgsync(self.listener, self.state, shutdown).await;
        served.map_err(|source| ServeError::Ended { address, source })
    }
}

/// Serves what a configuration file names, until it is dropped.
///
/// # Errors
/// An invalid configuration, or a port that is in use.
///
/// # Cancel safety
/// Dropping closes the listener, and closes each connection after its current request.
pub async fn serve_cfgsync_from_config(config: impl AsRef<Path>) -> Result<(), ServeError> {
    let config = CfgsyncServerConfig::from_file(config)?;
    let listening = ListeningCfgsync::open(&config)?;
    listening.serve(std::future::pending()).await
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
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    let listener = bind_loopback(port)
        .await
        .map_err(|source| ServeError::Listen { address, source })?;
    let source = SnapshotConfigSource::new(CachedSnapshotMaterializer::new(materializer));
    let state = CfgsyncServerState::new(Arc::new(source));
    let served = serve_cfgsync(listener, state, std::future::pending()).await;
    served.map_err(|source| ServeError::Ended { address, source })
}
