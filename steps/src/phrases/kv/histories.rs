//! Histories: phrases that run clients, and [judge what they saw](../how-to/find-bugs.md).

use std::{str::FromStr, time::Duration};

use cucumber::{Parameter, given, then, when};
use trellis_sessions::{
    StepResult,
    kv::{Anomaly, ClientKind, KvFeature, KvSession},
};

use crate::{
    phrase::{
        Companion, Count, Effect, Position, StepArguments, Topic, Within, declare, parameter,
    },
    world::{Extension, TrellisWorld, Verdict},
};

/// How long the clients may need to complete their evidence.
pub(super) const EVIDENCE_WITHIN: Duration = Duration::from_secs(30);

parameter!(AnomalyName);

/// A kind of violation of [keys](../how-to/find-bugs.md#read-a-violation), [transactions](../how-to/transactions.md#anomalies) or [logs](../how-to/logs.md#anomalies): `a stale read`, `a lost write`, `write skew`, `a skipped message`.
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

declare! {
    Topic::KeyValue.phrase().needs_kv(&[KvFeature::Clients]);
    "{count} client(s) keep reading and writing {count} key(s)" =>
        needs_kv(&[KvFeature::Keys])
        .counts_as(&[CLIENTS, KEY_CLIENTS])
        .companions(&[(Position::Later, JUDGEMENT)])
        .effects(checked_clients),
    "clients give up after {duration}" =>
        companions(&[(Position::Anywhere, CLIENTS)])
        .effects(|step| {
            let is_zero = step.get::<Within>(0)?.is_zero();
            (!is_zero).then(Vec::new).ok_or_else(|| "no answer comes within 0 seconds".to_owned())
        }),
    "the clients work for {duration}" => passive().variant().companions(&[(Position::Earlier, CLIENTS)]),
    "{count} more operation(s) succeed(s) within {duration}" =>
        companions(&[(Position::Earlier, CLIENTS)])
        .effects(|step| {
            let is_zero = step.get::<u64>(0)? == 0;
            (!is_zero).then(Vec::new).ok_or_else(|| "expected at least 1 operation".to_owned())
        }),
    "the history is linearizable" =>
        needs_kv(&[KvFeature::Keys])
        .counts_as(&[JUDGEMENT])
        .companions(&[(Position::Earlier, KEY_CLIENTS)]),
    "the history shows {anomaly}" =>
        counts_as(&[JUDGEMENT])
        .companions(&[(Position::Earlier, CLIENTS)])
        .effects(|step| step.get::<AnomalyName>(0).map(|_| Vec::new())),
}

pub(super) fn checked_clients(step: &StepArguments) -> Result<Vec<Effect>, String> {
    KvSession::check_clients(step.get(0)?, step.get(1)?).map(|()| Vec::new())
}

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

/// Tries each kind of operation, for at most 15 seconds, and then starts clients in the background. Each stays with one node, and reads, writes and swaps the shared keys with unique values. Every node that holds keys needs a client, and gets one more that only writes new keys, so that no later write hides their loss. For example `6 clients keep reading and writing 2 keys`.
#[given(expr = "{count} client(s) keep reading and writing {count} key(s)")]
async fn start_clients(world: &mut TrellisWorld, clients: Count, keys: Count) -> StepResult {
    start(world, ClientKind::Keys, clients, keys).await
}

/// Sets how long a client waits for an answer before the outcome is unknown; 3 seconds by default. The first client of each node, and the one that only writes, also outwait any pause of that node.
#[given(expr = "clients give up after {duration}")]
fn give_up_after(world: &mut TrellisWorld, limit: Within) {
    world.extension_mut::<GiveUpAfter>().0 = Some(*limit);
    if let Ok(kv) = world.kv() {
        kv.give_up_after(*limit);
    }
}

/// Waits while the clients work. Fails if they were stopped.
#[when(expr = "the clients work for {duration}")]
async fn work_for(world: &mut TrellisWorld, duration: Within) -> StepResult {
    world.kv()?.let_clients_work(*duration).await
}

/// Waits until this many operations of the clients have succeeded that began during this step.
#[then(expr = "{count} more operation(s) succeed(s) within {duration}")]
async fn more_operations(world: &mut TrellisWorld, count: Count, within: Within) -> Verdict {
    world.passed(
        world
            .kv()?
            .confirm_operations(*count as u64, *within)
            .await?,
    )
}

/// Lets the clients work until their history has [enough evidence](../how-to/find-bugs.md#what-a-pass-needs), for at most 30 seconds, and stops them. Then checks that each operation can have taken effect at one moment between its call and its answer. A failure shows the operations that contradict each other. It does not find every lost write; add `no acknowledged write is lost`.
#[then(expr = "the history is linearizable")]
async fn is_linearizable(world: &mut TrellisWorld) -> Verdict {
    world.passed(world.kv()?.confirm_linearizable(EVIDENCE_WITHIN).await?)
}

/// Stops the clients like `the history is linearizable`, and passes only if their history has this anomaly. For `a lost write` it reads everything like `no acknowledged write is lost`. Use it to show that a scenario can find a known weakness.
#[then(expr = "the history shows {anomaly}")]
async fn shows(world: &mut TrellisWorld, anomaly: AnomalyName) -> Verdict {
    world.passed(
        world
            .kv()?
            .confirm_anomaly(anomaly.0, EVIDENCE_WITHIN)
            .await?,
    )
}

#[cfg(test)]
mod tests {
    use crate::phrase::compile;

    #[test]
    fn an_anomaly_of_three_words_can_be_named() {
        assert!(compile("{anomaly}").unwrap().is_match("a missed own write"));
    }
}
