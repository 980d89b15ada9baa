//! Keys: These steps write, read and delete keys, and check that no write is lost.
//! In a step about one key, both the key and the value may contain a recorded `{{ name }}`.

use std::time::Duration;

use futures::future::join_all;
use trellis_clock::{Instant, timeout};
use trellis_domain::{Evidence, NodeHandle};
use trellis_harness::{
    phrase::{
        Absence, Count, Declaration, Denies, Effect, NodeRef, StepRole, Template, Topic, Within,
    },
    world::{
        TrellisWorld, Verdict,
        names::{fill, filled},
    },
};
use trellis_macros::phrase;
use trellis_sessions::{
    StepError, StepResult,
    kv::{ClientKind, KvError, KvFeature, KvSession, Read},
};

use super::histories::JUDGEMENT;
use crate::phrases::{cluster::require_reachable, values::load::LOAD};

/// How long a write may take to be acknowledged unless a phrase has a time; much longer than an election.
const WRITE_WITHIN: Duration = Duration::from_secs(30);
/// How long replicas may take to be equal after the last write.
const REPLICATE_WITHIN: Duration = Duration::from_secs(30);
/// How long the leader may take to read all keys.
const READ_WITHIN: Duration = Duration::from_secs(15);
const REFUSED_VALUE: &str = "must not be acknowledged";

const PHRASE: Declaration = Topic::KeyValue.phrase().needs_kv(&[KvFeature::Keys]);

/// Writes this many new keys, one after the other.
/// Each write is retried for up to 30 seconds, until a node acknowledges it.
///
/// ```gherkin
/// When I write 20 keys
/// ```
#[phrase(role(StepRole::Writes))]
#[when(expr = "I write {count} key(s)")]
async fn write_keys(world: &mut TrellisWorld, count: Count) -> StepResult {
    let kv = world.kv()?;
    for number in 1..=*count {
        let key = kv.next_key();
        let value = format!("value of {key}");
        let goal = format!("write {number} of {count} to be acknowledged");
        let write = kv.put_until_acknowledged(&key, &value);
        kv.complete_within(&goal, WRITE_WITHIN, write).await?;
    }
    Ok(())
}

/// Writes a value to a key, and retries for up to 30 seconds until a node acknowledges it.
///
/// ```gherkin
/// When I write "blue" to key "colour"
/// ```
#[phrase(
    role(StepRole::Writes),
    effect = Template::lenient(value),
    effect = Template::lenient(key)
)]
#[when(expr = "I write {string} to key {string}")]
async fn write_key(world: &mut TrellisWorld, value: String, key: String) -> StepResult {
    let (kv, key, value) = (world.kv()?, filled(world, &key), filled(world, &value));
    let goal = format!("a write to key {key:?} to be acknowledged");
    let write = kv.put_until_acknowledged(&key, &value);
    kv.complete_within(&goal, WRITE_WITHIN, write).await
}

/// Writes a value to a key through this node, without retrying.
/// The step fails unless the node acknowledges the write.
///
/// ```gherkin
/// When I write "blue" to key "colour" on NODE_1
/// ```
#[phrase(
    role(StepRole::Writes),
    effect = Template::lenient(value),
    effect = Template::lenient(key)
)]
#[when(expr = "I write {string} to key {string} on {node}")]
async fn write_key_on(
    world: &mut TrellisWorld,
    value: String,
    key: String,
    node: NodeRef,
) -> StepResult {
    let node = world.cluster()?.node(&world.resolve(&node).await?)?;
    let (key, value) = (filled(world, &key), filled(world, &value));
    let written = world
        .interruptible(world.kv()?.put_on(&node, &key, &value))
        .await?;
    written.map_err(|error| {
        StepError::from(error).within(format!("{node} did not acknowledge the write"))
    })
}

/// Deletes a key, and retries for up to 30 seconds until a node acknowledges the delete.
///
/// ```gherkin
/// When I write "blue" to key "colour"
/// And I delete key "colour"
/// ```
#[phrase(
    needs_kv(&[KvFeature::Keys, KvFeature::Deletes]),
    effect = Template::plain(key),
    effect = Denies(true)
)]
#[when(expr = "I delete key {string}")]
async fn delete_key(world: &mut TrellisWorld, key: String) -> StepResult {
    let key = fill(world, &key)?;
    let kv = world.kv()?;
    let goal = format!("a delete of key {key:?} to be acknowledged");
    kv.complete_within(&goal, WRITE_WITHIN, kv.delete_until_acknowledged(&key))
        .await
}

/// Deletes a key through this node, without retrying.
/// The step fails unless the node acknowledges the delete.
/// If the key comes back, a later `no acknowledged write is lost` fails.
/// If no other key is left by then, that step must show that reads work, in the same way as `reads nothing`.
///
/// ```gherkin
/// When I write "blue" to key "colour"
/// And I delete key "colour" on NODE_1
/// ```
#[phrase(
    needs_kv(&[KvFeature::Keys, KvFeature::Deletes]),
    effect = Template::plain(key),
    effect = Denies(true)
)]
#[when(expr = "I delete key {string} on {node}")]
async fn delete_key_on(world: &mut TrellisWorld, key: String, node: NodeRef) -> StepResult {
    let node = world.cluster()?.node(&world.resolve(&node).await?)?;
    let key = fill(world, &key)?;
    let deleted = world.interruptible(world.kv()?.delete_on(&node, &key));
    deleted.await?.map_err(|error| {
        StepError::from(error).within(format!("{node} did not acknowledge the delete"))
    })
}

/// Reads a key from the node once, with a linearizable read, and asserts that it has this value.
/// The step fails if the node refuses such a read, as followers may do.
///
/// ```gherkin
/// When I write "blue" to key "colour"
/// Then key "colour" reads "blue" on NODE_1
/// ```
#[phrase(effect = Template::lenient(key), effect = Template::lenient(expected))]
#[then(expr = "key {string} reads {string} on {node}")]
async fn key_reads(
    world: &mut TrellisWorld,
    key: String,
    expected: String,
    node: NodeRef,
) -> Verdict {
    let key = filled(world, &key);
    expect_read(world, &key, Some(&expected), &node).await
}

/// Reads a key from the node once, and asserts that it has no value, because it was deleted or never written.
///
/// A broken read would also find nothing.
/// So Trellis writes and reads the key `trellis-probe` as well, unless an earlier step has read a value from that node.
/// If a fault will be active during this step, Trellis writes that key before the fault.
/// On borrowed nodes that no step has written to, the step fails instead of writing the key.
///
/// ```gherkin
/// Then key "unused" reads nothing on NODE_1
/// ```
#[phrase(
    effect = Template::plain(key),
    effect = Denies(true),
    effect = Effect::ReadsAbsence(Absence::OfNamedKey)
)]
#[then(expr = "key {string} reads nothing on {node}")]
async fn key_is_absent(world: &mut TrellisWorld, key: String, node: NodeRef) -> Verdict {
    let key = fill(world, &key)?;
    expect_read(world, &key, None, &node).await
}

async fn expect_read(
    world: &mut TrellisWorld,
    key: &str,
    expected: Option<&str>,
    node: &NodeRef,
) -> Verdict {
    let name = world.resolve(node).await?;
    let node = world.cluster()?.node(&name)?;
    let expected = expected.map(|it| filled(world, it));
    let expected = expected.as_deref();
    let kv = world.kv()?;
    let read = Box::pin(kv.read_on(&node, key));
    let (found, answerer) = world.interruptible(read).await??;
    let text = match (found.as_deref(), expected) {
        (found, _) if found == expected => return world.passed(Evidence::of(&answerer)),
        (Some(found), Some(expected)) => format!("{found:?} on {name}, not {expected:?}"),
        (Some(found), None) => format!("{found:?} on {name}"),
        (None, _) => format!("nothing on {name}, not {:?}", expected.unwrap_or_default()),
    };
    let headline = format!("key {key:?} reads {text}");
    Err(kv.wrong_read(&node, key, found.as_deref(), &headline))
}

/// Asserts that every acknowledged write has been replicated to every running node.
/// Trellis first reads each key from the leader with a linearizable read, and waits until all running nodes have the same keys and values at the same log entry.
/// The timeout covers these two phases together.
/// It then reads each key from each node, and compares the values.
///
/// With transactions or logs, Trellis checks each append or message.
/// The step fails if no write was acknowledged, or if a node is unreachable, refuses a read or redirects it.
///
/// ```gherkin
/// When I write 20 keys
/// Then every node has every acknowledged write within 30 seconds
/// ```
#[phrase(
    needs_kv(&[KvFeature::Clients]),
    role(StepRole::ClaimsData),
    effect = Effect::ReadsAbsence(Absence::OfDeletedKeys)
)]
#[then(expr = "every node has every acknowledged write within {duration}")]
async fn replicated(world: &mut TrellisWorld, within: Within) -> Verdict {
    require_reachable(world.cluster()?)?;
    world.passed(world.kv()?.confirm_everywhere(*within).await?)
}

/// Asserts that every write which the system has acknowledged can still be read.
/// The step first stops the background writer, and stops any clients as `the history is linearizable` does.
/// It then works like `every node has every acknowledged write within 30 seconds`.
/// However, it leaves out nodes that are unreachable, refuse reads or are under an active fault, because a write that all other nodes have is not lost.
///
/// ```gherkin
/// When I keep writing
/// And I restart all nodes one after the other
/// Then no acknowledged write is lost
/// ```
#[phrase(
    needs_kv(&[KvFeature::Clients]),
    counts_as(&[JUDGEMENT]),
    role(StepRole::ClaimsWorkOfClients),
    effect = Effect::ReadsAbsence(Absence::OfDeletedKeys)
)]
#[then(expr = "no acknowledged write is lost")]
async fn nothing_lost(world: &mut TrellisWorld) -> Verdict {
    world.passed(world.kv()?.confirm_nothing_lost(REPLICATE_WITHIN).await?)
}

/// Reads every acknowledged key from the leader with a linearizable read, and compares it with the last acknowledged value.
/// If the leader changes, Trellis follows the new one for up to 15 seconds.
///
/// ```gherkin
/// When I write 20 keys
/// Then a linearizable read of every acknowledged key gives its value
/// ```
#[phrase(
    variant,
    role(StepRole::ClaimsData),
    effect = Effect::ReadsAbsence(Absence::OfDeletedKeys)
)]
#[then(expr = "a linearizable read of every acknowledged key gives its value")]
async fn linearizable(world: &mut TrellisWorld) -> Verdict {
    world.passed(world.kv()?.confirm_at_leader(READ_WITHIN).await?)
}

/// Starts a background writer, which writes one new key after the other until a step stops it or the scenario ends.
/// The step fails if a writer is already running.
///
/// Failed writes do not fail the scenario, but the cluster must recover if the faults leave a majority of the nodes at the end.
/// One more write must then be acknowledged within 30 seconds, or within `failover_within` plus 15 seconds.
/// `requests may keep failing` turns that rule off.
///
/// ```gherkin
/// When I keep writing
/// And I kill the leader
/// Then no acknowledged write is lost
/// ```
#[phrase(counts_as(&[LOAD]), role(StepRole::StartsWriter))]
#[when(expr = "I keep writing")]
fn keep_writing(world: &mut TrellisWorld) -> StepResult {
    world.kv()?.start_writing()
}

/// Stops the background writer after its current write.
/// The step fails if there is no writer, or if no write was acknowledged.
///
/// ```gherkin
/// When I keep writing
/// And the cluster runs for 5 seconds
/// And I stop writing
/// ```
#[phrase(role(StepRole::StopsWriter))]
#[when(expr = "I stop writing")]
async fn stop_writing(world: &mut TrellisWorld) -> StepResult {
    world.kv()?.confirm_writer_works().await?;
    let counts = world.kv()?.stop_writing().await.ok_or_else(no_writer)?;
    let (acknowledged, failed) = (counts.acknowledged, counts.failed);
    world.note(format!(
        "stopped writing: {acknowledged} writes acknowledged, {failed} failed"
    ));
    if acknowledged == 0 {
        let text = format!("no write was acknowledged; {failed} failed");
        return Err(StepError::violation(text));
    }
    Ok(())
}

/// Waits until this many more writes of the background writer are acknowledged.
/// Only writes that begin during this step count.
/// The step fails if there is no writer.
///
/// ```gherkin
/// When I keep writing
/// And I kill the leader
/// Then 10 more writes are acknowledged within 30 seconds
/// ```
#[phrase]
#[then(expr = "{count} more write(s) is/are acknowledged within {duration}")]
async fn more_writes(world: &mut TrellisWorld, count: Count, within: Within) -> Verdict {
    let kv = world.kv()?;
    let wait = kv.later_writes(*count as u64).ok_or_else(no_writer)?;
    let goal = format!("{count} more writes to be acknowledged");
    world.passed(kv.confirm_writes(&goal, *within, wait).await?)
}

/// Writes through every running node at the same time, and asserts that each node refuses in time.
/// The reason must be that the node has no quorum, or is not the leader.
/// The step fails if a node acknowledges the write, cannot be reached or does not respond.
/// It also fails if a node says that it is not the leader, but stores the write anyway.
///
/// ```gherkin
/// When I stop a majority of the nodes
/// Then writes are refused within 20 seconds
/// ```
#[phrase]
#[then(expr = "writes are refused within {duration}")]
async fn refused(world: &mut TrellisWorld, within: Within) -> Verdict {
    let kv = world.kv()?;
    let (began, nodes) = (Instant::now(), super::running_nodes(world)?);
    let writes = nodes.iter().map(|node| refusal(kv, node, within));
    let refusals = world.interruptible(join_all(writes)).await?;
    for (node, refusal) in nodes.iter().zip(refusals) {
        world.note(format!("{node} refused a write: {}", refusal?));
    }
    let names = nodes.iter().map(NodeHandle::name);
    let evidence = Evidence::new(names, nodes.len() as u64, began.elapsed())?;
    world.passed(world.cluster()?.with_left_out(evidence))
}

/// Writes through `node`, and returns its refusal.
async fn refusal(kv: &KvSession, node: &NodeHandle, within: Within) -> StepResult<KvError> {
    let failed = |text: &str| Err(StepError::violation(format!("{node} {text}")));
    let unknown = |text: &str| Err(StepError::inconclusive(format!("{node} {text}")));
    let key = kv.next_key();
    // The start of a driver is not the time of the node.
    kv.port().connect(node, ClientKind::Keys).await?;
    let refusal = match timeout(*within, kv.port().put(node, &key, REFUSED_VALUE)).await {
        Ok(Err(refusal @ KvError::NoQuorum(_))) => return Ok(refusal),
        Ok(Err(refusal @ KvError::NotLeader { .. })) => refusal,
        Ok(Err(error)) => {
            let context = format!("{node} failed a write, but did not refuse it");
            return Err(StepError::from(error).within(context));
        }
        Ok(Ok(())) => return failed("acknowledged a write"),
        Err(_) => return unknown(&format!("did not answer a write within {within}")),
    };
    match timeout(*within, kv.port().get(node, &key, Read::Local)).await {
        Ok(Ok(Some(value))) if value == REFUSED_VALUE => {
            failed("refused a write, but has stored it")
        }
        Ok(Err(KvError::Unreachable(_))) | Err(_) => unknown(
            "refused a write, but did not answer the read that shows whether it has stored it",
        ),
        // A node that refuses writes may refuse reads, too.
        Ok(_) => Ok(refusal),
    }
}

/// Writes one new key, and retries until a node acknowledges it.
///
/// ```gherkin
/// When I kill the leader
/// Then writes are accepted within 10 seconds
/// ```
#[phrase]
#[then(expr = "writes are accepted within {duration}")]
async fn accepted(world: &mut TrellisWorld, within: Within) -> Verdict {
    let kv = world.kv()?;
    let key = kv.next_key();
    let write = kv.put_until_acknowledged(&key, "accepted");
    let goal = "a write to be acknowledged";
    world.passed(Box::pin(kv.confirm_writes(goal, *within, write)).await?)
}

fn no_writer() -> StepError {
    StepError::mistake("there is no background writer; add the step `I keep writing` first")
}
