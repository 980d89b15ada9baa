//! The check that no acknowledged write is lost.
//!
//! After a restart, all replicas can lack the last entries for a moment, until a leader knows that these are committed. Equal replicas are therefore no proof.
//! The leader is read first, linearizably, and only then are the others compared with it.

use std::{collections::BTreeMap, time::Duration};

use futures::{StreamExt, stream};
use tokio::time::Instant;
use trellis_domain::{Evidence, NodeHandle};

use super::{KvError, KvFeature, KvSession, Read, ReplicaView};
use crate::{Needs, StepError, StepResult};

/// The number of concurrent reads.
const CONCURRENT_READS_MAX: usize = 16;
/// How many lost keys an error names.
const LOST_SHOWN: usize = 5;

/// Why a node does not have all writes.
enum Failure {
    /// It did not answer a read; it may have lost the leadership.
    Unread(KvError),
    /// It answered a read with another value.
    Lost(StepError),
}

impl KvSession {
    /// Checks that every running node has every acknowledged write with its last value. Returns how many there are.
    ///
    /// # Errors
    /// The lost writes; replicas that are not equal in time; or no acknowledged write at all.
    pub async fn verify_everywhere(&self, within: Duration) -> StepResult<usize> {
        Ok(self.read_everywhere(within).await?.0)
    }

    /// Like [`KvSession::verify_everywhere`], for an assertion. The evidence is one read of each key from each running node.
    ///
    /// # Errors
    /// As for [`KvSession::verify_everywhere`].
    pub async fn confirm_everywhere(&self, within: Duration) -> StepResult<Evidence> {
        let (count, evidence) = self.read_everywhere(within).await?;
        let note = format!("{count} acknowledged writes are on every running node");
        self.cluster().journal().note(note);
        Ok(self.cluster().with_left_out(evidence))
    }

    async fn read_everywhere(&self, within: Duration) -> StepResult<(usize, Evidence)> {
        let began = Instant::now();
        let deadline = began + within;
        // Later writes may not be everywhere yet.
        let acknowledged = self.to_verify()?;
        if self.has(KvFeature::Leader) {
            self.verify_leader(&acknowledged, within).await?;
        }
        let nodes = self.running().len();
        let goal = format!("all {nodes} running nodes to have the same keys");
        let same = |view: &ReplicaView| view.members.len() == nodes && view.is_replicated();
        let left = deadline.saturating_duration_since(Instant::now());
        self.wait_for(Needs::AnyNode, &goal, left, same).await?;
        // Otherwise only the reads themselves show whether a node has caught up.
        let has_caught_up = self.has(KvFeature::Leader) && self.has(KvFeature::Progress);
        loop {
            match self.verify_running(Read::Local, &acknowledged).await {
                Ok(nodes) => {
                    let count = acknowledged.len();
                    return Ok((count, evidence(&nodes, count, began)?));
                }
                Err(error) if has_caught_up || Instant::now() >= deadline => return Err(error),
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
        let nodes = if self.has(KvFeature::Leader) {
            vec![self.verify_leader(&acknowledged, within).await?]
        } else {
            self.verify_running(Read::Linearizable, &acknowledged)
                .await?
        };
        evidence(&nodes, acknowledged.len(), began)
    }

    fn to_verify(&self) -> StepResult<BTreeMap<String, String>> {
        let acknowledged = Some(self.acknowledged()).filter(|writes| !writes.is_empty());
        acknowledged
            .ok_or_else(|| StepError::new("there is nothing to check: no write was acknowledged"))
    }

    /// Returns the nodes that were read.
    async fn verify_running(
        &self,
        read: Read,
        acknowledged: &BTreeMap<String, String>,
    ) -> StepResult<Vec<NodeHandle>> {
        let running = self.running();
        if running.is_empty() {
            return Err(StepError::new("no node is running"));
        }
        for node in &running {
            let reads = self.verify_node(node, read, acknowledged);
            match self.waiter().interruptible(reads).await? {
                Ok(()) => {}
                Err(Failure::Lost(error)) => return Err(error),
                Err(Failure::Unread(error)) => {
                    return Err(StepError::from(error).within(format!("cannot read from {node}")));
                }
            }
        }
        Ok(running)
    }

    /// Returns the leader that was read.
    async fn verify_leader(
        &self,
        acknowledged: &BTreeMap<String, String>,
        within: Duration,
    ) -> StepResult<NodeHandle> {
        let deadline = Instant::now() + within;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let leader = self.cluster().node(&self.leader(left).await?)?;
            let reads = self.verify_node(&leader, Read::Linearizable, acknowledged);
            match self.waiter().interruptible(reads).await? {
                Ok(()) => return Ok(leader),
                Err(Failure::Lost(error)) => return Err(error),
                Err(Failure::Unread(error)) if Instant::now() >= deadline => {
                    return Err(StepError::from(error).within(format!(
                        "waited {within:?} to read all keys from a leader; the last one was {leader}"
                    )));
                }
                Err(Failure::Unread(_)) => self.await_leader().await,
            }
        }
    }

    /// Reads every key from one node and compares.
    async fn verify_node(
        &self,
        node: &NodeHandle,
        read: Read,
        expected: &BTreeMap<String, String>,
    ) -> Result<(), Failure> {
        let reads = expected.iter().map(|(key, value)| async move {
            (key, value, self.port().get(node, key, read).await)
        });
        let reads: Vec<_> = reads.collect();
        let mut reads = stream::iter(reads).buffer_unordered(CONCURRENT_READS_MAX);
        let mut lost = Vec::new();
        while let Some((key, value, found)) = reads.next().await {
            let found = found.map_err(Failure::Unread)?;
            if found.as_ref() != Some(value) {
                lost.push(format!("{key} reads {found:?}, not {value:?}"));
            }
        }
        if lost.is_empty() {
            return Ok(());
        }
        lost.sort();
        let count = lost.len();
        lost.truncate(LOST_SHOWN);
        Err(Failure::Lost(StepError::new(format!(
            "{count} of {} acknowledged writes are not on {node}:\n  {}",
            expected.len(),
            lost.join("\n  ")
        ))))
    }
}

/// The evidence of reading `keys` keys from each of `nodes`.
fn evidence(nodes: &[NodeHandle], keys: usize, began: Instant) -> StepResult<Evidence> {
    let (names, reads) = (nodes.iter().map(NodeHandle::name), keys * nodes.len());
    Ok(Evidence::new(names, reads as u64, began.elapsed())?)
}
