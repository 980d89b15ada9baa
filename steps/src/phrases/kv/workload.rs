//! Stronger workloads: These steps write large values, overwrite keys and write many times, to find bugs that a few small writes would miss.

use std::{ops::RangeInclusive, time::Duration};

use trellis_apps::{LARGEST_VALUE, pad_values};
use trellis_harness::{
    phrase::{Count, Declaration, StepRole, Topic, Within, require},
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_sessions::{Overwrites, Reach, StepError, StepResult, Trial, kv::KvFeature};

use crate::phrases::values::load::LOAD;

const KIB: usize = 1024;
const KIB_MAX: usize = 1024;
const LARGEST_KEY: &str = "trellis-largest";
/// Longer than an election.
const LARGEST_WITHIN: Duration = Duration::from_secs(10);

const PHRASE: Declaration = Topic::KeyValue.phrase().needs_kv(&[KvFeature::Keys]);

fn check_size(size: Count) -> Result<(), String> {
    let problem = format!("expected a size from 1 to {KIB_MAX} KiB");
    require((1..=KIB_MAX).contains(&*size), &problem)
}

/// Pads each value that a step or a client writes to a key, and checks the padding in each read.
/// A write then spans several pages, so a power loss can tear it.
/// The step belongs between the start of the cluster and its first write.
/// It writes the key `trellis-largest`, and fails if the store refuses a value of that size. Histories and messages show the values without their padding.
///
/// ```gherkin
/// Given the written values have 20 KiB
/// When I write 20 keys
/// ```
#[phrase(check = check_size(size))]
#[given(expr = "the written values have {count} KiB")]
async fn large_values(world: &mut TrellisWorld, size: Count) -> StepResult {
    pad(world, *size * KIB..=*size * KIB).await
}

/// Like `the written values have {count} KiB`, with mixed sizes: half of the values stay small, and the others have any size up to this one.
///
/// ```gherkin
/// Given the written values have up to 20 KiB
/// When I write 20 keys
/// ```
#[phrase(check = check_size(size))]
#[given(expr = "the written values have up to {count} KiB")]
async fn mixed_values(world: &mut TrellisWorld, size: Count) -> StepResult {
    pad(world, 0..=*size * KIB).await
}

async fn pad(world: &TrellisWorld, sizes: RangeInclusive<usize>) -> StepResult {
    let kv = world.kv()?;
    let goal = format!("a write of {} KiB to be acknowledged", sizes.end() / KIB);
    let node = kv.running().into_iter().next();
    if !(kv.is_unused() && node.is_some_and(|node| pad_values(&node, sizes))) {
        return Err(StepError::mistake(
            "the size of values can be set only once, before the first write, for running nodes whose application file has a [client] table",
        ));
    }
    // Otherwise a store that refuses all large values would pass with the small ones.
    let write = kv.put_until_acknowledged(LARGEST_KEY, LARGEST_VALUE);
    let written = kv.complete_within(&goal, LARGEST_WITHIN, write).await;
    written.map_err(StepError::without_blame)
}

/// Like `I keep writing`, but about two in five operations change a key that the writer has written before, however old it is.
/// Half of these are deletes if the application has `client.delete`, and the others are overwrites.
/// A compaction then has old versions to drop, which is its riskiest work.
///
/// ```gherkin
/// When I keep writing, and overwrite or delete earlier keys
/// And I kill the leader
/// Then no acknowledged write is lost
/// ```
#[phrase(counts_as(&[LOAD]), role(StepRole::StartsWriter))]
#[when(expr = "I keep writing, and overwrite or delete earlier keys")]
fn keep_changing(world: &mut TrellisWorld) -> StepResult {
    world
        .kv()?
        .start_overwriting(Overwrites::Earlier(world.seed()))
}

/// Like `I keep writing`, but every second key gets another value right after its first one.
/// No later write touches that key, so a store that falls back to the first value has lost a write.
///
/// ```gherkin
/// When I keep writing, and overwrite every second key
/// And I kill the leader
/// Then no acknowledged write is lost
/// ```
#[phrase(counts_as(&[LOAD]), role(StepRole::StartsWriter))]
#[when(expr = "I keep writing, and overwrite every second key")]
fn keep_overwriting(world: &mut TrellisWorld) -> StepResult {
    world.kv()?.start_overwriting(Overwrites::EverySecond)
}

/// Writes until this many writes are acknowledged, or the time is over, and prints how many were.
/// If the scenario has clients, the step makes the same kind of writes as they do. Otherwise it writes new keys.
/// Later assertions check these writes too.
/// The step does not fail when its time is over, so you can use it to let a stopped node fall behind even on a slow machine.
///
/// ```gherkin
/// When I pause a follower
/// And I write 1000 times, for at most 20 seconds
/// And I resume the paused nodes
/// ```
#[phrase(needs_kv(&[KvFeature::Clients]), role(StepRole::Writes))]
#[when(expr = "I write {count} time(s), for at most {duration}")]
async fn write_for(world: &mut TrellisWorld, count: Count, within: Within) -> StepResult {
    let kv = world.kv()?;
    let of_writer = kv.acknowledgements();
    let acknowledged = kv.try_writes(*count, *within).await?;
    let has_fault = kv.cluster().timeline().view().open().next().is_some();
    let is_in_vain = acknowledged == 0 && kv.acknowledgements() == of_writer;
    if has_fault && is_in_vain && Trial::current().is_some() {
        world.observe(Reach::NO_WRITES, true);
    }
    world.report(&format!(
        "{acknowledged} of {count} writes were acknowledged"
    ));
    Ok(())
}
