//! Single operations of steps, on a node that they name.

use trellis_consistency::Action;
use trellis_domain::NodeHandle;

use super::{KvError, KvSession, Read};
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
        let result = pending
            .answer(node, self.port().put(node, key, value))
            .await;
        pending.written(result)
    }

    /// Deletes a key once through `node`, as an operation of the history.
    ///
    /// # Errors
    /// As for [`KvSession::put`].
    #[doc(hidden)]
    pub async fn delete_on(&self, node: &NodeHandle, key: &str) -> Result<(), KvError> {
        let pending = self.recorder.begin(None, node, key, Action::Delete);
        let result = pending
            .answer(node, self.port().delete_key(node, key))
            .await;
        pending.written(result)
    }

    /// Reads a key from `node`, linearizably. A missing key counts only with evidence that this read works.
    ///
    /// # Errors
    /// The answer of the node, or reads that never give a value.
    #[doc(hidden)]
    pub async fn read_on(&self, node: &NodeHandle, key: &str) -> StepResult<Option<String>> {
        let read = Read::Linearizable;
        let found = self.port().get(node, key, read).await?;
        match found {
            Some(_) => self.working_reads.insert(node, read),
            None => self.require_working_read(node, read).await?,
        }
        Ok(found)
    }
}
