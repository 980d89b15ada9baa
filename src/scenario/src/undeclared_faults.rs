//! Checkpoints for code whose faults are not known in advance, such as a workload, a step without declared effects, and the tasks that these spawn.

use std::{sync::Arc, time::Duration};

use tokio::sync::{Mutex, watch};
use trellis_clock::Instant;
use trellis_domain::{Impact, NodeName, Operation};
use trellis_macros::async_trait;
use trellis_runtime::OperationHook;
use trellis_watch::Awaited;

use crate::{Observations, Upcoming};

/// Faults that follow each other within this time are one blow. A checkpoint between them would let the system fail over.
const TOGETHER_WITHIN: Duration = Duration::from_secs(1);

tokio::task_local! {
    /// Whether the faults of this code have planned checkpoints, or are healed later.
    static IS_DECLARED: bool;
}

/// For as long as it exists, each undeclared fault of its cluster begins with a checkpoint.
pub struct UndeclaredFaults {
    observations: Observations,
    /// The number of faults that had ended at the last checkpoint.
    healed: Mutex<Option<usize>>,
    /// When the last of its faults was injected.
    injected: watch::Sender<Instant>,
}

/// Notes the end of an operation.
struct Injection(watch::Sender<Instant>);

impl UndeclaredFaults {
    /// Begins to watch the cluster of `observations`.
    pub fn watch(observations: Observations) -> Arc<Self> {
        let cluster = observations.values().cluster().clone();
        let faults = Arc::new(Self {
            observations,
            healed: Mutex::default(),
            injected: watch::Sender::new(Instant::now()),
        });
        let hook = Arc::downgrade(&faults);
        cluster.hooks().add(hook);
        faults
    }

    /// Runs a step. No plan knows of a declared step that an undeclared one calls.
    pub async fn of_step<F: Future>(is_declared: bool, step: F) -> F::Output {
        let is_planned = IS_DECLARED.try_with(|it| *it).unwrap_or(true);
        IS_DECLARED.scope(is_declared && is_planned, step).await
    }
}

/// Runs work whose faults are healed later, and must keep their timing.
pub(crate) async fn without_checkpoints<F: Future>(work: F) -> F::Output {
    IS_DECLARED.scope(true, work).await
}

#[async_trait]
impl OperationHook for UndeclaredFaults {
    async fn before(&self, operation: Operation, _: &NodeName) -> Box<dyn Send> {
        let impact = Impact::of(operation);
        if !impact.disturbs() || IS_DECLARED.try_with(|it| *it) == Ok(true) {
            return Box::new(());
        }
        let mut healed = self.healed.lock().await;
        let view = self.observations.values().cluster().timeline().view();
        let count = Some(view.faults().len() - view.open().count());
        let follows = self.injected.borrow().elapsed() < TOGETHER_WITHIN;
        if !follows || *healed != count {
            // It may be the first of all nodes to go down.
            self.observations
                .settle(Upcoming::LastingFault, impact.takes_down(), &Awaited::All)
                .await;
            *healed = count;
        }
        self.injected.send_replace(Instant::now());
        Box::new(Injection(self.injected.clone()))
    }
}

impl Drop for Injection {
    fn drop(&mut self) {
        self.0.send_replace(Instant::now());
    }
}
