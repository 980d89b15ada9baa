//! Client: registers a node and waits for its files.

use std::{io, time::Duration};

use axum::http::HeaderMap;
use cfgsync_core::{ArtifactFile, NodeRegistration};
use node_http::{BodyError, HttpError};
use readable::{NodeUrl, in_one_line};
use reqwest::{StatusCode, header::AUTHORIZATION};
use thiserror::Error;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::info;

use crate::protocol::{ErrorBody, NodeFiles, authorization};

/// The maximum size of a response.
const BODY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// How long the server may take for a response, in addition to the requested wait.
const RESPONSE_WITHIN: Duration = Duration::from_secs(10);
/// The requested wait for other nodes. After it, the client registers again, in case the server was restarted.
const WAIT: Duration = Duration::from_secs(20);
/// The time between two requests that get no files.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// A client of one cfgsync server.
#[derive(Debug, Clone)]
pub struct CfgsyncClient {
    http: reqwest::Client,
    server: NodeUrl,
    headers: HeaderMap,
}

/// Why a node did not get its files.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ClientError {
    /// No connection, or one that broke.
    #[error("cfgsync server not up: cannot reach {server}")]
    Unreachable {
        /// The server.
        server: String,
        /// The cause.
        source: HttpError,
    },
    /// A response that cannot be read.
    #[error("cannot read the response of {server}")]
    Body {
        /// The server.
        server: String,
        /// The cause.
        source: BodyError,
    },
    /// Other nodes are missing.
    #[error("{0}")]
    NotReady(String),
    /// Any other response without files.
    #[error("{server} answered {status}: {message}")]
    Refused {
        /// The server.
        server: String,
        /// The status.
        status: StatusCode,
        /// The message of the server.
        message: String,
    },
    /// The deadline.
    #[error("no files for {node:?} within {within:?}; last state: {state}")]
    TimedOut {
        /// The node.
        node: String,
        /// The deadline.
        within: Duration,
        /// The last known state.
        state: String,
    },
}

impl CfgsyncClient {
    /// A client of `server`.
    pub fn new(server: NodeUrl) -> Self {
        let http = node_http::builder()
            // The server is in the network of its nodes, where a name need not have a dot.
            .no_proxy()
            .build()
            .expect("only TLS could fail, and node-http configures it");
        Self {
            http,
            server,
            headers: HeaderMap::new(),
        }
    }

    /// The same client, for a server that needs this token.
    ///
    /// # Errors
    /// A token with characters that a header cannot have.
    pub fn with_token(mut self, token: &str) -> io::Result<Self> {
        self.headers.insert(AUTHORIZATION, authorization(token)?);
        Ok(self)
    }

    /// Registers the node without waiting for its files.
    ///
    /// # Errors
    /// No connection, or a refusal of the server.
    pub async fn register_node(&self, node: &NodeRegistration) -> Result<(), ClientError> {
        self.post("/register", node, Duration::ZERO).await.map(drop)
    }

    /// Registers the node and waits for its files, until `within` is over. The server may start later than the node, and may restart.
    ///
    /// # Errors
    /// A permanent refusal, or [`ClientError::TimedOut`].
    pub async fn fetch_node_config(
        &self,
        node: &NodeRegistration,
        within: Duration,
    ) -> Result<Vec<ArtifactFile>, ClientError> {
        let mut state = "the server has not answered".to_owned();
        let fetched = timeout(within, self.fetch(node, &mut state)).await;
        fetched.unwrap_or_else(|_| {
            Err(ClientError::TimedOut {
                node: node.identifier.clone(),
                within,
                state,
            })
        })
    }

    async fn fetch(
        &self,
        node: &NodeRegistration,
        state: &mut String,
    ) -> Result<Vec<ArtifactFile>, ClientError> {
        let mut wait = Duration::ZERO;
        loop {
            let sent = Instant::now();
            let error = match self.files(node, wait).await {
                Err(error) if error.is_temporary() => error,
                result => return result,
            };
            let seen = in_one_line(&error);
            if seen != *state {
                info!("{} waits: {seen}", node.identifier);
                *state = seen;
            }
            // The first request does not wait, so that it returns the missing nodes at once.
            let is_first = wait.is_zero();
            let is_not_ready = matches!(error, ClientError::NotReady(_));
            wait = if is_not_ready { WAIT } else { Duration::ZERO };
            if !(is_first && is_not_ready) {
                sleep_until(sent + RETRY_INTERVAL).await;
            }
        }
    }

    async fn files(
        &self,
        node: &NodeRegistration,
        wait: Duration,
    ) -> Result<Vec<ArtifactFile>, ClientError> {
        let body = self.post("/node", node, wait).await?;
        let files: NodeFiles = serde_json::from_slice(&body).map_err(|error| {
            let message = format!("not a cfgsync response: {error}");
            self.refused(StatusCode::OK, message)
        })?;
        Ok(files.files)
    }

    async fn post(
        &self,
        path: &str,
        node: &NodeRegistration,
        wait: Duration,
    ) -> Result<Vec<u8>, ClientError> {
        let request = self
            .http
            .post(self.server.at(path).expose())
            .headers(self.headers.clone())
            .header("prefer", format!("wait={}", wait.as_secs()))
            .timeout(wait + RESPONSE_WITHIN)
            .json(node);
        let response = request.send().await.map_err(|error| {
            let server = self.server.to_string();
            ClientError::Unreachable {
                server,
                source: error.into(),
            }
        })?;
        let status = response.status();
        let body = node_http::body(response, BODY_BYTES_MAX).await;
        let body = body.map_err(|source| {
            let server = self.server.to_string();
            ClientError::Body { server, source }
        })?;
        if status.is_success() {
            return Ok(body);
        }
        let message = match serde_json::from_slice(&body) {
            Ok(ErrorBody { message }) => message,
            Err(_) => "not a cfgsync response".to_owned(),
        };
        Err(match status {
            StatusCode::TOO_EARLY => ClientError::NotReady(message),
            _ => self.refused(status, message),
        })
    }

    fn refused(&self, status: StatusCode, message: String) -> ClientError {
        ClientError::Refused {
            server: self.server.to_string(),
            status,
            message,
        }
    }
}

impl ClientError {
    /// Whether the same request can succeed later.
    fn is_temporary(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Body { .. } | Self::NotReady(_) => true,
            Self::Refused { status, .. } => {
                status.is_server_error() || *status == StatusCode::TOO_MANY_REQUESTS
            }
            Self::TimedOut { .. } => false,
        }
    }
}
