//! What `#[phrase]` registers for each shipped step definition.

use cucumber::step::Location;
use futures::future::LocalBoxFuture;
use trellis_sessions::StepResult;

use super::TrellisWorld;
use crate::phrase::{Declaration, Meaning, Patterns, StepArguments};

/// A shipped phrase with its function.
pub(crate) struct Shipped {
    pub(crate) expression: &'static str,
    /// Those of its parameter types that cucumber does not know.
    pub(crate) patterns: Patterns,
    /// That of its step attribute.
    pub(crate) location: Location,
    /// Whether that attribute is `then`.
    pub(crate) is_assertion: bool,
    pub(crate) declaration: Declaration,
    /// Adds the effects of a step, or returns the message for a malformed argument.
    pub(crate) meaning: fn(&StepArguments, &mut Meaning) -> Result<(), String>,
    pub(crate) function: Function,
}

type Function =
    for<'a> fn(&'a mut TrellisWorld, &'a StepArguments<'a>) -> LocalBoxFuture<'a, StepResult>;

cucumber::codegen::collect!(Shipped);
