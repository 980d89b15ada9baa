//! The API for readers of an observation.

use std::{fmt, sync::Arc, time::Duration};

use crate::{
    history::{Backlog, Cursor},
    observer::Observer,
    shared::SharedOf,
    snapshot::Observed,
    status::{CycleFailure, ObservationStatus},
    subscription::{Snapshots, Subscription},
    wait::{self, WaitError},
};

/// Reads an observation. Cheap to clone; usable after the runtime has stopped.
pub struct ObservationHandle<O: Observer> {
    pub(crate) shared: Arc<SharedOf<O>>,
    /// The longest time that one cycle can take, unless it blocks its thread.
    pub(crate) cycle_within: Duration,
}

/// Current state.
impl<O: Observer> ObservationHandle<O> {
    /// The name from the configuration.
    pub fn name(&self) -> &str {
        &self.shared.name
    }

    /// The snapshot of the last successful cycle; `None` before the first one.
    ///
    /// Costs about an `Arc` clone, whatever the size of the snapshot.
    pub fn latest(&self) -> Option<Arc<Observed<O::Snapshot>>> {
        self.shared.latest()
    }

    /// Whether the loop runs, fails or has stopped.
    pub fn status(&self) -> ObservationStatus {
        self.shared.status()
    }

    /// The latest failure of a cycle, even if later cycles succeeded.
    pub fn last_failure(&self) -> Option<Arc<CycleFailure>> {
        self.shared.last_failure()
    }

    /// The first cycle that panicked, whatever happened later.
    #[doc(hidden)]
    pub fn first_panic(&self) -> Option<Arc<CycleFailure>> {
        self.shared.first_panic()
    }
}

/// Events.
impl<O: Observer> ObservationHandle<O> {
    /// The position after the last published event.
    pub fn cursor(&self) -> Cursor {
        self.shared.cursor()
    }

    /// The retained events after `cursor`, and the number of dropped ones. Continue from the
    /// backlog's `next`.
    pub fn events_since(&self, cursor: Cursor) -> Backlog<O::Event> {
        self.shared.events_since(cursor)
    }

    /// Reads all events after `cursor`, past and future.
    pub fn subscribe_from(&self, cursor: Cursor) -> Subscription<O> {
        let shared = Arc::clone(&self.shared);
        Subscription { shared, cursor }
    }

    /// Reads the snapshots as they change.
    pub fn snapshots(&self) -> Snapshots<O> {
        let shared = Arc::clone(&self.shared);
        Snapshots { shared, seen: 0 }
    }
}

/// Waits.
///
/// Each wait checks the latest snapshot, then every new one, and returns as soon as the loop stops.
/// The predicate runs in the caller's task, with no lock held. All waits are cancel-safe.
impl<O: Observer> ObservationHandle<O> {
    /// Waits until a snapshot satisfies `predicate`, and returns it.
    ///
    /// # Errors
    /// On timeout, and when the loop stops.
    pub async fn wait_until(
        &self,
        within: Duration,
        predicate: impl FnMut(&O::Snapshot) -> bool,
    ) -> Result<Arc<Observed<O::Snapshot>>, WaitError<O::Snapshot>> {
        self.wait_for("a snapshot that satisfies the condition", within, predicate)
            .await
    }

    /// Like [`wait_until`](Self::wait_until), with a goal for the error message. The goal ends the
    /// sentence "waited 30s for ..".
    pub async fn wait_for(
        &self,
        goal: impl Into<String>,
        within: Duration,
        predicate: impl FnMut(&O::Snapshot) -> bool,
    ) -> Result<Arc<Observed<O::Snapshot>>, WaitError<O::Snapshot>> {
        wait::for_snapshot(&self.shared, goal.into(), within, 0, predicate).await
    }

    /// Like [`wait_for`](Self::wait_for), but ignores snapshots of cycles that began before this
    /// wait, and starts a cycle at once.
    pub async fn wait_from_now(
        &self,
        goal: impl Into<String>,
        within: Duration,
        predicate: impl FnMut(&O::Snapshot) -> bool,
    ) -> Result<Arc<Observed<O::Snapshot>>, WaitError<O::Snapshot>> {
        let first_cycle = self.shared.request_cycle();
        wait::for_snapshot(&self.shared, goal.into(), within, first_cycle, predicate).await
    }

    /// Starts a cycle now instead of at the next tick, and returns its snapshot. The deadline is
    /// that of two cycles, since one may be running. Concurrent callers share one cycle.
    ///
    /// # Errors
    /// When the cycle fails or times out, and when the loop stops.
    pub async fn refresh(&self) -> Result<Arc<Observed<O::Snapshot>>, WaitError<O::Snapshot>> {
        let two_cycles = self.cycle_within.saturating_mul(2);
        self.refresh_within(two_cycles.saturating_add(Duration::from_secs(1)))
            .await
    }

    /// Like [`refresh`](Self::refresh), with the caller's deadline.
    pub async fn refresh_within(
        &self,
        within: Duration,
    ) -> Result<Arc<Observed<O::Snapshot>>, WaitError<O::Snapshot>> {
        wait::for_cycle(&self.shared, within).await
    }
}

impl<O: Observer> Clone for ObservationHandle<O> {
    fn clone(&self) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            cycle_within: self.cycle_within,
        }
    }
}

impl<O: Observer> fmt::Debug for ObservationHandle<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ObservationHandle")
            .field("name", &self.name())
            .field("status", &self.status())
            .field("cursor", &self.cursor())
            .finish_non_exhaustive()
    }
}
