//! Waits on the observation of a comparison.

use std::time::Duration;

use trellis_observation::{ObservationHandle, ObservationRuntime, SourceProvider};

use super::{
    Conclusion, LapseCause, SyncLapse, SyncObserver, SyncProgress, SyncRules, SyncSource, SyncView,
};

/// A running comparison of local nodes with public peers. Cheap to clone; clones share it.
#[derive(Clone)]
pub struct SyncWatch {
    pub(super) observer: SyncObserver,
    observation: ObservationHandle<SyncObserver>,
}

impl SyncWatch {
    /// The watch of an `observation`, which runs a clone of `observer`.
    pub fn new(observer: SyncObserver, observation: ObservationHandle<SyncObserver>) -> Self {
        Self {
            observer,
            observation,
        }
    }

    /// Starts to compare `sources` without a cluster, until the runtime is dropped.
    pub fn start(
        sources: impl SourceProvider<SyncSource>,
        rules: SyncRules,
    ) -> (Self, ObservationRuntime<SyncObserver>) {
        let observer = SyncObserver::new(rules);
        let runtime = ObservationRuntime::start(observer.clone(), sources, SyncObserver::config());
        (Self::new(observer, runtime.handle()), runtime)
    }

    /// The snapshots, with the heads of the nodes and the peers, and the target.
    pub fn observation(&self) -> &ObservationHandle<SyncObserver> {
        &self.observation
    }

    /// Waits until the peers confirm all nodes anew, or the time is over. Passes the state to `report` at each interval and at the end.
    ///
    /// # Errors
    /// The observation has ended.
    pub async fn conclude(
        &self,
        within: Duration,
        mut report: impl FnMut(&SyncProgress),
    ) -> Result<Conclusion, SyncLapse> {
        let question = self.observer.ask(within);
        let answer = |view: &SyncView| {
            let conclusion = view.conclusion.as_deref();
            conclusion.filter(|_| view.question >= question).cloned()
        };
        let conclusion = self.follow(question, &mut report, answer).await?;
        report(&conclusion.report.progress);
        Ok(conclusion)
    }

    /// Passes each snapshot to `check` until that has a result, and reports those since the `question` that are due.
    pub(super) async fn follow<T>(
        &self,
        question: u64,
        mut report: impl FnMut(&SyncProgress),
        mut check: impl FnMut(&SyncView) -> Option<T>,
    ) -> Result<T, SyncLapse> {
        let mut snapshots = self.observation.snapshots();
        let mut reported = 0;
        while let Some(seen) = snapshots.changed().await {
            if self.observation.first_panic().is_some() {
                break;
            }
            let view = &seen.snapshot;
            if let Some(result) = check(view) {
                return Ok(result);
            }
            if view.question >= question && view.reports != reported {
                reported = view.reports;
                report(&view.progress);
            }
        }
        let panic = self.observation.first_panic();
        let why = panic.map_or_else(|| "it was stopped".to_owned(), |it| it.to_string());
        Err(SyncLapse {
            cause: LapseCause::Ended,
            text: format!("the sync check has ended: {why}"),
        })
    }
}
