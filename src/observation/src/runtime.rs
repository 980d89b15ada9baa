//! Owns the task of one observation, from start to stop.

use std::{fmt, sync::Arc, time::Duration};

use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use trellis_clock::timeout;

use crate::{
    config::ObservationConfig, cycle::Cycles, handle::ObservationHandle, observer::Observer,
    shared::Shared, source::SourceProvider, status::StopReason,
};

/// How long a stopped loop may take to end. A cycle is dropped at its next await point; only one
/// that blocks its thread takes longer.
const SHUTDOWN_WITHIN: Duration = Duration::from_secs(1);

/// A running observation. Dropping it stops the loop; [`shutdown`](Self::shutdown) also waits
/// until it has ended.
#[must_use = "dropping the runtime stops the observation"]
pub struct ObservationRuntime<O: Observer> {
    handle: ObservationHandle<O>,
    cancel: CancellationToken,
    /// `None` once `shutdown` has taken it.
    task: Option<JoinHandle<()>>,
}

impl<O: Observer> ObservationRuntime<O> {
    /// Starts a task that polls until it is stopped.
    ///
    /// Returns at once: `init` is part of the first cycle. If it fails, the status is
    /// [`Failing`](crate::ObservationStatus::Failing) and the next cycle retries it.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn start(
        observer: O,
        provider: impl SourceProvider<O::Source>,
        config: ObservationConfig,
    ) -> Self {
        let cancel = config.cancel.child_token();
        let name = config.name.clone();
        let shared = Arc::new(Shared::new(name, config.history_entries_max));
        let handle = ObservationHandle {
            shared: Arc::clone(&shared),
            // Sources, `init` and `poll`.
            cycle_within: config.poll_timeout.saturating_mul(3),
        };
        let cycles = Cycles::new(observer, provider, config, shared);
        let task = tokio::spawn(cycles.run(cancel.clone()));
        Self {
            handle,
            cancel,
            task: Some(task),
        }
    }

    /// A handle for a reader.
    pub fn handle(&self) -> ObservationHandle<O> {
        self.handle.clone()
    }

    /// Stops the loop, ends all waits, and returns when the task has ended, within about a second.
    /// Handles can still read the last state.
    ///
    /// # Cancel safety
    /// The loop stops even if this future is dropped.
    pub async fn shutdown(mut self) {
        self.stop(StopReason::Shutdown);
        let Some(mut task) = self.task.take() else {
            return;
        };
        if timeout(SHUTDOWN_WITHIN, &mut task).await.is_err() {
            task.abort();
            let observation = self.handle.name();
            tracing::warn!(
                observation,
                "the observer blocks its thread; its task was left running"
            );
        }
    }

    fn stop(&self, reason: StopReason) {
        self.handle.shared.stop(reason);
        self.cancel.cancel();
    }
}

impl<O: Observer> Drop for ObservationRuntime<O> {
    fn drop(&mut self) {
        self.stop(StopReason::Dropped);
    }
}

impl<O: Observer> fmt::Debug for ObservationRuntime<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ObservationRuntime")
            .field("handle", &self.handle)
            .finish_non_exhaustive()
    }
}
