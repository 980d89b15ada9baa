//! Readers of 9009a13: marks, waits after a mark, and the health of sources.

#![allow(deprecated)]

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;

use crate::{
    Backlog, Cursor, ObservationHandle, ObservationStatus, Observed, Observer, SourceHealth,
    WaitError, wait,
};

/// Excludes snapshots that may not show an earlier action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[deprecated = "use `ObservationHandle::wait_from_now`"]
pub enum Since {
    /// Only snapshots of cycles that began after this one.
    Cycle(u64),
    /// Only snapshots of cycles that began at this instant or later.
    Instant(Instant),
    /// Only snapshots that are newer than this version.
    Version(u64),
}

impl Since {
    fn admits<S>(self, observed: &Observed<S>) -> bool {
        match self {
            Self::Cycle(cycle) => observed.cycle > cycle,
            Self::Instant(instant) => observed.began_at >= instant,
            Self::Version(version) => observed.version > version,
        }
    }
}

/// Deprecated.
impl<O: Observer> ObservationHandle<O> {
    /// The present, for [`wait_fresh`](Self::wait_fresh).
    #[deprecated = "use `wait_from_now` after the action"]
    pub fn mark(&self) -> Since {
        Since::Cycle(self.shared.started())
    }

    /// Like [`wait_for`](Self::wait_for), but ignores snapshots from before `since`.
    #[deprecated = "use `wait_from_now`"]
    pub async fn wait_fresh(
        &self,
        goal: impl Into<String>,
        since: Since,
        within: Duration,
        mut predicate: impl FnMut(&O::Snapshot) -> bool,
    ) -> Result<Arc<Observed<O::Snapshot>>, WaitError<O::Snapshot>> {
        let holds = |seen: &Observed<O::Snapshot>| since.admits(seen) && predicate(seen);
        wait::for_observed(&self.shared, goal.into(), within, 0, holds).await
    }

    /// Waits for events after `cursor`. `None` when the loop has stopped and there are none.
    #[deprecated = "use `subscribe_from`"]
    pub async fn next_after(&self, cursor: Cursor) -> Option<Backlog<O::Event>> {
        self.subscribe_from(cursor).next().await
    }

    /// The last results of [`poll_sources`](crate::poll_sources) for the current sources, in their order.
    #[deprecated = "keep the results of `poll_sources` in the snapshot"]
    pub fn sources_health(&self) -> Vec<SourceHealth> {
        self.shared.health.all()
    }
}

impl ObservationStatus {
    /// True once the loop has ended.
    #[deprecated = "match `ObservationStatus::Stopped`"]
    pub fn is_stopped(&self) -> bool {
        matches!(self, Self::Stopped { .. })
    }
}
