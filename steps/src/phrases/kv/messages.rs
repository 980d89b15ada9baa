//! Messages: These steps test message brokers, which have [logs with offsets](../how-to/logs.md) or [queues](../how-to/queues.md).

use trellis_harness::{
    phrase::{Companion, Count, Declaration, Position, StepRole, Topic},
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    StepResult,
    kv::{ClientKind, KvFeature, KvSession},
};

use super::histories::{CLIENTS, EVIDENCE_WITHIN, JUDGEMENT, start};

const LOGS: Companion = Companion(&["{count} clients keep sending to and polling"]);
const MESSAGES: Companion = Companion(&[
    "{count} clients keep sending to and polling",
    "{count} clients keep enqueuing to and dequeuing from",
]);

const PHRASE: Declaration = Topic::KeyValue.phrase().needs_kv(&[KvFeature::Logs]);

/// Starts clients in the background that send unique messages to the logs `log-1`, `log-2` and so on.
/// Each client stays with one node, and polls each log for the messages after the last offset that it has seen.
/// Trellis first tries two sends and two polls, for up to 15 seconds.
///
/// ```gherkin
/// When 6 clients keep sending to and polling 2 logs
/// Then the logs are consistent
/// ```
#[phrase(
    counts_as(&[CLIENTS, LOGS, MESSAGES]),
    companions(&[(Position::Later, JUDGEMENT)]),
    role(StepRole::StartsClients),
    check = KvSession::check_clients(*clients, *logs)
)]
#[given(expr = "{count} client(s) keep sending to and polling {count} log(s)")]
async fn start_logs(world: &mut TrellisWorld, clients: Count, logs: Count) -> StepResult {
    start(world, ClientKind::Logs, clients, logs).await
}

/// Asserts that no message was lost, skipped or reordered or has vanished, and that no offset has two messages.
/// Duplicate messages are allowed.
/// The clients first keep working for up to 30 seconds, until their history has [enough evidence](../how-to/logs.md#what-a-pass-needs).
/// Trellis then stops them, and polls each log from each running node.
///
/// ```gherkin
/// When 6 clients keep sending to and polling 2 logs
/// And I restart NODE_1
/// Then the logs are consistent
/// ```
#[phrase(counts_as(&[JUDGEMENT]), companions(&[(Position::Earlier, LOGS)]))]
#[then(expr = "the logs are consistent")]
async fn are_consistent(world: &mut TrellisWorld) -> Verdict {
    world.passed(world.kv()?.confirm_logs(EVIDENCE_WITHIN).await?)
}

/// Starts clients in the background that enqueue and dequeue unique messages in the queues `queue-1`, `queue-2` and so on.
/// Each client stays with one node, and together they keep about 100 messages waiting in each queue.
/// Trellis first tries to enqueue and dequeue one message, for up to 15 seconds.
/// `no acknowledged write is lost` drains the queues.
///
/// ```gherkin
/// When 4 clients keep enqueuing to and dequeuing from 2 queues
/// Then no acknowledged write is lost
/// ```
#[phrase(
    needs_kv(&[KvFeature::Queues]),
    counts_as(&[CLIENTS, MESSAGES]),
    companions(&[(Position::Later, JUDGEMENT)]),
    role(StepRole::StartsClients),
    check = KvSession::check_clients(*clients, *queues)
)]
#[given(expr = "{count} client(s) keep enqueuing to and dequeuing from {count} queue(s)")]
async fn start_queues(world: &mut TrellisWorld, clients: Count, queues: Count) -> StepResult {
    start(world, ClientKind::Queues, clients, queues).await
}

/// Asserts that no message has two offsets in a log, and that no queue has delivered a message twice or invented one.
/// Trellis stops the clients, and then polls their logs or drains their queues.
/// It drains for the `redelivery_within` of the application, or else for 30 seconds.
/// Leave this step out if your system promises only at-least-once delivery.
///
/// ```gherkin
/// When 4 clients keep enqueuing to and dequeuing from 2 queues
/// Then no message is doubled
/// ```
#[phrase(
    or_kv(KvFeature::Queues),
    counts_as(&[JUDGEMENT]),
    companions(&[(Position::Earlier, MESSAGES)])
)]
#[then(expr = "no message is doubled")]
async fn none_doubled(world: &mut TrellisWorld) -> Verdict {
    world.passed(world.kv()?.confirm_no_doubles(EVIDENCE_WITHIN).await?)
}
