//! Why a search cannot go on.

use std::{io, path::Path};

/// Why a scenario cannot be explored.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct SearchError(String);

impl SearchError {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }
}

impl From<io::Error> for SearchError {
    fn from(error: io::Error) -> Self {
        Self(error.to_string())
    }
}

impl From<serde_json::Error> for SearchError {
    fn from(error: serde_json::Error) -> Self {
        Self(error.to_string())
    }
}

impl From<trellis_report::EventReadError> for SearchError {
    fn from(error: trellis_report::EventReadError) -> Self {
        Self(readable::in_one_line(&error))
    }
}

pub(crate) fn cannot_write(path: &Path) -> impl FnOnce(io::Error) -> SearchError {
    move |error| SearchError(format!("cannot write {}: {error}", path.display()))
}
