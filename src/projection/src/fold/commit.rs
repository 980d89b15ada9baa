//! The committer: one thread that writes batches in their order, and retries while the disk or the store is full. It never skips one.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver},
    },
    thread,
    time::{Duration, Instant},
};

use tokio::sync::watch;

use super::Input;
use crate::{
    health::age,
    metrics::Metrics,
    node::NodeStatus,
    storage::{Clearing, Part, StorageError, ViewStore},
    types::{ViewTable, ViewType},
};

/// The pause after the first failed write. It doubles up to [`PAUSE_MAX`].
const PAUSE: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How many views one clearing transaction scans. Batches are written in between.
const CLEARED_AT_ONCE: usize = 10_000;

/// The work of the committer.
pub(super) enum Job {
    Commit(Batch),
    /// Answer queries from this generation.
    Serve(ViewTable),
    RemovePendingPlan(ViewType),
    /// Remove views, and report it with this number.
    Clear(Clearing, u64),
}

/// A batch.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) parts: Vec<Part>,
    /// The sequence that the live feed may acknowledge after the commit.
    pub(super) through: Option<u64>,
    /// When the last event of each generation was published.
    pub(super) published: Vec<(ViewTable, i128)>,
}

/// The store has failed, or is full while the node stops.
struct GivenUp;

pub(super) struct Committer {
    pub(super) store: Arc<ViewStore>,
    pub(super) inputs: mpsc::Sender<Input>,
    /// The committed sequence, which may be acknowledged. Declared after the store, so that it is dropped after it.
    pub(super) committed: watch::Sender<u64>,
    pub(super) status: watch::Sender<NodeStatus>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) is_stopping: Arc<AtomicBool>,
}

impl Committer {
    /// Works until the fold thread has ended.
    pub(super) fn run(self, jobs: &Receiver<Job>) {
        let mut clearing: VecDeque<(Clearing, u64)> = VecDeque::new();
        loop {
            let job = if clearing.is_empty() {
                jobs.recv().map_err(|_| mpsc::TryRecvError::Disconnected)
            } else {
                jobs.try_recv()
            };
            let done = match job {
                Ok(Job::Commit(closed)) => self.commit(closed),
                Ok(Job::Serve(table)) => self.persist(|| self.store.serve(&table)),
                Ok(Job::RemovePendingPlan(view_type)) => {
                    self.persist(|| self.store.set_pending_plan(&view_type, None))
                }
                Ok(Job::Clear(views, number)) => {
                    clearing.push_back((views, number));
                    Ok(())
                }
                Err(mpsc::TryRecvError::Empty) => self.clear(&mut clearing),
                // Views that are not removed yet have no checkpoint, and are removed after the next start.
                Err(mpsc::TryRecvError::Disconnected) => return,
            };
            if let Err(GivenUp) = done {
                self.notify(Input::GivenUp);
                return;
            }
        }
    }

    fn commit(&self, mut closed: Batch) -> Result<(), GivenUp> {
        let begun = Instant::now();
        self.persist(|| self.store.commit(&mut closed.parts))?;
        let sizes = closed.parts.iter().map(Part::size);
        let (views, bytes) = sizes.fold((0, 0), |sum, size| (sum.0 + size.0, sum.1 + size.1));
        self.metrics.committed(views, bytes, begun.elapsed());
        for (table, published) in &closed.published {
            self.metrics.visible(table, age(*published));
        }
        if let Some(through) = closed.through {
            self.committed.send_replace(through);
        }
        let used_bytes = self.store.used_bytes();
        self.status
            .send_modify(|status| status.used_bytes = used_bytes);
        self.notify(Input::Committed);
        Ok(())
    }

    fn clear(&self, clearing: &mut VecDeque<(Clearing, u64)>) -> Result<(), GivenUp> {
        let Some((views, number)) = clearing.front_mut() else {
            return Ok(());
        };
        let has_more = self.persist(|| self.store.clear(views, CLEARED_AT_ONCE))?;
        if !has_more {
            self.notify(Input::Cleared(views.table.clone(), *number));
            clearing.pop_front();
        }
        Ok(())
    }

    fn notify(&self, input: Input) {
        // The fold thread ends first.
        let _ = self.inputs.send(input);
    }

    /// Repeats `attempt` with pauses while the disk or the store is full, until the node stops. Any other error fails the node.
    fn persist<T>(
        &self,
        mut attempt: impl FnMut() -> Result<T, StorageError>,
    ) -> Result<T, GivenUp> {
        let mut pause = PAUSE;
        let mut was_full = false;
        loop {
            let error = match attempt() {
                Err(error) => error,
                Ok(value) => {
                    if pause > PAUSE {
                        self.status
                            .send_modify(|status| status.storage_error = None);
                    }
                    return Ok(value);
                }
            };
            self.metrics.commit_failed();
            let is_full = self.store.is_full(&error);
            // Space may have been freed between the attempt and this check. The next attempt decides.
            if !is_full && !was_full {
                let error = readable::in_one_line(&error);
                let reason = format!("cannot write to the store: {error}");
                self.status.send_modify(|status| status.fail(reason));
                return Err(GivenUp);
            }
            was_full = is_full;
            tracing::warn!(%error, "cannot write to the store; trying again");
            let trouble = Some(error.to_string());
            self.status
                .send_modify(|status| status.storage_error = trouble);
            if self.is_stopping.load(Ordering::Relaxed) {
                return Err(GivenUp);
            }
            thread::sleep(pause);
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }
}
