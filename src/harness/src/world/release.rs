//! Release: ends the nodes of a scenario and removes everything that it owns.

use trellis_domain::VerdictKind;
use trellis_report::ClusterEvent;
use trellis_sessions::{StepError, StepResult};

use super::{TrellisWorld, extension::Ending, snapshots::Snapshots};

impl TrellisWorld {
    /// After [`TrellisWorld::finish_work`], ends all nodes and reads their logs to the end. Returns the incidents that no step expected.
    pub(crate) async fn halt(&mut self, steps_passed: bool) -> Vec<(VerdictKind, ClusterEvent)> {
        self.halt_cluster().await;
        let mut incidents = self.attempt.journal.failures();
        if let Some(public) = &mut self.public_chain {
            public.finish_work(steps_passed).await;
            incidents.extend(Box::pin(public.halt(steps_passed)).await);
        }
        incidents
    }

    /// Ends and judges the background work, while the nodes still run.
    pub(crate) async fn finish_work(&mut self, steps_passed: bool) {
        for key in self.cluster_keys() {
            Box::pin(self.turn_to(&key).finish_cluster(steps_passed)).await;
        }
    }

    async fn finish_cluster(&mut self, steps_passed: bool) {
        let Some(running) = &self.running else {
            return;
        };
        let observations = running.observations.clone();
        let history = match &self.current {
            Some(name) => self.cluster_path(&format!("history-{name}")),
            None => self.cluster_path("history"),
        };
        let history = history.with_added_extension("ndjson");
        let ending = Ending {
            cluster: observations.values().cluster().clone(),
            steps_passed,
        };
        let finished = async {
            self.sessions.finish(&ending).await;
            if self.current.is_none() {
                self.extensions.finish(&ending).await;
            }
        };
        // After an interruption, the scenario has no result.
        self.suite.cancel.run_until_cancelled(finished).await;
        observations.finish(history, steps_passed).await;
        self.attempt.undeclared_faults = None;
    }

    pub(super) async fn halt_cluster(&self) {
        let Ok(owned) = self.running().map(|it| it.owned.clone()) else {
            return;
        };
        // Not on the thread of the steps, which must not block.
        if let Err(error) = tokio::spawn(async move { owned.halt().await }).await {
            tracing::warn!(%error, "cannot stop the nodes");
        }
    }

    /// Ends everything that the scenario owns; called by the `after` hook.
    ///
    /// # Errors
    /// Resources that could not be removed.
    pub async fn release(&mut self) -> StepResult {
        let mut failed = Ok(());
        for key in self.cluster_keys() {
            let mut world = self.turn_to(&key);
            world.sessions.release().await;
            failed = failed.and(world.abort_starts().await);
            world.attempt.snapshots = Snapshots::default();
        }
        let mut released = self.release_cluster().await.and(failed);
        if let Some(mut public) = self.public_chain.take() {
            released = released.and(Box::pin(public.release()).await);
        }
        self.extensions.release().await;
        // Even after an error: reports may keep this World for long, and other scenarios wait for the budget.
        self.attempt.budget = None;
        self.attempt.serial = None;
        if std::mem::take(&mut self.attempt.is_foreign) {
            self.attempt.ledger.close()?;
        }
        released
    }

    pub(super) async fn release_cluster(&mut self) -> StepResult {
        self.attempt.undeclared_faults = None;
        let Some(running) = self.running.take() else {
            return Ok(());
        };
        for key in self.cluster_keys() {
            self.turn_to(&key).running = None;
        }
        match &running.owned.release().await[..] {
            [] => Ok(()),
            problems => Err(StepError::environment(problems.join("\n"))),
        }
    }

    /// Waits for the starts in the background, each of which has a deadline.
    pub(crate) async fn finish_starts(&mut self) -> StepResult {
        for key in self.cluster_keys() {
            Box::pin(self.turn_to(&key).finish_own_starts()).await?;
        }
        Ok(())
    }

    async fn finish_own_starts(&mut self) -> StepResult {
        while let Some(running) = &mut self.running
            && let Some((name, start)) = running.starting.last_mut()
        {
            let context = format!("{name} did not come up");
            let Some(ended) = self.suite.cancel.run_until_cancelled(start).await else {
                return Err(StepError::interrupted());
            };
            running.starting.pop();
            ended?.map_err(|error| error.within(context))?;
            Box::pin(self.confirm_restored()).await?;
        }
        Ok(())
    }

    /// Aborts the starts that a failed scenario has left, and returns the first error of those that have ended.
    async fn abort_starts(&mut self) -> StepResult {
        let mut result = Ok(());
        let running = self.running.as_mut();
        for (name, start) in running.map_or_default(|it| std::mem::take(&mut it.starting)) {
            start.abort();
            if let Ok(Err(error)) = start.await {
                result = result.and(Err(error.within(format!("{name} did not come up"))));
            }
        }
        result
    }
}
