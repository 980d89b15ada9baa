//! State shared by the loop and its readers. All locks of the crate are here.
//!
//! No application code runs while a lock is held: no predicate, clone or destructor.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use spin::{Yield, mutex::SpinMutex};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

use crate::{
    history::{Backlog, Cursor, History},
    observer::Observer,
    snapshot::Observed,
    status::{CycleFailure, CyclePhase, FailureKind, ObservationStatus, StopReason},
};

/// The shared state for observer `O`.
pub(crate) type SharedOf<O> = Shared<<O as Observer>::Snapshot, <O as Observer>::Event>;

/// A phase that is this late blocks its thread; less may be a scheduling delay.
const BLOCKING_AFTER: Duration = Duration::from_secs(1);

/// A running cycle.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cycle {
    pub(crate) number: u64,
    pub(crate) began_at: Instant,
}

pub(crate) struct Shared<S, E> {
    pub(crate) name: String,
    /// A spin lock, because it is held only to increment a counter. It saves the second atomic exchange
    /// of a std lock and keeps a read within twice the cost of an `Arc` clone (`cargo bench`).
    latest: SpinMutex<Option<Arc<Observed<S>>>, Yield>,
    core: Mutex<Core<E>>,
    /// Wakes all waits, after each cycle and at the end.
    ticks: watch::Sender<()>,
    /// Wakes the loop.
    refresh: Notify,
}

struct Core<E> {
    history: History<E>,
    snapshots: u64,
    started: u64,
    completed: u64,
    /// The next cycle starts without waiting for the tick while this is above `started`.
    requested: u64,
    phase: Option<RunningPhase>,
    failing: Option<Failing>,
    last_failure: Option<Arc<CycleFailure>>,
    first_panic: Option<Arc<CycleFailure>>,
    stopped: Option<StopReason>,
}

#[derive(Clone, Copy)]
struct RunningPhase {
    phase: CyclePhase,
    began_at: Instant,
    within: Duration,
}

#[derive(Clone, Copy)]
struct Failing {
    since: Instant,
    consecutive: u64,
}

impl<S, E> Shared<S, E> {
    pub(crate) fn new(name: String, history_entries_max: usize) -> Self {
        Self {
            name,
            latest: SpinMutex::new(None),
            core: Mutex::new(Core {
                history: History::new(history_entries_max),
                snapshots: 0,
                started: 0,
                completed: 0,
                requested: 0,
                phase: None,
                failing: None,
                last_failure: None,
                first_panic: None,
                stopped: None,
            }),
            ticks: watch::Sender::new(()),
            refresh: Notify::new(),
        }
    }
}

/// Used by the loop.
impl<S, E> Shared<S, E> {
    pub(crate) fn begin_cycle(&self) -> Cycle {
        let mut core = self.core.lock();
        core.started += 1;
        Cycle {
            number: core.started,
            began_at: Instant::now(),
        }
    }

    pub(crate) fn enter(&self, phase: CyclePhase, within: Duration) {
        self.core.lock().phase = Some(RunningPhase {
            phase,
            began_at: Instant::now(),
            within,
        });
    }

    /// Publishes snapshot, events and status together. Does nothing after the stop.
    pub(crate) fn complete_cycle(
        &self,
        cycle: Cycle,
        events: Vec<E>,
        outcome: Result<S, CycleFailure>,
    ) {
        let now = Instant::now();
        // Dropped after the lock is released.
        let _replaced;
        let _dropped;

        let mut core = self.core.lock();
        if core.stopped.is_some() {
            drop(core);
            return;
        }
        let was_failing = core.failing;
        let failure = match outcome {
            Ok(snapshot) => {
                core.failing = None;
                core.snapshots += 1;
                let observed = Arc::new(Observed {
                    snapshot,
                    version: core.snapshots,
                    cycle: cycle.number,
                    began_at: cycle.began_at,
                    taken_at: now,
                });
                _replaced = self.latest.lock().replace(observed);
                None
            }
            Err(failure) => Some(core.fail(failure)),
        };
        _dropped = core.history.publish(events);
        core.phase = None;
        core.completed = cycle.number;
        drop(core);

        self.ticks.send_replace(());
        self.log_transition(was_failing, failure.as_deref());
    }

    /// Logs the first failure and the recovery, not each failed cycle.
    fn log_transition(&self, was_failing: Option<Failing>, failure: Option<&CycleFailure>) {
        let observation = self.name.as_str();
        match (was_failing, failure) {
            (None, Some(failure)) => {
                tracing::warn!(
                    observation,
                    error = readable::in_one_line(failure),
                    "observation failed"
                );
            }
            (Some(failing), None) => {
                let cycles = failing.consecutive;
                tracing::info!(observation, cycles, "observation recovered");
            }
            _ => {}
        }
    }

    /// Marks the observation as stopped. Later reasons are ignored.
    pub(crate) fn stop(&self, reason: StopReason) {
        let mut core = self.core.lock();
        if core.stopped.is_some() {
            return;
        }
        core.stopped = Some(reason);
        drop(core);
        self.ticks.send_replace(());
    }

    /// Returns once a reader has requested a cycle that has not started yet. Cancel-safe.
    pub(crate) async fn refresh_requested(&self) {
        loop {
            let woken = self.refresh.notified();
            {
                let core = self.core.lock();
                if core.requested > core.started {
                    return;
                }
            }
            woken.await;
        }
    }
}

/// Used by the handles.
impl<S, E> Shared<S, E> {
    pub(crate) fn latest(&self) -> Option<Arc<Observed<S>>> {
        self.latest.lock().clone()
    }

    pub(crate) fn completed(&self) -> u64 {
        self.core.lock().completed
    }

    pub(crate) fn cursor(&self) -> Cursor {
        self.core.lock().history.end()
    }

    pub(crate) fn events_since(&self, cursor: Cursor) -> Backlog<E> {
        self.core.lock().history.since(cursor)
    }

    pub(crate) fn first_panic(&self) -> Option<Arc<CycleFailure>> {
        self.core.lock().first_panic.clone()
    }

    pub(crate) fn last_failure(&self) -> Option<Arc<CycleFailure>> {
        match self.status() {
            ObservationStatus::Failing { last_error, .. } => Some(last_error),
            _ => self.core.lock().last_failure.clone(),
        }
    }

    pub(crate) fn status(&self) -> ObservationStatus {
        self.core.lock().status()
    }

    /// Requests a cycle that starts after this call, and returns its number. Requests during one
    /// cycle share the next one.
    pub(crate) fn request_cycle(&self) -> u64 {
        let mut core = self.core.lock();
        let next = core.started + 1;
        core.requested = core.requested.max(next);
        drop(core);
        self.refresh.notify_one();
        next
    }

    /// Calls `check` now, after each cycle and at the stop, until it returns a value. Fails when
    /// the loop has stopped. `check` runs without a lock. Cancel-safe.
    pub(crate) async fn until<T>(
        &self,
        mut check: impl FnMut() -> Option<T>,
    ) -> Result<T, StopReason> {
        let mut ticks = self.ticks.subscribe();
        loop {
            // Read before the check, so that the result of the last cycle is not missed.
            let stopped = self.core.lock().stopped;
            if let Some(value) = check() {
                return Ok(value);
            }
            if let Some(reason) = stopped {
                return Err(reason);
            }
            ticks.changed().await.expect("`self` owns the sender");
        }
    }
}

impl<E> Core<E> {
    fn fail(&mut self, failure: CycleFailure) -> Arc<CycleFailure> {
        let failing = self.failing.get_or_insert(Failing {
            since: failure.at,
            consecutive: 0,
        });
        failing.consecutive += 1;
        let failure = Arc::new(failure);
        self.last_failure = Some(Arc::clone(&failure));
        if matches!(failure.kind, FailureKind::Panicked { .. }) {
            self.first_panic.get_or_insert_with(|| Arc::clone(&failure));
        }
        failure
    }

    fn status(&self) -> ObservationStatus {
        if let Some(reason) = self.stopped {
            return ObservationStatus::Stopped { reason };
        }
        if let Some(status) = self.blocking() {
            return status;
        }
        match (self.failing, &self.last_failure) {
            (Some(failing), Some(last_error)) => ObservationStatus::Failing {
                since: failing.since,
                consecutive: failing.consecutive,
                last_error: Arc::clone(last_error),
            },
            _ if self.completed == 0 => ObservationStatus::Starting,
            _ => ObservationStatus::Running,
        }
    }

    /// A phase long past its deadline blocks the loop's thread, so its timer could not drop it. The
    /// loop cannot report that itself.
    fn blocking(&self) -> Option<ObservationStatus> {
        let RunningPhase {
            phase,
            began_at,
            within,
        } = self.phase?;
        let deadline = began_at.checked_add(within)?;
        let at = Instant::now();
        if at.duration_since(deadline) < BLOCKING_AFTER {
            return None;
        }
        let failing = self.failing.unwrap_or(Failing {
            since: deadline,
            consecutive: 0,
        });
        Some(ObservationStatus::Failing {
            since: failing.since,
            consecutive: failing.consecutive + 1,
            last_error: Arc::new(CycleFailure {
                cycle: self.started,
                phase,
                kind: FailureKind::Blocking { within },
                at,
            }),
        })
    }
}
