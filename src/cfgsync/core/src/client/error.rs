//! The errors of the client.

use std::{sync::Arc, time::Duration};

use node_http::BodyError;
use reqwest::StatusCode;
use thiserror::Error;

use super::{failure::Failure, progress::WaitState};
use crate::{ErrorBody, SCHEMA_VERSION};

/// Why a request of a node failed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ClientError {
    /// The URL cannot be used.
    #[error(
        "{url:?} is not the URL of a cfgsync server: {problem}; expected a URL such as http://127.0.0.1:4400"
    )]
    Url {
        /// The URL.
        url: String,
        /// The problem.
        problem: String,
    },
    /// The URL has a user or password.
    #[error(
        "the URL of a cfgsync server must not have a user or password in it; use a bearer token"
    )]
    Credentials,
    /// The token cannot be sent.
    #[error("the token has characters that a header cannot have")]
    Token,
    /// The HTTP client cannot be built.
    #[error("cannot build the HTTP client")]
    Unusable {
        /// The cause.
        source: Arc<reqwest::Error>,
    },
    /// No connection to the server.
    #[error("cfgsync server not up: cannot reach {url}")]
    Unreachable {
        /// The URL.
        url: String,
        /// The cause.
        source: reqwest::Error,
    },
    /// The connection broke, or the server did not answer in time.
    #[error("no complete response from {url}")]
    Interrupted {
        /// The URL.
        url: String,
        /// The cause.
        source: reqwest::Error,
    },
    /// The response cannot be read.
    #[error("cannot read the response of {url}")]
    Body {
        /// The URL.
        url: String,
        /// The cause.
        source: BodyError,
    },
    /// The files are not ready.
    #[error("no files for {identifier:?} yet: {message}")]
    NotReady {
        /// The node.
        identifier: String,
        /// What the server waits for.
        message: String,
    },
    /// The server has no files for this node.
    #[error("unknown node {identifier:?}: {message}")]
    UnknownNode {
        /// The node.
        identifier: String,
        /// The message of the server.
        message: String,
    },
    /// The server failed.
    #[error("server error ({status}): {message}")]
    Server {
        /// The status.
        status: u16,
        /// The message of the server.
        message: String,
    },
    /// The server has reached a limit.
    #[error("the server is full ({code}): {message}")]
    Busy {
        /// The error code.
        code: String,
        /// The message of the server.
        message: String,
    },
    /// The server refuses the request permanently.
    #[error("the server refuses the request ({status} {code}): {message}")]
    Refused {
        /// The status.
        status: u16,
        /// The error code.
        code: String,
        /// The message of the server.
        message: String,
    },
    /// The response is not that of a cfgsync server.
    #[error("{url} answered {status}: {problem}")]
    Foreign {
        /// The URL.
        url: String,
        /// The status.
        status: u16,
        /// The problem.
        problem: String,
    },
    /// The response exceeds the limit of the client.
    #[error("the response has more than {limit} bytes, which is the limit of this client")]
    TooLarge {
        /// The limit.
        limit: usize,
    },
    /// The payload has a version that this client cannot read.
    #[error(
        "the payload has schema version {version}; this client reads version {SCHEMA_VERSION}; upgrade the client"
    )]
    Schema {
        /// Its version.
        version: u16,
    },
    /// The deadline has passed.
    #[error("no files for {identifier:?} within {within:?}; last state: {last}")]
    TimedOut {
        /// The node.
        identifier: String,
        /// The deadline.
        within: Duration,
        /// The last known state.
        last: WaitState,
    },
}

impl ClientError {
    /// The error for a failed request of the node `identifier` to the server `url`.
    pub(super) fn new(failure: Failure, identifier: &str, url: String) -> Self {
        let identifier = identifier.to_owned();
        match failure {
            Failure::Unreachable(source) if source.is_connect() => {
                Self::Unreachable { url, source }
            }
            Failure::Unreachable(source) => Self::Interrupted { url, source },
            Failure::Body(BodyError::TooLarge { bytes_max }) => Self::TooLarge { limit: bytes_max },
            Failure::Body(source) => Self::Body { url, source },
            Failure::NotReady(message) => Self::NotReady {
                identifier,
                message,
            },
            Failure::UnknownNode(message) => Self::UnknownNode {
                identifier,
                message,
            },
            Failure::Refused(status, ErrorBody { message, .. }) if status.is_server_error() => {
                let status = status.as_u16();
                Self::Server { status, message }
            }
            Failure::Refused(
                StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT,
                ErrorBody { code, message },
            ) => Self::Busy { code, message },
            Failure::Refused(status, ErrorBody { code, message }) => {
                let status = status.as_u16();
                Self::Refused {
                    status,
                    code,
                    message,
                }
            }
            Failure::Foreign(status, problem) => {
                let status = status.as_u16();
                Self::Foreign {
                    url,
                    status,
                    problem,
                }
            }
            Failure::Schema(version) => Self::Schema { version },
            Failure::TimedOut(within, last) => Self::TimedOut {
                identifier,
                within,
                last,
            },
        }
    }
}
