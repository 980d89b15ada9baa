//! Single operations of steps, on a node that they name.

use trellis_consistency::{Action, ClientKind};
use trellis_domain::{NodeHandle, NodeName};

use super::{KvError, KvSession, Read, port::read_key};
use crate::StepResult;

impl KvSession {
    /// Connects to all nodes, which must work for one. The port sets the deadline.
    ///
    /// # Errors
    /// The error of the last node; or an interruption.
    #[doc(hidden)]
    pub async fn connect(&self) -> StepResult {
        self.store.connect(ClientKind::Keys).await
    }

    /// Writes a key once through `node`, as an operation of the history.
    ///
    /// # Errors
    /// As for [`KvSession::put`].
    #[doc(hidden)]
    pub async fn put_on(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError> {
        let value = value.into();
        let written = self.store.record(node, key, Action::Write { value });
        written.await.map(drop)
    }

    /// Deletes a key once through `node`, as an operation of the history.
    ///
    /// # Errors
    /// As for [`KvSession::put`].
    #[doc(hidden)]
    pub async fn delete_on(&self, node: &NodeHandle, key: &str) -> Result<(), KvError> {
        self.store.record(node, key, Action::Delete).await.map(drop)
    }

    /// Reads a key from `node`, linearizably, and also returns the node that has answered. A missing key counts only with evidence that this read works.
    ///
    /// # Errors
    /// The answer of the node, or reads that never give a value.
    #[doc(hidden)]
    pub async fn read_on(
        &self,
        node: &NodeHandle,
        key: &str,
    ) -> StepResult<(Option<String>, NodeName)> {
        let read = Read::Linearizable;
        let mut performed = read_key(self.port(), node, key, read).await;
        let answerer = performed.answerers.pop_first();
        let found = performed.into_value()?;
        match found {
            Some(_) => self.store.note_working_read(node, read),
            None => self.store.require_working_read(node, read).await?,
        }
        Ok((found, answerer.unwrap_or_else(|| node.name().clone())))
    }
}
