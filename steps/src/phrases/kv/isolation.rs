//! Isolation: phrases that run [transactions](../how-to/transactions.md), and judge them.

use std::str::FromStr;

use cucumber::{Parameter, given, then};
use trellis_sessions::{
    StepResult,
    kv::{ClientKind, Isolation, KvFeature},
};

use super::histories::{CLIENTS, EVIDENCE_WITHIN, JUDGEMENT, checked_clients, start};
use crate::{
    phrase::{Companion, Count, Position, Topic, declare, parameter},
    world::{TrellisWorld, Verdict},
};

parameter!(IsolationName);

/// An [isolation level](../how-to/transactions.md#levels): `read committed`, `snapshot isolated`, `serializable`, `strictly serializable`. The second and third can go on with `and see all earlier commits` or `and see their client's earlier commits`.
#[derive(Debug, Clone, Copy, Parameter)]
#[param(name = "isolation", regex = "[a-z][a-z' ]*")]
pub(crate) struct IsolationName(Isolation);

impl FromStr for IsolationName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.parse().map(Self)
    }
}

const TRANSACTIONS: Companion = Companion(&["{count} clients keep running transactions"]);

declare! {
    Topic::KeyValue.phrase().needs_kv(&[KvFeature::Transactions]);
    "{count} client(s) keep running transactions on {count} key(s)" =>
        counts_as(&[CLIENTS, TRANSACTIONS])
        .companions(&[(Position::Later, JUDGEMENT)])
        .effects(checked_clients),
    "the transactions are {isolation}" =>
        counts_as(&[JUDGEMENT])
        .companions(&[(Position::Earlier, TRANSACTIONS)])
        .effects(|step| step.get::<IsolationName>(0).map(|_| Vec::new())),
}

/// Tries reads and appends, for at most 15 seconds, and then starts clients in the background. Each stays with one node, and runs transactions that append unique values to lists and read them. So many keys are in use at a time; a new one replaces each after 32 appends. For example `6 clients keep running transactions on 4 keys`.
#[given(expr = "{count} client(s) keep running transactions on {count} key(s)")]
async fn start_transactions(world: &mut TrellisWorld, clients: Count, keys: Count) -> StepResult {
    start(world, ClientKind::Transactions, clients, keys).await
}

/// Lets the clients work until their history has [enough evidence](../how-to/transactions.md#what-a-pass-needs), for at most 30 seconds, stops them, and reads all lists. A failure shows transactions of which each must come before the next, and the strongest level that holds. Only a level with real time forbids a lost last append; with another, add `no acknowledged write is lost`.
#[then(expr = "the transactions are {isolation}")]
async fn are_isolated(world: &mut TrellisWorld, isolation: IsolationName) -> Verdict {
    let confirmed = world.kv()?.confirm_isolation(isolation.0, EVIDENCE_WITHIN);
    world.passed(confirmed.await?)
}
