//! Error responses: a status, and a body of `code` for programs and `message` for people.

use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use serde::{Deserialize, Serialize};

use crate::{decisions::DecisionError, node::VerifyError};

/// An error response.
#[derive(Debug, Serialize, Deserialize)]
pub struct ApiError {
    #[serde(skip)]
    status: StatusCode,
    code: String,
    message: String,
}

impl ApiError {
    /// An error of `status`. The `code` is in `snake_case` and does not change.
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self {
            status,
            code: code.into(),
            message: message.into(),
        }
    }

    /// The resource does not exist.
    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, "not_found", message)
    }

    /// A temporary failure; the caller may retry.
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", message)
    }

    /// Whether another node may be able to answer instead.
    pub(super) fn is_unavailable(&self) -> bool {
        self.code == "unavailable"
    }

    /// The error that another node answered with.
    pub(super) fn forwarded(status: StatusCode, body: &[u8]) -> Self {
        match serde_json::from_slice(body) {
            Ok(body) => Self { status, ..body },
            Err(_) => Self::unavailable(format!("another node answered {status}")),
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        (self.status, Json(self)).into_response()
    }
}

impl From<DecisionError> for ApiError {
    fn from(error: DecisionError) -> Self {
        let message = readable::in_one_line(&error);
        match error {
            DecisionError::Unknown(..) | DecisionError::NoGeneration(..) => {
                Self::not_found(message)
            }
            DecisionError::Late | DecisionError::Bucket(_) => Self::unavailable(message),
            _ => Self::new(StatusCode::CONFLICT, "conflict", message),
        }
    }
}

impl From<VerifyError> for ApiError {
    fn from(error: VerifyError) -> Self {
        Self::unavailable(readable::in_one_line(&error))
    }
}
