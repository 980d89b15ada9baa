//! A config source with the settings of its server, and the functions that serve it.

use std::{
    fmt, io,
    pin::pin,
    sync::{Arc, atomic::Ordering},
};

use axum::Router;
use tokio::{net::TcpListener, sync::watch, time::timeout};
use tracing::{info, warn};

use super::{
    limits::ServerLimits,
    listener::LimitedListener,
    router::{Settings, router},
    source::SourceBackend,
};
use crate::{BearerToken, NodeConfigSource};

/// A source with the limits and the token of its server. Clones share the source.
#[derive(Clone)]
#[must_use]
pub struct CfgsyncServerState {
    source: Arc<dyn NodeConfigSource>,
    settings: Settings,
}

impl CfgsyncServerState {
    /// `source` with the default limits and without a token.
    pub fn new(source: Arc<dyn NodeConfigSource>) -> Self {
        let settings = Settings::default();
        Self { source, settings }
    }

    /// The same source with other limits.
    pub fn with_limits(mut self, limits: ServerLimits) -> Self {
        self.settings.limits = limits;
        self
    }

    /// The same source, for clients that send `token`. `GET /healthz` needs no token.
    pub fn with_bearer_token(mut self, token: impl Into<BearerToken>) -> Self {
        self.settings.token = Some(token.into());
        self
    }

    /// How many requests are waiting for files.
    pub fn held(&self) -> usize {
        self.settings.held.load(Ordering::Relaxed)
    }

    fn into_router(self, running: Option<watch::Receiver<()>>) -> Router {
        let backend = SourceBackend {
            source: self.source,
            settings: self.settings.clone(),
            running,
        };
        router(backend, self.settings)
    }
}

impl fmt::Debug for CfgsyncServerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CfgsyncServerState")
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}

/// The routes of cfgsync, for a server of your own. That server has to limit connections itself.
pub fn build_cfgsync_router(state: CfgsyncServerState) -> Router {
    state.into_router(None)
}

/// Serves until `shutdown` completes.
///
/// Then waiting requests get status 425 at once, and other requests have [`ServerLimits::drain_within`] to finish.
///
/// # Errors
/// The listener has no address.
///
/// # Cancel safety
/// Dropping closes the listener, and closes each connection after its current request.
pub async fn serve_cfgsync(
    listener: TcpListener,
    state: CfgsyncServerState,
    shutdown: impl Future<Output = ()>,
) -> io::Result<()> {
    let address = listener.local_addr()?;
    let ServerLimits {
        connections_max,
        drain_within,
        ..
    } = state.settings.limits;
    let (sender, mut running) = watch::channel(());
    let router = state.into_router(Some(running.clone()));
    let server = axum::serve(LimitedListener::new(listener, connections_max), router)
        .with_graceful_shutdown(async move { drop(running.changed().await) });
    let mut server = pin!(server.into_future());
    info!("cfgsync listens on {address}");
    tokio::select! {
        result = &mut server => return result,
        () = shutdown => drop(sender),
    }
    timeout(drain_within, server).await.unwrap_or_else(|_| {
        warn!("requests to {address} did not finish within {drain_within:?} of the shutdown");
        Ok(())
    })
}
