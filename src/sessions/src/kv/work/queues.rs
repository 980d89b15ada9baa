//! Enqueues and dequeues that keep a backlog, since a fault can only lose the messages that wait.

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use fastrand::Rng;
use trellis_consistency::Action;

use super::Generator;
use crate::kv::{KvSession, client::RETRY_AFTER};

/// The number of messages that should wait in each queue.
const BACKLOG: i64 = 100;

/// The name of each queue, and an estimate of its length.
pub(in crate::kv) struct Queues(Vec<(String, AtomicI64)>);

pub(super) struct QueueGenerator {
    session: KvSession,
    queues: Arc<Queues>,
    random: Rng,
    /// The index of the queue of the current action.
    current: usize,
    /// Each dequeue without a result can hide a loss, so an enqueue must first show that the node works.
    may_dequeue: bool,
}

impl Queues {
    pub(super) fn new(names: impl Iterator<Item = String>) -> Self {
        Self(names.map(|it| (it, AtomicI64::new(0))).collect())
    }

    /// The queue whose `turn` it is.
    pub(in crate::kv) fn name(&self, turn: usize) -> &str {
        &self.0[turn % self.0.len()].0
    }

    pub(super) fn count(&self, turn: usize, done: Option<&Action>) {
        let length = &self.0[turn % self.0.len()].1;
        match done {
            Some(Action::Enqueue { .. }) => length.fetch_add(1, Ordering::Relaxed),
            Some(Action::Dequeue { value: Some(_) }) => length.fetch_sub(1, Ordering::Relaxed),
            // Its messages may be lost, or wait at another node, so the estimate falls slowly.
            _ => length.fetch_sub(2, Ordering::Relaxed),
        };
    }
}

impl QueueGenerator {
    pub(super) fn new(session: KvSession, queues: Arc<Queues>, random: Rng) -> Self {
        Self {
            session,
            queues,
            random,
            current: 0,
            may_dequeue: false,
        }
    }
}

impl Generator for QueueGenerator {
    fn next(&mut self) -> (String, Action) {
        self.current = self.random.usize(..self.queues.0.len());
        let (name, length) = &self.queues.0[self.current];
        let percent = if length.load(Ordering::Relaxed) < BACKLOG {
            25
        } else {
            90
        };
        let action = if self.may_dequeue && self.random.u8(..100) < percent {
            Action::Dequeue { value: None }
        } else {
            Action::Enqueue {
                value: self.session.clients.next_value().into(),
            }
        };
        (name.clone(), action)
    }

    fn answered(&mut self, done: Option<Action>) -> Duration {
        self.queues.count(self.current, done.as_ref());
        self.may_dequeue = true;
        Duration::ZERO
    }

    fn failed(&mut self, _: &Action) -> Duration {
        self.may_dequeue = false;
        RETRY_AFTER
    }
}
