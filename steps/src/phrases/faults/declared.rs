//! Declared faults: These steps inject [your own faults](../how-to/members-and-own-faults.md#your-own-faults), such as a compaction or a shard move, which the application file declares as `[faults.NAME]`.

use trellis_domain::Operation;
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{Does, Heals, Injects},
        NodeRef, Topic,
    },
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_runtime::{DeclaredFault, Fault as _};
use trellis_sessions::{StepError, StepResult};

const PHRASE: Declaration = Topic::Faults.phrase();

/// Sends the `inject` request of a declared fault to the node, and waits until its `confirm` request succeeds.
/// If the fault has a `heal` request, it lasts until you heal it, and excuses failures of that node in the meantime.
///
/// ```gherkin
/// When I inject defragmentation on NODE_1
/// ```
#[phrase(effect = Does(Operation::InjectDeclared, node), effect = Injects(name))]
#[when(expr = "I inject {word} on {node}")]
async fn inject(world: &mut TrellisWorld, name: String, node: NodeRef) -> StepResult {
    let fault = DeclaredFault::of(name, world.resolve(&node).await?);
    super::inject(world, fault).await
}

/// Sends the `heal` request of a declared fault to the node.
/// The step fails unless the fault was injected on this node.
///
/// ```gherkin
/// When I inject maintenance on NODE_1
/// And the cluster runs for 5 seconds
/// And I heal maintenance on NODE_1
/// ```
#[phrase(effect = Does(Operation::InjectDeclared, node), effect = Heals(name))]
#[when(expr = "I heal {word} on {node}")]
async fn heal(world: &mut TrellisWorld, name: String, node: NodeRef) -> StepResult {
    let is_lasting = world.values()?.file().is_lasting_fault(&name);
    if !is_lasting.map_err(StepError::mistake)? {
        return Err(StepError::mistake(format!(
            "the fault {name} has no `heal`"
        )));
    }
    let fault = DeclaredFault::of(name, world.resolve(&node).await?);
    Ok(world.interruptible(fault.heal(world.cluster()?)).await??)
}
