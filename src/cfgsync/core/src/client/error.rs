//! The errors of the client.

use std::time::Duration;

use node_http::{BodyError, HttpError};
use readable::{NodeUrl, in_one_line};
use reqwest::StatusCode;
use thiserror::Error;

use super::progress::WaitState;
use crate::{ErrorBody, SCHEMA_VERSION};

/// Why a request of a node failed. It shows no token or password.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The URL cannot be used.
    #[error(
        "invalid URL of a cfgsync server: {problem}; expected a URL such as http://127.0.0.1:4400"
    )]
    Url {
        /// The problem.
        problem: String,
    },
    /// The token cannot be sent.
    #[error("the token has characters that a header cannot have")]
    Token,
    /// No connection, a broken connection, or no response in time.
    #[error("cfgsync server not up: cannot reach {url}")]
    Unreachable {
        /// The server.
        url: String,
        /// The cause.
        source: HttpError,
    },
    /// The response is incomplete or too large.
    #[error("cannot read the response of {url}")]
    Body {
        /// The server.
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
    #[error("{url} answered {}: {message}", StatusCode::NOT_FOUND)]
    UnknownNode {
        /// The server.
        url: String,
        /// The message of the server.
        message: String,
    },
    /// Any other response without files.
    #[error("{url} answered {status}: {message}")]
    Refused {
        /// The server.
        url: String,
        /// The status.
        status: StatusCode,
        /// The error code; empty if the response is not from a cfgsync server.
        code: String,
        /// The message of the server.
        message: String,
    },
    /// The payload has a version that this client cannot read.
    #[error(
        "{url} answered {}: the payload has schema version {version}; this client reads version {SCHEMA_VERSION}; upgrade the client",
        StatusCode::OK
    )]
    Schema {
        /// The server.
        url: String,
        /// The version of the payload.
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

const FOREIGN: &str = "not a cfgsync response";

impl ClientError {
    /// The error for a response with an error status.
    pub(super) fn of_response(
        server: &NodeUrl,
        identifier: &str,
        status: StatusCode,
        body: &[u8],
    ) -> Self {
        let url = server.to_string();
        let ErrorBody { code, message } =
            serde_json::from_slice(body).unwrap_or_else(|_| ErrorBody {
                code: String::new(),
                message: FOREIGN.to_owned(),
            });
        match (status, code.as_str()) {
            (StatusCode::TOO_EARLY, _) => Self::NotReady {
                identifier: identifier.to_owned(),
                message,
            },
            (StatusCode::NOT_FOUND, "unknown_node") => Self::UnknownNode { url, message },
            _ => Self::Refused {
                url,
                status,
                code,
                message,
            },
        }
    }

    /// The error for a successful response that has no payload.
    pub(super) fn of_payload(server: &NodeUrl, error: &serde_json::Error) -> Self {
        Self::Refused {
            url: server.to_string(),
            status: StatusCode::OK,
            code: String::new(),
            message: format!("{FOREIGN}: {error}"),
        }
    }

    /// The state of a waiting node; the error itself if another request cannot succeed.
    pub(super) fn into_state(self) -> Result<WaitState, Self> {
        let text = in_one_line(&self);
        match self {
            Self::Unreachable { .. }
            | Self::Body {
                source: BodyError::Broken(_),
                ..
            } => Ok(WaitState::Unreachable { reason: text }),
            Self::NotReady { message, .. } => Ok(WaitState::NotReady {
                message: readable::text(&message).into_owned(),
            }),
            // Also the response of a proxy while the server is away.
            Self::Refused { status, .. } if status.is_server_error() => {
                Ok(WaitState::ServerError { message: text })
            }
            Self::Refused {
                status: StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS,
                ..
            } => Ok(WaitState::Busy { message: text }),
            permanent => Err(permanent),
        }
    }
}
