//! Waits for a snapshot or for a new cycle.

use std::{error::Error, fmt, sync::Arc, time::Duration};

use readable::rounded;
use tokio::time::Instant;
use trellis_clock::{Deadline, Stalled, timeout};

use crate::{
    shared::Shared,
    snapshot::Observed,
    status::{CycleFailure, StopReason},
};

/// A wait that failed.
///
/// `Display` prints the goal, the time and the version and age of the last snapshot;
/// [`describe_with`](Self::describe_with) prints the snapshot itself.
#[non_exhaustive]
pub struct WaitError<S> {
    /// The goal; ends the sentence "waited 30s for ..".
    pub goal: String,
    /// The deadline of the wait.
    pub within: Duration,
    /// How long the wait took.
    pub waited: Duration,
    /// Why the wait failed.
    pub reason: WaitReason,
    /// The last snapshot, even if the wait excluded it; `None` if there was none.
    pub last: Option<Arc<Observed<S>>>,
    /// The age of the last snapshot at the end of the wait.
    pub last_age: Option<Duration>,
    /// The last failed cycle, if it failed during the wait or observation still fails.
    pub failure: Option<Arc<CycleFailure>>,
}

/// Why a wait failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// The deadline passed.
    Timeout,
    /// The loop stopped.
    Stopped(StopReason),
    /// The cycle that `refresh` started failed.
    CycleFailed,
    /// The goal was reached, but a stall of the harness leaves it unknown whether that was in time.
    Stalled(Stalled),
}

impl<S> WaitError<S> {
    /// The whole message with the last failure, and with the last snapshot as `describe` prints it:
    /// `waited 30s for node-3 to follow its peers; the last snapshot was height 112, 80ms old`.
    pub fn describe_with(&self, describe: impl FnOnce(&S) -> String) -> String {
        let last = self.last.as_deref().map(|last| describe(&last.snapshot));
        let mut message = self.message(last);
        if let Some(failure) = &self.failure {
            message.push_str("; the last failure: ");
            message.push_str(&readable::in_one_line(failure.as_ref()));
        }
        message
    }

    fn message(&self, last: Option<String>) -> String {
        let (goal, within, waited) = (&self.goal, rounded(self.within), rounded(self.waited));
        let outcome = match self.reason {
            WaitReason::Timeout => format!("waited {within:?} for {goal}"),
            WaitReason::Stopped(reason) => format!(
                "waited {waited:?} of {within:?} for {goal}; observation stopped, because {reason}"
            ),
            WaitReason::Stalled(stalled) => {
                format!("waited {waited:?} of {within:?} for {goal}: {stalled}")
            }
            WaitReason::CycleFailed => {
                format!("waited {waited:?} for {goal}, but it failed")
            }
        };
        match (last, self.last_age) {
            (Some(last), Some(age)) => {
                let age = rounded(age);
                format!("{outcome}; the last snapshot was {last}, {age:?} old")
            }
            _ => format!("{outcome}; there was no snapshot"),
        }
    }
}

impl<S> fmt::Display for WaitError<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let last = self.last.as_deref();
        let version = last.map(|last| format!("version {}", last.version));
        f.write_str(&self.message(version))
    }
}

impl<S> fmt::Debug for WaitError<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe_with(|_| "omitted".to_owned()))
    }
}

impl<S> Error for WaitError<S> {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        let failure = self.failure.as_deref()?;
        Some(failure)
    }
}

/// Waits for a snapshot of `first_cycle` or later that satisfies `predicate`. Each snapshot is
/// checked at most once.
pub(crate) async fn for_snapshot<S, E>(
    shared: &Shared<S, E>,
    goal: String,
    within: Duration,
    mut first_cycle: u64,
    mut predicate: impl FnMut(&S) -> bool,
) -> Result<Arc<Observed<S>>, WaitError<S>> {
    let deadline = Deadline::after(within);
    let check = || {
        let latest = shared.latest().filter(|it| it.cycle >= first_cycle)?;
        first_cycle = latest.cycle + 1;
        predicate(&latest).then(|| {
            deadline
                .check()
                .map(|()| latest)
                .map_err(WaitReason::Stalled)
        })
    };
    wait(shared, goal, within, check).await
}

/// Starts a cycle after this call and waits for its snapshot.
pub(crate) async fn for_cycle<S, E>(
    shared: &Shared<S, E>,
    within: Duration,
) -> Result<Arc<Observed<S>>, WaitError<S>> {
    let cycle = shared.request_cycle();
    let check = || {
        (shared.completed() >= cycle).then(|| {
            let fresh = shared.latest().filter(|latest| latest.cycle >= cycle);
            fresh.ok_or(WaitReason::CycleFailed)
        })
    };
    wait(shared, "a new observation cycle".to_owned(), within, check).await
}

async fn wait<S, E>(
    shared: &Shared<S, E>,
    goal: String,
    within: Duration,
    check: impl FnMut() -> Option<Result<Arc<Observed<S>>, WaitReason>>,
) -> Result<Arc<Observed<S>>, WaitError<S>> {
    let began_at = Instant::now();
    let reason = match timeout(within, shared.until(check)).await {
        Ok(Ok(Ok(snapshot))) => return Ok(snapshot),
        Ok(Ok(Err(reason))) => reason,
        Ok(Err(reason)) => WaitReason::Stopped(reason),
        Err(_elapsed) => WaitReason::Timeout,
    };
    let last = shared.latest();
    let is_failing = shared.status().is_failing();
    let failure = shared.last_failure();
    Err(WaitError {
        goal,
        within,
        waited: began_at.elapsed(),
        reason,
        last_age: last.as_deref().map(Observed::age),
        last,
        failure: failure.filter(|failure| is_failing || failure.at >= began_at),
    })
}
