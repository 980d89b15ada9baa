//! The evidence that a missing key needs. A misspelt read also finds nothing, so the same read must have given a value.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use trellis_clock::timeout;
use trellis_domain::{NodeHandle, NodeName};

use super::{KvSession, Read};
use crate::{Needs, StepError, StepResult};

/// It is in no history, so no claim depends on which nodes have it.
const PROBE_KEY: &str = "trellis-probe";
const PROBE_VALUE: &str = "probe";
/// Much longer than an election.
const READ_WITHIN: Duration = Duration::from_secs(15);
const GOAL: &str = "a probe key to be written and read back";

/// The nodes that have given a value, each with whether that read was local.
#[derive(Default)]
pub(super) struct WorkingReads(Mutex<BTreeSet<(NodeName, bool)>>);

impl WorkingReads {
    pub(super) fn insert(&self, node: &NodeHandle, read: Read) {
        self.all().insert(Self::entry(node, read));
    }

    fn contains(&self, node: &NodeHandle, read: Read) -> bool {
        self.all().contains(&Self::entry(node, read))
    }

    fn entry(node: &NodeHandle, read: Read) -> (NodeName, bool) {
        (node.name().clone(), read == Read::Local)
    }

    fn all(&self) -> MutexGuard<'_, BTreeSet<(NodeName, bool)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Gives the nodes the probe key before a fault keeps it from them, for a later claim that a key is missing.
///
/// With `if_all_deleted`, that claim is about all written keys, and needs no probe while one of them has a value.
pub async fn spread_probe(kv: &KvSession, if_all_deleted: bool) {
    let is_needed = {
        let history = kv.recorder.history();
        !if_all_deleted
            || history.acknowledged().next().is_none() && history.changed_keys().next().is_some()
    };
    if !is_needed || !kv.may_probe() {
        return;
    }
    let healthy = kv.healthy_nodes();
    let mut nodes = kv.running();
    nodes.retain(|it| healthy.contains(it.name()));
    let key = kv.own_name(PROBE_KEY.to_owned());
    for node in &nodes {
        // The claim reports a node that cannot read it.
        if kv.port().get(node, &key, Read::Local).await == Ok(None) {
            drop(kv.probe(node, Read::Local).await);
        }
    }
}

impl KvSession {
    /// Fails unless `read` has given a value on `node`, earlier or for a key that is written now.
    pub(super) async fn require_working_read(&self, node: &NodeHandle, read: Read) -> StepResult {
        if self.working_reads.contains(node, read) {
            return Ok(());
        }
        let context = format!(
            "no read has given a value on {node}, so a missing key shows nothing; read a key that exists first"
        );
        let probed = self.probe(node, read).await;
        probed.map_err(|error| error.within(context))?;
        self.working_reads.insert(node, read);
        Ok(())
    }

    fn may_probe(&self) -> bool {
        !self.has_borrowed_nodes() || self.recorder.history().changed_keys().next().is_some()
    }

    /// Writes a key and reads it, until `node` has it.
    async fn probe(&self, node: &NodeHandle, read: Read) -> StepResult {
        if !self.may_probe() {
            let text = "Trellis writes no key of its own to borrowed nodes";
            return Err(StepError::inconclusive(text));
        }
        self.connect().await?;
        let (key, last) = (self.own_name(PROBE_KEY.to_owned()), Mutex::new(None));
        let last = || last.lock().unwrap_or_else(PoisonError::into_inner);
        let tries = timeout(READ_WITHIN, async {
            // It may have got the key before a fault, during which a write would hang.
            if let Ok(Some(_)) = self.port().get(node, &key, read).await {
                return;
            }
            for turn in 0.. {
                let written = match self.leader_or(turn) {
                    Some(node) => self.port().put(&node, &key, PROBE_VALUE).await.err(),
                    None => None,
                };

                let problem = match (self.port().get(node, &key, read).await, &written) {
                    (Ok(Some(_)), _) => return,
                    (Ok(None), None) => format!("{key} reads nothing on {node}"),
                    (Ok(None), Some(error)) => format!("its write failed: {error}"),
                    (Err(error), _) => format!("{node}: {error}"),
                };
                *last() = Some(problem);
                self.await_leader().await;
            }
        });
        let seen = || last().clone().unwrap_or_else(|| "no answer".to_owned());
        let waiter = self.waiter();
        let probed = waiter.supervised(Needs::AnyNode, GOAL, READ_WITHIN, &seen, tries);
        probed.await?.map_err(|_| {
            let seen = seen();
            StepError::inconclusive(format!(
                "waited {READ_WITHIN:?} for {GOAL}; last seen: {seen}"
            ))
        })
    }
}
