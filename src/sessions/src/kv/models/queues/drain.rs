//! The drain of queues, which takes the place of their final reads.

use std::time::Duration;

use parking_lot::Mutex;
use trellis_clock::{Instant, sleep};
use trellis_consistency::{Action, Operation, Outcome};
use trellis_domain::{Evidence, NodeHandle, NodeName};

use super::{dequeue, enqueue_new};
use crate::kv::final_reads::{FinalReads, Purpose, Round};
use crate::kv::{KvError, models::EMPTY_POLLS_MAX, retry::Retry};
use crate::{StepError, StepResult};

/// The pause between two drains, while missing messages may still be delivered.
const DRAIN_EVERY: Duration = Duration::from_secs(2);

/// Each node with a queue that it has shown to be empty.
type Drained = Vec<(NodeName, String)>;

/// Empties all queues through each node. It then waits for missing messages, or with [`Purpose::Order`] for doubled ones.
pub(super) async fn drain(mut reads: FinalReads<'_>) -> StepResult<Evidence> {
    let store = reads.store;
    let wait = match (store.port.redelivery_within(), reads.purpose) {
        (Some(declared), Purpose::Order) => declared,
        (Some(declared), Purpose::Losses) => declared.max(reads.within),
        _ => reads.within,
    };
    if reads.purpose == Purpose::Copies {
        if store.running().len() > 1 {
            return Err(StepError::mistake(
                "a dequeue cannot show the copy of each node; claim that `no acknowledged write is lost`",
            ));
        }
        reads.purpose = Purpose::Losses;
    }
    let round = drain_for(reads, wait).await?;
    let history = store.history();
    let of_round = round.evidence(history.len(), reads.began)?;
    let evidence = store.cluster.with_left_out(of_round);
    let undelivered = history.undelivered();
    if reads.purpose == Purpose::Order || undelivered.messages == 0 {
        return Ok(evidence);
    }
    let reason = format!("dequeues without an answer may have taken them ({undelivered})");
    let note = format!("note: some messages are not judged: {reason}");
    store.cluster.progress().note(&note);
    Ok(evidence.leaving_out("some messages", reason))
}

/// Drains again and again, until the result is certain or the `wait` for redeliveries is over.
async fn drain_for(reads: FinalReads<'_>, wait: Duration) -> StepResult<Round> {
    let store = reads.store;
    store.history().clear_final_reads_of_lists(None);
    let (mut round, mut drained) = drain_nodes(reads).await?;
    let empty_us = store.recorder.now_us();
    let mut deadline = Instant::now() + wait;
    let mut is_last = wait.is_zero();
    let mut was_whole = false;
    loop {
        for (node, queue) in drained {
            let empty = Action::Dequeue { value: None };
            let last = Operation::new(node.as_str(), &queue, empty, empty_us)
                .ended(Outcome::Ok, store.recorder.now_us());
            store.history().add_final_reads([last]);
        }
        let gap = match reads.purpose {
            Purpose::Order if !store.history().queue_violations().is_empty() => return Ok(round),
            Purpose::Order => store.history().gap_of_doubles(),
            _ => store.history().gap_of_drains(),
        };
        match gap {
            Some(gap) if is_last => return Err(StepError::inconclusive(gap.to_string())),
            // A message that has arrived cannot be lost any more, but its double can still come.
            None if reads.purpose != Purpose::Order || wait.is_zero() => return Ok(round),
            // The time for redeliveries counts from the first drain that leaves out no messages.
            None if !was_whole => {
                was_whole = true;
                deadline = Instant::now() + wait;
            }
            None if is_last => return Ok(round),
            _ => {}
        }
        // A node that cannot be drained again may have the missing messages by now.
        store.history().clear_final_reads_of_lists(None);
        sleep(DRAIN_EVERY.min(wait)).await;
        // Only a drain that begins after the deadline sees each redelivery.
        is_last = Instant::now() >= deadline;
        (round, drained) = drain_nodes(reads).await?;
    }
}

/// Asks all nodes, since each may hold a part of a queue, until every queue was served.
async fn drain_nodes(reads: FinalReads<'_>) -> StepResult<(Round, Drained)> {
    let deadline = Instant::now() + reads.within;
    let queues: Vec<_> = reads.store.history().queues().map(str::to_owned).collect();
    loop {
        let nodes = reads.nodes();
        let noted = Mutex::default();
        let read = |node| drain_node(reads, node, &queues, &noted);
        let round = reads.round(&nodes, read).await?;
        let drained: Drained = std::mem::take(&mut noted.lock());
        let is_drained = |queue: &String| drained.iter().any(|(_, name)| name == queue);
        let Some(queue) = queues.iter().find(|it| !is_drained(it)) else {
            return Ok((round, drained));
        };
        if Instant::now() >= deadline {
            let text = format!("no node serves {queue} in the end");
            return Err(StepError::inconclusive(text));
        }
        reads.store.await_leader().await;
    }
}

/// Each queue may have its own leader, so a node refuses only if it serves none.
async fn drain_node(
    reads: FinalReads<'_>,
    node: &NodeHandle,
    queues: &[String],
    drained: &Mutex<Drained>,
) -> Result<(), KvError> {
    let mut refusals = 0;
    for queue in queues {
        match drain_queue(reads, node, queue).await {
            Ok(()) => drained.lock().push((node.name().clone(), queue.clone())),
            Err(KvError::NotLeader { .. }) if refusals + 1 < queues.len() => refusals += 1,
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

async fn drain_queue(reads: FinalReads<'_>, node: &NodeHandle, queue: &str) -> Result<(), KvError> {
    let store = reads.store;
    // A long queue takes long, so the time counts from the last result.
    let renewed = || Retry::new(Some(reads.purpose), Instant::now() + reads.within);
    let mut retry = renewed();
    let mut empty = 0;
    let mut probes = Vec::new();
    // A queue may deliver one message for ever.
    for _ in 0..10 * store.values_used() + 1000 {
        match dequeue(store, node, queue).await {
            Ok(None) if empty + 1 == EMPTY_POLLS_MAX => return Ok(()),
            Ok(Some(value)) if probes.contains(&value) => {}
            Ok(value) => {
                empty = if value.is_some() { 0 } else { empty + 1 };
                retry = renewed();
            }
            Err(refusal @ KvError::NotLeader { .. }) => retry.back_off(store, refusal).await?,
            Err(error) => {
                retry.back_off(store, error).await?;
                // Each dequeue without a result can hide a loss.
                loop {
                    match enqueue_new(store, node, queue).await {
                        Ok(value) => break probes.push(value),
                        Err(error) => retry.back_off(store, error).await?,
                    }
                }
            }
        }
    }
    Err(KvError::Other(format!("{queue} does not become empty")))
}
