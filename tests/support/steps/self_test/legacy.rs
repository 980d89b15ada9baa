//! The phrases of 9009a13 for the harness itself. Each calls today's step.

use cucumber::{given, then, when};
use trellis_steps::{Effect, NodeRef, StepResult, TrellisWorld, Within, effects};

effects! {
    "somebody else kills {node}" => |step| Ok(vec![Effect::MentionsAny(step.get(0)?)]),
}

/// Use `the harness gets a range of ports whose first port is taken`.
#[given(expr = "the harness is given a range of ports of which the first is taken")]
fn taken_port(world: &mut TrellisWorld) -> StepResult {
    super::taken_port(world)
}

/// Use `the harness gets one port, whose URL is in the variable {word}`.
#[given(expr = "the harness is given one port, whose URL is in the variable {word}")]
fn only_port(world: &mut TrellisWorld, variable: String) -> StepResult {
    super::only_port(world, variable)
}

/// Use `no file of the harness run contains {string}`.
#[then(expr = "nothing that the harness left says {string}")]
fn no_file_contains(world: &mut TrellisWorld, text: String) -> StepResult {
    super::no_file_contains(world, text)
}

/// Use `the harness run has a file {string} that contains {string}`.
#[then(expr = "the harness left a file {string} that says {string}")]
fn file_contains(world: &mut TrellisWorld, file: String, text: String) -> StepResult {
    super::file_contains(world, file, text)
}

/// Use `its {int} processes have ended within {duration}`.
#[then(expr = "none of its {int} processes is left within {duration}")]
async fn no_process_left(world: &mut TrellisWorld, count: usize, within: Within) -> StepResult {
    super::no_process_left(world, count, within).await
}

/// Use `no resources of that run are left`.
#[then(expr = "nothing of that run is left")]
fn nothing_left(world: &mut TrellisWorld) -> StepResult {
    super::nothing_left(world)
}

/// Use `{node} is killed from outside`.
#[when(expr = "somebody else kills {node}")]
async fn killed_from_outside(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    super::killed_from_outside(world, node).await
}
