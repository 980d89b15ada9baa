//! The preflight of queues, and the drain that takes the place of their final reads.

use std::time::Duration;

use trellis_apps::__private::with_answerers;
use trellis_clock::{Instant, sleep};
use trellis_consistency::{Action, Operation, Outcome};
use trellis_domain::{Evidence, NodeHandle};

use super::{
    KvError, KvSession,
    finals::EMPTY_POLLS_MAX,
    patience::{Patience, Purpose, Readers},
};
use crate::{StepError, StepResult};

/// The pause between two drains, while missing messages may still be delivered.
const DRAIN_EVERY: Duration = Duration::from_secs(2);
/// The dequeues in which the preflight must get its message, and then an empty queue.
const DEQUEUES_MAX: usize = 15;

impl KvSession {
    pub(super) async fn try_queue(&self, node: &NodeHandle, queue: &str) -> Result<(), KvError> {
        let sent = self.enqueue_new(node, queue).await?;
        let mut taken = Vec::new();
        for _ in 0..DEQUEUES_MAX {
            match self.dequeue(node, queue).await? {
                Some(value) => taken.push(value),
                None if taken.contains(&sent) => return Ok(()),
                None => self.await_leader().await,
            }
        }
        taken.truncate(3);
        Err(KvError::Other(format!(
            "after an enqueue of {sent:?}, dequeues from {queue} gave {taken:?}; expected that value, and then nothing or null"
        )))
    }

    /// Empties all queues through each node. It then waits for missing messages, or with [`Purpose::Order`] for doubled ones.
    pub(super) async fn drain(&self, purpose: Purpose, within: Duration) -> StepResult<Evidence> {
        if purpose == Purpose::Copies && self.running().len() > 1 {
            return Err(StepError::mistake(
                "a dequeue cannot show the copy of each node; claim that `no acknowledged write is lost`",
            ));
        }
        self.stop_clients().await;
        let began = Instant::now();
        self.recorder.history().clear_final_reads_of_lists(None);
        let queues: Vec<String> = self
            .recorder
            .history()
            .queues()
            .map(str::to_owned)
            .collect();
        let (mut readers, mut lasts) = self.drain_nodes(&queues, within).await?;
        let empty_us = self.recorder.now_us();
        let wait = match (self.port().redelivery_within(), purpose) {
            (Some(declared), Purpose::Order) => declared,
            (Some(declared), Purpose::Losses) => declared.max(within),
            _ => within,
        };
        let mut deadline = Instant::now() + wait;
        let mut is_last = wait.is_zero();
        let mut was_whole = false;
        loop {
            for last in &mut lasts {
                (last.begin_us, last.end_us) = (empty_us, Some(self.recorder.now_us()));
            }
            self.recorder.history().add_final_reads(lasts);
            let gap = match purpose {
                Purpose::Order if !self.violations().is_empty() => break,
                Purpose::Order => self.recorder.history().gap_of_doubles(),
                _ => self.recorder.history().gap_of_drains(),
            };
            match gap {
                Some(gap) if is_last => return Err(StepError::inconclusive(gap.to_string())),
                None if purpose != Purpose::Order || wait.is_zero() => break,
                // The time for redeliveries counts from the first drain that leaves out no messages.
                None if !was_whole => (was_whole, deadline) = (true, Instant::now() + wait),
                None if is_last => break,
                _ => {}
            }
            // A node that cannot be drained again may have the missing messages by now.
            self.recorder.history().clear_final_reads_of_lists(None);
            sleep(DRAIN_EVERY.min(wait)).await;
            is_last = Instant::now() >= deadline;
            (readers, lasts) = self.drain_nodes(&queues, within).await?;
        }
        let history = self.recorder.history();
        let evidence = readers.evidence(history.len(), began)?;
        let evidence = self.cluster().with_left_out(evidence);
        let undelivered = history.undelivered();
        if purpose == Purpose::Order || undelivered.messages == 0 {
            return Ok(evidence);
        }
        let reason = format!("dequeues without an answer may have taken them ({undelivered})");
        self.cluster()
            .progress()
            .note(&format!("note: some messages are not judged: {reason}"));
        Ok(evidence.leaving_out("some messages", reason))
    }

    /// Nodes may each hold a part of a queue. Also returns the last dequeue of each node and queue, without its times.
    async fn drain_nodes(
        &self,
        queues: &[String],
        within: Duration,
    ) -> StepResult<(Readers, Vec<Operation>)> {
        let deadline = Instant::now() + within;
        loop {
            let (mut readers, mut lasts) = (Readers::default(), Vec::new());
            let mut undrained: Vec<&String> = queues.iter().collect();
            for node in self.nodes_for(Purpose::Losses) {
                for queue in queues {
                    let (drained, answerers) =
                        with_answerers(node.name(), self.drain_queue(&node, queue, within)).await;
                    match drained {
                        Ok(()) => {
                            undrained.retain(|it| *it != queue);
                            readers.add(node.name(), answerers);
                            let empty = Action::Dequeue { value: None };
                            let last = Operation::new(node.name().as_str(), queue, empty, 0);
                            lasts.push(last.ended(Outcome::Ok, 0));
                        }
                        Err(KvError::NotLeader { .. }) => {
                            readers.refused.push(node.name().clone());
                        }
                        Err(error) => {
                            self.recorder
                                .history()
                                .set_silent(node.name().as_str(), true);
                            return Err(StepError::from(error)
                                .within(format!("cannot drain {queue} through {node}")));
                        }
                    }
                }
            }
            let Some(queue) = undrained.first() else {
                readers.refused.retain(|it| !readers.served.contains(it));
                return Ok((readers, lasts));
            };
            if Instant::now() >= deadline {
                return Err(StepError::inconclusive(format!(
                    "no node serves {queue} in the end"
                )));
            }
            self.await_leader().await;
        }
    }

    async fn drain_queue(
        &self,
        node: &NodeHandle,
        queue: &str,
        within: Duration,
    ) -> Result<(), KvError> {
        // A long queue takes long, so the time counts from the last result.
        let renewed = || Patience::new(Purpose::Losses, Instant::now() + within);
        let mut patience = renewed();
        let mut empty = 0;
        let mut probes = Vec::new();
        // A queue may deliver one message for ever.
        for _ in 0..10 * self.clients.values_used() + 1000 {
            match self.dequeue(node, queue).await {
                Ok(None) if empty + 1 == EMPTY_POLLS_MAX => return Ok(()),
                Ok(Some(value)) if probes.contains(&value) => {}
                Ok(value) => {
                    empty = if value.is_some() { 0 } else { empty + 1 };
                    patience = renewed();
                }
                Err(refusal @ KvError::NotLeader { .. }) => {
                    self.wait_after(refusal, &mut patience).await?;
                }
                Err(error) => {
                    self.wait_after(error, &mut patience).await?;
                    // Each dequeue without a result can hide a loss.
                    loop {
                        match self.enqueue_new(node, queue).await {
                            Ok(value) => break probes.push(value),
                            Err(error) => self.wait_after(error, &mut patience).await?,
                        }
                    }
                }
            }
        }
        Err(KvError::Other("it does not become empty".to_owned()))
    }

    async fn enqueue_new(&self, node: &NodeHandle, queue: &str) -> Result<String, KvError> {
        let value = self.clients.next_value();
        self.record(
            node,
            queue,
            Action::Enqueue {
                value: value.as_str().into(),
            },
        )
        .await?;
        Ok(value)
    }

    async fn dequeue(&self, node: &NodeHandle, queue: &str) -> Result<Option<String>, KvError> {
        let done = self
            .record(node, queue, Action::Dequeue { value: None })
            .await?;
        Ok(done.value().map(str::to_owned))
    }
}
