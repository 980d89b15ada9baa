//! Tells a store that refuses acknowledged data from one that is asked in the wrong way.
//!
//! A read that fails shows nothing by itself, since it may be misspelt. It needs a control: a request that works now, or one that has stopped working.

use trellis_apps::__private::unknown_since;
use trellis_consistency::{Operation, Outcome};
use trellis_domain::NodeHandle;

use crate::{
    StepError,
    kv::{KvError, Read, final_reads::FinalReads, locked, store::Store},
};

/// How often the key must fail beside its control.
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
    /// `None` unless every node answers the key with an error, and only the store explains that.
    pub(super) async fn violation(self, reads: FinalReads<'_>) -> Option<StepError> {
        let store = reads.store;
        let has_fault = store.cluster.timeline().view().open().next().is_some();
        if has_fault {
            return None;
        }
        let Self { node, key, .. } = &self;
        self.error_of_all(store, self.read).await?;
        let (control, refuses_writes) = self.control(store).await;
        let (state, error) = match self.error_beside(store, control).await {
            Some(error) => ("serves other keys", error),
            // It may still be loading its files.
            None if !reads.time_left().is_zero() => return None,
            None if refuses_writes => ("refuses writes too", self.lasting_error(store).await?),
            None if has_given_values(store) => ("has no fault", self.lasting_error(store).await?),
            None => return None,
        };
        let text = format!(
            "an acknowledged write cannot be read: {node} {state}, and keeps failing for {key:?}\n  {error}"
        );
        let is_guessed = unknown_since(node, reads.began).is_some();
        (!is_guessed).then(|| StepError::violation(text))
    }

    /// A key with a value, and whether the store refuses writes. If the node has given no value, this writes one, which is no part of the history.
    async fn control(&self, store: &Store) -> (Option<String>, bool) {
        let Some(writer) = store.leader_or(0).filter(|_| self.readable.is_none()) else {
            return (self.readable.clone(), false);
        };
        let key = store.next_key();
        for _ in 0..ROUNDS {
            match store.port.put(&writer, &key, CONTROL_VALUE).await {
                Ok(()) => return (Some(key), false),
                Err(error) if is_answer(&error) => {}
                Err(_) => return (None, false),
            }
        }
        // Of several nodes, another one may be the one that takes writes.
        (None, store.members().len() == 1)
    }

    /// The error for the key, if it alternates with values of the `control` key.
    async fn error_beside(&self, store: &Store, control: Option<String>) -> Option<KvError> {
        let control = control?;
        let mut error = None;
        for _ in 0..ROUNDS {
            let value = store.port.get(&self.node, &control, self.read).await;
            value.ok().flatten()?;
            error = Some(self.error_of_all(store, self.read).await?);
        }
        error
    }

    /// The error for the key, if even the ordinary read keeps getting one.
    async fn lasting_error(&self, store: &Store) -> Option<KvError> {
        let mut error = None;
        for _ in 0..ROUNDS {
            error = Some(self.error_of_all(store, Read::Linearizable).await?);
        }
        error
    }

    /// The error of the own node, if all nodes answer the key with one.
    async fn error_of_all(&self, store: &Store, read: Read) -> Option<KvError> {
        let mut own_error = None;
        for node in store.running() {
            let error = store.port.get(&node, &self.key, read).await.err();
            let error = error.filter(is_answer)?;
            if node.name() == self.node.name() {
                own_error = Some(error);
            }
        }
        own_error
    }
}

/// A node that does not answer may only be overloaded.
fn is_answer(error: &KvError) -> bool {
    matches!(error, KvError::Other(_) | KvError::NotLeader { .. })
}

/// Whether any read of this scenario has worked.
fn has_given_values(store: &Store) -> bool {
    let has_value = |it: Operation| {
        it.outcome == Outcome::Ok && it.action.is_read() && it.action.value().is_some()
    };
    let has_working_read = !locked(&store.working_reads).is_empty();
    has_working_read || store.history().operations().any(has_value)
}
