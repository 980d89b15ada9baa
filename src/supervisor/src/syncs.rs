//! Slow and failing syncs: the setting, and the threads that it holds.

use std::{
    mem,
    path::PathBuf,
    time::{Duration, Instant},
};

use crate::{FileCall, Syncs, disk::SyncCall, tracee::Tracee};

/// The syncs in the folder of the node that have been entered, and neither run nor failed yet.
#[derive(Debug, Default)]
pub(crate) struct SyncQueue {
    setting: Syncs,
    pub(crate) disturbed: u64,
    /// The oldest comes first.
    waiting: Vec<Waiting>,
}

#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) tracee: Tracee,
    /// `None` for a synchronous write.
    pub(crate) sync: Option<SyncCall>,
    pub(crate) point: Option<(FileCall, PathBuf)>,
    since: Instant,
}

impl SyncQueue {
    pub(crate) fn is_normal(&self) -> bool {
        self.setting == Syncs::Normal
    }

    /// Counts a write that was made to fail.
    pub(crate) fn note_failed_write(&mut self) {
        self.disturbed += 1;
    }

    /// Changes the setting, and returns the number of syncs that the previous one disturbed.
    pub(crate) fn set(&mut self, setting: Syncs) -> u64 {
        self.setting = setting;
        let waiting = self.waiting.iter().filter(|waiting| self.disturbs(waiting));
        let inherited = waiting.count() as u64;
        mem::replace(&mut self.disturbed, inherited)
    }

    pub(crate) fn push(
        &mut self,
        tracee: Tracee,
        sync: Option<SyncCall>,
        point: Option<(FileCall, PathBuf)>,
    ) {
        let waiting = Waiting {
            tracee,
            sync,
            point,
            since: Instant::now(),
        };
        self.disturbed += u64::from(self.disturbs(&waiting));
        self.waiting.push(waiting);
    }

    pub(crate) fn remove(&mut self, tracee: Tracee) {
        self.waiting.retain(|waiting| waiting.tracee != tracee);
    }

    /// The time until the next sync is due.
    pub(crate) fn next_due(&self) -> Option<Duration> {
        let waited = self.waiting.first()?.since.elapsed();
        match self.setting {
            Syncs::Slow(delay) => Some(delay.saturating_sub(waited)),
            Syncs::Normal | Syncs::Failing => Some(Duration::ZERO),
        }
    }

    pub(crate) fn pop_due(&mut self) -> Option<Waiting> {
        self.next_due()?.is_zero().then(|| self.waiting.remove(0))
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.setting == Syncs::Failing
    }

    /// Whether the node is told of a failure.
    pub(crate) fn fails(&self, waiting: &Waiting) -> bool {
        self.is_failing() && waiting.sync.as_ref().is_none_or(SyncCall::can_fail)
    }

    fn disturbs(&self, waiting: &Waiting) -> bool {
        matches!(self.setting, Syncs::Slow(_)) || self.fails(waiting)
    }
}
