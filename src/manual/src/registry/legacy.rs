//! Recognizes the cluster folders of 9009a13, which are named after the cluster and may contain node data.

use std::{fs, io, path::Path};

use super::is_run_name;

/// Whether `folder` has the lock of a supervisor, the logs of a failed start, or a run with its nodes.
///
/// The name of the folder does not decide this, because a cluster can be called `up-demo-1-2`.
pub(super) fn is_cluster_folder(folder: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        if name == "lock" || name == "kept" || is_run_name(&name) {
            return Ok(true);
        }
    }
    Ok(false)
}
