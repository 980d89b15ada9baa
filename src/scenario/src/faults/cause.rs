//! The one way in which schedulers cause faults: inject, keep, confirm, heal.

use std::time::Duration;

use futures::future::join_all;
use trellis_runtime::{Cluster, Fault, OperationError, require_all};

use crate::{Context, StepResult, undeclared_faults::without_checkpoints};

/// Faults that begin together.
pub(super) struct Stage {
    pub(super) faults: Vec<Box<dyn Fault>>,
    /// The time until the next stage, or until all faults are healed.
    pub(super) lasting: Duration,
    /// Whether the next stage ends its faults, as a kill ends a pause of the same node.
    pub(super) is_ended_by_next: bool,
}

/// Injects each stage into `cluster` and keeps it with `wait`. Then it confirms all faults and heals them, confirmed or not.
///
/// They are healed at the same time, because a node may need the others to become ready.
///
/// # Errors
/// A failed operation or wait, or a fault without an effect.
pub(super) async fn cause<W: Future<Output = StepResult>>(
    context: &Context,
    cluster: &Cluster,
    stages: Vec<Stage>,
    wait: impl Fn(Duration) -> W,
) -> StepResult {
    let work = async {
        let mut active = Vec::new();
        for stage in stages {
            require_all(join_all(stage.faults.iter().map(|it| it.inject(cluster))).await)?;
            wait(stage.lasting).await?;
            if stage.is_ended_by_next {
                confirm(context, cluster, &stage.faults).await?;
            } else {
                active.extend(stage.faults);
            }
        }
        let confirmed = confirm(context, cluster, &active).await;
        require_all(join_all(active.iter().map(|it| it.heal(cluster))).await)?;
        Ok(confirmed?)
    };
    without_checkpoints(Box::pin(work)).await
}

/// An interrupted run has no result, so it needs no confirmation.
async fn confirm(
    context: &Context,
    cluster: &Cluster,
    faults: &[Box<dyn Fault>],
) -> Result<(), OperationError> {
    let confirmed = join_all(faults.iter().map(|it| it.confirm(cluster)));
    let confirmed = context.interrupt.run_until_cancelled(confirmed).await;
    require_all(confirmed.unwrap_or_default()).map(drop)
}
