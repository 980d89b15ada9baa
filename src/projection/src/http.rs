//! HTTP: the server of a node, and the state of its handlers.
//!
//! `/health`, `/ready`, `/info`, `/status`, `/metrics` and the page at `/` are open (see `status`).
//! Queries need the token of a tenant (see `queries`), everything else the token of the operator (see `operations`).
//! Decisions need a token even if the settings have none (see `token_file`).

mod access;
mod error;
mod operations;
mod peers;
mod queries;
mod status;
mod token_file;

use std::{io, net::SocketAddr, sync::Arc};

use axum::http::Uri;
use thiserror::Error;
use tokio::{net::TcpListener, sync::Semaphore};
use tokio_util::sync::CancellationToken;

use self::access::Access;
pub use self::{error::ApiError, operations::Quarantined, token_file::TokenFile};
use crate::{health::Health, node::Node, settings::Settings};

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
    /// The generated token, if the settings have no `operator_token`.
    token_file: Option<Arc<TokenFile>>,
    readers: Arc<Semaphore>,
    client: reqwest::Client,
}

impl Api {
    /// The interface of `node`, with the tokens and limits of its settings.
    ///
    /// Without an `operator_token`, it writes a token for decisions into the storage folder.
    pub fn new(node: Arc<Node>) -> Self {
        let (token_file, generated) = generate_token(&node.settings).unzip();
        Self {
            health: Arc::new(Health::new(&node.settings, node.status())),
            access: Arc::new(Access::new(&node.settings, generated.as_deref())),
            token_file: token_file.map(Arc::new),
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
        let served = axum::serve(listener, router).with_graceful_shutdown(stop.cancelled_owned());
        if let Err(error) = served.await {
            tracing::error!(%error, "the HTTP server ended");
        }
    }
}

/// The token for decisions, unless `settings` have one. A node that cannot write the file, as on a
/// full disk, still serves its views.
fn generate_token(settings: &Settings) -> Option<(TokenFile, String)> {
    if settings.operator_token.is_some() {
        return None;
    }
    TokenFile::open_or_create(&settings.storage_path)
        .inspect_err(|error| {
            tracing::error!(%error, "cannot write a token into storage_path, so decisions are refused; set operator_token");
        })
        .ok()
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
