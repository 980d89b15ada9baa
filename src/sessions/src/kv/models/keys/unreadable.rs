//! Tells a store that cannot read an acknowledged key from one that cannot read at all.
//!
//! The second may be overloaded, or be asked in the wrong way. So the reads of the key alternate with those of another one, which must work.

use trellis_apps::__private::unknown_since;
use trellis_domain::NodeHandle;

use crate::{
    StepError,
    kv::{KvError, Read, final_reads::FinalReads, store::Store},
};

/// How often the key must fail after the other one has worked.
const ROUNDS: usize = 3;
const CONTROL_VALUE: &str = "readable";

/// An acknowledged key whose final reads from a node kept failing.
pub(super) struct Unread {
    pub(super) node: NodeHandle,
    pub(super) key: String,
    pub(super) read: Read,
    /// A key whose value that node has given meanwhile.
    pub(super) readable: Option<String>,
}

impl Unread {
    /// `None` unless every node answers the key with an error, and nothing but the key explains that.
    pub(super) async fn violation(self, reads: FinalReads<'_>) -> Option<StepError> {
        let store = reads.store;
        let has_fault = store.cluster.timeline().view().open().next().is_some();
        if has_fault {
            return None;
        }
        let control = self.control(store).await?;
        let mut own_error = None;
        for _ in 0..ROUNDS {
            let value = store.port.get(&self.node, &control, self.read).await;
            value.ok().flatten()?;
            for node in store.running() {
                let error = store.port.get(&node, &self.key, self.read).await.err();
                let error = error
                    .filter(|it| matches!(it, KvError::Other(_) | KvError::NotLeader { .. }))?;
                if node.name() == self.node.name() {
                    own_error = Some(error);
                }
            }
        }
        let Self { node, key, .. } = self;
        let text = format!(
            "an acknowledged write cannot be read: {node} serves other keys, and keeps failing for {key:?}\n  {}",
            own_error?
        );
        let is_guessed = unknown_since(&node, reads.began).is_some();
        (!is_guessed).then(|| StepError::violation(text))
    }

    /// A key with a value. If the node has given none, this writes one, which is no part of the history.
    async fn control(&self, store: &Store) -> Option<String> {
        if self.readable.is_some() {
            return self.readable.clone();
        }
        let (writer, key) = (store.leader_or(0)?, store.next_key());
        let written = store.port.put(&writer, &key, CONTROL_VALUE).await;
        written.ok().map(|()| key)
    }
}
