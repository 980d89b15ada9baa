//! The evidence that a missing key needs. A misspelt read also finds nothing, so the same read must have given a value.

use std::time::Duration;

use parking_lot::Mutex;
use trellis_clock::timeout;
use trellis_domain::NodeHandle;

use super::{ClientKind, KvSession, Read, store::Store};
use crate::{Needs, StepError, StepResult};

/// It is in no history, so no claim depends on which nodes have it.
const PROBE_KEY: &str = "trellis-probe";
const PROBE_VALUE: &str = "probe";
/// Much longer than an election.
const READ_WITHIN: Duration = Duration::from_secs(15);
const GOAL: &str = "a probe key to be written and read back";

impl KvSession {
    /// Gives the nodes the probe key before a fault keeps it from them, for a later claim that a key is missing.
    ///
    /// With `if_all_deleted`, that claim is about all written keys, and needs no probe while one of them has a value.
    #[doc(hidden)]
    pub async fn spread_probe(&self, if_all_deleted: bool) {
        let store = &self.store;
        let is_needed = {
            let history = store.history();
            !if_all_deleted
                || history.acknowledged().next().is_none()
                    && history.changed_keys().next().is_some()
        };
        if !is_needed || !store.may_probe() {
            return;
        }
        let healthy = store.healthy_nodes();
        let mut nodes = store.running();
        nodes.retain(|it| healthy.contains(it.name()));
        let key = store.own_name(PROBE_KEY.to_owned());
        for node in &nodes {
            // The claim reports a node that cannot read it.
            if store.port.get(node, &key, Read::Local).await == Ok(None) {
                drop(store.probe(node, Read::Local).await);
            }
        }
    }
}

impl Store {
    pub(super) fn note_working_read(&self, node: &NodeHandle, read: Read) {
        if !self.is_working_read(node, read) {
            self.working_reads.lock().push((node.name().clone(), read));
        }
    }

    /// Fails unless `read` has given a value on `node`, earlier or for a key that is written now.
    pub(super) async fn require_working_read(&self, node: &NodeHandle, read: Read) -> StepResult {
        if self.is_working_read(node, read) {
            return Ok(());
        }
        let context = format!(
            "no read has given a value on {node}, so a missing key shows nothing; read a key that exists first"
        );
        let probed = self.probe(node, read).await;
        probed.map_err(|error| error.within(context))?;
        self.note_working_read(node, read);
        Ok(())
    }

    fn is_working_read(&self, node: &NodeHandle, read: Read) -> bool {
        self.working_reads
            .lock()
            .contains(&(node.name().clone(), read))
    }

    fn may_probe(&self) -> bool {
        !self.has_borrowed_nodes() || self.history().changed_keys().next().is_some()
    }

    /// Writes a key and reads it, until `node` has it.
    async fn probe(&self, node: &NodeHandle, read: Read) -> StepResult {
        if !self.may_probe() {
            let text = "Trellis writes no key of its own to borrowed nodes";
            return Err(StepError::inconclusive(text));
        }
        self.connect(ClientKind::Keys).await?;
        let key = self.own_name(PROBE_KEY.to_owned());
        let last = Mutex::new("no answer".to_owned());
        let tries = timeout(READ_WITHIN, async {
            // It may have got the key before a fault, during which a write would hang.
            if let Ok(Some(_)) = self.port.get(node, &key, read).await {
                return;
            }
            for turn in 0.. {
                let written = match self.leader_or(turn) {
                    Some(node) => self.port.put(&node, &key, PROBE_VALUE).await.err(),
                    None => None,
                };

                let problem = match (self.port.get(node, &key, read).await, &written) {
                    (Ok(Some(_)), _) => return,
                    (Ok(None), None) => format!("{key} reads nothing on {node}"),
                    (Ok(None), Some(error)) => format!("its write failed: {error}"),
                    (Err(error), _) => format!("{node}: {error}"),
                };
                *last.lock() = problem;
                self.await_leader().await;
            }
        });
        let seen = || last.lock().clone();
        let waiter = &self.waiter;
        let probed = waiter.supervised(Needs::AnyNode, GOAL, READ_WITHIN, &seen, tries);
        probed.await?.map_err(|_| {
            let seen = seen();
            StepError::inconclusive(format!(
                "waited {READ_WITHIN:?} for {GOAL}; last seen: {seen}"
            ))
        })
    }
}
