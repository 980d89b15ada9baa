//! The claims that the nodes of a cluster stay synced to the public chain.

use tokio::sync::{mpsc::unbounded_channel, oneshot};
use trellis_chain::sync::{Excuse, SyncInvariant};
use trellis_clock::{Instant, check_polling};
use trellis_runtime::{Excuses, Symptom};

use super::{ChainSession, comparison::Checkpoint};
use crate::{StepError, StepResult, fail_in_background};

impl ChainSession {
    /// The claim that its followers stay synced from now on, unless a fault of the cluster excuses them.
    ///
    /// # Errors
    /// As for [`ChainSession::sync`].
    pub fn sync_invariant(&self) -> StepResult<SyncInvariant> {
        let timeline = self.cluster().timeline().clone();
        let recovery = Excuses(&timeline.view()).failover().max(self.silence_max());
        let excuses = move |node: &str| {
            let view = timeline.view();
            let fault = Excuses(&view).last_of(&node.parse().ok()?, Symptom::Failure)?;
            Some(Excuse {
                began: timeline.instant(fault.begin_us),
                ended: fault.end_us.map(|it| timeline.instant(it)),
            })
        };
        let invariant = SyncInvariant::new(self.sync()?.clone(), self.silence_max(), excuses);
        Ok(invariant.with_recovery(recovery))
    }

    /// Checks `claim` in the background, for the current step. The journal gets its result.
    pub fn keep_synced(&self, mut claim: SyncInvariant) {
        let (sender, mut checkpoints) = unbounded_channel::<Checkpoint>();
        self.comparison().claims.lock().push(sender);
        let journal = self.cluster().journal().clone();
        let step = journal.step();
        let begun = Instant::now();
        let silence_max = self.silence_max();
        let held = async move {
            let mut current = None;
            let judged = async {
                while current.as_ref().is_none_or(|it: &Checkpoint| !it.is_last) {
                    current = None;
                    tokio::select! {
                        biased;
                        lapse = claim.breached(|_| {}) => return Err(StepError::of_lapse(lapse)),
                        Some(checkpoint) = checkpoints.recv() => current = Some(checkpoint),
                    }
                    claim.confirm(|_| {}).await.map_err(StepError::of_lapse)?;
                }
                check_polling(begun, silence_max)?;
                claim.evidence().map_err(StepError::of_lapse)
            };
            match judged.await {
                Ok(evidence) => journal.passed(step, evidence),
                Err(error) => fail_in_background(&journal, &error),
            }
        };
        let tasks = self.cluster().tasks();
        let held = tasks.token().clone().run_until_cancelled_owned(held);
        tasks.spawn("watching the sync", async move { _ = held.await });
    }

    /// Waits until the peers have confirmed the nodes anew for each such claim, and ends those if this `is_last`.
    ///
    /// A node that has stopped following takes seconds to show that.
    pub async fn confirm_sync(&self, is_last: bool) {
        let claims = self.comparison().claims.lock().clone();
        for claim in claims {
            let (done, is_done) = oneshot::channel();
            drop(claim.send(Checkpoint {
                is_last,
                _done: done,
            }));
            drop(is_done.await);
        }
    }
}
