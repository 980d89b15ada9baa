//! The body of a response that is not successful.

use serde::{Deserialize, Serialize};

/// `{"code": "...", "message": "..."}`
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorBody {
    /// The reason for programs, such as `not_ready`. Empty in the response of a gateway that sends only a message.
    #[serde(default)]
    pub code: String,
    /// The reason for people.
    pub message: String,
}
