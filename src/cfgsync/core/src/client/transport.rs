//! The requests of a node, and its wait for files.

use std::{io, time::Duration};

use readable::NodeUrl;
use reqwest::{
    StatusCode,
    header::{AUTHORIZATION, HeaderMap},
};
use serde::{Deserialize, de::DeserializeOwned};
use tokio::time::{Instant, sleep_until, timeout};
use tracing::info;

use super::{
    failure::{FOREIGN, Failure},
    limits::ClientLimits,
    progress::WaitState,
};
use crate::{BearerToken, NodeRegistration, SCHEMA_VERSION};

/// The time between two requests that get no files.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// The requests to one server. The clients of this crate and of `cfgsync-runtime` give them their signatures.
#[derive(Debug, Clone)]
pub struct Transport {
    http: reqwest::Client,
    server: NodeUrl,
    headers: HeaderMap,
    limits: ClientLimits,
}

#[derive(Deserialize)]
struct Payload<F> {
    /// Servers of e283cb3 omit it.
    schema_version: Option<u16>,
    files: F,
}

impl Transport {
    /// A transport to `server`.
    pub fn new(server: NodeUrl, limits: ClientLimits) -> Self {
        let http = node_http::builder()
            // The server is in the network of its nodes, where a name need not have a dot.
            .no_proxy()
            .connect_timeout(limits.connect_within)
            .build()
            .expect("only TLS could fail, and node-http configures it");
        let headers = HeaderMap::new();
        Self {
            http,
            server,
            headers,
            limits,
        }
    }

    /// The same transport, for a server that needs this token.
    ///
    /// # Errors
    /// A token with characters that a header cannot have.
    pub fn with_token(mut self, token: &BearerToken) -> io::Result<Self> {
        self.headers.insert(AUTHORIZATION, token.header()?);
        Ok(self)
    }

    /// The server.
    pub fn server(&self) -> &NodeUrl {
        &self.server
    }

    /// Sends `POST /register`.
    pub async fn register(&self, node: &NodeRegistration) -> Result<(), Failure> {
        self.post("/register", node, Duration::ZERO).await.map(drop)
    }

    /// Sends `POST /node`, which the server may hold for `wait`.
    pub(super) async fn files<F: DeserializeOwned>(
        &self,
        node: &NodeRegistration,
        wait: Duration,
    ) -> Result<F, Failure> {
        #[derive(Deserialize)]
        struct Header {
            schema_version: u16,
        }

        let body = self.post("/node", node, wait).await?;
        match serde_json::from_slice::<Payload<F>>(&body) {
            Ok(Payload {
                schema_version: None | Some(SCHEMA_VERSION),
                files,
            }) => Ok(files),
            Ok(Payload {
                schema_version: Some(version),
                ..
            }) => Err(Failure::Schema(version)),
            Err(error) => Err(match serde_json::from_slice(&body) {
                Ok(Header { schema_version }) if schema_version != SCHEMA_VERSION => {
                    Failure::Schema(schema_version)
                }
                _ => Failure::Foreign(StatusCode::OK, format!("{FOREIGN}: {error}")),
            }),
        }
    }

    /// Registers the node and waits for its files, until `within` is over. `report` gets each new state.
    pub async fn wait<F: DeserializeOwned>(
        &self,
        node: &NodeRegistration,
        within: Duration,
        report: impl Fn(&WaitState),
    ) -> Result<F, Failure> {
        let mut state = WaitState::Asking;
        let fetched = timeout(within, self.retry(node, &mut state, report)).await;
        fetched.unwrap_or(Err(Failure::TimedOut(within, state)))
    }

    async fn retry<F: DeserializeOwned>(
        &self,
        node: &NodeRegistration,
        state: &mut WaitState,
        report: impl Fn(&WaitState),
    ) -> Result<F, Failure> {
        // The first request does not wait, so that it returns the missing nodes at once.
        let mut wait = Duration::ZERO;
        loop {
            let sent = Instant::now();
            // Not every server registers a node that only asks for its files.
            let seen = match self.register(node).await {
                Err(failure) => failure.into_state(&self.server)?,
                Ok(()) => match self.files(node, wait).await {
                    Ok(files) => return Ok(files),
                    // Once, this can be a server that restarted between the two requests.
                    Err(Failure::UnknownNode(message))
                        if !matches!(state, WaitState::Unknown { .. }) =>
                    {
                        WaitState::Unknown {
                            message: readable::text(&message).into_owned(),
                        }
                    }
                    Err(failure) => failure.into_state(&self.server)?,
                },
            };
            if seen != *state {
                info!("{} waits: {seen}", node.identifier);
                report(&seen);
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

    async fn post(
        &self,
        path: &str,
        node: &NodeRegistration,
        wait: Duration,
    ) -> Result<Vec<u8>, Failure> {
        let mut request = self
            .http
            .post(self.server.at(path).expose())
            .headers(self.headers.clone())
            .timeout(wait.saturating_add(self.limits.answer_within))
            .json(node);
        if !wait.is_zero() {
            request = request.header("prefer", format!("wait={}", wait.as_secs()));
        }
        let response = request.send().await.map_err(Failure::Unreachable)?;
        let status = response.status();
        let body = node_http::body(response, self.limits.body_bytes_max).await;
        let body = body.map_err(Failure::Body)?;
        if status.is_success() {
            Ok(body)
        } else {
            Err(Failure::of_response(status, &body))
        }
    }
}
