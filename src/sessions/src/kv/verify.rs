//! The check that no acknowledged write is lost.
//!
//! After a restart, all replicas can lack the last entries for a moment, until a leader knows that these are committed. Equal replicas are therefore no proof.
//! The leader is read first, linearizably, and only then are the others compared with it.

use std::time::Duration;

use futures::{StreamExt as _, stream};
use trellis_apps::__private::with_answerers;
use trellis_clock::{Instant, timeout};
use trellis_consistency::{Action, ClientKind, Losses, Operation, Outcome};
use trellis_domain::{Evidence, NodeHandle};

use super::{
    KvError, KvFeature, KvSession, Read, ReplicaView,
    findings::Found,
    haste::{Haste, TRIAL},
    patience::{Patience, Purpose, Readers},
};
use crate::{Needs, StepError, StepResult, durability::require_complete_power_losses};

/// The number of concurrent reads.
const CONCURRENT_READS_MAX: usize = 16;
/// Reading the leader may use up the time of a step, which is no fault of the replicas. They get this much of it back: enough for a poll.
const RETURNED_MAX: Duration = Duration::from_secs(5);

/// Why the check did not pass.
pub(super) enum Failure {
    /// A node did not answer a read; it may have lost the leadership.
    Unread(KvError),
    /// A node answered a read with another value.
    Lost(Box<Losses>),
    Other(StepError),
}

impl From<StepError> for Failure {
    fn from(error: StepError) -> Self {
        Self::Other(error)
    }
}

/// The keys with a write that was acknowledged when the check began. Later writes may not be everywhere yet.
struct Acknowledged {
    keys: Vec<String>,
    at_us: u64,
}

impl KvSession {
    /// Checks that every running node has every acknowledged write with its last value. Returns how many there are.
    ///
    /// # Errors
    /// The lost writes; replicas that are not equal in time; or no acknowledged write at all.
    pub async fn verify_everywhere(&self, within: Duration) -> StepResult<usize> {
        let read = self.read_everywhere(Purpose::Copies, within).await;
        let (count, _) = read.map_err(|failure| self.report(failure))?;
        require_complete_power_losses(self.cluster())?;
        Ok(count)
    }

    /// Like [`KvSession::verify_everywhere`], for an assertion, and also of lists and logs. The evidence is one read of each key from each running node.
    ///
    /// # Errors
    /// As for [`KvSession::verify_everywhere`].
    pub async fn confirm_everywhere(&self, within: Duration) -> StepResult<Evidence> {
        self.confirm_all_writes(Purpose::Copies, within).await
    }

    pub(super) async fn confirm_all_writes(
        &self,
        purpose: Purpose,
        within: Duration,
    ) -> StepResult<Evidence> {
        if self.client_kind() == ClientKind::Keys {
            return self.confirm_keys(purpose, within).await;
        }
        let began = Instant::now();
        let of_lists = self.confirm_lists_everywhere(purpose, within).await?;
        if self.recorder.history().changed_keys().next().is_none() {
            return Ok(of_lists);
        }
        let of_keys = self.confirm_keys(
            purpose,
            within.saturating_sub(began.elapsed()).max(RETURNED_MAX),
        );
        Ok(of_keys.await?.and(of_lists))
    }

    async fn confirm_keys(&self, purpose: Purpose, within: Duration) -> StepResult<Evidence> {
        let read = self.read_everywhere(purpose, within).await;
        let (count, evidence) = read.map_err(|failure| self.report(failure))?;
        require_complete_power_losses(self.cluster())?;
        let nodes = match evidence.sources().count() {
            all if all == self.running().len() => "every running node".to_owned(),
            some => format!("{some} of the running nodes"),
        };
        let note = format!("{count} acknowledged writes are on {nodes}");
        self.cluster().journal().note(note);
        Ok(self.cluster().with_left_out(evidence))
    }

    pub(super) async fn read_everywhere(
        &self,
        purpose: Purpose,
        within: Duration,
    ) -> Result<(usize, Evidence), Failure> {
        let began = Instant::now();
        let deadline = began + within;
        let acknowledged = self.to_verify()?;
        if self.has(KvFeature::Leader) {
            self.verify_leader(&acknowledged, within).await?;
        }
        let nodes = self.nodes_for(purpose);
        let goal = format!("all {} running nodes to have the same keys", nodes.len());
        let same = |view: &ReplicaView| {
            let mut view = view.clone();
            view.members
                .retain(|name, _| nodes.iter().any(|it| it.name() == name));
            view.members.len() == nodes.len() && view.is_replicated()
        };
        let left = deadline.saturating_duration_since(Instant::now());
        let left = left.max(began.elapsed().min(RETURNED_MAX));
        self.wait_for(Needs::AnyNode, &goal, left, same).await?;
        // Otherwise only the reads themselves show whether a node has caught up.
        let has_caught_up = self.has(KvFeature::Leader) && self.has(KvFeature::Progress);
        let (mut read, mut haste) = (Read::Local, Haste::default());
        loop {
            match self
                .verify_running(read, purpose, &acknowledged, deadline)
                .await
            {
                // Each node may redirect some keys to another.
                Err(Failure::Unread(_)) if read == Read::Local => read = Read::Linearizable,
                Ok(readers) => {
                    self.require_values(&readers, read).await?;
                    let count = acknowledged.keys.len();
                    return Ok((
                        count,
                        readers.evidence(count * readers.served.len(), began)?,
                    ));
                }
                Err(error) if has_caught_up || Instant::now() >= deadline => return Err(error),
                Err(Failure::Lost(losses)) if haste.is_final(self) => {
                    return Err(Failure::Lost(losses));
                }
                Err(_) => self.waiter().interruptible(self.await_leader()).await?,
            }
        }
    }

    /// Checks by linearizable reads that the leader has every acknowledged write with its last value. After a change of leader it reads from the new one. Without leaders it reads from every running node.
    ///
    /// # Errors
    /// The lost writes; no leader that answers in time; or no acknowledged write at all.
    pub async fn verify_at_leader(&self, within: Duration) -> StepResult {
        self.confirm_at_leader(within).await.map(drop)
    }

    /// Like [`KvSession::verify_at_leader`], for an assertion. The evidence is the reads.
    ///
    /// # Errors
    /// As for [`KvSession::verify_at_leader`].
    pub async fn confirm_at_leader(&self, within: Duration) -> StepResult<Evidence> {
        let began = Instant::now();
        let acknowledged = self.to_verify()?;
        let readers = if self.has(KvFeature::Leader) {
            let leader = self.verify_leader(&acknowledged, within).await;
            leader.map(|leader| {
                let mut readers = Readers::default();
                readers.add(leader.name(), [leader.name().clone()]);
                readers
            })
        } else {
            self.verify_running(
                Read::Linearizable,
                Purpose::Losses,
                &acknowledged,
                began + within,
            )
            .await
        };
        let readers = readers.map_err(|failure| self.report(failure))?;
        self.require_values(&readers, Read::Linearizable).await?;
        require_complete_power_losses(self.cluster())?;
        readers.evidence(acknowledged.keys.len() * readers.served.len(), began)
    }

    /// What one pass of reads lacks, for the report of another violation. A search has no use for it.
    pub(super) async fn count_losses(&self) -> Option<Losses> {
        let acknowledged = self
            .to_verify()
            .ok()
            .filter(|_| std::env::var_os(TRIAL).is_none())?;
        let read = self.verify_running(
            Read::Linearizable,
            Purpose::Losses,
            &acknowledged,
            Instant::now(),
        );
        let read = timeout(RETURNED_MAX, read).await;
        // They did not wait for late writes, so they are no final reads.
        self.recorder.history().clear_final_reads_of_keys();
        match read {
            Ok(Err(Failure::Lost(losses))) => Some(*losses),
            _ => None,
        }
    }

    /// The error for `failure`. A lost write is recorded as an anomaly.
    pub(super) fn report(&self, failure: Failure) -> StepError {
        match failure {
            Failure::Lost(losses) => self.failure(&Found::Losses(*losses), &[], None),
            Failure::Unread(error) => StepError::from(error).within("all nodes refuse reads"),
            Failure::Other(error) => error,
        }
    }

    /// If all keys were deleted, the final reads gave no value, and so do not show that they work.
    async fn require_values(&self, readers: &Readers, read: Read) -> StepResult {
        if self.recorder.history().acknowledged().next().is_none() {
            for node in &readers.served {
                self.require_working_read(&self.cluster().node(node)?, read)
                    .await?;
            }
        }
        Ok(())
    }

    fn to_verify(&self) -> StepResult<Acknowledged> {
        let mut history = self.recorder.history();
        history.clear_final_reads_of_keys();
        let keys = history.changed_keys().map(str::to_owned);
        let (keys, at_us): (Vec<_>, _) = (keys.collect(), self.recorder.now_us());
        if keys.is_empty() {
            let text = "there is nothing to check: no write was acknowledged";
            return Err(StepError::inconclusive(text));
        }
        Ok(Acknowledged { keys, at_us })
    }

    /// Fails with [`Failure::Unread`] only if all nodes refuse.
    async fn verify_running(
        &self,
        read: Read,
        purpose: Purpose,
        acknowledged: &Acknowledged,
        deadline: Instant,
    ) -> Result<Readers, Failure> {
        self.recorder.history().clear_final_reads_of_keys();
        let mut readers = Readers::default();
        let mut unread = StepError::inconclusive("no node is running").into();
        for node in &self.nodes_for(purpose) {
            self.recorder
                .history()
                .set_silent(node.name().as_str(), false);
            let is_gone = || !self.is_running(node);
            let verified = self.verify_node(
                node,
                read,
                acknowledged,
                Patience::new(purpose, deadline),
                &is_gone,
            );
            let (verified, answerers) = with_answerers(node.name(), Box::pin(verified)).await;
            match verified {
                Ok(()) => readers.add(node.name(), answerers),
                Err(Failure::Unread(error)) if purpose.accepts(&error) => {
                    readers.refused.push(node.name().clone());
                    unread = Failure::Unread(error);
                }
                Err(Failure::Unread(error)) => {
                    self.recorder
                        .history()
                        .set_silent(node.name().as_str(), true);
                    return Err(StepError::from(error)
                        .within(format!("cannot read from {node}"))
                        .into());
                }
                Err(failure) => return Err(failure),
            }
        }
        if readers.served.is_empty() {
            return Err(unread);
        }
        Ok(readers)
    }

    /// Returns the leader that was read.
    async fn verify_leader(
        &self,
        acknowledged: &Acknowledged,
        within: Duration,
    ) -> Result<NodeHandle, Failure> {
        let deadline = Instant::now() + within;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let leader = self.cluster().node(&self.leader(left).await?);
            let leader = leader.map_err(StepError::from)?;
            let is_gone = || {
                let is_replaced = self.latest().leader.is_some_and(|it| it != *leader.name());
                is_replaced || !self.is_running(&leader)
            };
            let verified = self.verify_node(
                &leader,
                Read::Linearizable,
                acknowledged,
                Patience::until(deadline),
                &is_gone,
            );
            match verified.await {
                Err(Failure::Unread(error)) if Instant::now() >= deadline => {
                    self.recorder
                        .history()
                        .set_silent(leader.name().as_str(), true);
                    return Err(Failure::Other(StepError::from(error).within(format!(
                        "waited {within:?} to read all keys from a leader; the last one was {leader}", within = readable::rounded(within)))));
                }
                Err(Failure::Unread(_)) => self.await_leader().await,
                result => return result.map(|()| leader),
            }
        }
    }

    /// Reads every key from one node, and checks these final reads.
    async fn verify_node(
        &self,
        node: &NodeHandle,
        read: Read,
        acknowledged: &Acknowledged,
        patience: Patience,
        is_gone: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), Failure> {
        let reads = self.read_keys(node, read, acknowledged, patience, is_gone);
        let reads = self.waiter().interruptible(reads);
        let reads = reads.await?.map_err(Failure::Unread)?;
        let mut history = self.recorder.history();
        history.add_final_reads(reads);
        history
            .losses()
            .map_or(Ok(()), |it| Err(Failure::Lost(it.into())))
    }

    /// Reads every key from one node. A key whose read fails is read again after the others, unless the node `is_gone`.
    async fn read_keys(
        &self,
        node: &NodeHandle,
        read: Read,
        acknowledged: &Acknowledged,
        mut patience: Patience,
        is_gone: &(dyn Fn() -> bool + Sync),
    ) -> Result<Vec<Operation>, KvError> {
        let (mut unread, mut reads) = (acknowledged.keys.clone(), Vec::new());

        loop {
            let answers = stream::iter(std::mem::take(&mut unread)).map(|key| async move {
                let value = self.port().get(node, &key, read).await;
                (key, value)
            });
            let mut answers = answers.buffer_unordered(CONCURRENT_READS_MAX);
            while let Some((key, value)) = answers.next().await {
                match value {
                    Ok(value) => {
                        patience.progress();
                        let action = Action::Read {
                            value: value.map(Into::into),
                        };
                        let read =
                            Operation::new(node.name().as_str(), &key, action, acknowledged.at_us);
                        reads.push(read.ended(Outcome::Ok, self.recorder.now_us()));
                    }
                    Err(error) if is_gone() => return Err(error),
                    Err(error) => {
                        patience.bear(error)?;
                        unread.push(key);
                    }
                }
            }
            if unread.is_empty() {
                return Ok(reads);
            }
            self.await_leader().await;
        }
    }

    /// Whether the process behind `node` still runs.
    fn is_running(&self, node: &NodeHandle) -> bool {
        let now = self.cluster().node(node.name());
        now.is_ok_and(|it| it.state.is_running() && it.incarnation == node.incarnation)
    }
}

/// A value, or its absence, in a message.
pub(super) fn shown(value: Option<&str>) -> String {
    value.map_or_else(|| "nothing".to_owned(), |it| format!("{it:?}"))
}
