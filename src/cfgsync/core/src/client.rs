//! Client: registers a node and fetches its payload.

mod error;
pub(crate) mod failure;
mod limits;
mod progress;
pub(crate) mod transport;

use std::{
    fmt,
    sync::{Arc, OnceLock},
    time::Duration,
};

pub use error::ClientError;
pub use limits::ClientLimits;
pub use progress::{WaitProgress, WaitState};
use reqwest::Url;
use tokio::time::Instant;

use self::{failure::Failure, transport::Transport};
use crate::{BearerToken, NodeArtifactsPayload, NodeRegistration};

/// A client of one cfgsync server. It uses no proxy, and its clones share their connections.
#[derive(Clone)]
#[must_use]
pub struct CfgsyncClient {
    url: String,
    limits: ClientLimits,
    token: Option<BearerToken>,
    progress: Option<Arc<Report>>,
    /// Made by the first request, which also reports an invalid URL or token.
    transport: Arc<OnceLock<Transport>>,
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
            url: base_url.into(),
            limits: ClientLimits::default(),
            token: None,
            progress: None,
            transport: Arc::default(),
        }
    }

    /// The same client with other limits.
    pub fn with_limits(self, limits: ClientLimits) -> Self {
        Self {
            limits,
            transport: Arc::default(),
            ..self
        }
    }

    /// The same client, for a server that needs this token.
    pub fn with_bearer_token(self, token: impl Into<BearerToken>) -> Self {
        Self {
            token: Some(token.into()),
            transport: Arc::default(),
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
        let transport = self.transport()?;
        let registered = transport.register(registration).await;
        registered.map_err(to_error(transport, registration))
    }

    /// The node's files, without waiting for them.
    ///
    /// # Errors
    /// [`ClientError::NotReady`], [`ClientError::UnknownNode`], no connection, or a refusal of the server.
    pub async fn fetch_node_config(
        &self,
        registration: &NodeRegistration,
    ) -> Result<NodeArtifactsPayload, ClientError> {
        let transport = self.transport()?;
        let files = transport.files(registration, Duration::ZERO).await;
        files
            .map(NodeArtifactsPayload::new)
            .map_err(to_error(transport, registration))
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
        let transport = self.transport()?;
        let started = Instant::now();
        let report = |state: &WaitState| {
            if let Some(report) = &self.progress {
                report(&WaitProgress {
                    identifier: registration.identifier.clone(),
                    waited: started.elapsed(),
                    state: state.clone(),
                });
            }
        };
        let files = transport.wait(registration, within, report).await;
        files
            .map(NodeArtifactsPayload::new)
            .map_err(to_error(transport, registration))
    }

    fn transport(&self) -> Result<&Transport, ClientError> {
        if let Some(transport) = self.transport.get() {
            return Ok(transport);
        }
        let mut transport = Transport::new(parse(&self.url)?.into(), self.limits.clone());
        if let Some(token) = &self.token {
            transport = transport
                .with_token(token)
                .map_err(|_| ClientError::Token)?;
        }
        Ok(self.transport.get_or_init(|| transport))
    }
}

/// Does not show a URL that may have a password.
impl fmt::Debug for CfgsyncClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CfgsyncClient")
            .field("url", &parse(&self.url).ok().map(String::from))
            .field("limits", &self.limits)
            .finish_non_exhaustive()
    }
}

fn to_error(transport: &Transport, node: &NodeRegistration) -> impl FnOnce(Failure) -> ClientError {
    move |failure| ClientError::new(failure, &node.identifier, transport.server().to_string())
}

fn parse(text: &str) -> Result<Url, ClientError> {
    let problem = match Url::parse(text) {
        Ok(url) if !url.username().is_empty() || url.password().is_some() => {
            return Err(ClientError::Credentials);
        }
        Ok(url) if matches!(url.scheme(), "http" | "https") => return Ok(url),
        // The error below would show the password.
        _ if text.contains('@') => return Err(ClientError::Credentials),
        Ok(url) => format!("the scheme is {}", url.scheme()),
        Err(error) => error.to_string(),
    };
    let url = text.to_owned();
    Err(ClientError::Url { url, problem })
}
