//! The saved crash states of the only node of a cluster. Restoring one takes the place of a crash.

use trellis_bootstrap::{
    DynError, Moment, Recorded, Recording, Restored, State, States, Supervisor,
    backend::supervision, in_one_line,
};
use trellis_domain::{NodeName, OwnedNode};
use trellis_report::ClusterEvent;

use super::power::CAUSE;
use crate::{Cluster, Crash, OperationError};

/// The node of a cluster, with the states that its supervisor has saved.
pub struct CrashStates {
    /// The cluster.
    pub cluster: Cluster,
    /// Its node.
    pub node: NodeName,
}

impl CrashStates {
    /// Those of the node of `cluster`.
    ///
    /// # Errors
    /// Why its folder is not all that a crash leaves.
    pub async fn of(cluster: &Cluster) -> Result<Self, &'static str> {
        let inventory = cluster.inventory().snapshot();
        let [node] = inventory.nodes().collect::<Vec<_>>()[..] else {
            return Err("it is not the only node");
        };
        if !cluster.dependencies().is_empty() {
            return Err("it has a dependency");
        }
        let size = match cluster.control().zip(OwnedNode::try_from(node).ok()) {
            Some((control, node)) => control.data_size(&node).await,
            None => None,
        };
        size.ok_or("it is no local process")?;
        Ok(Self {
            cluster: cluster.clone(),
            node: node.name().clone(),
        })
    }

    /// Runs a request on the supervisor.
    ///
    /// # Errors
    /// That of the request.
    pub async fn ask<T: Send + 'static, E: Into<DynError>>(
        &self,
        request: impl FnOnce(States<'_>) -> Result<T, E> + Send + 'static,
    ) -> Result<T, OperationError> {
        let request = |it: &Supervisor| request(States(it));
        let supervision = self.cluster.supervision();
        supervision.supervise(&self.node, request).await
    }

    /// Runs `work` during a recording, or without a `recording` only lists its calls.
    ///
    /// # Errors
    /// A supervisor that has failed.
    pub async fn during<T>(
        &self,
        recording: Option<Recording>,
        work: impl Future<Output = T>,
    ) -> Result<(T, Recorded), OperationError> {
        let begin = move |it: States<'_>| {
            it.0.take_calls()?;
            recording.map_or(Ok(()), |recording| it.record(recording))
        };
        self.ask(begin).await?;
        let result = work.await;
        Ok((result, self.ask(|it| it.finish()).await?))
    }

    /// Gives the ended node the `state` of a `moment`, which has followed the `earlier` crashes. The first of them came at `cut_us`.
    /// Returns the texts of all those crashes, or `None` if the state cannot be restored at present.
    ///
    /// # Errors
    /// A file that cannot be read or written.
    pub async fn restore(
        &self,
        moment: &Moment,
        state: State,
        earlier: &[String],
        cut_us: u64,
    ) -> Result<Option<Vec<String>>, OperationError> {
        let Restored::Done(undone) = self.ask(move |it| it.restore(state.number)).await? else {
            return Ok(None);
        };
        self.cluster.timeline().rewind(cut_us);
        let place = moment.place_of(&state);
        let crash = state.loss.map_or(Crash::Kill, Crash::PowerLoss);
        let mut text = crash.describe(&self.node, Some(&place));
        if let Some(undone) = undone {
            self.cluster.timeline().explain_downtime(&self.node, CAUSE);
            text = format!("{text}\n{}", supervision::describe(&undone));
        }
        let journal = self.cluster.journal();
        journal.forget_entries();
        journal.note(format!("restored the saved state of the {text}"));
        let texts = [earlier, &[text]].concat();
        let supervision = self.cluster.supervision();
        supervision.replace_crashes(&self.node, &texts);
        Ok(Some(texts))
    }

    /// Ends the node after a check that has failed, and forgets that failure.
    ///
    /// # Errors
    /// A node that cannot be killed.
    pub async fn forget_failure(&self) -> Result<(), OperationError> {
        let journal = self.cluster.journal();
        self.cluster.supervision().take_down(&self.node).await?;
        // The report of its own end may still be on its way.
        journal.close_incarnation(&self.cluster.node(&self.node)?);
        self.cluster.inner.logs.forget_alarms().await;
        journal.forget_incidents();
        Ok(())
    }

    /// Lets a forgotten `incident` of a check fail the scenario after all.
    pub fn recall(&self, incident: ClusterEvent) {
        self.cluster.journal().add_incident(incident);
    }

    /// Copies the data of the last restored `state`, which has followed so many `crashes`, for the report of its failure.
    pub async fn keep(&self, state: State, crashes: usize) {
        let folder = self.cluster.supervision().crash_folder(&self.node, crashes);
        let target = std::path::absolute(&folder).unwrap_or_else(|_| folder.clone());
        let copied = self.ask(move |it| it.export(state.number, target)).await;
        let calls = copied.as_ref().map_or_default(|it| it.calls.to_string());
        let data = copied.map(|_| folder).map_err(|it| in_one_line(&it));
        self.cluster.supervision().set_crash_data(data, calls);
    }

    /// The notes on calls that the supervisor could not follow.
    pub async fn blind_spots(&self) -> Vec<String> {
        self.cluster.supervision().blind_spots().await
    }
}
