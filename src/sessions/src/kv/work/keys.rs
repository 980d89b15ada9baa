//! Reads, writes and swaps of shared keys.

use std::{sync::Arc, time::Duration};

use fastrand::Rng;
use trellis_consistency::Action;

use super::{Generator, READS_AFTER_ERROR};
use crate::kv::{KvSession, client::RETRY_AFTER};

pub(super) struct KeyGenerator {
    session: KvSession,
    keys: Arc<[String]>,
    number: u32,
    random: Rng,
    /// The value that it has seen last in each shared key.
    seen: Vec<Option<String>>,
    /// The index of the shared key of the current action.
    current: Option<usize>,
    reads_due: u8,
}

impl KeyGenerator {
    pub(super) fn new(session: KvSession, keys: Arc<[String]>, number: u32, random: Rng) -> Self {
        Self {
            seen: vec![None; keys.len()],
            session,
            keys,
            number,
            random,
            current: None,
            reads_due: 0,
        }
    }
}

impl Generator for KeyGenerator {
    /// One in twenty writes a new key, whose loss no later write can hide.
    fn next(&mut self) -> (String, Action) {
        let shared = self.random.usize(..self.keys.len());
        let value = || format!("c{}-{}", self.number, self.session.clients.next_value()).into();
        let is_read_due = self.reads_due > 0;
        self.reads_due = self.reads_due.saturating_sub(1);
        self.current = None;
        let action = match (self.random.u8(..20), &self.seen[shared]) {
            (lot, _) if lot < 10 || is_read_due => Action::Read { value: None },
            (10, _) => return (self.session.next_key(), Action::Write { value: value() }),
            (11..=14, Some(old)) if self.session.port().can_swap() => Action::Cas {
                old: old.into(),
                value: value(),
            },
            _ => Action::Write { value: value() },
        };
        self.current = Some(shared);
        (self.keys[shared].clone(), action)
    }

    fn answered(&mut self, done: Option<Action>) -> Duration {
        if let Some(shared) = self.current {
            self.seen[shared] = done.as_ref().and_then(Action::value).map(str::to_owned);
        }
        Duration::ZERO
    }

    fn failed(&mut self, action: &Action) -> Duration {
        if !action.is_read() {
            self.reads_due = READS_AFTER_ERROR;
        }
        RETRY_AFTER
    }
}
