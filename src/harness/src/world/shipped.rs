//! What `#[phrase]` registers for each shipped step definition.

use cucumber::step::Location;
use futures::future::LocalBoxFuture;
use trellis_sessions::StepResult;

use super::TrellisWorld;
use crate::phrase::{Declaration, Meaning, Patterns, StepArguments};

/// A shipped phrase with its function.
pub struct Shipped {
    /// Its Cucumber expression.
    pub expression: &'static str,
    /// Those of its parameter types that cucumber does not know.
    pub patterns: Patterns,
    /// That of its step attribute.
    pub location: Location,
    /// Whether that attribute is `then`.
    pub is_assertion: bool,
    /// What it needs and does, whatever its arguments.
    pub declaration: Declaration,
    /// Adds the effects of a step, or returns the message for a malformed argument.
    pub meaning: fn(&StepArguments, &mut Meaning) -> Result<(), String>,
    /// Runs a step.
    pub function: Function,
}

type Function =
    for<'a> fn(&'a mut TrellisWorld, &'a StepArguments<'a>) -> LocalBoxFuture<'a, StepResult>;

cucumber::codegen::collect!(Shipped);
