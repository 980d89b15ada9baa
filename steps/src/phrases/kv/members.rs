//! Members: These steps change the voters of a running cluster.
//! They need [`[membership]`](../how-to/members-and-own-faults.md) in the application file.

use trellis_domain::Operation;
use trellis_harness::{
    phrase::{Declaration, Effect::Does, NodeRef, Topic},
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_sessions::{StepResult, kv::KvFeature};

const PHRASE: Declaration = Topic::KeyValue.phrase().needs_kv(&[KvFeature::Membership]);

/// Makes a running node a voter, so start a new node first.
/// If the request fails, for example because the leader changes, Trellis retries it for 30 seconds or the `within` of the application file.
///
/// ```gherkin
/// When I start NODE_4
/// And I add NODE_4 to the voters
/// Then 4 nodes have a vote within 10 seconds
/// ```
#[phrase]
#[when(expr = "I add {node} to the voters")]
async fn add(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    world.kv()?.make_voter(&name).await
}

/// Removes a node from the cluster, whether it is running or not, and kills it unless it exits by itself.
/// Trellis retries the request in the same way as when it adds a voter.
/// Steps about all nodes then leave the node out.
/// `I start {node}` makes it join again, with its old data unless you have wiped that.
///
/// ```gherkin
/// When I remove NODE_3 from the voters
/// Then 2 nodes have a vote within 10 seconds
/// ```
#[phrase(effect = Does(Operation::Kill, node))]
#[when(expr = "I remove {node} from the voters")]
async fn remove(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    world.kv()?.remove_voter(&name).await
}
