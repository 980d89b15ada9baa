//! Release: ends the nodes of a scenario and removes everything that it owns.

use trellis_report::ClusterEvent;
use trellis_scenario::Monitoring;

use crate::{StepError, StepResult, TrellisWorld, snapshots::Snapshots};

impl TrellisWorld {
    /// Ends all nodes and reads their logs to the end. Returns the incidents that no step expected.
    pub(crate) async fn halt(&mut self) -> Vec<ClusterEvent> {
        self.halt_cluster().await;
        let mut incidents = self.journal.incidents();
        if let Some(public) = &mut self.public_chain {
            incidents.extend(Box::pin(public.halt()).await);
        }
        incidents
    }

    pub(super) async fn halt_cluster(&mut self) {
        self.finish_history().await;
        self.finish_load().await;
        self.finish_invariants().await;
        if let Some(monitoring) = self.sessions.get::<Monitoring>() {
            monitoring.note_dashboard();
        }
        if let Some(owned) = self.owned.clone() {
            // Not on the thread of the steps, which must not block.
            let halted = tokio::spawn(async move { owned.halt().await }).await;
            if let Err(error) = halted {
                tracing::warn!(%error, "cannot stop the nodes");
            }
        }
    }

    /// Ends everything that the scenario owns; called by the `after` hook.
    ///
    /// # Errors
    /// Resources that could not be removed.
    pub async fn release(&mut self) -> StepResult {
        self.sessions.release().await;
        let failed = self.abort_starts().await;
        let mut released = self.release_cluster().await.and(failed);
        if let Some(mut public) = self.public_chain.take() {
            released = released.and(Box::pin(public.release()).await);
        }
        self.extensions.release().await;
        self.snapshots = Snapshots::default();
        // Even after an error: reports may keep this World for long, and other scenarios wait for the budget.
        self.budget = None;
        self.serial = None;
        if std::mem::take(&mut self.is_foreign) {
            self.ledger.close()?;
        }
        released
    }

    pub(super) async fn release_cluster(&mut self) -> StepResult {
        self.cluster = None;
        let Some(owned) = self.owned.take() else {
            return Ok(());
        };
        match &owned.release().await[..] {
            [] => Ok(()),
            problems => Err(StepError::new(problems.join("\n"))),
        }
    }

    /// Waits for the starts in the background, each of which has a deadline.
    pub(crate) async fn finish_starts(&mut self) -> StepResult {
        while let Some((name, start)) = self.starting.last_mut() {
            let context = format!("{name} did not come up");
            let Some(ended) = self.suite.cancel.run_until_cancelled(start).await else {
                return Err(StepError::interrupted());
            };
            self.starting.pop();
            ended?.map_err(|error| error.within(context))?;
            Box::pin(self.confirm_restored()).await?;
        }
        Ok(())
    }

    /// Aborts the starts that a failed scenario has left, and returns the first error of those that have ended.
    async fn abort_starts(&mut self) -> StepResult {
        let mut result = Ok(());
        for (name, start) in std::mem::take(&mut self.starting) {
            start.abort();
            if let Ok(Err(error)) = start.await {
                result = result.and(Err(error.within(format!("{name} did not come up"))));
            }
        }
        result
    }
}
