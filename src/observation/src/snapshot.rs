//! Snapshots.

use std::{ops::Deref, time::Duration};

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
