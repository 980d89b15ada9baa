//! A step that causes a fault without declaring it, as a user's step may.

use cucumber::when;
use trellis_harness::world::TrellisWorld;
use trellis_sessions::StepResult;

/// Kills all running nodes at once.
#[when(expr = "a step in Rust kills all nodes")]
async fn kill_all(world: &mut TrellisWorld) -> StepResult {
    let cluster = world.cluster()?;
    let running = cluster.running().into_iter();
    let names: Vec<_> = running.map(|it| it.name().clone()).collect();
    cluster
        .on_all(&names, async |cluster, name| cluster.kill(&name).await)
        .await?;
    Ok(())
}
