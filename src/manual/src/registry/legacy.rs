//! Recognizes the cluster folders of 9009a13, which are named after the cluster and may contain node data.

use std::path::Path;

use trellis_domain::{ClusterName, RunId};

use super::run_folder;
use crate::ClientError;

/// Refuses a running cluster whose supervisor speaks the protocol of 9009a13.
pub(crate) fn check_supervisor(
    state: &Path,
    name: &ClusterName,
    run: &RunId,
) -> Result<(), ClientError> {
    let earlier = state
        .join("clusters")
        .join(name.as_str())
        .join(run.as_str());
    if run_folder(state, run).exists() || !earlier.exists() {
        return Ok(());
    }
    let reason = format!(
        "{name} was started by an earlier release, whose supervisor this program cannot reach; end it with Ctrl-C in its terminal, or with `trellis down` of that release"
    );
    Err(ClientError::Refused { reason })
}
