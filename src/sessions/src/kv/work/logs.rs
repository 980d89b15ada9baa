//! Sends to logs, and polls of what follows the last message that a client has seen.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use fastrand::Rng;
use trellis_consistency::{Action, Offset};

use super::{Generator, READS_AFTER_ERROR, send};
use crate::kv::{KvSession, client::RETRY_AFTER};

pub(in crate::kv) struct Logs {
    names: Vec<String>,
    /// The last offset that each client has polled from each log. It outlasts a stop of the clients.
    positions: Mutex<HashMap<(u32, usize), Offset>>,
}

pub(super) struct LogGenerator {
    session: KvSession,
    logs: Arc<Logs>,
    number: u32,
    random: Rng,
    /// The index of the log of the current action.
    current: usize,
    polls_due: u8,
}

impl Logs {
    pub(super) fn new(names: impl Iterator<Item = String>) -> Self {
        Self {
            names: names.collect(),
            positions: Mutex::default(),
        }
    }

    /// The log whose `turn` it is.
    pub(in crate::kv) fn name(&self, turn: usize) -> &str {
        &self.names[turn % self.names.len()]
    }

    fn positions(&self) -> MutexGuard<'_, HashMap<(u32, usize), Offset>> {
        let positions = self.positions.lock();
        positions.unwrap_or_else(PoisonError::into_inner)
    }
}

impl LogGenerator {
    pub(super) fn new(session: KvSession, logs: Arc<Logs>, number: u32, random: Rng) -> Self {
        Self {
            session,
            logs,
            number,
            random,
            current: 0,
            polls_due: 0,
        }
    }
}

impl Generator for LogGenerator {
    fn next(&mut self) -> (String, Action) {
        self.current = self.random.usize(..self.logs.names.len());
        let action = if self.polls_due > 0 || self.random.bool() {
            self.polls_due = self.polls_due.saturating_sub(1);
            let positions = self.logs.positions();
            Action::Poll {
                after: positions.get(&(self.number, self.current)).cloned(),
                messages: Vec::new(),
            }
        } else {
            send(&self.session.clients.next_value())
        };
        (self.logs.name(self.current).to_owned(), action)
    }

    fn answered(&mut self, done: Option<Action>) -> Duration {
        if let Some(Action::Poll { mut messages, .. }) = done
            && let Some((offset, _)) = messages.pop()
        {
            let mut positions = self.logs.positions();
            positions.insert((self.number, self.current), offset);
        }
        Duration::ZERO
    }

    fn failed(&mut self, action: &Action) -> Duration {
        if !action.is_read() {
            self.polls_due = READS_AFTER_ERROR;
        }
        RETRY_AFTER
    }
}
