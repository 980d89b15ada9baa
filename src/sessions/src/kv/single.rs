//! Single operations of steps, on a node that they name.

use std::sync::{Arc, PoisonError};

use trellis_consistency::Action;
use trellis_domain::NodeHandle;

use super::{KvError, KvSession, Read, work::Work};
use crate::{StepError, StepResult};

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

    /// Reads a key from `node`, linearizably. A misspelt request also reads nothing, so that counts only if the same request has given a value: earlier, or for a new key.
    ///
    /// # Errors
    /// The answer of the node, or reads that never give a value.
    #[doc(hidden)]
    pub async fn read_on(&self, node: &NodeHandle, key: &str) -> StepResult<Option<String>> {
        let found = self.port().get(node, key, Read::Linearizable).await?;
        let group = self.port().request_group(node);
        let groups = || (self.groups_read.lock()).unwrap_or_else(PoisonError::into_inner);
        if found.is_none() && !groups().contains(&group) {
            let context =
                format!("key {key:?} reads nothing on {node}, but no read has given a value");
            let tried = self.read_new_key(group).await;
            tried.map_err(|error| error.within(context))?;
        }
        groups().insert(group);
        Ok(found)
    }

    async fn read_new_key(&self, group: usize) -> StepResult {
        if self.has_borrowed_nodes() && self.recorder.history().changed_keys().next().is_none() {
            return Err(StepError::new(
                "Trellis writes no key of its own to borrowed nodes; read a key that exists first",
            ));
        }
        self.preflight_with(&Work::Keys(Arc::default()), Some(group))
            .await
    }
}
