//! Damaged files: phrases that [corrupt or delete the data](../how-to/disks-and-clocks.md#damaged-files) of a local node that is down. A later step must start it. A pattern is a path in the data folder, in which `*` also matches `/`.

use cucumber::{given, when};
use trellis_bootstrap::{Damage, FilePattern};
use trellis_domain::Operation;
use trellis_sessions::{StepError, StepResult};

use crate::{
    phrase::{Count, Effect, NodeRef, StepArguments, Topic, declare},
    world::TrellisWorld,
};

declare! {
    Topic::Faults.phrase();
    "I flip a bit in {string} of {node}" => effects(|step| damages(step, 0)),
    "I cut {count} byte(s) off the newest {string} of {node}" => effects(|step| {
        bytes(step.get(0)?).and(damages(step, 1))
    }),
    "I delete the newest {string} of {node}" => effects(|step| damages(step, 0)),
    "I wipe the data of {node}" => effects(|step| step.does(Operation::DamageData, 0)),
    "damaged nodes may refuse to start",
}

/// The effects of a step with a pattern at `position`, and a node after it.
fn damages(step: &StepArguments, position: usize) -> Result<Vec<Effect>, String> {
    step.get::<FilePattern>(position)?;
    step.does(Operation::DamageData, position + 1)
}

fn bytes(count: Count) -> Result<u64, String> {
    match *count {
        0 => Err("cutting 0 bytes damages nothing".to_owned()),
        count => Ok(count as u64),
    }
}

/// Flips one bit in one of the matching files, and reports where. The seed chooses among the bytes that are not zero; without one, the step fails.
#[when(expr = "I flip a bit in {string} of {node}")]
async fn flip(world: &mut TrellisWorld, files: FilePattern, node: NodeRef) -> StepResult {
    damage(world, &node, Damage::FlipBit(files)).await
}

/// Shortens the matching file that was changed last, as a torn write does. Zeros at its end do not count, and files with only zeros are left out.
#[when(expr = "I cut {count} byte(s) off the newest {string} of {node}")]
async fn cut(
    world: &mut TrellisWorld,
    count: Count,
    files: FilePattern,
    node: NodeRef,
) -> StepResult {
    let bytes = bytes(count).map_err(StepError::mistake)?;
    damage(world, &node, Damage::Truncate(files, bytes)).await
}

/// Deletes the matching file that was changed last. Fails without one.
#[when(expr = "I delete the newest {string} of {node}")]
async fn delete(world: &mut TrellisWorld, files: FilePattern, node: NodeRef) -> StepResult {
    damage(world, &node, Damage::DeleteNewest(files)).await
}

/// Empties its data folder, as a new disk would. Its next start runs `init` and writes its data files again. Fails if the folder has no files.
#[when(expr = "I wipe the data of {node}")]
async fn wipe(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    damage(world, &node, Damage::Wipe).await
}

/// From now on, a start of a damaged node also passes if the node exits or does not become ready; it then stays down. It may also end or panic later. Claims about all running nodes leave it out.
#[given(expr = "damaged nodes may refuse to start")]
fn may_refuse(world: &mut TrellisWorld) {
    world.attempt.journal.allow_refusals();
}

async fn damage(world: &TrellisWorld, node: &NodeRef, damage: Damage) -> StepResult {
    let name = world.resolve(node).await?;
    Ok(world
        .cluster()?
        .damage(&name, &damage, world.seed())
        .await?)
}
