//! Checkpoints for code whose faults are not known in advance, such as a workload, or a step without declared effects.

use std::{
    ptr,
    sync::{Arc, Weak},
};

use async_trait::async_trait;
use tokio::sync::Mutex;
use trellis_domain::{NodeName, Operation};
use trellis_runtime::OperationHook;

use crate::{Observations, Upcoming};

tokio::task_local! {
    /// Is set for that code, so that the faults of background work keep their timing.
    static WATCHED_BY: Weak<UndeclaredFaults>;
}

struct UndeclaredFaults {
    observations: Observations,
    since_us: u64,
    /// The number of faults in the timeline at the last checkpoint. Faults of several nodes at once share one.
    settled_at: Mutex<Option<usize>>,
}

/// Runs `work`. Each of its faults begins with a checkpoint, unless an earlier one of them is still open.
pub async fn with_checkpoints<F: Future>(observations: Observations, work: F) -> F::Output {
    let cluster = observations.values().cluster().clone();
    let faults = Arc::new(UndeclaredFaults {
        observations,
        since_us: cluster.timeline().now_us(),
        settled_at: Mutex::default(),
    });
    let hook = Arc::downgrade(&faults);
    cluster.add_hook(hook);
    WATCHED_BY.scope(Arc::downgrade(&faults), work).await
}

/// Runs a part of such work whose faults are healed later.
pub(crate) async fn without_checkpoints<F: Future>(work: F) -> F::Output {
    WATCHED_BY.scope(Weak::new(), work).await
}

#[async_trait]
impl OperationHook for UndeclaredFaults {
    async fn before(&self, operation: Operation, _: &NodeName) -> Box<dyn Send> {
        use Operation::{DisturbNetwork, Kill, LimitDisk, Pause, Stop};
        let is_fault = matches!(operation, Stop | Kill | Pause | DisturbNetwork | LimitDisk);
        let is_own = WATCHED_BY.try_with(|it| ptr::eq(it.as_ptr(), self));
        if !is_fault || is_own != Ok(true) {
            return Box::new(());
        }
        let mut settled_at = self.settled_at.lock().await;
        let view = self.observations.values().cluster().timeline().view();
        let count = Some(view.faults().len());
        let continues = view.open().any(|it| it.begin_us >= self.since_us);
        if !continues && *settled_at != count {
            // It may be the first of all nodes to go down.
            let is_last = matches!(operation, Stop | Kill);
            self.observations
                .settle_before(Upcoming::LastingFault, is_last)
                .await;
            *settled_at = count;
        }
        Box::new(())
    }
}
