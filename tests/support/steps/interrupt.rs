//! A Ctrl-C that arrives between two steps.

use cucumber::when;
use rustix::process::{Signal, getpid, kill_process};
use trellis_harness::world::TrellisWorld;
use trellis_sessions::StepResult;

/// Sends SIGINT to this process, and passes once the run is being stopped. Only for features of a child harness.
#[when(expr = "this run is interrupted")]
async fn interrupt(world: &mut TrellisWorld) -> StepResult {
    kill_process(getpid(), Signal::INT)?;
    let stopped = world.interruptible(std::future::pending::<()>()).await;
    stopped.expect_err("only the interruption ends this wait");
    Ok(())
}
