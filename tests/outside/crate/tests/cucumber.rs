//! The test program of a crate that depends only on `trellis`.

// The step attributes refer to a crate of this name.
extern crate trellis as cucumber;

use trellis::{NodeRef, StepError, StepResult, TrellisWorld, then};

#[then(expr = "{node} was started {int} times")]
async fn was_started(world: &mut TrellisWorld, node: NodeRef, times: u32) -> StepResult {
    let name = world.resolve(&node).await?;
    match world.cluster()?.node(&name)?.incarnation {
        starts if starts == times => Ok(()),
        starts => Err(StepError::violation(format!("{name} has {starts} starts"))),
    }
}

fn main() -> std::process::ExitCode {
    trellis::harness("features").app_files("apps").main()
}

#[then(expr = "the public chain reaches height {int}")]
async fn public_chain_reaches(world: &mut TrellisWorld, height: u64) -> StepResult {
    let sync = world.observations()?.sync()?;
    let within = std::time::Duration::from_mins(1);
    let reached = sync.wait_until(within, |it| it.target.is_some_and(|it| it.height >= height));
    let seen = &reached.await?.snapshot;
    assert_eq!((seen.locals.len(), seen.peers.len()), (1, 2));
    Ok(())
}
