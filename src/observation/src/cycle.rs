//! The polling loop. It runs in the one task that `runtime` owns; readers see its results through
//! `shared`.

use std::{panic::AssertUnwindSafe, sync::Arc};

use futures::FutureExt;
use readable::panic_text;
use tokio::{
    select,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;
use trellis_clock::timeout;

use crate::{
    config::ObservationConfig,
    observer::Observer,
    shared::{Shared, SharedOf},
    source::{DynError, SourceProvider},
    status::{CycleFailure, CyclePhase, FailureKind, StopReason},
};

/// The observer, its state and the loop that polls it.
pub(crate) struct Cycles<O: Observer, P> {
    observer: O,
    provider: P,
    config: ObservationConfig,
    shared: Arc<SharedOf<O>>,
    /// `None` before the first `init` and after a panic, which may have left it inconsistent.
    state: Option<O::State>,
    /// The number of the running cycle.
    cycle: u64,
}

impl<O, P> Cycles<O, P>
where
    O: Observer,
    P: SourceProvider<O::Source>,
{
    pub(crate) fn new(
        observer: O,
        provider: P,
        config: ObservationConfig,
        shared: Arc<SharedOf<O>>,
    ) -> Self {
        Self {
            observer,
            provider,
            config,
            shared,
            state: None,
            cycle: 0,
        }
    }

    /// Runs cycles until `cancel` is cancelled, which also drops a running cycle.
    pub(crate) async fn run(mut self, cancel: CancellationToken) {
        let _stop = StopOnDrop(Arc::clone(&self.shared));
        let shared = Arc::clone(&self.shared);
        loop {
            let tick = sleep(self.config.interval);
            select! {
                biased;
                () = cancel.cancelled() => break,
                () = self.cycle() => {}
            }
            select! {
                biased;
                () = cancel.cancelled() => break,
                () = shared.refresh_requested() => {}
                () = tick => {}
            }
        }
        shared.stop(StopReason::Cancelled);
    }

    async fn cycle(&mut self) {
        let cycle = self.shared.begin_cycle();
        self.cycle = cycle.number;
        let completed = AssertUnwindSafe(async {
            let mut events = Vec::new();
            let outcome = self.observe(&mut events).await;
            self.shared.complete_cycle(cycle, events, outcome);
        });
        // Each call into the application is guarded on its own, so only a destructor can panic here.
        if let Err(panic) = completed.catch_unwind().await {
            let failure = self.failure(CyclePhase::Release, panicked(panic.as_ref()));
            self.shared.complete_cycle(cycle, Vec::new(), Err(failure));
        }
    }

    /// One cycle. After a failure, `events` holds those that were found before it.
    async fn observe(&mut self, events: &mut Vec<O::Event>) -> Result<O::Snapshot, CycleFailure> {
        let list = async { self.provider.sources().await };
        let sources = self.guarded(CyclePhase::Sources, list).await?;
        let mut state = if let Some(state) = self.state.take() {
            state
        } else {
            let init = async { self.observer.init(&sources).await };
            self.guarded(CyclePhase::Init, init).await?
        };
        let poll = async {
            let (found, result) = match self.observer.poll(&sources, &mut state).await {
                Ok(found) => (found, Ok(())),
                Err(failure) => (failure.events, Err(failure.error)),
            };
            *events = found;
            result
        };
        let snapshot = match self.guarded(CyclePhase::Poll, poll).await {
            Ok(()) => {
                let snapshot = async { Ok(self.observer.snapshot(&state)) };
                self.guarded(CyclePhase::Snapshot, snapshot).await
            }
            // The state may be inconsistent, so it is dropped.
            Err(failure) if matches!(failure.kind, FailureKind::Panicked { .. }) => {
                return Err(failure);
            }
            Err(failure) => Err(failure),
        };
        self.state = Some(state);
        snapshot
    }

    /// Runs a call into the application with a deadline, and catches panics, also those of the
    /// future's destructor.
    async fn guarded<T>(
        &self,
        phase: CyclePhase,
        call: impl Future<Output = Result<T, DynError>>,
    ) -> Result<T, CycleFailure> {
        let within = self.config.poll_timeout;
        self.shared.enter(phase, within);
        let bounded = async move { timeout(within, call).await };
        let kind = match AssertUnwindSafe(bounded).catch_unwind().await {
            Ok(Ok(Ok(value))) => return Ok(value),
            Ok(Ok(Err(error))) => FailureKind::Failed(error.into()),
            Ok(Err(_elapsed)) => FailureKind::TimedOut { within },
            Err(panic) => panicked(panic.as_ref()),
        };
        Err(self.failure(phase, kind))
    }

    fn failure(&self, phase: CyclePhase, kind: FailureKind) -> CycleFailure {
        CycleFailure {
            cycle: self.cycle,
            phase,
            kind,
            at: Instant::now(),
        }
    }
}

fn panicked(panic: &(dyn std::any::Any + Send)) -> FailureKind {
    FailureKind::Panicked {
        message: panic_text(panic).to_owned(),
    }
}

/// Marks the observation as stopped when the loop's task is aborted.
struct StopOnDrop<S, E>(Arc<Shared<S, E>>);

impl<S, E> Drop for StopOnDrop<S, E> {
    fn drop(&mut self) {
        self.0.stop(StopReason::Aborted);
    }
}
