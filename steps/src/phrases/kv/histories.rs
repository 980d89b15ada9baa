//! Histories: These steps run concurrent clients, and [check the history](../how-to/find-bugs.md) of their operations for consistency.

use std::{str::FromStr, time::Duration};

use cucumber::Parameter;
use trellis_harness::{
    parameter,
    phrase::{Companion, Count, Declaration, Position, StepRole, Topic, Within, require},
    world::{Extension, TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    StepResult,
    kv::{Anomaly, ClientKind, KvFeature, KvSession},
};

/// How long the clients may need to complete their evidence.
pub(super) const EVIDENCE_WITHIN: Duration = Duration::from_secs(30);

parameter!(AnomalyName);

/// A kind of consistency violation, such as `a stale read`, `a lost write`, `write skew` or `a skipped message`.
/// The guides list the anomalies of [keys](../how-to/find-bugs.md#read-a-violation), [transactions](../how-to/transactions.md#anomalies) and [logs](../how-to/logs.md#anomalies).
#[derive(Debug, Clone, Copy, Parameter)]
#[param(name = "anomaly", regex = "(?:an? )?[a-z]+ (?:own )?[a-z]+")]
pub(crate) struct AnomalyName(Anomaly);

impl FromStr for AnomalyName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.parse().map(Self)
    }
}

/// The limit of the last `clients give up after`, which may come before the cluster.
#[derive(Default)]
struct GiveUpAfter(Option<Duration>);

impl Extension for GiveUpAfter {}

pub(super) const CLIENTS: Companion = Companion(&["{count} client"]);
const KEY_CLIENTS: Companion = Companion(&["{count} clients keep reading and writing"]);
pub(super) const JUDGEMENT: Companion = Companion(&[
    "the history",
    "the transactions are",
    "the logs are consistent",
    "no acknowledged write is lost",
]);

const PHRASE: Declaration = Topic::KeyValue.phrase().needs_kv(&[KvFeature::Clients]);

pub(super) async fn start(
    world: &TrellisWorld,
    kind: ClientKind,
    clients: Count,
    shared: Count,
) -> StepResult {
    let kv = world.kv()?;
    if let Some(limit) = world.extension::<GiveUpAfter>().and_then(|it| it.0) {
        kv.give_up_after(limit);
    }
    kv.start_clients_of(kind, *clients, *shared).await
}

/// Starts clients in the background that read, write and compare-and-swap shared keys, with unique values.
/// Trellis first tries each kind of operation, for up to 15 seconds.
///
/// Each client stays with one node, so you need at least one client for every node that holds keys.
/// Each such node also gets an extra client that only writes new keys, so that a later write cannot hide a lost one.
///
/// ```gherkin
/// When 6 clients keep reading and writing 2 keys
/// And I inject random kills and pauses for 30 seconds
/// Then the history is linearizable
/// ```
#[phrase(
    needs_kv(&[KvFeature::Keys]),
    counts_as(&[CLIENTS, KEY_CLIENTS]),
    companions(&[(Position::Later, JUDGEMENT)]),
    role(StepRole::StartsClients),
    check = KvSession::check_clients(*clients, *keys)
)]
#[given(expr = "{count} client(s) keep reading and writing {count} key(s)")]
async fn start_clients(world: &mut TrellisWorld, clients: Count, keys: Count) -> StepResult {
    start(world, ClientKind::Keys, clients, keys).await
}

/// Sets how long a client waits for a response before it records the outcome as unknown.
/// The default is 3 seconds.
/// If a node is paused, its first client and its client that only writes keep waiting until the pause is over.
///
/// ```gherkin
/// When clients give up after 10 seconds
/// And 6 clients keep reading and writing 2 keys
/// Then the history is linearizable
/// ```
#[phrase(
    companions(&[(Position::Anywhere, CLIENTS)]),
    check = require(!limit.is_zero(), "no answer comes within 0 seconds")
)]
#[given(expr = "clients give up after {duration}")]
fn give_up_after(world: &mut TrellisWorld, limit: Within) {
    world.extension_mut::<GiveUpAfter>().0 = Some(*limit);
    if let Ok(kv) = world.kv() {
        kv.give_up_after(*limit);
    }
}

/// Waits for this long while the clients work.
/// The step fails if the clients have been stopped.
///
/// ```gherkin
/// When 6 clients keep reading and writing 2 keys
/// And the clients work for 10 seconds
/// Then the history is linearizable
/// ```
#[phrase(passive, variant, companions(&[(Position::Earlier, CLIENTS)]))]
#[when(expr = "the clients work for {duration}")]
async fn work_for(world: &mut TrellisWorld, duration: Within) -> StepResult {
    world.kv()?.let_clients_work(*duration).await
}

/// Waits until this many more operations of the clients have succeeded.
/// Only operations that begin during this step count.
///
/// ```gherkin
/// When 6 clients keep reading and writing 2 keys
/// And I kill the leader
/// Then 100 more operations succeed within 30 seconds
/// And the history is linearizable
/// ```
#[phrase(
    companions(&[(Position::Earlier, CLIENTS)]),
    check = require(*count > 0, "expected at least 1 operation")
)]
#[then(expr = "{count} more operation(s) succeed(s) within {duration}")]
async fn more_operations(world: &mut TrellisWorld, count: Count, within: Within) -> Verdict {
    let confirmed = world.kv()?.confirm_operations(*count as u64, *within);
    world.passed(confirmed.await?)
}

/// Asserts that each operation of the clients can have taken effect at a single moment between its call and its response.
/// The clients first keep working for up to 30 seconds, until their history has [enough evidence](../how-to/find-bugs.md#what-a-pass-needs), and are then stopped.
/// A failure shows the operations that contradict each other.
/// This check does not find every lost write, so add `no acknowledged write is lost`.
///
/// ```gherkin
/// When 6 clients keep reading and writing 2 keys
/// And I inject random kills and pauses for 30 seconds
/// Then the history is linearizable
/// And no acknowledged write is lost
/// ```
#[phrase(
    needs_kv(&[KvFeature::Keys]),
    counts_as(&[JUDGEMENT]),
    companions(&[(Position::Earlier, KEY_CLIENTS)])
)]
#[then(expr = "the history is linearizable")]
async fn is_linearizable(world: &mut TrellisWorld) -> Verdict {
    world.passed(world.kv()?.confirm_linearizable(EVIDENCE_WITHIN).await?)
}

/// Asserts that the history of the clients contains this anomaly.
/// Use it to show that a scenario can find a known weakness.
/// The step stops the clients as `the history is linearizable` does.
/// For `a lost write`, it also reads everything back as `no acknowledged write is lost` does.
///
/// ```gherkin
/// When 6 clients keep reading and writing 2 keys
/// And I isolate a follower
/// Then the history shows a stale read
/// ```
#[phrase(counts_as(&[JUDGEMENT]), companions(&[(Position::Earlier, CLIENTS)]))]
#[then(expr = "the history shows {anomaly}")]
async fn shows(world: &mut TrellisWorld, anomaly: AnomalyName) -> Verdict {
    let confirmed = world.kv()?.confirm_anomaly(anomaly.0, EVIDENCE_WITHIN);
    world.passed(confirmed.await?)
}

#[cfg(test)]
mod tests {
    use trellis_harness::phrase::compile;

    #[test]
    fn an_anomaly_of_three_words_can_be_named() {
        assert!(compile("{anomaly}").unwrap().is_match("a missed own write"));
    }
}
