//! Why a search cannot go on.

use std::{io, path::Path};

/// Why a scenario cannot be explored.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct SearchError {
    text: String,
    pub(crate) extent: Extent,
}

/// What an error affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    Scenario,
    /// The scenario has nothing to test, which is no obstacle for a series.
    Coverage,
    /// The other scenarios of a series would meet it too.
    Series,
    /// The same, for nodes that have started and do not serve their clients.
    Clients,
}

impl SearchError {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            extent: Extent::Scenario,
        }
    }

    pub(crate) fn affecting(self, extent: Extent) -> Self {
        Self { extent, ..self }
    }
}

impl From<io::Error> for SearchError {
    fn from(error: io::Error) -> Self {
        Self::new(error.to_string())
    }
}

impl From<serde_json::Error> for SearchError {
    fn from(error: serde_json::Error) -> Self {
        Self::new(error.to_string())
    }
}

impl From<trellis_report::EventReadError> for SearchError {
    fn from(error: trellis_report::EventReadError) -> Self {
        Self::new(readable::in_one_line(&error))
    }
}

pub(crate) fn cannot_write(path: &Path) -> impl FnOnce(io::Error) -> SearchError {
    move |error| SearchError::new(format!("cannot write {}: {error}", path.display()))
}
