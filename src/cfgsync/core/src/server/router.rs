//! The routes of a server.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{
    Json, Router,
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
    routing::{get, post},
};
use serde_json::json;

use super::{
    prefer,
    refusal::Refusal,
    request::{authorize, receive},
    state::CfgsyncServerState,
};
use crate::{NodeArtifactsPayload, NodeRegistration, NotReady};

/// The routes of cfgsync, for a server of your own. That server has to limit connections itself.
///
/// The routes do not know the address of that server, so call [`CfgsyncServerState::check_address`]
/// before you listen.
pub fn build_cfgsync_router(state: CfgsyncServerState) -> Router {
    Router::new()
        .route("/register", post(register))
        .route("/node", post(node))
        .route("/registrations", get(registrations))
        .route("/healthz", get(async || "ok\n"))
        .method_not_allowed_fallback(async |method, uri| unknown_method(&method, &uri))
        .fallback(async |uri| unknown_path(&uri))
        .with_state(Arc::new(state))
}

type Server = State<Arc<CfgsyncServerState>>;

async fn register(server: Server, request: Request) -> Result<StatusCode, Refusal> {
    server.register(receive(&server, request).await?).await?;
    Ok(StatusCode::ACCEPTED)
}

async fn node(server: Server, request: Request) -> Result<Response, Refusal> {
    let preferred = prefer::wait(request.headers());
    let wait = preferred.unwrap_or_default().min(server.limits.hold_max);
    let node = receive(&server, request).await?;
    // Otherwise a node could wait for a set of registrations that lacks its own.
    if server.deployment.is_some() || preferred.is_some() {
        server.register(node.clone()).await?;
    }
    let hold = (!wait.is_zero()).then(|| Hold::new(&server)).flatten();
    if hold.is_none() {
        return server.files(&node, Duration::ZERO).await.map(payload);
    }
    // The header tells a client that it need not pause before its next request.
    let applied = [("preference-applied", format!("wait={}", wait.as_secs()))];
    Ok((applied, server.files(&node, wait).await.map(payload)).into_response())
}

async fn registrations(server: Server, headers: HeaderMap) -> Result<Response, Refusal> {
    authorize(&server, &headers)?;
    let overview = server.source.overview();
    let Some(store) = &server.deployment else {
        return Ok(Json(overview).into_response());
    };
    let missing = (!overview.ready).then(|| NotReady::from(overview).summary());
    let snapshot = store.snapshot();
    let registered: Vec<&NodeRegistration> = snapshot.iter().collect();
    Ok(Json(json!({"registered": registered, "missing": missing})).into_response())
}

/// The response with the files of a node. `Json` would start with a small buffer and copy it several times.
fn payload(payload: Arc<NodeArtifactsPayload>) -> Response {
    /// More than the members around the content of a file usually take.
    const FRAME_BYTES: usize = 256;
    let bytes = payload
        .files
        .iter()
        .map(|file| file.content.len() + FRAME_BYTES);
    let mut body = Vec::with_capacity(bytes.sum());
    let json = HeaderValue::from_static("application/json");
    match serde_json::to_writer(&mut body, &*payload) {
        Ok(()) => ([(header::CONTENT_TYPE, json)], body).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

fn unknown_method(method: &Method, uri: &Uri) -> Refusal {
    let message = format!("{} does not accept {method}", uri.path());
    let status = StatusCode::METHOD_NOT_ALLOWED;
    Refusal(status, "method_not_allowed", message)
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
    fn new(server: &'a CfgsyncServerState) -> Option<Self> {
        let hold = Self(&server.held);
        (server.held.fetch_add(1, Ordering::Relaxed) < server.limits.held_max).then_some(hold)
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
