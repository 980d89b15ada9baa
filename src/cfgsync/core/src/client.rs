//! Client: registers a node and fetches its payload.

mod error;
mod limits;
mod progress;

use std::{
    fmt,
    sync::{Arc, OnceLock},
    time::Duration,
};

pub use error::ClientError;
pub use limits::ClientLimits;
pub use progress::{WaitProgress, WaitState};
use readable::NodeUrl;
use reqwest::{
    Url,
    header::{AUTHORIZATION, HeaderMap},
};
use serde::Deserialize;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::info;

use crate::{BearerToken, NodeArtifactsPayload, NodeRegistration, SCHEMA_VERSION};

/// The time between two requests that get no files.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// A client of one cfgsync server. It uses no proxy, and its clones share their connections.
#[derive(Clone)]
#[must_use]
pub struct CfgsyncClient {
    /// The URL, or its problem.
    server: Result<NodeUrl, String>,
    limits: ClientLimits,
    token: Option<BearerToken>,
    progress: Option<Arc<Report>>,
    /// Built by the first request, when the limits are final.
    http: Arc<OnceLock<reqwest::Client>>,
}

type Report = dyn Fn(&WaitProgress) + Send + Sync;

/// The state of a node's files on the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigStatus {
    /// The files.
    Ready(NodeArtifactsPayload),
    /// The files are not ready yet.
    NotReady {
        /// The reason, such as `not ready: 3 of 5 registered, missing node-4, node-5`.
        message: String,
    },
    /// The server has no files for this node.
    Missing {
        /// The reason.
        message: String,
    },
}

impl CfgsyncClient {
    /// A client of the server at `base_url`, such as `http://127.0.0.1:4400`. The first request reports an invalid URL.
    pub fn new(base_url: impl Into<String>) -> Self {
        Self {
            server: parse(&base_url.into()),
            limits: ClientLimits::default(),
            token: None,
            progress: None,
            http: Arc::default(),
        }
    }

    /// The same client with other limits.
    pub fn with_limits(self, limits: ClientLimits) -> Self {
        Self {
            limits,
            http: Arc::default(),
            ..self
        }
    }

    /// The same client, for a server that needs this token.
    pub fn with_bearer_token(self, token: impl Into<BearerToken>) -> Self {
        Self {
            token: Some(token.into()),
            ..self
        }
    }

    /// The same client, which calls `report` when the state of a wait changes.
    pub fn with_progress(self, report: impl Fn(&WaitProgress) + Send + Sync + 'static) -> Self {
        Self {
            progress: Some(Arc::new(report)),
            ..self
        }
    }

    /// Registers the node, in place of its earlier registration.
    ///
    /// # Errors
    /// No connection, or a refusal of the server.
    pub async fn register_node(&self, registration: &NodeRegistration) -> Result<(), ClientError> {
        self.post("/register", registration, Duration::ZERO)
            .await
            .map(drop)
    }

    /// The node's files, without waiting for them.
    ///
    /// # Errors
    /// [`ClientError::NotReady`], [`ClientError::UnknownNode`], no connection, or a refusal of the server.
    pub async fn fetch_node_config(
        &self,
        registration: &NodeRegistration,
    ) -> Result<NodeArtifactsPayload, ClientError> {
        self.payload(registration, Duration::ZERO).await
    }

    /// As [`fetch_node_config`](Self::fetch_node_config), but files that are not ready or missing are not errors.
    ///
    /// # Errors
    /// No connection, or a refusal of the server.
    pub async fn fetch_node_config_status(
        &self,
        registration: &NodeRegistration,
    ) -> Result<ConfigStatus, ClientError> {
        match self.fetch_node_config(registration).await {
            Err(ClientError::NotReady { message, .. }) => Ok(ConfigStatus::NotReady { message }),
            Err(ClientError::UnknownNode { message, .. }) => Ok(ConfigStatus::Missing { message }),
            result => result.map(ConfigStatus::Ready),
        }
    }

    /// Registers the node and waits for its files, until `within` is over. The server may start later than the node, and may restart.
    ///
    /// # Errors
    /// A permanent refusal, or [`ClientError::TimedOut`].
    pub async fn wait_for_node_config(
        &self,
        registration: &NodeRegistration,
        within: Duration,
    ) -> Result<NodeArtifactsPayload, ClientError> {
        let mut state = WaitState::Asking;
        let fetched = timeout(within, self.retry(registration, &mut state)).await;
        fetched.unwrap_or_else(|_| {
            Err(ClientError::TimedOut {
                identifier: registration.identifier.clone(),
                within,
                last: state,
            })
        })
    }

    async fn retry(
        &self,
        node: &NodeRegistration,
        state: &mut WaitState,
    ) -> Result<NodeArtifactsPayload, ClientError> {
        let started = Instant::now();
        // The first request does not wait, so that it returns the missing nodes at once.
        let mut wait = Duration::ZERO;
        loop {
            let sent = Instant::now();
            // Not every server registers a node that only asks for its files.
            let seen = match self.register_node(node).await {
                Err(error) => error.into_state()?,
                Ok(()) => match self.payload(node, wait).await {
                    Ok(payload) => return Ok(payload),
                    // Once, this can be a server that restarted between the two requests.
                    Err(ClientError::UnknownNode { message, .. })
                        if !matches!(state, WaitState::Unknown { .. }) =>
                    {
                        WaitState::Unknown {
                            message: readable::text(&message).into_owned(),
                        }
                    }
                    Err(error) => error.into_state()?,
                },
            };
            if seen != *state {
                info!("{} waits: {seen}", node.identifier);
                if let Some(report) = &self.progress {
                    report(&WaitProgress {
                        identifier: node.identifier.clone(),
                        waited: started.elapsed(),
                        state: seen.clone(),
                    });
                }
                *state = seen;
            }
            let has_waited = !wait.is_zero();
            wait = match state {
                WaitState::NotReady { .. } => self.limits.hold,
                _ => Duration::ZERO,
            };
            if has_waited || wait.is_zero() {
                sleep_until(sent + RETRY_INTERVAL).await;
            }
        }
    }

    /// Sends `POST /node`, which the server may hold for `wait`.
    async fn payload(
        &self,
        node: &NodeRegistration,
        wait: Duration,
    ) -> Result<NodeArtifactsPayload, ClientError> {
        #[derive(Deserialize)]
        struct Header {
            schema_version: u16,
        }

        let server = self.server()?;
        let body = self.post("/node", node, wait).await?;
        let version = match serde_json::from_slice::<NodeArtifactsPayload>(&body) {
            Ok(payload) if payload.schema_version == SCHEMA_VERSION => return Ok(payload),
            Ok(payload) => payload.schema_version,
            Err(error) => match serde_json::from_slice(&body) {
                Ok(Header { schema_version }) if schema_version != SCHEMA_VERSION => schema_version,
                _ => return Err(ClientError::of_payload(server, &error)),
            },
        };
        let url = server.to_string();
        Err(ClientError::Schema { url, version })
    }

    async fn post(
        &self,
        path: &str,
        node: &NodeRegistration,
        wait: Duration,
    ) -> Result<Vec<u8>, ClientError> {
        let server = self.server()?;
        let mut headers = HeaderMap::new();
        if let Some(token) = &self.token {
            let value = token.header().map_err(|_| ClientError::Token)?;
            headers.insert(AUTHORIZATION, value);
        }
        let mut request = self
            .http()
            .post(server.at(path).expose())
            .headers(headers)
            .timeout(wait.saturating_add(self.limits.answer_within))
            .json(node);
        if !wait.is_zero() {
            request = request.header("prefer", format!("wait={}", wait.as_secs()));
        }
        let response = request
            .send()
            .await
            .map_err(|error| ClientError::Unreachable {
                url: server.to_string(),
                source: error.into(),
            })?;
        let status = response.status();
        let body = node_http::body(response, self.limits.body_bytes_max).await;
        let body = body.map_err(|source| ClientError::Body {
            url: server.to_string(),
            source,
        })?;
        let refused = || ClientError::of_response(server, &node.identifier, status, &body);
        status.is_success().ok_or_else(refused)?;
        Ok(body)
    }

    fn server(&self) -> Result<&NodeUrl, ClientError> {
        self.server.as_ref().map_err(|problem| ClientError::Url {
            problem: problem.clone(),
        })
    }

    fn http(&self) -> &reqwest::Client {
        self.http.get_or_init(|| {
            node_http::builder()
                // The server is in the network of its nodes, where a name need not have a dot.
                .no_proxy()
                .connect_timeout(self.limits.connect_within)
                .build()
                .expect("only TLS could fail, and node-http configures it")
        })
    }
}

impl fmt::Debug for CfgsyncClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CfgsyncClient")
            .field("server", &self.server)
            .field("limits", &self.limits)
            .finish_non_exhaustive()
    }
}

/// The problem does not repeat the text, which may have a password.
fn parse(text: &str) -> Result<NodeUrl, String> {
    let url = Url::parse(text).map_err(|error| error.to_string())?;
    match url.scheme() {
        "http" | "https" => Ok(url.into()),
        _ => Err("it does not start with http:// or https://".to_owned()),
    }
}
