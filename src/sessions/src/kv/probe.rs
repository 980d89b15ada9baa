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

impl KvSession {
    /// Fails unless `read` has given a value on `node`, earlier or for a key that is written now.
    ///
    /// A fault may keep that key from the node. Then any node with the same requests will do.
    pub(super) async fn require_working_read(&self, node: &NodeHandle, read: Read) -> StepResult {
        let mut readers = vec![node.clone()];
        if self.cluster().timeline().view().open().next().is_some() {
            let (nodes, port) = (self.cluster().inventory().snapshot(), self.port());
            let is_alike = |it: &&NodeHandle| {
                it.name() != node.name() && port.request_group(it) == port.request_group(node)
            };
            readers.extend(nodes.nodes().filter(is_alike).cloned());
        }
        if (readers.iter()).any(|it| self.working_reads.contains(it, read)) {
            return Ok(());
        }
        let context = format!(
            "no read has given a value on {node}, so a missing key shows nothing; read a key that exists first"
        );
        let probed = self.probe(&readers, read).await;
        probed.map_err(|error| error.within(context))
    }

    /// Writes a key and reads it, until one of the `readers` has it.
    async fn probe(&self, readers: &[NodeHandle], read: Read) -> StepResult {
        if self.has_borrowed_nodes() && self.recorder.history().changed_keys().next().is_none() {
            let text = "Trellis writes no key of its own to borrowed nodes";
            return Err(StepError::inconclusive(text));
        }
        self.connect().await?;
        let (key, last) = (self.own_name(PROBE_KEY.to_owned()), Mutex::new(None));
        let last = || last.lock().unwrap_or_else(PoisonError::into_inner);
        let tries = timeout(READ_WITHIN, async {
            for turn in 0.. {
                let written = match self.leader_or(turn) {
                    Some(node) => self.port().put(&node, &key, PROBE_VALUE).await.err(),
                    None => None,
                };
                for node in readers.iter().filter(|it| it.state.is_running()) {
                    let problem = match (self.port().get(node, &key, read).await, &written) {
                        (Ok(Some(_)), _) => return self.working_reads.insert(node, read),
                        (Ok(None), None) => format!("{key} reads nothing on {node}"),
                        (Ok(None), Some(error)) => format!("its write failed: {error}"),
                        (Err(error), _) => format!("{node}: {error}"),
                    };
                    *last() = Some(problem);
                }
                self.await_leader().await;
            }
        });
        let seen = || last().clone().unwrap_or_else(|| "no answer".to_owned());
        let waiter = self.waiter();
        let probed = waiter.watched(Needs::AnyNode, GOAL, READ_WITHIN, &seen, tries);
        probed.await?.map_err(|_| {
            let seen = seen();
            StepError::inconclusive(format!(
                "waited {READ_WITHIN:?} for {GOAL}; last seen: {seen}"
            ))
        })
    }
}
