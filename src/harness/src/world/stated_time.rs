//! Judges a step by the time that its phrase states, in case the harness has stalled.
//!
//! Each wait does that for itself. But a step may have several, such as one for a role and one for a value, and a step of the user may have none of ours.

use trellis_clock::{Deadline, Instant, Stalled};
use trellis_domain::VerdictKind;
use trellis_sessions::{StepError, StepResult};

use super::definitions::Definition;
use crate::phrase::Within;

/// The `result` of a step that has `begun` then, unless a stall takes its meaning.
pub(super) fn judged(
    definition: &Definition,
    arguments: &[String],
    begun: Instant,
    result: StepResult,
) -> StepResult {
    match (check(definition, arguments, begun, result.is_ok()), result) {
        (Err(stalled), Ok(())) => Err(stalled.into()),
        (Err(stalled), Err(error)) if error.kind() == Some(VerdictKind::Violation) => {
            Err(StepError::environment(format!("{stalled}\n{error}")))
        }
        (_, result) => result,
    }
}

fn check(
    definition: &Definition,
    arguments: &[String],
    begun: Instant,
    has_passed: bool,
) -> Result<(), Stalled> {
    let mut parameters = definition.parameters().zip(arguments);
    let stated = parameters.find(|(name, _)| *name == "duration");
    let Some(Ok(within)) = stated.map(|(_, text)| text.parse::<Within>()) else {
        return Ok(());
    };
    let deadline = Deadline::new(begun, *within);
    let before = definition.expression.split(" {duration}").next();
    match before.and_then(|it| it.rsplit(' ').next()) {
        Some("within" | "in") if has_passed => deadline.check_wait(),
        Some("within" | "in") => deadline.check_miss(),
        Some("for") if definition.is_assertion => deadline.check(),
        _ => Ok(()),
    }
}
