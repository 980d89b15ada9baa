//! Single operations of steps, on a node that they name.

use std::sync::{Arc, atomic::Ordering};

use trellis_consistency::Action;
use trellis_domain::NodeHandle;

use super::{KvError, KvSession, Read, work::Work};
use crate::StepResult;

impl KvSession {
    /// Writes a key once through `node`, as an operation of the history.
    ///
    /// # Errors
    /// As for [`KvSession::put`].
    #[doc(hidden)]
    pub async fn put_on(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError> {
        let action = Action::Write {
            value: value.into(),
        };
        let pending = self.recorder.begin(None, node, key, action);
        pending.written(self.port().put(node, key, value).await)
    }

    /// Deletes a key once through `node`, as an operation of the history.
    ///
    /// # Errors
    /// As for [`KvSession::put`].
    #[doc(hidden)]
    pub async fn delete_on(&self, node: &NodeHandle, key: &str) -> Result<(), KvError> {
        let pending = self.recorder.begin(None, node, key, Action::Delete);
        pending.written(self.port().delete_key(node, key).await)
    }

    /// Reads a key from `node`, linearizably. A misspelt request also reads nothing, so that counts only after a read that gave a value: an earlier one, or one of a new key.
    ///
    /// # Errors
    /// The answer of the node, or reads that never give a value.
    #[doc(hidden)]
    pub async fn read_on(&self, node: &NodeHandle, key: &str) -> StepResult<Option<String>> {
        let found = self.port().get(node, key, Read::Linearizable).await?;
        if found.is_none() && !self.has_read_a_value.load(Ordering::Relaxed) {
            let tried = self.preflight(&Work::Keys(Arc::default())).await;
            let context =
                format!("key {key:?} reads nothing on {node}, but no read has given a value");
            tried.map_err(|error| error.within(context))?;
        }
        self.has_read_a_value.store(true, Ordering::Relaxed);
        Ok(found)
    }
}
