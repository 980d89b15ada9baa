//! The routes of a server.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{
    Router,
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
    routing::{get, post},
};
use serde::Serialize;

use super::{
    limits::ServerLimits,
    prefer,
    refusal::Refusal,
    request::{authorize, receive},
};
use crate::{ArtifactFile, BearerToken, NodeRegistration};

/// Keeps the registrations of a server and provides its files.
pub(super) trait Backend: Send + Sync + 'static {
    /// Whether every request for files registers its node.
    const ALWAYS_REGISTERS: bool;

    fn register(&self, node: NodeRegistration) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// The files of a node, after waiting for them for at most `wait`.
    fn files(
        &self,
        node: &NodeRegistration,
        wait: Duration,
    ) -> impl Future<Output = Result<Response, Refusal>> + Send;

    /// The response to `GET /registrations`.
    fn overview(&self) -> Response;
}

/// The settings of a server, and the number of its waiting requests.
#[derive(Debug, Clone, Default)]
pub(super) struct Settings {
    pub(super) limits: ServerLimits,
    pub(super) token: Option<BearerToken>,
    pub(super) held: Arc<AtomicUsize>,
}

pub(super) fn router<B: Backend>(backend: B, settings: Settings) -> Router {
    Router::new()
        .route("/register", post(register::<B>))
        .route("/node", post(node::<B>))
        .route("/registrations", get(registrations::<B>))
        .route("/healthz", get(async || "ok\n"))
        .method_not_allowed_fallback(async |method, uri| unknown_method(&method, &uri))
        .fallback(async |uri| unknown_path(&uri))
        .with_state(Arc::new((backend, settings)))
}

type Server<B> = State<Arc<(B, Settings)>>;

async fn register<B: Backend>(server: Server<B>, request: Request) -> Result<StatusCode, Refusal> {
    let (backend, settings) = &**server;
    backend.register(receive(settings, request).await?).await?;
    Ok(StatusCode::ACCEPTED)
}

async fn node<B: Backend>(server: Server<B>, request: Request) -> Result<Response, Refusal> {
    let (backend, settings) = &**server;
    let preferred = prefer::wait(request.headers());
    let wait = preferred.unwrap_or_default().min(settings.limits.hold_max);
    let node = receive(settings, request).await?;
    // Clients of e283cb3 always send `Prefer`, and never `POST /register`.
    if B::ALWAYS_REGISTERS || preferred.is_some() {
        backend.register(node.clone()).await?;
    }
    let hold = (!wait.is_zero()).then(|| Hold::new(settings)).flatten();
    if hold.is_none() {
        return backend.files(&node, Duration::ZERO).await;
    }
    // Without this header, clients of 9009a13 pause between their requests.
    let applied = [("preference-applied", format!("wait={}", wait.as_secs()))];
    Ok((applied, backend.files(&node, wait).await).into_response())
}

async fn registrations<B: Backend>(
    server: Server<B>,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let (backend, settings) = &**server;
    authorize(settings, &headers).map(|()| backend.overview())
}

/// The response with the `files` of a node. `Json` would start with a small buffer and copy it several times.
pub(super) fn payload(payload: &impl Serialize, files: &[ArtifactFile]) -> Response {
    /// More than the members around the content of a file usually take.
    const FRAME_BYTES: usize = 256;
    let bytes = files.iter().map(|file| file.content.len() + FRAME_BYTES);
    let mut body = Vec::with_capacity(bytes.sum());
    let json = HeaderValue::from_static("application/json");
    match serde_json::to_writer(&mut body, payload) {
        Ok(()) => ([(header::CONTENT_TYPE, json)], body).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

fn unknown_method(method: &Method, uri: &Uri) -> Refusal {
    let message = format!("{} does not accept {method}", uri.path());
    Refusal(
        StatusCode::METHOD_NOT_ALLOWED,
        "method_not_allowed",
        message,
    )
}

fn unknown_path(uri: &Uri) -> Refusal {
    let message = format!(
        "unknown path {}; a cfgsync server has /register, /node, /registrations and /healthz",
        uri.path()
    );
    Refusal(StatusCode::NOT_FOUND, "not_found", message)
}

/// Counts a waiting request until it is dropped.
struct Hold<'a>(&'a AtomicUsize);

impl<'a> Hold<'a> {
    /// `None` if the maximum number of requests is waiting.
    fn new(settings: &'a Settings) -> Option<Self> {
        let hold = Self(&settings.held);
        (settings.held.fetch_add(1, Ordering::Relaxed) < settings.limits.held_max).then_some(hold)
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
