//! Client: registers a node and waits for its files.

use std::{io, time::Duration};

use cfgsync_core::{
    ArtifactFile, BearerToken, ClientLimits, NodeRegistration,
    internal::{Failure, Transport},
};
use node_http::{BodyError, HttpError};
use readable::NodeUrl;
use reqwest::StatusCode;
use thiserror::Error;

/// A client of one cfgsync server, which waits for the files of a node.
///
/// [`cfgsync_core::CfgsyncClient`] sends the same requests, and can also ask without waiting.
#[derive(Debug, Clone)]
pub struct CfgsyncClient(Transport);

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
        Self(Transport::new(server, ClientLimits::default()))
    }

    /// The same client, for a server that needs this token.
    ///
    /// # Errors
    /// A token with characters that a header cannot have.
    pub fn with_token(self, token: &str) -> io::Result<Self> {
        self.with_bearer_token(&token.into())
    }

    pub(crate) fn with_bearer_token(self, token: &BearerToken) -> io::Result<Self> {
        self.0.with_token(token).map(Self)
    }

    /// Registers the node without waiting for its files.
    ///
    /// # Errors
    /// No connection, or a refusal of the server.
    pub async fn register_node(&self, node: &NodeRegistration) -> Result<(), ClientError> {
        let registered = self.0.register(node).await;
        registered.map_err(|failure| self.error(failure, node))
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
        let files = self.0.wait(node, within, |_| {}).await;
        files.map_err(|failure| self.error(failure, node))
    }

    fn error(&self, failure: Failure, node: &NodeRegistration) -> ClientError {
        let server = self.0.server().to_string();
        let (status, message) = match failure {
            Failure::Unreachable(error) => {
                let source = error.into();
                return ClientError::Unreachable { server, source };
            }
            Failure::Body(source) => return ClientError::Body { server, source },
            Failure::NotReady(message) => return ClientError::NotReady(message),
            Failure::TimedOut(within, state) => {
                let (node, state) = (node.identifier.clone(), state.to_string());
                return ClientError::TimedOut {
                    node,
                    within,
                    state,
                };
            }
            Failure::UnknownNode(message) => (StatusCode::NOT_FOUND, message),
            Failure::Refused(status, body) => (status, body.message),
            Failure::Foreign(status, message) => (status, message),
            Failure::Schema(version) => {
                let error = cfgsync_core::ClientError::Schema { version };
                (StatusCode::OK, error.to_string())
            }
        };
        ClientError::Refused {
            server,
            status,
            message,
        }
    }
}
