//! Isolation: These steps run concurrent [database transactions](../how-to/transactions.md), and check their isolation level.

use std::str::FromStr;

use cucumber::Parameter;
use trellis_harness::{
    parameter,
    phrase::{Companion, Count, Declaration, Position, StepRole, Topic},
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    StepResult,
    kv::{ClientKind, Isolation, KvFeature, KvSession},
};

use super::histories::{CLIENTS, EVIDENCE_WITHIN, JUDGEMENT, start};

parameter!(IsolationName);

/// An [isolation level](../how-to/transactions.md#levels): `read committed`, `snapshot isolated`, `serializable` or `strictly serializable`.
/// After `snapshot isolated` or `serializable`, you can add `and see all earlier commits` or `and see their client's earlier commits`.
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

const PHRASE: Declaration = Topic::KeyValue
    .phrase()
    .needs_kv(&[KvFeature::Transactions]);

/// Starts clients in the background whose transactions read lists and append unique values to them.
/// Trellis first tries reads and appends, for up to 15 seconds.
/// Each client stays with one node.
/// The given number of keys is in use at any time, and each key is replaced by a new one after 32 appends.
///
/// ```gherkin
/// When 6 clients keep running transactions on 4 keys
/// Then the transactions are serializable
/// ```
#[phrase(
    counts_as(&[CLIENTS, TRANSACTIONS]),
    companions(&[(Position::Later, JUDGEMENT)]),
    role(StepRole::StartsClients),
    check = KvSession::check_clients(*clients, *keys)
)]
#[given(expr = "{count} client(s) keep running transactions on {count} key(s)")]
async fn start_transactions(world: &mut TrellisWorld, clients: Count, keys: Count) -> StepResult {
    start(world, ClientKind::Transactions, clients, keys).await
}

/// Asserts that the transactions of the clients meet this isolation level.
/// The clients first keep working for up to 30 seconds, until their history has [enough evidence](../how-to/transactions.md#what-a-pass-needs).
/// Trellis then stops them, and reads all lists.
/// A failure shows a cycle of transactions in which each must come before the next, and the strongest level that does hold.
///
/// Only a level that respects real time forbids losing the last append.
/// With any other level, add `no acknowledged write is lost`.
///
/// ```gherkin
/// When 6 clients keep running transactions on 4 keys
/// Then the transactions are snapshot isolated
/// And no acknowledged write is lost
/// ```
#[phrase(counts_as(&[JUDGEMENT]), companions(&[(Position::Earlier, TRANSACTIONS)]))]
#[then(expr = "the transactions are {isolation}")]
async fn are_isolated(world: &mut TrellisWorld, isolation: IsolationName) -> Verdict {
    let confirmed = world.kv()?.confirm_isolation(isolation.0, EVIDENCE_WITHIN);
    world.passed(confirmed.await?)
}
