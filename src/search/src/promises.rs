//! The table `[promises]` of an application file.

use serde::Deserialize;

use crate::{SearchError, choice::Choice};

/// The table, as `trellis-apps` describes it.
#[derive(Deserialize)]
pub(crate) struct Promises {
    cluster: String,
    pub(crate) survives: Vec<String>,
    pub(crate) consistency: Option<String>,
    pub(crate) during: Vec<String>,
    skip: Vec<String>,
    pub(crate) largest_value_kib: Option<u32>,
    pub(crate) write_once: bool,
    pub(crate) needs_majority: bool,
    pub(crate) needs_peers: bool,
    pub(crate) strict_disks: bool,
    /// Its file and line.
    place: String,
}

impl Promises {
    /// The crash points of `skip`.
    pub(crate) fn skipped(&self) -> Result<Vec<Choice>, SearchError> {
        let choices: Result<_, String> = self.skip.iter().map(|it| it.parse()).collect();
        choices.map_err(|problem| self.invalid(&format!("`promises.skip`: {problem}")))
    }

    /// The step that starts its cluster.
    pub(crate) fn cluster_step(&self) -> String {
        format!("Given a cluster of {}", readable::line(&self.cluster))
    }

    /// The message for the `error` of that step.
    pub(crate) fn explain_cluster(&self, error: &SearchError) -> SearchError {
        let cluster = &self.cluster;
        if cluster.ends_with(" node") || cluster.ends_with(" nodes") {
            return self.invalid(&format!("`promises.cluster`: {error}"));
        }
        self.invalid(&format!(
            r#"`promises.cluster` is {cluster:?}; write it like "3 nodes" or "1 primary and 2 standby nodes""#
        ))
    }

    pub(crate) fn invalid(&self, problem: &str) -> SearchError {
        SearchError::new(format!("{}: {problem}", self.place))
    }
}
