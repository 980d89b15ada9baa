//! The format version of the folder of a cluster and of its control socket: a number in the file `version`.
//!
//! A folder without that file has version 1.

use std::{fs, path::Path};

use trellis_bootstrap::newer_runs;
use trellis_domain::{ClusterName, RunId};

use super::{cluster_of, run_folder};
use crate::ClientError;

const VERSION: u64 = 1;

/// Refuses the cluster of `run` in `state` if a later release wrote its folder.
///
/// # Errors
/// [`ClientError::Newer`]
pub fn check_cluster_version(state: &Path, run: &RunId) -> Result<(), ClientError> {
    check_folder(&run_folder(state, run))
}

pub(super) fn check_folder(folder: &Path) -> Result<(), ClientError> {
    let Ok(found) = fs::read_to_string(folder.join("version")) else {
        return Ok(());
    };
    let found = found.lines().next().unwrap_or_default().trim();
    if found.parse().is_ok_and(|found: u64| found <= VERSION) {
        return Ok(());
    }
    Err(ClientError::Newer {
        folder: folder.to_owned(),
        found: found.to_owned(),
        known: VERSION,
    })
}

/// Refuses the cluster `name`, or any cluster, if a later release wrote its ledger.
pub(crate) fn check_ledgers(state: &Path, name: Option<&ClusterName>) -> Result<(), ClientError> {
    let is_wanted = |cluster: ClusterName| name.is_none_or(|name| *name == cluster);
    let mut newer = newer_runs(state).into_iter();
    match newer.find(|(run, _)| cluster_of(run).is_some_and(is_wanted)) {
        Some((_, error)) => Err(error.into()),
        None => Ok(()),
    }
}
