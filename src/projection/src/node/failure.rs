//! Failure: a node whose views can no longer advance stops, so that it can be restarted at its checkpoint.

use std::sync::Arc;

use super::{Node, NodeStatus};
use crate::storage::StorageError;

impl NodeStatus {
    /// Records why the node must stop. The first reason is kept, because later ones usually follow from it.
    pub(crate) fn fail(&mut self, reason: String) {
        tracing::error!(reason, "the node has failed");
        self.failed.get_or_insert(reason);
    }

    /// Fails after a read that was already repeated.
    pub(crate) fn fail_reading(&mut self, error: &StorageError) {
        let error = readable::in_one_line(error);
        self.fail(format!("cannot read the store: {error}"));
    }
}

impl Node {
    /// Fails after a read that was already repeated.
    pub(crate) fn fail_reading(&self, error: &StorageError) {
        self.status.send_modify(|status| status.fail_reading(error));
    }

    /// Why the node has failed, if it has.
    pub(crate) fn failure(&self) -> Option<String> {
        self.status.borrow().failed.clone()
    }

    /// Waits until the node has failed.
    pub(crate) async fn failed(&self) {
        // The node owns the sender.
        let _ = self.status().wait_for(|it| it.failed.is_some()).await;
    }

    /// Leaves the group after a failure, also if the node is part of a program that keeps running.
    pub(super) async fn stop_after_failure(self: Arc<Self>) {
        if self.stop.run_until_cancelled(self.failed()).await.is_some() {
            self.stop.cancel();
            self.fold.stop();
        }
    }
}
