//! Snapshots and the cell that holds the latest one.

use std::{ops::Deref, sync::Arc, time::Duration};

use spin::{Yield, mutex::SpinMutex};
use tokio::time::Instant;

/// A snapshot with its cycle and age. Derefs to the snapshot.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Observed<S> {
    /// The observer's snapshot.
    pub snapshot: S,
    /// Counts the snapshots, from 1.
    pub version: u64,
    /// The cycle that took the snapshot. Failed cycles are counted too.
    pub cycle: u64,
    /// When that cycle began.
    pub began_at: Instant,
    /// When the snapshot was taken.
    pub taken_at: Instant,
}

impl<S> Observed<S> {
    /// How long ago the snapshot was taken.
    pub fn age(&self) -> Duration {
        self.taken_at.elapsed()
    }
}

impl<S> Deref for Observed<S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.snapshot
    }
}

/// Holds the latest snapshot.
///
/// A spin lock, because it is held only to increment a counter. It saves the second atomic exchange
/// of a std lock and keeps a read within twice the cost of an `Arc` clone (`cargo bench`).
pub(crate) struct LatestCell<S>(SpinMutex<Option<Arc<Observed<S>>>, Yield>);

impl<S> LatestCell<S> {
    pub(crate) fn new() -> Self {
        Self(SpinMutex::new(None))
    }

    pub(crate) fn get(&self) -> Option<Arc<Observed<S>>> {
        self.0.lock().clone()
    }

    /// Stores a snapshot and returns the previous one, to be dropped by the caller.
    #[must_use = "drop it where no lock is held"]
    pub(crate) fn replace(&self, observed: Arc<Observed<S>>) -> Option<Arc<Observed<S>>> {
        self.0.lock().replace(observed)
    }
}
