//! Refusals: responses that are not successful.

use axum::{
    Json,
    extract::rejection::JsonRejection,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};

use crate::{ErrorBody, RegisterError};

/// A status, an error code and a message.
pub(super) struct Refusal(pub StatusCode, pub &'static str, pub String);

impl Refusal {
    pub(super) fn not_ready(message: String) -> Self {
        Self(StatusCode::TOO_EARLY, "not_ready", message)
    }

    pub(super) fn unknown_node(message: String) -> Self {
        Self(StatusCode::NOT_FOUND, "unknown_node", message)
    }

    pub(super) fn too_large(code: &'static str, message: String) -> Self {
        Self(StatusCode::PAYLOAD_TOO_LARGE, code, message)
    }

    /// The application failed; `action` is `register` or `make the files of`.
    pub(super) fn failed(action: &str, identifier: &str, cause: &str) -> Self {
        let message = format!("cannot {action} {identifier:?}: {cause}");
        tracing::error!("{message}");
        Self(StatusCode::INTERNAL_SERVER_ERROR, "source_failed", message)
    }
}

impl From<RegisterError> for Refusal {
    fn from(error: RegisterError) -> Self {
        let message = error.to_string();
        match error {
            RegisterError::Unknown { .. } => Self::unknown_node(message),
            RegisterError::Full { .. } => Self(
                StatusCode::TOO_MANY_REQUESTS,
                "too_many_registrations",
                message,
            ),
            RegisterError::TooLarge { .. } => Self::too_large("metadata_too_large", message),
        }
    }
}

impl From<JsonRejection> for Refusal {
    fn from(error: JsonRejection) -> Self {
        let code = match error {
            JsonRejection::JsonDataError(_) => "invalid_registration",
            JsonRejection::JsonSyntaxError(_) => "malformed_json",
            JsonRejection::MissingJsonContentType(_) => "unsupported_media_type",
            _ if error.status() == StatusCode::PAYLOAD_TOO_LARGE => "body_too_large",
            _ => "body_broken",
        };
        Self(error.status(), code, error.body_text())
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Self(status, code, message) = self;
        let code = code.to_owned();
        let mut response = (status, Json(ErrorBody { code, message })).into_response();
        let (name, value) = match status {
            StatusCode::TOO_EARLY | StatusCode::TOO_MANY_REQUESTS => (header::RETRY_AFTER, "1"),
            StatusCode::UNAUTHORIZED => (header::WWW_AUTHENTICATE, "Bearer"),
            _ => return response,
        };
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
        response
    }
}
