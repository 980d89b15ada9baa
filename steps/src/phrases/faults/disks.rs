//! Disk faults: These steps limit and fill the disk that holds the data folder of a local node.
//! In a scenario with such a step, each node keeps its data on a disk in memory, which only the node and snapshots can see.
//! Before Linux 6.6, a node cannot use `O_DIRECT` on that disk.

use trellis_domain::Operation;
use trellis_harness::{
    phrase::{
        Companion, Count, Declaration,
        Effect::{Does, Ends},
        NodeRef, Position, Topic,
    },
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_runtime::{Fault as _, FullDisk};
use trellis_sessions::{StepError, StepResult};

/// The largest disk. Filling it takes that much memory.
const MEBIBYTES_MAX: u32 = 4_096;

const FILL: Companion = Companion(&["I fill the disk"]);

const PHRASE: Declaration = Topic::Faults.phrase();

fn mebibytes(count: Count) -> Result<u32, String> {
    let size = u32::try_from(*count).ok();
    let size = size.filter(|size| (1..=MEBIBYTES_MAX).contains(size));
    size.ok_or_else(|| format!("cannot make a disk of {count} MiB; expected 1 to {MEBIBYTES_MAX}"))
}

/// Sets the size of the node's disk, up to 4,096 MiB.
/// Writes beyond that size fail with "No space left on device".
/// If you write this step before the cluster starts, the size applies from the node's first start.
/// Later, the step fails if the node already has more data.
///
/// ```gherkin
/// Given NODE_1 has a disk of 256 MiB
/// And a cluster of 3 nodes
/// ```
#[phrase(check = mebibytes(size), effect = Does(Operation::LimitDisk, node))]
#[given(expr = "{node} has a disk of {count} MiB")]
async fn has_disk(world: &mut TrellisWorld, node: NodeRef, size: Count) -> StepResult {
    let size = mebibytes(size).map_err(StepError::mistake)?;
    if world.cluster().is_err() {
        let sizes = &mut world.draft.disk_bytes;
        sizes.insert(node.named()?, u64::from(size) << 20);
        return Ok(());
    }
    let name = world.resolve(&node).await?;
    let supervision = world.cluster()?.supervision();
    Ok(supervision.limit_disk(&name, size).await?)
}

/// Takes up all free space on the node's disk, and confirms that none is left.
/// Files keep their content, and writes into space that a file already has still succeed.
///
/// ```gherkin
/// When I fill the disk of NODE_1
/// ```
#[phrase(counts_as(&[FILL]), effect = Does(Operation::LimitDisk, node))]
#[when(expr = "I fill the disk of {node}")]
async fn fill(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let fault = FullDisk::of(world.resolve(&node).await?);
    Ok(fault.inject(world.cluster()?).await?)
}

/// Frees the space that `I fill the disk of {node}` took.
/// The step fails if the disk was not filled.
///
/// ```gherkin
/// When I fill the disk of NODE_1
/// And the cluster runs for 5 seconds
/// And I make room on the disk of NODE_1
/// ```
#[phrase(
    companions(&[(Position::Earlier, FILL)]),
    effect = Does(Operation::LimitDisk, node),
    effect = Ends(Operation::LimitDisk)
)]
#[when(expr = "I make room on the disk of {node}")]
async fn make_room(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let fault = FullDisk::of(world.resolve(&node).await?);
    Ok(fault.heal(world.cluster()?).await?)
}
