//! Server: registration and files over HTTP.

use std::{error::Error, io, sync::Arc, time::Duration};

use axum::{
    Json, Router,
    extract::{DefaultBodyLimit, Request, State, rejection::JsonRejection},
    http::{HeaderMap, HeaderValue, StatusCode, header},
    middleware::{Next, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use cfgsync_core::{Deployment, NodeRegistration, Registry};
use serde_json::{Value, json};
use tokio::{net::TcpListener, time::timeout};

use crate::protocol::{ErrorBody, NodeFiles, SCHEMA_VERSION, authorization};

/// The maximum size of a registration.
const BODY_BYTES_MAX: usize = 64 * 1024;
/// The longest time for which a request can wait for other nodes.
const WAIT_MAX: Duration = Duration::from_mins(1);
/// How many nodes can register.
const NODES_MAX: usize = 20_000;

/// Serves the files that `deployment` makes, until it is dropped. With a `token`, clients must send it.
///
/// # Errors
/// A token with characters that a header cannot have.
pub async fn serve_cfgsync<D>(
    listener: TcpListener,
    deployment: D,
    token: Option<&str>,
) -> io::Result<()>
where
    D: Deployment<Node = NodeRegistration>,
    D::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let token = token.map(authorization).transpose()?;
    let router = Router::new()
        .route("/register", post(register::<D>))
        .route("/node", post(node::<D>))
        .route("/registrations", get(registrations::<D>))
        .route_layer(from_fn_with_state(token, authorize))
        .route("/healthz", get(async || "ok\n"))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(Arc::new(Registry::new(deployment)));
    axum::serve(listener, router).await
}

type Shared<D> = State<Arc<Registry<D>>>;
type Registration = Result<Json<NodeRegistration>, JsonRejection>;

async fn authorize(
    State(token): State<Option<HeaderValue>>,
    request: Request,
    next: Next,
) -> Result<Response, Refusal> {
    let given = request.headers().get(header::AUTHORIZATION);
    if token.is_some_and(|token| !given.is_some_and(|given| is_equal(&token, given))) {
        let message = "the server needs `Authorization: Bearer <token>` with its token";
        return Err(Refusal(StatusCode::UNAUTHORIZED, message.to_owned()));
    }
    Ok(next.run(request).await)
}

/// Compares in constant time, so that a token cannot be guessed byte by byte.
fn is_equal(token: &HeaderValue, given: &HeaderValue) -> bool {
    let (token, given) = (token.as_bytes(), given.as_bytes());
    let pairs = token.iter().zip(given);
    token.len() == given.len() && pairs.fold(0, |all, (a, b)| all | (a ^ b)) == 0
}

async fn register<D>(
    State(registry): Shared<D>,
    registration: Registration,
) -> Result<StatusCode, Refusal>
where
    D: Deployment<Node = NodeRegistration>,
{
    let node = check(&registry, registration)?;
    registry.register(node.identifier.clone(), node);
    Ok(StatusCode::ACCEPTED)
}

async fn node<D>(
    State(registry): Shared<D>,
    headers: HeaderMap,
    registration: Registration,
) -> Result<Json<NodeFiles>, Refusal>
where
    D: Deployment<Node = NodeRegistration>,
    D::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let node = check(&registry, registration)?;
    registry.register(node.identifier.clone(), node.clone());
    let wait = preferred_wait(&headers).min(WAIT_MAX);
    // `missing` below shows whether the wait was successful.
    let _ = timeout(wait, registry.complete()).await;
    if let Some(missing) = registry.missing() {
        let message = format!("not ready: {missing}");
        return Err(Refusal(StatusCode::TOO_EARLY, message));
    }
    let files = registry.files(&node).map_err(|error| {
        let error = readable::in_one_line(&*error.into());
        let message = format!("cannot make the files of {:?}: {error}", node.identifier);
        Refusal(StatusCode::INTERNAL_SERVER_ERROR, message)
    })?;
    Ok(Json(NodeFiles {
        schema_version: Some(SCHEMA_VERSION),
        files,
    }))
}

/// The registration of a node that may register.
fn check<D>(registry: &Registry<D>, registration: Registration) -> Result<NodeRegistration, Refusal>
where
    D: Deployment<Node = NodeRegistration>,
{
    let Json(node) = registration.map_err(|error| Refusal(error.status(), error.body_text()))?;
    let identifier = &node.identifier;
    if identifier.is_empty() || identifier.contains(char::is_control) {
        let message = "an identifier must not be empty or have control characters";
        return Err(Refusal(
            StatusCode::UNPROCESSABLE_ENTITY,
            message.to_owned(),
        ));
    }
    if let Some(message) = registry.refusal(identifier) {
        return Err(Refusal(StatusCode::NOT_FOUND, message));
    }
    let is_full = {
        let nodes = registry.nodes();
        nodes.len() >= NODES_MAX && !nodes.contains_key(identifier)
    };
    if is_full {
        let message = format!("{NODES_MAX} nodes are registered, which is the limit");
        return Err(Refusal(StatusCode::TOO_MANY_REQUESTS, message));
    }
    Ok(node)
}

/// The seconds of `Prefer: wait=N` (RFC 7240).
fn preferred_wait(headers: &HeaderMap) -> Duration {
    let value = headers.get("prefer").and_then(|value| value.to_str().ok());
    let seconds = value.and_then(|value| value.strip_prefix("wait=")?.parse().ok());
    Duration::from_secs(seconds.unwrap_or(0))
}

async fn registrations<D>(State(registry): Shared<D>) -> Json<Value>
where
    D: Deployment<Node = NodeRegistration>,
{
    let missing = registry.missing();
    let registered: Vec<NodeRegistration> = registry.nodes().values().cloned().collect();
    Json(json!({"registered": registered, "missing": missing}))
}

/// A response that is not successful.
struct Refusal(StatusCode, String);

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Self(status, message) = self;
        (status, Json(ErrorBody { message })).into_response()
    }
}
