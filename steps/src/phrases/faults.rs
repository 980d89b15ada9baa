//! Phrases that break the network, disks, files, clocks or the application itself, one by one or at random.

mod clocks;
mod crash_points;
mod damage;
mod declared;
mod disks;
pub(crate) mod network;
mod power;
mod random;
pub(crate) mod victims;

use trellis_harness::world::TrellisWorld;
use trellis_runtime::Fault;
use trellis_sessions::StepResult;

async fn inject(world: &TrellisWorld, fault: impl Fault) -> StepResult {
    let injected = fault.inject(world.cluster()?);
    Ok(world.interruptible(injected).await??)
}
