//! What the supervisor of a node has refused or could not undo, in words.

use tokio::task::spawn_blocking;
use trellis_domain::{NodeHandle, Operation, OptIns, Permit};
use trellis_supervisor::BlindSpots;

use crate::{ExitReport, NodeControl, backend::supervision::names};

/// Says which system calls of `node` were refused, if any.
pub async fn refused_calls(control: &dyn NodeControl, node: &NodeHandle) -> Option<String> {
    let calls = Vec::from_iter(ask(control, node).await?.refused).join(", ");
    (!calls.is_empty()).then(|| {
        format!("Trellis refused its calls of {calls} with ENOSYS, because disk faults cannot follow them")
    })
}

/// Says which system calls of `node` have led out of the supervisor's sight, if any.
pub async fn unseen_calls(control: &dyn NodeControl, node: &NodeHandle) -> Option<String> {
    let calls = Vec::from_iter(ask(control, node).await?.unseen).join(", ");
    (!calls.is_empty()).then(|| format!("it has called {calls}, and the file operations that it sends that way are no crash points"))
}

/// Adds the refused calls of `node` to the `report` of its end, which they may have caused.
pub async fn with_refused_calls(
    control: &dyn NodeControl,
    node: &NodeHandle,
    mut report: ExitReport,
) -> ExitReport {
    if let Some(refused) = refused_calls(control, node).await {
        report.status = format!(
            "{}; {refused}; if it has no fallback, configure it to use ordinary file I/O",
            report.status
        );
    }
    report
}

/// Names the files in which the last power loss of `node` may have left unsynced writes, if any.
pub async fn incomplete_files(control: &dyn NodeControl, node: &NodeHandle) -> Option<String> {
    let files = ask(control, node).await?.incomplete;
    (!files.is_empty()).then(|| names(files.iter()))
}

/// `None` for a node whose files are not traced.
async fn ask(control: &dyn NodeControl, node: &NodeHandle) -> Option<BlindSpots> {
    let permit = Permit::check(node, Operation::TraceFiles, &OptIns::default()).ok()?;
    let supervisor = control.supervisor(&permit).await.ok()?;
    spawn_blocking(move || supervisor.blind_spots())
        .await
        .ok()?
        .ok()
}
