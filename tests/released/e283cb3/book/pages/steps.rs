//! "Write a step". The phrase differs from that of the book, which Trellis defines itself.

use cucumber::when;
use trellis::{StepResult, TrellisWorld};
use trellis_domain::Operation;
use trellis_steps::{NodeRef, effects};

effects! {
    "the book pauses {node}" => |step| step.does(Operation::Pause, 0),
}

/// Freezes a running node: it keeps its connections and answers nothing. Waits until it is frozen.
#[when(expr = "the book pauses {node}")]
async fn pause(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    Ok(world.cluster()?.pause(&name).await?)
}

async fn compose(world: &mut TrellisWorld) -> StepResult {
    world
        .run("When I write 10 keys\nThen no acknowledged write is lost")
        .await
}
