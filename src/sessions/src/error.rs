//! Step errors: the message of a failed step, workload or expectation.
//!
//! Cucumber shows only the `Display` of an error, so the text has all causes. Control characters that nodes sent are escaped.

use std::{error::Error, fmt};

/// The result of a step, workload or expectation.
pub type StepResult<T = ()> = Result<T, StepError>;

/// An error with all its causes. Made from any error by `?`.
#[derive(Clone)]
pub struct StepError {
    text: String,
}

impl StepError {
    /// An error with this message.
    pub fn new(text: impl Into<String>) -> Self {
        Self {
            text: readable::text(&text.into()).into_owned(),
        }
    }

    /// The error of a step that ends early because the run is being stopped.
    pub fn interrupted() -> Self {
        Self::new("interrupted: the run is being stopped")
    }

    /// This error with `context` in front.
    #[must_use]
    pub fn within(self, context: impl fmt::Display) -> Self {
        Self {
            text: format!("{context}: {}", self.text),
        }
    }
}

impl<E: Error + 'static> From<E> for StepError {
    fn from(error: E) -> Self {
        Self {
            text: readable::with_causes(&error, "\n  because: "),
        }
    }
}

impl fmt::Display for StepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for StepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("could not start A")]
    struct Outer(#[source] Inner);

    #[derive(Debug, thiserror::Error)]
    #[error("no such file")]
    struct Inner;

    #[test]
    fn every_cause_is_printed_once() {
        assert_eq!(
            StepError::from(Outer(Inner)).to_string(),
            "could not start A\n  because: no such file"
        );
    }

    #[test]
    fn control_characters_from_nodes_are_escaped() {
        let error = StepError::new("the node says \u{1b}[2Jhello");
        assert_eq!(error.to_string(), "the node says \\u{1b}[2Jhello");
    }
}
