//! The evidence that every claim about stored data needs after a power loss.

use trellis_domain::VerdictKind;
use trellis_runtime::{__private::incomplete_power_loss, Cluster};

use crate::{StepError, StepResult};

/// Fails if data that a claim has found may have survived only because Trellis could not undo its write.
pub fn require_complete_power_losses(cluster: &Cluster) -> StepResult {
    let Some(problem) = incomplete_power_loss(cluster) else {
        return Ok(());
    };
    let text = format!(
        "cannot tell whether the writes are durable: {problem}; Trellis follows up to 32 MiB of data in a mapped file and 256 MiB of unsynced overwrites, so write less, or configure smaller files"
    );
    Err(StepError::of(VerdictKind::Inconclusive, text))
}
