//! The host of a watcher: the cluster that owns its tasks and knows its faults.

use std::collections::BTreeMap;

use futures::{
    FutureExt as _,
    future::{AbortHandle, BoxFuture, abortable},
};
use trellis_domain::NodeName;

use crate::trace::Change;

/// What a [`Watcher`](super::Watcher) needs from a running cluster.
pub trait WatchHost: Send + Sync + 'static {
    /// Runs `task` in the background.
    fn spawn(&self, name: String, task: BoxFuture<'static, ()>);

    /// The nodes that may be silent now, each with the fault that explains it.
    fn excuses(&self) -> BTreeMap<NodeName, String>;

    /// Keeps the `changes` of `value` on `node` during a wait that has failed.
    fn keep_trace(&self, value: String, node: NodeName, changes: Vec<Change>);
}

/// A task of a host. Dropping it ends the task.
pub(super) struct Task(AbortHandle);

impl Task {
    pub(super) fn spawn(
        host: &dyn WatchHost,
        name: String,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> Self {
        let (work, handle) = abortable(work);
        host.spawn(name, work.map(drop).boxed());
        Self(handle)
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}
