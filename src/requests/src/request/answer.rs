//! The response of a node or the output of a command, as steps see it.

use std::fmt;

use readable::{quoted_output, shortened_in_middle};

use crate::{
    data::json::{self, Value},
    request::{guess::signs::Sign, rpc},
};

/// The number of characters of an answer in a message.
const SHOWN_CHARS_MAX: usize = 4_000;

/// Follows an error with a successful status in messages.
const ERROR_ADVICE: &str =
    " (taken for an error; `error` in the application file defines what counts as one)";

/// The response of a node, or the output of a command.
#[derive(Debug, Clone, PartialEq)]
pub struct Answer {
    /// The status of the response, the code of an error of JSON-RPC, or the exit code.
    pub status: i32,
    /// Whether that is a success.
    pub is_success: bool,
    /// The answer as JSON; a table for lines such as `role:master`, a string for other text.
    pub value: Value,
    /// The decoded body, or stdout followed by stderr.
    pub text: String,
}

impl Answer {
    /// Whether the text is an error of JSON-RPC, whatever the status.
    #[doc(hidden)]
    pub fn is_rpc_error(&self) -> bool {
        rpc::is_error(&self.text)
    }

    /// Whether its status or exit code is that of a success, whatever its body says.
    #[doc(hidden)]
    pub fn has_good_status(&self) -> bool {
        matches!(self.status, 0 | 200..300)
    }

    /// Whether it has failed in spite of its status.
    #[doc(hidden)]
    pub fn is_error_in_body(&self) -> bool {
        !self.is_success && self.has_good_status()
    }

    /// Whether it is a page or a line that may tell of an error, with the status of a success.
    #[doc(hidden)]
    pub fn is_served_text(&self) -> bool {
        self.has_good_status() && matches!(Sign::of(&self.text), Some(Sign::Page | Sign::Line))
    }

    /// The status and the shortened body.
    #[doc(hidden)]
    pub fn without_advice(&self) -> String {
        let Self { status, value, .. } = self;
        // A filter may have dropped the text of an error.
        if !self.is_success || value.is_null() || value.is_string() || value.has_missing() {
            let text = shortened_in_middle(self.text.trim(), SHOWN_CHARS_MAX);
            return format!("{status}: {}", readable::text(&text));
        }
        format!("{status}: {}", json::shown_up_to(value, SHOWN_CHARS_MAX))
    }

    /// What a message adds to it.
    #[doc(hidden)]
    pub fn advice(&self) -> &'static str {
        if self.is_error_in_body() && !self.is_rpc_error() {
            ERROR_ADVICE
        } else {
            ""
        }
    }
}

/// The status, the shortened body, and any advice.
impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = quoted_output(&self.without_advice());
        write!(f, "{shown}{}", self.advice())
    }
}
