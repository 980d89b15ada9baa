//! Key-value steps: phrases about keys, leaders and voters, for every application with a [`ReplicatedKv`](trellis_sessions::kv::ReplicatedKv).

use trellis_domain::NodeHandle;
use trellis_harness::world::TrellisWorld;
use trellis_sessions::{StepError, StepResult};

use super::cluster::require_reachable;

mod histories;
mod isolation;
mod keys;
mod leaders;
mod members;
mod messages;
mod workload;

/// The nodes of a claim about all running nodes. Fails if there are none, since any claim would pass, and if one is unreachable.
fn running_nodes(world: &TrellisWorld) -> StepResult<Vec<NodeHandle>> {
    require_reachable(world.cluster()?)?;
    let running = world.kv()?.running();
    if running.is_empty() {
        return Err(StepError::inconclusive("no node is running"));
    }
    Ok(running)
}
