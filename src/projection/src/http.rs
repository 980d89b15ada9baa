//! HTTP: the server of a node, and the state that all its answers share.
//!
//! `/health`, `/ready`, `/info`, `/status`, `/metrics` and the page at `/` are open (see `status`).
//! Queries need the token of a tenant (see `queries`), everything else the token of the operator (see `operations`).

mod access;
mod error;
mod operations;
mod peers;
mod queries;
mod status;

use std::{io, net::SocketAddr, sync::Arc};

use axum::http::Uri;
use thiserror::Error;
use tokio::{net::TcpListener, sync::Semaphore};
use tokio_util::sync::CancellationToken;

use self::{access::Access, peers::Peers};
pub use self::{error::ApiError, operations::Quarantined};
use crate::{
    health::Health, manifest::ProjectionManifest, metrics::Metrics, node::Node, query::QueryLimits,
    settings::Settings,
};

/// How many queries read at the same time.
const READERS_MAX: usize = 8;

/// Why the server does not listen.
#[derive(Debug, Error)]
#[error("cannot listen at {address}; set http_listen to a free address of this machine")]
pub struct ListenError {
    address: SocketAddr,
    source: io::Error,
}

/// A server that listens and does not answer yet.
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
}

impl Server {
    /// Listens at `address`.
    ///
    /// # Errors
    /// The address cannot be used.
    pub async fn bind(address: SocketAddr) -> Result<Self, ListenError> {
        let failed = |source| ListenError { address, source };
        let listener = TcpListener::bind(address).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        Ok(Self { listener, address })
    }

    /// The address, with the port that the system chose.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers until `stop` is cancelled, then finishes the requests that have begun.
    pub async fn serve(self, api: Api, stop: CancellationToken) {
        let router = status::routes()
            .merge(queries::routes())
            .merge(operations::routes(&api))
            .fallback(unknown)
            .with_state(api);
        let served = axum::serve(self.listener, router)
            .with_graceful_shutdown(async move { stop.cancelled().await });
        if let Err(error) = served.await {
            tracing::error!(%error, "the HTTP server ended");
        }
    }
}

async fn unknown(uri: Uri) -> ApiError {
    ApiError::not_found(format!("there is nothing at {}", uri.path()))
}

/// The state of the HTTP handlers. Cheap to clone.
#[derive(Clone)]
pub struct Api(Arc<Shared>);

struct Shared {
    /// The name of the node within its group.
    name: String,
    node: Node,
    manifest: ProjectionManifest,
    health: Arc<Health>,
    metrics: Arc<Metrics>,
    access: Access,
    limits: QueryLimits,
    readers: Arc<Semaphore>,
    peers: Peers,
}

impl Api {
    /// The interface of `node`, with the tokens and limits of `settings`.
    pub fn new(
        settings: &Settings,
        manifest: ProjectionManifest,
        node: Node,
        health: Arc<Health>,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self(Arc::new(Shared {
            name: settings.node.clone(),
            node,
            manifest,
            health,
            metrics,
            access: Access::of(settings),
            limits: QueryLimits::of(settings),
            readers: Arc::new(Semaphore::new(READERS_MAX)),
            peers: Peers::default(),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_that_is_taken_is_reported_with_the_setting() {
        let first = Server::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
        let error = Server::bind(first.address()).await.err().unwrap();
        assert!(error.to_string().contains("set http_listen"), "{error}");
    }
}
