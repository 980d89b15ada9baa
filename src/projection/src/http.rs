//! HTTP: the server of a node, and the state of its handlers.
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

use self::access::Access;
pub use self::{error::ApiError, operations::Quarantined};
use crate::{health::Health, node::Node};

/// How many queries read at the same time.
const READERS_MAX: usize = 8;

/// Why the server does not listen.
#[derive(Debug, Error)]
#[error("cannot listen at {address}; set http_listen to a free address of this machine")]
pub(crate) struct ListenError {
    address: SocketAddr,
    source: io::Error,
}

/// Listens at `address`.
pub(crate) async fn listen(address: SocketAddr) -> Result<TcpListener, ListenError> {
    let listener = TcpListener::bind(address).await;
    listener.map_err(|source| ListenError { address, source })
}

/// The HTTP interface of a node. Cheap to clone.
#[derive(Clone)]
pub struct Api {
    node: Arc<Node>,
    pub(crate) health: Arc<Health>,
    access: Arc<Access>,
    readers: Arc<Semaphore>,
    client: reqwest::Client,
}

impl Api {
    /// The interface of `node`, with the tokens and limits of its settings.
    pub fn new(node: Arc<Node>) -> Self {
        Self {
            health: Arc::new(Health::new(&node.settings, node.status())),
            access: Arc::new(Access::of(&node.settings)),
            readers: Arc::new(Semaphore::new(READERS_MAX)),
            client: node_http::client(),
            node,
        }
    }

    /// Serves until `stop` is cancelled, then finishes the requests in progress.
    pub async fn serve(self, listener: TcpListener, stop: CancellationToken) {
        let router = status::routes()
            .merge(queries::routes())
            .merge(operations::routes(&self))
            .fallback(async |uri: Uri| ApiError::not_found(format!("unknown path {}", uri.path())))
            .with_state(self);
        let router = router.into_make_service_with_connect_info::<std::net::SocketAddr>();
        let served = axum::serve(listener, router).with_graceful_shutdown(stop.cancelled_owned());
        if let Err(error) = served.await {
            tracing::error!(%error, "the HTTP server ended");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_in_use_is_reported_with_the_setting() {
        let first = listen(([127, 0, 0, 1], 0).into()).await.unwrap();
        let error = listen(first.local_addr().unwrap()).await.unwrap_err();
        assert!(error.to_string().contains("set http_listen"), "{error}");
    }
}
