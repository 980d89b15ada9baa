//! Damaged files: These steps [corrupt or delete the data](../how-to/disks-and-clocks.md#damaged-files) of a local node.
//! The node must be down, and a later step must start it again.
//! A file pattern is a path in the data folder, in which `*` also matches `/`.

use trellis_bootstrap::{Damage, FilePattern};
use trellis_domain::Operation;
use trellis_harness::{
    phrase::{Count, Declaration, Effect::Does, NodeRef, Topic},
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_sessions::{StepError, StepResult};

const PHRASE: Declaration = Topic::Faults.phrase();

fn bytes(count: Count) -> Result<u64, String> {
    match *count {
        0 => Err("cutting 0 bytes damages nothing".to_owned()),
        count => Ok(count as u64),
    }
}

/// Flips one bit in one of the matching files, and reports where.
/// The seed of the run chooses among the bytes that are not zero.
/// The step fails if there is no such byte.
///
/// ```gherkin
/// When I stop NODE_1
/// And I flip a bit in "*.wal" of NODE_1
/// And I start NODE_1
/// ```
#[phrase(effect = Does(Operation::DamageData, node))]
#[when(expr = "I flip a bit in {string} of {node}")]
async fn flip(world: &mut TrellisWorld, files: FilePattern, node: NodeRef) -> StepResult {
    damage(world, &node, Damage::FlipBit(files)).await
}

/// Shortens the matching file that was changed last, as a torn write does.
/// Zeros at the end of the file do not count towards the bytes, and files that contain only zeros are skipped.
///
/// ```gherkin
/// When I stop NODE_1
/// And I cut 7 bytes off the newest "*.wal" of NODE_1
/// And I start NODE_1
/// ```
#[phrase(check = bytes(count), effect = Does(Operation::DamageData, node))]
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

/// Deletes the matching file that was changed last.
/// The step fails if no file matches.
///
/// ```gherkin
/// When I stop NODE_1
/// And I delete the newest "*.snap" of NODE_1
/// And I start NODE_1
/// ```
#[phrase(effect = Does(Operation::DamageData, node))]
#[when(expr = "I delete the newest {string} of {node}")]
async fn delete(world: &mut TrellisWorld, files: FilePattern, node: NodeRef) -> StepResult {
    damage(world, &node, Damage::DeleteNewest(files)).await
}

/// Empties the node's data folder, as if its disk had been replaced.
/// At the next start, Trellis runs `init` and writes the data files of the application again.
/// The step fails if the folder has no files.
///
/// ```gherkin
/// When I stop NODE_1
/// And I wipe the data of NODE_1
/// And I start NODE_1
/// ```
#[phrase(effect = Does(Operation::DamageData, node))]
#[when(expr = "I wipe the data of {node}")]
async fn wipe(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    damage(world, &node, Damage::Wipe).await
}

/// From now on, allows a node with damaged files to exit at its start, or never to become ready.
/// The node then stays down, and the step that started it passes.
/// A damaged node may also exit or panic later.
/// Assertions about all running nodes leave it out.
///
/// ```gherkin
/// When damaged nodes may refuse to start
/// And I stop NODE_1
/// And I flip a bit in "*.wal" of NODE_1
/// And I start NODE_1
/// ```
#[phrase]
#[given(expr = "damaged nodes may refuse to start")]
fn may_refuse(world: &mut TrellisWorld) {
    world.attempt.journal.allow_refusals();
}

async fn damage(world: &TrellisWorld, node: &NodeRef, damage: Damage) -> StepResult {
    let name = world.resolve(node).await?;
    let supervision = world.cluster()?.supervision();
    Ok(supervision.damage(&name, &damage, world.seed()).await?)
}
