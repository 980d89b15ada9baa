//! Removes the resources of a killed run.
//!
//! The ledger lists the resources; before the removal, a process is identified by its label and a folder by its marker file.

use std::{path::Path, time::Duration};

use trellis_bootstrap::{ReapError, ReapReport, Resource};
use trellis_domain::RunId;

use crate::{errors::BACKEND, folder::remove_marked, label::Label, survivors};

/// The deadline for all processes to end.
pub(crate) const ENDED_WITHIN: Duration = Duration::from_secs(10);

/// The kinds of ledger entries.
pub(crate) const PROCESSES: &str = "processes";
pub(crate) const FOLDER: &str = "folder";

/// Ends all local processes of `run` and removes all local folders among `resources`.
///
/// Blocks for up to about ten seconds.
///
/// # Errors
/// Resources that could not be removed.
pub(crate) fn reap(run: &RunId, resources: &[Resource]) -> Result<ReapReport, ReapError> {
    let local = || resources.iter().filter(|it| it.backend == BACKEND);
    let mut done = ReapReport::default();
    let mut left = Vec::new();
    // Processes first, because they could write to their folders.
    if local().next().is_some() {
        let sweep = survivors::end_all(&Label::run(run.clone()), ENDED_WITHIN);
        done.ended = sweep.ended;
        left = sweep.left;
    }
    for resource in local() {
        match resource.kind.as_str() {
            PROCESSES => {}
            FOLDER => match remove_marked(Path::new(&resource.id), run) {
                Ok(true) => done.removed.push(resource.id.clone()),
                Ok(false) => {}
                Err(error) => left.push(readable::in_one_line(&error)),
            },
            other => left.push(format!(
                "{} is a {other:?}, which this version does not know",
                resource.id
            )),
        }
    }
    done.into_result(run, left)
}
