//! Members: phrases that change the voters of a running cluster. An application file needs [`[membership]`](../how-to/members-and-own-faults.md) for them.

use cucumber::when;
use trellis_domain::Operation;
use trellis_sessions::{StepResult, kv::KvFeature};

use crate::{
    phrase::{NodeRef, Topic, declare},
    world::TrellisWorld,
};

declare! {
    Topic::KeyValue.phrase().needs_kv(&[KvFeature::Membership]);
    "I add {node} to the voters",
    "I remove {node} from the voters" => effects(|step| step.does(Operation::Kill, 0)),
}

/// Makes a running node a voter; start a new one first. Retries, for example after a change of leader, for 30 seconds or the `within` of the file.
#[when(expr = "I add {node} to the voters")]
async fn add(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    world.kv()?.make_voter(&name).await
}

/// Removes a node in any state, with the same retries, and kills it unless it ends by itself. Steps about all nodes then leave it out. `I start {node}` makes it join again, with its data unless that was wiped.
#[when(expr = "I remove {node} from the voters")]
async fn remove(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    world.kv()?.remove_voter(&name).await
}
