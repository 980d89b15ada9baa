//! The file calls that the supervisor of a node has seen, and other requests to it.

use readable::abridged;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use trellis_bootstrap::{CallCount, DynError, NodeAction, Supervisor, refused_calls, unseen_calls};
use trellis_domain::{NodeName, Operation};
use trellis_report::Fact;

use crate::{ClusterSupervision, OperationError};

/// The kind of the fact with a note on calls that a supervisor could not follow. A search repeats that note.
pub const BLIND_SPOT: &str = "blind_spot";
/// The number of names in a message.
const SHOWN_MAX: usize = 30;

/// The file calls of one node since the last such list. It is the value of an observed event.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FileCalls {
    /// Why they were listed.
    pub cause: Listing,
    /// The calls, by their names.
    pub calls: Vec<CallCount>,
    /// The time of the attempt, which makes each list an event.
    at_us: u64,
}

/// The occasion of a list of file calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Listing {
    /// It was asked for.
    Requested,
    /// A crash point was reached.
    Reached,
    /// One was not.
    Missed,
    /// The node failed while one was armed.
    Ended,
}

impl FileCalls {
    /// The kind of its event.
    pub const KIND: &str = "file_calls";
}

impl ClusterSupervision<'_> {
    /// Shows and records the file calls of a node since the last list or crash point.
    ///
    /// # Errors
    /// A refusal, or a node without a supervisor.
    pub async fn list_file_calls(self, name: &NodeName) -> Result<FileCalls, OperationError> {
        let listed = self.record_calls(name, Listing::Requested).await?;
        self.cluster
            .tell(format!("{name}: {}", shown_calls(&listed.calls)));
        Ok(listed)
    }

    /// Counts all writes of a node so far as written back, so that no power loss takes them.
    ///
    /// # Errors
    /// As for [`ClusterSupervision::list_file_calls`]; or a failing disk.
    pub async fn write_back(self, name: &NodeName) -> Result<(), OperationError> {
        self.state.has_written_back.get_or_init(|| ());
        self.supervise(name, Supervisor::write_back).await
    }

    /// From now on, a power loss of a node also takes sizes and names that were not synced, and writes of any age.
    ///
    /// # Errors
    /// As for [`ClusterSupervision::list_file_calls`].
    pub async fn make_disk_strict(self, name: &NodeName) -> Result<(), OperationError> {
        self.supervise(name, Supervisor::make_strict).await
    }

    /// A node that falls back to other calls is tested on another path than in production.
    pub(crate) async fn show_refused_calls(self) {
        for note in self.blind_spots().await {
            self.cluster
                .journal()
                .observe(|| vec![Fact::new(BLIND_SPOT, None, &note)]);
            self.cluster.tell(note);
        }
    }

    /// A note for each kind of call that the supervisor of a node could not follow.
    pub(super) async fn blind_spots(self) -> Vec<String> {
        let mut notes = Vec::new();
        let Some(control) = self.cluster.control() else {
            return notes;
        };
        let inventory = self.cluster.inventory().snapshot();
        for node in inventory.nodes() {
            let refused = refused_calls(control, node).await;
            let refused = refused.map(|it| format!("{it}; the code that uses them was not tested"));
            for spot in refused.into_iter().chain(unseen_calls(control, node).await) {
                notes.push(format!("note: {}: {spot}", node.name()));
            }
        }
        notes
    }

    pub(super) async fn record_calls(
        self,
        name: &NodeName,
        cause: Listing,
    ) -> Result<FileCalls, OperationError> {
        let listed = FileCalls {
            calls: self.supervise(name, Supervisor::take_calls).await?,
            at_us: self.cluster.journal().elapsed_us(),
            cause,
        };
        let fact = Fact::new(FileCalls::KIND, Some(name.as_str()), &listed);
        self.cluster.journal().observe(|| vec![fact]);
        Ok(listed)
    }

    /// Runs blocking `work` on the supervisor of a node.
    pub(crate) async fn supervise<T: Send + 'static, E: Into<DynError>>(
        self,
        name: &NodeName,
        work: impl FnOnce(&Supervisor) -> Result<T, E> + Send + 'static,
    ) -> Result<T, OperationError> {
        let permit = self.cluster.permit(name, Operation::TraceFiles)?;
        let failed = OperationError::provider(&permit);
        let control = self.cluster.fleet(&permit)?.control();
        let supervisor = control.supervisor(&permit).await.map_err(&failed)?;
        let done = spawn_blocking(move || work(&supervisor).map_err(Into::into)).await;
        let action = NodeAction::Operate(permit.operation());
        done.unwrap_or_else(|error| Err(error.into()))
            .map_err(|error| failed(action.failed(name, error)))
    }
}

pub(super) fn shown_calls(calls: &[CallCount]) -> String {
    let shown = |it: &CallCount| format!("{} {:?} ({})", it.call, it.pattern, it.count);
    if calls.is_empty() {
        return "no call in its data folder".to_owned();
    }
    readable::line(&abridged(calls.iter().map(shown), ", ", SHOWN_MAX))
}
