//! Power loss: a kill that also takes the writes that were not synced.

use std::{fmt, slice};

use futures::future::{join_all, try_join_all};
use trellis_bootstrap::{Loss, backend::supervision, incomplete_files};
use trellis_clock::Instant;
use trellis_domain::{NodeName, NodeState, Operation, Permit, VerdictKind};
use trellis_macros::async_trait;

use crate::{
    Cluster, ClusterSupervision, Crash, Fault, FaultKind, OperationError,
    supervision::state::IncompleteLoss,
};

const WRITTEN_BACK_AFTER_US: u64 = 30_000_000;
/// The cause of the downtime in the timeline.
pub(super) const CAUSE: &str = "power loss";

/// Cuts the power of a node; healing starts it with the data that is left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PowerLoss(NodeName, Loss);

impl PowerLoss {
    /// The fault of `node`.
    pub fn of(node: NodeName) -> Self {
        Self(node, Loss::All)
    }

    /// The same with another outcome.
    #[must_use]
    pub fn with_loss(self, loss: Loss) -> Self {
        Self(self.0, loss)
    }
}

impl fmt::Display for PowerLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "power loss of {}", self.0)
    }
}

#[async_trait]
impl Fault for PowerLoss {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let nodes = slice::from_ref(&self.0);
        cluster.supervision().cut_power(nodes, self.1).await
    }

    /// Injecting it fails unless the node has ended, and had written.
    async fn confirm(&self, _: &Cluster) -> Result<(), OperationError> {
        Ok(())
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        cluster.start(&self.0).await.map(drop)
    }
}

impl ClusterSupervision<'_> {
    /// Kills these nodes, in any state, and undoes their writes that were not synced, as far as `loss` says. None of them syncs once it could see the end of another.
    /// The seed of a partial loss gives each node and each cut another choice.
    ///
    /// # Errors
    /// A refusal, nodes that have never written to their data folders, or writes whose fate is unknown.
    pub async fn cut_power(self, names: &[NodeName], loss: Loss) -> Result<(), OperationError> {
        let cluster = self.cluster;
        let permits = names
            .iter()
            .map(|it| cluster.permit(it, Operation::CutPower));
        let permits: Vec<Permit> = permits.collect::<Result<_, _>>()?;
        let up = || permits.iter().filter(|it| !it.node().state.is_down());
        let _announced =
            join_all(up().map(|it| cluster.hooks().announce(it.operation(), it.name()))).await;
        let begin = |permit: &Permit| cluster.timeline().begin(permit.operation(), permit.name());
        let _injections: Vec<_> = up().map(begin).collect();
        let freeze = async |permit: &Permit| {
            let frozen = cluster.fleet(permit)?.control().freeze_writes(permit).await;
            frozen.map_err(OperationError::provider(permit))
        };
        try_join_all(permits.iter().map(freeze)).await?;
        let have_written = join_all(permits.iter().map(|it| self.lose_power(it, loss, None))).await;
        let have_written: Vec<bool> = have_written.into_iter().collect::<Result<_, _>>()?;
        if have_written.contains(&true) {
            return Ok(());
        }
        Err(OperationError::Unconfirmed {
            fault: format!("power loss of {}", readable::joined(names, ", ")),
            seen: "no write to the data folder was seen; keep the data in {{ node.data }}, and write first".to_owned(),
        })
    }

    /// For a node that does not start, if it has lost power before the files of its first start were written back.
    pub(crate) fn suggest_write_back(self, name: &NodeName) {
        let view = self.cluster.timeline().view();
        let member = view.members().find(|it| it.name == *name);
        let joined_us = member.map_or(0, |it| it.joined_us);
        let downtime = view.open_on(FaultKind::Downtime, name);
        let loss = downtime.filter(|it| it.cause.as_deref() == Some(CAUSE));
        let is_early = loss.is_some_and(|it| it.begin_us < joined_us + WRITTEN_BACK_AFTER_US);
        if is_early && self.state.has_written_back.get().is_none() {
            self.cluster.tell(format!(
                "note: if {name} lacks a file of its first start, write `all earlier writes have reached the disks` before its power loss"
            ));
        }
    }

    /// Fails the scenario if a node was started with writes that a real power loss might have taken.
    ///
    /// Any later claim may rest on those writes. Call it last, because such a claim can still find a violation.
    pub(crate) fn confirm_power_losses(self) {
        let has_stayed_down = |loss: &IncompleteLoss| {
            self.cluster
                .node(&loss.node)
                .is_ok_and(|node| node.incarnation == loss.incarnation)
        };
        let losses = self.state.incomplete_losses.lock();
        if let Some(IncompleteLoss { node, files, .. }) =
            losses.iter().find(|it| !has_stayed_down(it))
        {
            let text = format!(
                "cannot tell whether {node} recovers from a power loss: Trellis could not undo all writes to {files}; it follows up to 32 MiB of data in a mapped file and 256 MiB of unsynced overwrites, so write less, or configure smaller files"
            );
            self.cluster
                .journal()
                .failed(VerdictKind::Inconclusive, text);
        }
    }

    /// Ends a frozen node, which its supervisor may hold at a `place`. Returns whether it had written.
    pub(super) async fn lose_power(
        self,
        permit: &Permit,
        loss: Loss,
        place: Option<&str>,
    ) -> Result<bool, OperationError> {
        let cluster = self.cluster;
        let (name, begun) = (permit.name(), Instant::now());
        let control = cluster.fleet(permit)?.control();
        let failed = OperationError::provider(permit);
        if !permit.node().state.is_down()
            && let Err(error) = control.kill(permit).await
        {
            self.await_own_end(name, failed(error)).await?;
        }
        let salt = name.as_str().bytes().map(u64::from).sum::<u64>() << 32
            | u64::from(permit.node().incarnation);
        let undo = |loss| self.supervise(name, move |it| supervision::undo(it, loss));
        let undone = match loss {
            Loss::Torn(seed) => undo(Loss::Torn(seed ^ salt)).await,
            Loss::Reordered(seed) => undo(Loss::Reordered(seed ^ salt)).await,
            Loss::KeptNames => undo(loss).await,
            _ => control.undo_writes(permit).await.map_err(failed),
        };
        let result = match &undone {
            Ok(Some(undone)) => undone,
            Ok(None) => "it had not written",
            Err(_) => "nothing was undone",
        };
        cluster.record_state(permit, begun.elapsed(), NodeState::Stopped, result)?;
        cluster.timeline().explain_downtime(name, CAUSE);
        let text = Crash::PowerLoss(loss).describe(name, place);
        self.record_crash(name, format!("{text}\n{result}"));
        cluster.progress().note(&format!("{name}: {result}"));
        if let Some(files) = incomplete_files(&**control, permit.node()).await {
            self.state.incomplete_losses.lock().push(IncompleteLoss {
                node: name.clone(),
                incarnation: permit.node().incarnation,
                files,
            });
        }
        Ok(undone?.is_some())
    }
}
