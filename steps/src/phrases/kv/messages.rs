//! Messages: phrases that use [logs with offsets](../how-to/logs.md) and [queues](../how-to/queues.md), and judge the result.

use cucumber::{given, then};
use trellis_sessions::{
    StepResult,
    kv::{ClientKind, KvFeature},
};

use super::histories::{CLIENTS, EVIDENCE_WITHIN, JUDGEMENT, checked_clients, start};
use crate::{
    phrase::{Companion, Count, Position, Topic, declare},
    world::{TrellisWorld, Verdict},
};

const LOGS: Companion = Companion(&["{count} clients keep sending to and polling"]);
const MESSAGES: Companion = Companion(&[
    "{count} clients keep sending to and polling",
    "{count} clients keep enqueuing to and dequeuing from",
]);

declare! {
    Topic::KeyValue.phrase().needs_kv(&[KvFeature::Logs]);
    "{count} client(s) keep sending to and polling {count} log(s)" =>
        counts_as(&[CLIENTS, LOGS, MESSAGES])
        .companions(&[(Position::Later, JUDGEMENT)])
        .effects(checked_clients),
    "the logs are consistent" => counts_as(&[JUDGEMENT]).companions(&[(Position::Earlier, LOGS)]),
    "{count} client(s) keep enqueuing to and dequeuing from {count} queue(s)" =>
        needs_kv(&[KvFeature::Queues])
            .counts_as(&[CLIENTS, MESSAGES])
            .companions(&[(Position::Later, JUDGEMENT)])
            .effects(checked_clients),
    "no message is doubled" =>
        or_kv(KvFeature::Queues).counts_as(&[JUDGEMENT]).companions(&[(Position::Earlier, MESSAGES)]),
}

/// Tries two sends and two polls, for at most 15 seconds, and then starts clients in the background. Each stays with one node, sends unique values to the logs `log-1`, `log-2` and so on, and polls each log after the last offset that it has seen. For example `6 clients keep sending to and polling 2 logs`.
#[given(expr = "{count} client(s) keep sending to and polling {count} log(s)")]
async fn start_logs(world: &mut TrellisWorld, clients: Count, logs: Count) -> StepResult {
    start(world, ClientKind::Logs, clients, logs).await
}

/// Lets the clients work until their history has [enough evidence](../how-to/logs.md#what-a-pass-needs), for at most 30 seconds, stops them, and polls each log from each running node. Fails at a message that is lost, has vanished, or was skipped or reordered, and at an offset with two messages. Doubled messages are allowed.
#[then(expr = "the logs are consistent")]
async fn are_consistent(world: &mut TrellisWorld) -> Verdict {
    world.passed(world.kv()?.confirm_logs(EVIDENCE_WITHIN).await?)
}

/// Tries an enqueue and its dequeue, for at most 15 seconds, and then starts clients in the background. Each stays with one node, and enqueues and dequeues unique values, so that about 100 wait in each of the queues `queue-1`, `queue-2` and so on. `no acknowledged write is lost` drains them. For example `4 clients keep enqueuing to and dequeuing from 2 queues`.
#[given(expr = "{count} client(s) keep enqueuing to and dequeuing from {count} queue(s)")]
async fn start_queues(world: &mut TrellisWorld, clients: Count, queues: Count) -> StepResult {
    start(world, ClientKind::Queues, clients, queues).await
}

/// Stops the clients, and polls their logs or drains their queues for the `redelivery_within` of the application, or else 30 seconds. Fails at a message with two offsets, or one that a queue has delivered twice or has invented. Leave it out for a system that promises each message at least once.
#[then(expr = "no message is doubled")]
async fn none_doubled(world: &mut TrellisWorld) -> Verdict {
    world.passed(world.kv()?.confirm_no_doubles(EVIDENCE_WITHIN).await?)
}
