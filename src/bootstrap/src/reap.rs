//! The result of removing the resources of a killed run.

use std::fmt;

use thiserror::Error;
use trellis_domain::RunId;

/// The removed resources.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReapReport {
    /// Processes or containers, as text.
    pub ended: Vec<String>,
    /// Folders, networks and other resources.
    pub removed: Vec<String>,
}

impl ReapReport {
    /// This report, or an error if resources of `run` are `left`.
    pub fn into_result(self, run: &RunId, left: Vec<String>) -> Result<Self, ReapError> {
        if left.is_empty() {
            return Ok(self);
        }
        let (run, done) = (run.clone(), self);
        Err(ReapError { run, left, done })
    }
}

impl fmt::Display for ReapReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.ended.is_empty() && self.removed.is_empty() {
            return f.write_str("nothing was left");
        }
        let ended = self.ended.iter().map(|what| format!("ended {what}"));
        let removed = self.removed.iter().map(|what| format!("removed {what}"));
        f.write_str(&readable::joined(ended.chain(removed), "\n"))
    }
}

/// Resources that could not be removed.
#[derive(Debug, Error)]
#[error("{} of run {run} could not be removed: {}", left.len(), left.join("; "))]
pub struct ReapError {
    /// The run.
    pub run: RunId,
    /// The remaining resources with reasons, as text.
    pub left: Vec<String>,
    /// The removed resources.
    pub done: ReapReport,
}
