//! The shipped phrases, by subject. The attribute `#[phrase]` of each function declares what it needs and does.

pub(crate) mod chain;
pub(crate) mod cluster;
pub(crate) mod faults;
mod kv;
pub(crate) mod lifecycle;
mod snapshots;
mod sources;
pub(crate) mod values;

use trellis_domain::VerdictKind;
use trellis_sessions::StepError;

/// Turns a violation into too little evidence, for a step that claims nothing.
fn without_blame(error: StepError) -> StepError {
    match error.kind() {
        Some(VerdictKind::Violation) => error.with_kind(VerdictKind::Inconclusive),
        _ => error,
    }
}
