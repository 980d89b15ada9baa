//! Checkpoints of load: it settles what it needs from the nodes before a fault takes them for good.

use tokio::sync::broadcast;
use tokio_util::{
    sync::CancellationToken,
    task::{TaskTracker, task_tracker::TaskTrackerToken},
};

/// Calls the workloads of one cluster to its checkpoints. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Checkpoints(broadcast::Sender<Checkpoint>);

/// The part of one workload in a checkpoint.
#[derive(Clone)]
pub(crate) struct Checkpoint {
    unsettled: TaskTrackerToken,
    over: CancellationToken,
}

impl Default for Checkpoints {
    fn default() -> Self {
        Self(broadcast::Sender::new(1))
    }
}

impl Checkpoints {
    pub(crate) fn subscribe(&self) -> broadcast::Receiver<Checkpoint> {
        self.0.subscribe()
    }

    /// Waits until all subscribers have settled, and for the `others`.
    pub(crate) async fn hold(&self, others: impl Future<Output = ()>) {
        let tracker = TaskTracker::new();
        let over = CancellationToken::new();
        let _ends = over.clone().drop_guard();
        drop(self.0.send(Checkpoint {
            unsettled: tracker.token(),
            over,
        }));
        tracker.close();
        tokio::join!(tracker.wait(), others);
    }
}

impl Checkpoint {
    /// Waits until this workload has `settled`, and then for the others. It ends at once if the checkpoint is given up.
    pub(crate) async fn attend(self, settled: impl Future<Output = ()>) {
        self.over.run_until_cancelled(settled).await;
        drop(self.unsettled);
        self.over.cancelled().await;
    }
}
