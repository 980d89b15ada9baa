//! Writes that move a cluster on, for steps that set up a state and claim nothing.

use std::time::Duration;

use trellis_clock::timeout;

use super::KvSession;
use crate::StepResult;

impl KvSession {
    /// Deletes a key until a node acknowledges that. The caller sets the deadline.
    #[doc(hidden)]
    pub async fn delete_until_acknowledged(&self, key: &str) {
        self.change_until_acknowledged(key, None).await;
    }

    /// Whether no step and no client has sent an operation so far.
    #[doc(hidden)]
    pub fn is_unused(&self) -> bool {
        self.store.history().is_empty()
    }

    /// Writes as the clients do, or to new keys, until `count` writes are acknowledged or the time is over. Returns how many were.
    ///
    /// # Errors
    /// An interruption.
    #[doc(hidden)]
    pub async fn try_writes(&self, count: usize, within: Duration) -> StepResult<usize> {
        let (store, model) = (&*self.store, self.model());
        let (mut acknowledged, mut failed) = (0, 0);
        let writes = async {
            while acknowledged < count {
                let key = model.key_to_write(store, acknowledged);
                let action = model.write(&key, &store.next_value());
                let write = async {
                    let node = store.leader_or(failed)?;
                    store.record(&node, &key, action).await.ok()
                };
                if let Ok(Some(_)) = timeout(self.clients.give_up_after(), write).await {
                    model.written(acknowledged);
                    acknowledged += 1;
                } else {
                    failed += 1;
                    store.await_leader().await;
                }
            }
        };
        let _ = store.waiter.interruptible(timeout(within, writes)).await?;
        Ok(acknowledged)
    }
}
