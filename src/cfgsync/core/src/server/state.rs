//! A config source with the settings of its server, and the functions that serve it.

use std::{
    fmt, io,
    net::SocketAddr,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use thiserror::Error;
use tokio::{net::TcpListener, sync::watch, time::timeout};
use tracing::{info, warn};

use super::{limits::ServerLimits, listener::LimitedListener, router::build_cfgsync_router};
use crate::{
    BearerToken, Deployment, DeploymentSource, DynCfgsyncError, NodeConfigSource, NodeRegistration,
    RegistrationStore,
};

type NodeTokens = dyn Fn(&str) -> Option<BearerToken> + Send + Sync;

/// A server without a token would give its files, which often include keys, to other machines.
#[derive(Debug, Error)]
#[error(
    "refusing to serve on {address} without a token, because anyone who can reach that address could read all files"
)]
pub struct UnprotectedError {
    address: SocketAddr,
}

/// A source with the limits and the token of its server. Clones share the source.
#[derive(Clone)]
#[must_use]
pub struct CfgsyncServerState {
    pub(super) source: Arc<dyn NodeConfigSource>,
    /// The registrations of a [`Deployment`]. With them, each `POST /node` registers its node, and `GET /registrations` shows metadata.
    pub(super) deployment: Option<Arc<RegistrationStore>>,
    pub(super) limits: ServerLimits,
    pub(super) token: Option<BearerToken>,
    pub(super) node_tokens: Option<Arc<NodeTokens>>,
    /// Whether the files may be served beyond loopback without a token.
    is_public: bool,
    pub(super) held: Arc<AtomicUsize>,
    /// Its sender is dropped when the server shuts down; `None` for a router in another server.
    pub(super) running: Option<watch::Receiver<()>>,
}

impl CfgsyncServerState {
    /// `source` with the default limits and without a token.
    pub fn new(source: Arc<dyn NodeConfigSource>) -> Self {
        Self {
            source,
            deployment: None,
            limits: ServerLimits::default(),
            token: None,
            node_tokens: None,
            is_public: false,
            held: Arc::default(),
            running: None,
        }
    }

    /// As [`new`](Self::new), for the files that `deployment` makes.
    ///
    /// Each `POST /node` registers its node, and `GET /registrations` shows the metadata of the nodes.
    pub fn for_deployment<D>(deployment: D) -> Self
    where
        D: Deployment<Node = NodeRegistration>,
        D::Error: Into<DynCfgsyncError>,
    {
        let mut limits = ServerLimits::default();
        // A listed node must be able to ask for its files.
        let lengths = deployment.members().into_iter().flatten().map(String::len);
        limits.identifier_bytes_max = lengths.fold(limits.identifier_bytes_max, usize::max);
        let source = DeploymentSource::from(deployment);
        Self {
            deployment: Some(Arc::clone(&source.store)),
            limits,
            ..Self::new(Arc::new(source))
        }
    }

    /// The same source with other limits.
    pub fn with_limits(mut self, limits: ServerLimits) -> Self {
        self.limits = limits;
        self
    }

    /// The same source, for clients that send `token`. `GET /healthz` needs no token.
    pub fn with_bearer_token(mut self, token: impl Into<BearerToken>) -> Self {
        self.token = Some(token.into());
        self
    }

    /// The same source, where each node must send the token that `token_of` gives for its identifier. `GET /registrations` is refused.
    pub fn with_node_tokens(
        mut self,
        token_of: impl Fn(&str) -> Option<BearerToken> + Send + Sync + 'static,
    ) -> Self {
        self.node_tokens = Some(Arc::new(token_of));
        self
    }

    /// Declares that anyone may read the files, so that the server needs no token on any address.
    pub fn with_public_files(mut self) -> Self {
        self.is_public = true;
        self
    }

    /// Checks that the files may be served on `address`. [`serve_cfgsync`] does this too.
    ///
    /// # Errors
    /// The address is not a loopback address, there is no token, and the files are not public.
    pub fn check_address(&self, address: SocketAddr) -> Result<(), UnprotectedError> {
        let has_token =
            self.node_tokens.is_some() || self.token.as_ref().is_some_and(|it| !it.is_empty());
        if has_token || self.is_public || address.ip().to_canonical().is_loopback() {
            return Ok(());
        }
        Err(UnprotectedError { address })
    }

    /// How many requests are waiting for files.
    pub fn held(&self) -> usize {
        self.held.load(Ordering::Relaxed)
    }
}

impl fmt::Debug for CfgsyncServerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CfgsyncServerState")
            .field("limits", &self.limits)
            .finish_non_exhaustive()
    }
}

/// Serves until `shutdown` completes.
///
/// Then waiting requests get status 425 at once, and other requests have [`ServerLimits::drain_within`] to finish.
///
/// # Errors
/// The listener has no address, or the token has characters that a header cannot have.
/// An address other than loopback is an error too, unless `state` has a token or
/// [public files](CfgsyncServerState::with_public_files).
///
/// # Cancel safety
/// Dropping closes the listener, and closes each connection after its current request.
pub async fn serve_cfgsync(
    listener: TcpListener,
    mut state: CfgsyncServerState,
    shutdown: impl Future<Output = ()>,
) -> io::Result<()> {
    state.token.as_ref().map(BearerToken::header).transpose()?;
    let address = listener.local_addr()?;
    state.check_address(address).map_err(|error| {
        let advice = "set a token, or call `CfgsyncServerState::with_public_files`";
        io::Error::new(io::ErrorKind::InvalidInput, format!("{error}; {advice}"))
    })?;
    let listener = LimitedListener::new(listener, state.limits.connections_max);
    let drain_within = state.limits.drain_within;
    let (sender, mut running) = watch::channel(());
    state.running = Some(running.clone());
    let server = axum::serve(listener, build_cfgsync_router(state))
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
