//! Clients that enqueue to queues, and dequeue from them.

mod drain;
mod generator;

use std::sync::atomic::{AtomicI64, Ordering};

use trellis_consistency::Action;
use trellis_domain::{Evidence, NodeHandle};
use trellis_macros::async_trait;

use super::{ClientModel, FinalReads, Generator, Query, Store};
use crate::{StepResult, kv::KvError};

/// The dequeues in which the preflight must get its message, and then an empty queue.
const DEQUEUES_MAX: usize = 15;

/// The name of each queue, and an estimate of its length.
pub(super) struct Queues(Vec<(String, AtomicI64)>);

impl Queues {
    pub(super) fn new(names: impl Iterator<Item = String>) -> Self {
        Self(names.map(|it| (it, AtomicI64::new(0))).collect())
    }

    fn change_length(&self, turn: usize, change: i64) {
        let (_, length) = &self.0[turn % self.0.len()];
        length.fetch_add(change, Ordering::Relaxed);
    }
}

#[async_trait]
impl ClientModel for Queues {
    fn generator(&self, _: u32) -> Box<dyn Generator + '_> {
        Box::new(generator::of(self))
    }

    fn write(&self, _: &str, value: &str) -> Action {
        enqueue(value)
    }

    fn key_to_write(&self, _: &Store, turn: usize) -> String {
        self.0[turn % self.0.len()].0.clone()
    }

    fn written(&self, turn: usize) {
        self.change_length(turn, 1);
    }

    fn forget(&self) {
        for (_, length) in &self.0 {
            length.store(0, Ordering::Relaxed);
        }
    }

    async fn try_on(&self, store: &Store, node: &NodeHandle, _: &str) -> Result<(), KvError> {
        let (queue, _) = &self.0[0];
        let sent = enqueue_new(store, node, queue).await?;
        let mut taken = Vec::new();
        for _ in 0..DEQUEUES_MAX {
            match dequeue(store, node, queue).await? {
                Some(value) => taken.push(value),
                None if taken.contains(&sent) => return Ok(()),
                None => store.await_leader().await,
            }
        }
        taken.truncate(3);
        Err(KvError::Other(format!(
            "after an enqueue of {sent:?}, dequeues from {queue} gave {taken:?}; expected that value, and then nothing or null"
        )))
    }

    async fn read_back(&self, reads: FinalReads<'_>) -> StepResult<Evidence> {
        drain::drain(reads).await
    }

    fn first_query(&self, _: &Store) -> Option<Query> {
        let (queue, _) = &self.0[0];
        Some(query(queue))
    }

    fn reads_remove(&self) -> bool {
        true
    }
}

fn enqueue(value: &str) -> Action {
    let value = value.into();
    Action::Enqueue { value }
}

async fn enqueue_new(store: &Store, node: &NodeHandle, queue: &str) -> Result<String, KvError> {
    let value = store.next_value();
    store.record(node, queue, enqueue(&value)).await?;
    Ok(value)
}

async fn dequeue(store: &Store, node: &NodeHandle, queue: &str) -> Result<Option<String>, KvError> {
    let done = query(queue).attempt(store, node).await?;
    Ok(done.value().map(str::to_owned))
}

fn query(queue: &str) -> Query {
    Query::new(queue, Action::Dequeue { value: None })
}
