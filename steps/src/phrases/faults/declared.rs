//! Declared faults: phrases for the faults that an application file [declares](../how-to/members-and-own-faults.md#your-own-faults), such as a compaction or a shard move.

use cucumber::when;
use trellis_domain::Operation;
use trellis_runtime::{DeclaredFault, Fault as _};
use trellis_sessions::{StepError, StepResult};

use crate::{
    phrase::{NodeRef, OwnEffect, Topic, declare},
    world::TrellisWorld,
};

declare! {
    Topic::Faults.phrase().effects(|step| step.does(Operation::InjectDeclared, 1));
    "I inject {word} on {node}" => also(|step| Ok(OwnEffect::Injects(step.get(0)?))),
    "I heal {word} on {node}" => also(|step| Ok(OwnEffect::Heals(step.get(0)?))),
}

/// Sends `inject` of the table `[faults.NAME]` to the node, and waits until its `confirm` succeeds. With `heal`, the fault lasts until it is healed, and excuses that node meanwhile.
#[when(expr = "I inject {word} on {node}")]
async fn inject(world: &mut TrellisWorld, name: String, node: NodeRef) -> StepResult {
    let fault = DeclaredFault::of(name, world.resolve(&node).await?);
    Ok(world
        .interruptible(fault.inject(world.cluster()?))
        .await??)
}

/// Sends its `heal`. Fails unless the fault was injected on this node.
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
