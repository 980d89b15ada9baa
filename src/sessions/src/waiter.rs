//! Waiter: shows progress during a wait, and ends it early when the goal cannot be reached any more.

use std::{pin::pin, sync::Arc, time::Duration};

use futures::future::{Either, select};
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::Progress;
use trellis_clock::{Deadline, Instant};
use trellis_domain::VerdictKind;
use trellis_observation::{WaitError, WaitReason};
use trellis_runtime::Cluster;

use crate::{Needs, StepError, StepResult, error::background_failure};

/// The interval of progress reports.
const PROGRESS_EVERY: Duration = Duration::from_millis(500);

/// Waits on behalf of one scenario. Cheap to clone.
#[derive(Clone)]
pub struct Waiter {
    progress: Arc<dyn Progress>,
    cancel: CancellationToken,
    cluster: Option<Cluster>,
}

impl Waiter {
    /// A waiter before there is a cluster; `cancel` ends its waits.
    pub fn new(progress: Arc<dyn Progress>, cancel: CancellationToken) -> Self {
        Self {
            progress,
            cancel,
            cluster: None,
        }
    }

    /// A waiter whose waits end with `cluster`, or when nodes are down that they need.
    pub fn of(cluster: &Cluster) -> Self {
        Self {
            progress: Arc::clone(cluster.progress()),
            cancel: cluster.tasks().token().clone(),
            cluster: Some(cluster.clone()),
        }
    }

    /// Awaits `work` while reporting the goal, the last `seen` state and the remaining time. `work` must enforce the deadline.
    ///
    /// # Errors
    /// An interruption, a node that it `needs` and that is down, or a stall that leaves it unknown whether `work` ended in time; the result of `work` is the caller's.
    pub async fn watched<T>(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        seen: impl Fn() -> String + Sync,
        work: impl Future<Output = T>,
    ) -> StepResult<T> {
        let deadline = Deadline::after(within);
        let done = self.supervised(needs, goal, within, seen, work).await?;
        let stalled = |error| StepError::from(error).within(format!("waited for {goal}"));
        deadline.check().map(|()| done).map_err(stalled)
    }

    /// Like [`Waiter::watched`], where `within` is a limit and no part of a claim. A stall only makes it longer.
    ///
    /// # Errors
    /// An interruption, or a node that it `needs` and that is down.
    pub async fn supervised<T>(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        seen: impl Fn() -> String + Sync,
        work: impl Future<Output = T>,
    ) -> StepResult<T> {
        let failure = pin!(self.supervise(needs, goal, within, &seen));
        // `work` is polled first, since the goal may have been reached before a node went down.
        match select(pin!(work), failure).await {
            Either::Left((done, _)) => Ok(done),
            Either::Right((error, _)) => Err(error),
        }
    }

    /// Reports progress until the wait must fail. Not generic, so that it is compiled once.
    async fn supervise(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        seen: &(dyn Fn() -> String + Sync),
    ) -> StepError {
        let deadline = Instant::now() + within;
        let mut lost = pin!(self.lost(needs));
        let mut ticks = interval(PROGRESS_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.tick().await;
        loop {
            tokio::select! {
                biased;
                why = &mut lost => {
                    // The goal names nodes, which a mistake such as that of a driver must not make suspects.
                    if why.kind() == Some(VerdictKind::Mistake) {
                        return why;
                    }
                    return why.with_text(format!(
                        "cannot wait any longer for {goal}: {why}; last seen: {}",
                        seen()
                    ));
                }
                () = self.cancel.cancelled() => return StepError::interrupted(),
                _ = ticks.tick() => {
                    let left = deadline.saturating_duration_since(Instant::now());
                    self.progress.waiting(goal, &seen(), left);
                }
            }
        }
    }

    /// Awaits `work` unless the run is being stopped.
    ///
    /// # Errors
    /// An interruption; the result of `work` is the caller's.
    pub async fn interruptible<T>(&self, work: impl Future<Output = T>) -> StepResult<T> {
        tokio::select! {
            done = work => Ok(done),
            () = self.cancel.cancelled() => Err(StepError::interrupted()),
        }
    }

    /// Waits until required nodes are down or an invariant is violated, and returns the reason. Stays pending if nodes are starting in the background.
    async fn lost(&self, needs: Needs) -> StepError {
        let cluster = self.cluster.as_ref();
        let Some(cluster) = cluster.filter(|cluster| !cluster.has_pending_starts()) else {
            return std::future::pending().await;
        };
        let mut changes = cluster.inventory().watch();
        let lost = changes.wait_for(|nodes| needs.lost(nodes).is_some());
        let why = tokio::select! {
            // If a node has crashed, the journal has that violation.
            lost = lost => lost.ok().and_then(|nodes| needs.lost(&nodes)).map(StepError::inconclusive),
            _ = cluster.journal().await_violation() => background_failure(cluster.journal()),
        };
        match why {
            Some(why) => why,
            None => std::future::pending().await,
        }
    }
}

impl StepError {
    /// The error of a wait on an observer. `is_complete` says whether a snapshot could have shown the goal.
    #[doc(hidden)]
    pub fn of_wait<S>(
        error: &WaitError<S>,
        describe: impl FnOnce(&S) -> String,
        is_complete: impl FnOnce(&S) -> bool,
    ) -> Self {
        let text = error.describe_with(describe);
        if error.reason != WaitReason::Timeout {
            return Self::environment(text);
        }
        let is_of_wait = error.last_age <= Some(error.waited);
        match error.last.as_ref().filter(|_| is_of_wait) {
            Some(last) => Self::of(VerdictKind::of_unmet(is_complete(&last.snapshot)), text),
            None => Self::inconclusive(format!("{text}; no poll ended in that time")),
        }
    }
}
