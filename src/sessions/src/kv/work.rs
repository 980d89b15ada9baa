//! What clients send: each kind of work has a generator of operations.

mod keys;
mod logs;
mod queues;
mod transactions;

use std::{sync::Arc, time::Duration};

use fastrand::Rng;
use trellis_consistency::{Action, ClientKind, ListAction};

use self::{
    keys::KeyGenerator,
    logs::{LogGenerator, Logs},
    queues::{QueueGenerator, Queues},
    transactions::{ActiveLists, TransactionGenerator},
};
use super::KvSession;

/// The pause of the client that only writes. Each of its writes must be read from each node in the end.
const WRITE_EVERY: Duration = Duration::from_millis(100);
/// The reads after an error of a write. A node that is cut off blocks writes, and may serve stale reads.
const READS_AFTER_ERROR: u8 = 3;

/// What all clients share. Cheap to clone.
#[derive(Clone)]
pub(super) enum Work {
    Keys(Arc<[String]>),
    Transactions(Arc<ActiveLists>),
    Logs(Arc<Logs>),
    Queues(Arc<Queues>),
}

/// Chooses the operations of one client, and the pauses between them.
pub(super) trait Generator: Send {
    /// The next action, with its key or log.
    fn next(&mut self) -> (String, Action);

    /// Learns the result of that action; none for a swap that has found another value. Returns the pause.
    fn answered(&mut self, done: Option<Action>) -> Duration;

    /// Learns that `action` has failed, or that its outcome is unknown. Returns the pause.
    fn failed(&mut self, action: &Action) -> Duration;
}

impl Work {
    /// Work of this `kind` on `count` keys or logs.
    pub(super) fn new(session: &KvSession, kind: ClientKind, count: usize) -> Self {
        let keys = (0..count).map(|_| session.next_key());
        match kind {
            ClientKind::Transactions => Self::Transactions(Arc::new(ActiveLists::new(keys))),
            ClientKind::Logs => {
                let names = (1..=count).map(|it| session.own_name(format!("log-{it}")));
                Self::Logs(Arc::new(Logs::new(names)))
            }
            ClientKind::Queues => {
                let names = (1..=count).map(|it| session.own_name(format!("queue-{it}")));
                Self::Queues(Arc::new(Queues::new(names)))
            }
            _ => Self::Keys(keys.collect()),
        }
    }

    pub(super) fn kind(&self) -> ClientKind {
        match self {
            Self::Keys(_) => ClientKind::Keys,
            Self::Transactions(_) => ClientKind::Transactions,
            Self::Logs(_) => ClientKind::Logs,
            Self::Queues(_) => ClientKind::Queues,
        }
    }

    /// The generator of the client with this number, or of one that only writes.
    pub(super) fn generator(&self, session: &KvSession, number: Option<u32>) -> Box<dyn Generator> {
        let session = session.clone();
        let Some(number) = number else {
            let (work, turn) = (self.clone(), 0);
            return Box::new(Writes {
                session,
                work,
                turn,
            });
        };
        let random = Rng::with_seed(number.into());
        match self.clone() {
            Self::Keys(keys) => Box::new(KeyGenerator::new(session, keys, number, random)),
            Self::Transactions(lists) => {
                Box::new(TransactionGenerator::new(session, lists, random))
            }
            Self::Logs(logs) => Box::new(LogGenerator::new(session, logs, number, random)),
            Self::Queues(queues) => Box::new(QueueGenerator::new(session, queues, random)),
        }
    }
}

/// Only writes, to new keys. So its node gets writes while other clients hang in reads, and no later write hides a loss.
struct Writes {
    session: KvSession,
    work: Work,
    turn: usize,
}

impl Generator for Writes {
    fn next(&mut self) -> (String, Action) {
        let (session, value) = (&self.session, self.session.clients.next_value());
        self.turn += 1;
        match &self.work {
            Work::Keys(_) => {
                let value = format!("w-{value}").into();
                (session.next_key(), Action::Write { value })
            }
            Work::Transactions(_) => {
                let ops = vec![ListAction::append(&session.next_key(), &value)];
                (String::new(), Action::Transaction { ops })
            }
            Work::Logs(logs) => (logs.name(self.turn).to_owned(), send(&value)),
            Work::Queues(queues) => (
                queues.name(self.turn).to_owned(),
                Action::Enqueue {
                    value: value.into(),
                },
            ),
        }
    }

    fn answered(&mut self, done: Option<Action>) -> Duration {
        if let Work::Queues(queues) = &self.work {
            queues.count(self.turn, done.as_ref());
        }
        WRITE_EVERY
    }

    fn failed(&mut self, _: &Action) -> Duration {
        WRITE_EVERY
    }
}

/// The send of `value`.
pub(super) fn send(value: &str) -> Action {
    let (value, offset) = (value.into(), None);
    Action::Send { value, offset }
}
