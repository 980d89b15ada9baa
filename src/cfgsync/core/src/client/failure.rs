//! The failures of a request, from which both public clients make their errors.

use std::time::Duration;

use node_http::{BodyError, HttpError};
use readable::{NodeUrl, in_one_line};
use reqwest::StatusCode;

use super::progress::WaitState;
use crate::ErrorBody;

/// Why a node did not get its files.
#[derive(Debug)]
pub enum Failure {
    /// No connection, or one that broke.
    Unreachable(reqwest::Error),
    /// A response that cannot be read.
    Body(BodyError),
    /// Status 425, with its message.
    NotReady(String),
    /// Status 404 for the node, with its message.
    UnknownNode(String),
    /// Any other error of a cfgsync server, and any status from 500.
    Refused(StatusCode, ErrorBody),
    /// The response of another kind of server, with a message.
    Foreign(StatusCode, String),
    /// A payload of an unsupported version.
    Schema(u16),
    /// The deadline of a wait, with the last state.
    TimedOut(Duration, WaitState),
}

impl Failure {
    /// The failure that a response with an error status means.
    pub(super) fn of_response(status: StatusCode, body: &[u8]) -> Self {
        let error = match serde_json::from_slice::<ErrorBody>(body) {
            Ok(error) => error,
            Err(_) if is_temporary(status) => ErrorBody {
                // A proxy answers while the server is away.
                code: String::new(),
                message: FOREIGN.to_owned(),
            },
            Err(_) => return Self::Foreign(status, FOREIGN.to_owned()),
        };
        match (status, error.code.as_str()) {
            (StatusCode::TOO_EARLY, _) => Self::NotReady(error.message),
            // Servers of e283cb3 send no code.
            (StatusCode::NOT_FOUND, "unknown_node" | "") => Self::UnknownNode(error.message),
            _ => Self::Refused(status, error),
        }
    }

    /// The state of a node that waits for `server`; the failure itself if another request cannot succeed.
    pub(super) fn into_state(self, server: &NodeUrl) -> Result<WaitState, Self> {
        Ok(match self {
            Self::Unreachable(error) => {
                let cause = in_one_line(&HttpError::from(error));
                let reason = format!("cfgsync server not up: cannot reach {server}: {cause}");
                WaitState::Unreachable { reason }
            }
            Self::Body(error @ BodyError::Broken(_)) => {
                let cause = in_one_line(&error);
                let reason = format!("cannot read the response of {server}: {cause}");
                WaitState::Unreachable { reason }
            }
            Self::NotReady(message) => WaitState::NotReady {
                message: readable::text(&message).into_owned(),
            },
            Self::Refused(status, error) if is_temporary(status) => {
                let message = format!(
                    "{server} answered {status}: {}",
                    readable::text(&error.message)
                );
                if status.is_server_error() {
                    WaitState::ServerError { message }
                } else {
                    WaitState::Busy { message }
                }
            }
            permanent => return Err(permanent),
        })
    }
}

pub(super) const FOREIGN: &str = "not a cfgsync response";

fn is_temporary(status: StatusCode) -> bool {
    let busy = [
        StatusCode::REQUEST_TIMEOUT,
        StatusCode::TOO_EARLY,
        StatusCode::TOO_MANY_REQUESTS,
    ];
    status.is_server_error() || busy.contains(&status)
}
