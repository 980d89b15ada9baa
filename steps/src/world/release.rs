//! Release: ends the nodes of a scenario and removes everything that it owns.

use trellis_report::ClusterEvent;
use trellis_runtime::Cluster;
use trellis_scenario::Monitoring;

use crate::{StepError, StepResult, TrellisWorld};

impl TrellisWorld {
    /// Ends all nodes and reads their logs to the end. Returns the incidents that no step expected.
    pub(crate) async fn halt(&mut self) -> Vec<ClusterEvent> {
        self.finish_invariants().await;
        if let Some(monitoring) = self.sessions.get::<Monitoring>() {
            monitoring.note_dashboard();
        }
        if let Some(cluster) = self.cluster.clone() {
            // Not on the thread of the steps, which must not block.
            let halted = tokio::spawn(async move { cluster.halt().await }).await;
            if let Err(error) = halted {
                tracing::warn!(%error, "cannot stop the nodes");
            }
        }
        for needed in &mut self.needed {
            Box::pin(needed.halt()).await;
        }
        self.journal.incidents()
    }

    /// Ends everything that the scenario owns; called by the `after` hook.
    ///
    /// # Errors
    /// Resources that could not be removed.
    pub async fn release(&mut self) -> StepResult {
        self.sessions.release().await;
        let failed = self.failed_starts().await;
        let released = match self.cluster.take() {
            Some(cluster) => release(&cluster).await,
            None => Ok(()),
        };
        let mut released = released.and(failed);
        for mut needed in std::mem::take(&mut self.needed) {
            released = released.and(Box::pin(needed.release()).await);
        }
        self.extensions.release().await;
        // Even after an error: reports may keep this World for long, and other scenarios wait for the budget.
        self.budget = None;
        self.serial = None;
        if std::mem::take(&mut self.is_foreign) {
            self.ledger.close()?;
        }
        released
    }

    /// The first failure of a start in the background; starts that are still under way are aborted.
    pub(super) async fn failed_starts(&mut self) -> StepResult {
        for (name, start) in std::mem::take(&mut self.starting) {
            if !start.is_finished() {
                start.abort();
                // It ends with the error of the abort.
                let _ = start.await;
                continue;
            }
            if let Err(error) = start.await.map_err(StepError::from)? {
                return Err(StepError::from(error).within(format!("{name} did not come up")));
            }
        }
        Ok(())
    }
}

/// Releases a cluster. A panic in one of its background tasks is a failure, too, also during the release.
pub(super) async fn release(cluster: &Cluster) -> StepResult {
    let left = cluster.release().await.err();
    let left = left.map(|error| StepError::from(error).within("cannot release all resources"));
    let panics = cluster.tasks().panics().into_iter().map(StepError::from);
    let errors: Vec<String> = left
        .into_iter()
        .chain(panics)
        .map(|error| error.to_string())
        .collect();
    if errors.is_empty() {
        Ok(())
    } else {
        Err(StepError::new(errors.join("\n")))
    }
}
