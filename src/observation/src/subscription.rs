//! Subscriptions to events and snapshots. Subscribers read from the shared history at their own pace, so a slow
//! one never delays the loop.

use std::sync::Arc;

use crate::{
    history::{Backlog, Cursor},
    observer::Observer,
    shared::SharedOf,
    snapshot::Observed,
};

/// Reads the events of an observation from a cursor on.
pub struct Subscription<O: Observer> {
    pub(crate) shared: Arc<SharedOf<O>>,
    pub(crate) cursor: Cursor,
}

impl<O: Observer> Subscription<O> {
    /// Waits for events after the last read. `None` when the loop has stopped and all events were
    /// read. Has no deadline. Cancel-safe.
    pub async fn next(&mut self) -> Option<Backlog<O::Event>> {
        let unread = || Some(self.shared.events_since(self.cursor)).filter(|it| !it.is_empty());
        let backlog = self.shared.until(unread).await.ok()?;
        self.cursor = backlog.next;
        Some(backlog)
    }

    /// The position after the last read.
    pub fn cursor(&self) -> Cursor {
        self.cursor
    }
}

/// Reads the snapshots of an observation. It always returns the newest one and skips older ones.
pub struct Snapshots<O: Observer> {
    pub(crate) shared: Arc<SharedOf<O>>,
    pub(crate) seen: u64,
}

impl<O: Observer> Snapshots<O> {
    /// Waits for a snapshot that is newer than the last returned one. `None` when the loop has
    /// stopped. Has no deadline. Cancel-safe.
    pub async fn changed(&mut self) -> Option<Arc<Observed<O::Snapshot>>> {
        let newer = || self.shared.latest().filter(|it| it.version > self.seen);
        let newer = self.shared.until(newer).await.ok()?;
        self.seen = newer.version;
        Some(newer)
    }
}
