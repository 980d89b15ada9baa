//! The background writer: writes keys, one after the other, until it is stopped.

mod changes;

use std::{future::pending, sync::Arc, time::Duration};

use tokio::sync::{OwnedRwLockReadGuard, RwLock, mpsc, watch};
use tokio_util::sync::CancellationToken;
use trellis_runtime::Excuses;

pub use self::changes::Overwrites;
use self::changes::{Change, Changes};
use super::{KvFeature, KvSession};
use crate::StepResult;

/// The time for one more write after a failover. An earlier one may still hang on the old leader.
const WRITE_WITHIN: Duration = Duration::from_secs(15);

/// How many writes were acknowledged and how many failed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WriteCounts {
    /// Acknowledged by a node.
    pub acknowledged: u64,
    /// Refused, or without an answer.
    pub failed: u64,
}

/// A background task that writes.
pub(super) struct Writer {
    stop: CancellationToken,
    pub(super) overwrites: Overwrites,
    pub(super) counts: watch::Receiver<WriteCounts>,
    /// Held for reading by each write that runs beside the task.
    beside: Arc<RwLock<()>>,
}

impl Writer {
    /// Starts writing through `session`, until it is stopped or the cluster is released.
    pub(super) fn start(session: &KvSession, overwrites: Overwrites) -> Self {
        let stop = session.cluster().tasks().token().child_token();
        let (progress, counts) = watch::channel(WriteCounts::default());
        let (writer, stopped) = (session.clone(), stop.clone());
        let tasks = session.cluster().tasks().rewindable();
        tasks.spawn("writer", async move {
            writer.keep_writing(&stopped, &progress, overwrites).await;
        });
        Self {
            stop,
            overwrites,
            counts,
            beside: Arc::default(),
        }
    }

    /// Keeps [`Self::stop`] waiting until the result is dropped.
    pub(super) fn hold(&self) -> Option<OwnedRwLockReadGuard<()>> {
        Arc::clone(&self.beside).try_read_owned().ok()
    }

    /// Stops after the current writes.
    pub(super) async fn stop(mut self) -> WriteCounts {
        self.stop.cancel();
        // The sender is dropped when the task has ended.
        while self.counts.changed().await.is_ok() {}
        drop(self.beside.write().await);
        *self.counts.borrow()
    }
}

impl KvSession {
    /// Waits for an acknowledged write that the background writer begins from now on. Needs none without a writer, while faults leave no majority, or after [`KvSession::allow_lasting_failure`].
    ///
    /// # Errors
    /// No acknowledged write in time; or an interruption.
    #[doc(hidden)]
    pub async fn confirm_writer_works(&self) -> StepResult {
        let Some(acknowledged) = self.later_writes(1).filter(|_| !self.may_keep_failing()) else {
            return Ok(());
        };
        if !self.store.has_majority() {
            return self.confirm_writer_worked();
        }
        let goal = "a write of the background writer to succeed in the end";
        let within = Excuses(&self.cluster().timeline().view())
            .failover()
            .saturating_add(WRITE_WITHIN);
        let confirmed = self.complete_within(goal, within, acknowledged).await;
        confirmed.map_err(|error| error.with_text(format!("{error}\n  if the system needs longer, set `failover_within`; if it has no failover, write `requests may keep failing`")))
    }

    /// Ends when `count` writes that the background writer begins from now on are acknowledged. `None` without a writer.
    #[doc(hidden)]
    pub fn later_writes(&self, count: u64) -> Option<impl Future<Output = ()> + use<>> {
        let mut counts = self.write_counts()?;
        let before = *counts.borrow();
        let session = self.clone();
        let acknowledged = async move {
            // The write that is under way may have been performed before the last step. It does not count, so another begins beside it.
            let mut beside = session.write_beside();
            let mut own_writes = 0;
            // The count of the writer once the write that was under way has ended.
            let mut baseline = None;
            let mut by_writer = 0;
            while own_writes + by_writer < count {
                tokio::select! {
                    biased;
                    Some(()) = beside.recv() => own_writes = 1,
                    changed = counts.changed() => changed.ok()?,
                }
                let now = *counts.borrow();
                baseline = baseline.or((now != before).then_some(now.acknowledged));
                by_writer = baseline.map_or(0, |start| now.acknowledged - start);
            }
            Some(())
        };
        Some(async {
            // A writer that has ended never reaches the count.
            if acknowledged.await.is_none() {
                pending::<()>().await;
            }
        })
    }

    /// Writes one new key in the background, and tells if that is acknowledged.
    fn write_beside(&self) -> mpsc::Receiver<()> {
        let (sender, acknowledged) = mpsc::channel(1);
        let session = self.clone();
        let hold = self.hold_writer();
        let tasks = self.cluster().tasks().rewindable();
        tasks.spawn("one more write", async move {
            let _hold = hold;
            if session.apply(Change::of_new(session.next_key())).await {
                let _ = sender.try_send(());
            }
        });
        acknowledged
    }

    /// Returns whether all of it was acknowledged.
    async fn apply(&self, change: Change) -> bool {
        for value in &change.values {
            if self.change(&change.key, value.as_deref()).await.is_err() {
                return false;
            }
        }
        true
    }

    /// Writes new keys, one after the other, until `stop` is cancelled; the current write is finished. After a failure it waits for a leader.
    pub async fn write_until(&self, stop: &CancellationToken, counts: &watch::Sender<WriteCounts>) {
        self.keep_writing(stop, counts, Overwrites::Nothing).await;
    }

    /// Like [`KvSession::start_writing`], for a writer that also changes keys that it has written.
    ///
    /// # Errors
    /// A writer that runs already.
    #[doc(hidden)]
    pub fn start_overwriting(&self, overwrites: Overwrites) -> StepResult {
        self.start_writer(overwrites)
    }

    async fn keep_writing(
        &self,
        stop: &CancellationToken,
        counts: &watch::Sender<WriteCounts>,
        overwrites: Overwrites,
    ) {
        let mut changes = Changes::new(overwrites, self.has(KvFeature::Deletes));
        while !stop.is_cancelled() {
            if self.apply(changes.next(|| self.next_key())).await {
                counts.send_modify(|counts| counts.acknowledged += 1);
                continue;
            }
            counts.send_modify(|counts| counts.failed += 1);
            stop.run_until_cancelled(self.store.await_leader()).await;
        }
    }
}
