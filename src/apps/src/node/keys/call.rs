//! An operation of a client, and its forms for a request and for a driver.

use minijinja::value::Serde;
use serde_json::{Value, json};
use trellis_consistency::{ClientKind, ListAction, Offset};
use trellis_requests::{OPERANDS, Request, Variables};

use super::{KeyError, PROBE, PROBE_KEY, PROBE_LOG, classify::Operation};
use crate::file::keys::{DriverCommand, KeyRequests, ops_json};

/// An operation with its operands.
#[derive(Clone, Copy)]
pub(crate) enum Call<'a> {
    Write {
        key: &'a str,
        value: &'a str,
    },
    Read {
        key: &'a str,
        is_local: bool,
    },
    Swap {
        key: &'a str,
        old: &'a str,
        value: &'a str,
    },
    Delete {
        key: &'a str,
    },
    Transaction(&'a [ListAction]),
    Send {
        log: &'a str,
        value: &'a str,
    },
    Poll {
        log: &'a str,
        after: Option<&'a Offset>,
    },
    Enqueue {
        queue: &'a str,
        value: &'a str,
    },
    Dequeue {
        queue: &'a str,
    },
}

impl Call<'_> {
    pub(super) fn operation(self) -> Operation {
        match self {
            Self::Write { .. } | Self::Delete { .. } | Self::Enqueue { .. } => Operation::Write,
            Self::Read { .. } | Self::Dequeue { .. } => Operation::Read,
            Self::Swap { .. } => Operation::Swap,
            Self::Transaction(_) | Self::Send { .. } | Self::Poll { .. } => Operation::Other,
        }
    }

    /// Whether it looks for something that may not be there.
    pub(super) fn is_lookup(self) -> bool {
        matches!(
            self,
            Self::Read { .. } | Self::Poll { .. } | Self::Dequeue { .. }
        )
    }

    /// The same read of another key, or the poll of another log from its beginning.
    pub(super) fn with_key(self, key: &str) -> Call<'_> {
        match self {
            Self::Read { is_local, .. } => Call::Read { key, is_local },
            Self::Poll { .. } => Call::Poll {
                log: key,
                after: None,
            },
            _ => unreachable!("only reads and polls can be repeated without an effect"),
        }
    }

    pub(super) fn kind(self) -> ClientKind {
        match self {
            Self::Write { .. } | Self::Read { .. } | Self::Swap { .. } | Self::Delete { .. } => {
                ClientKind::Keys
            }
            Self::Transaction(_) => ClientKind::Transactions,
            Self::Send { .. } | Self::Poll { .. } => ClientKind::Logs,
            Self::Enqueue { .. } | Self::Dequeue { .. } => ClientKind::Queues,
        }
    }

    pub(super) fn request(self, keys: &KeyRequests) -> Result<&Request, KeyError> {
        let (request, name) = match self {
            Self::Write { .. } => (&keys.write, "write"),
            Self::Read { is_local: true, .. } if keys.local_read.is_some() => {
                (&keys.local_read, "local_read")
            }
            Self::Read { .. } => (&keys.read, "read"),
            Self::Swap { .. } => (&keys.cas, "cas"),
            Self::Delete { .. } => (&keys.delete, "delete"),
            Self::Transaction(_) => (&keys.transaction, "transaction"),
            Self::Send { .. } => (&keys.send, "log"),
            Self::Poll { .. } => (&keys.poll, "log"),
            Self::Enqueue { .. } => (&keys.enqueue, "queue"),
            Self::Dequeue { .. } => (&keys.dequeue, "queue"),
        };
        let missing = || KeyError::Other(format!("the [client] table has no `{name}`"));
        request.as_ref().ok_or_else(missing)
    }

    /// Its key, log or queue; empty for a transaction.
    pub(super) fn key(&self) -> &str {
        match self {
            Self::Write { key, .. }
            | Self::Read { key, .. }
            | Self::Swap { key, .. }
            | Self::Delete { key } => key,
            Self::Send { log, .. } | Self::Poll { log, .. } => log,
            Self::Enqueue { queue, .. } | Self::Dequeue { queue } => queue,
            Self::Transaction(_) => "",
        }
    }

    /// The variables of its request.
    pub(super) fn operands(self) -> Variables {
        let texts: &[&str] = match self {
            Self::Write { key, value } => &[key, value],
            Self::Read { key, .. } | Self::Delete { key } => &[key],
            Self::Swap { key, old, value } => &[key, value, old],
            _ => {
                let line = self.to_json();
                let fields = line.as_object().into_iter().flatten();
                let fields = fields.filter(|(name, _)| *name != "op");
                let variable = |value| minijinja::Value::from(Serde(value));
                return fields
                    .map(|(name, it)| (name.clone(), variable(it)))
                    .collect();
            }
        };
        // `collect` would sort them first.
        let mut operands = Variables::new();
        for (name, text) in OPERANDS.iter().zip(texts) {
            operands.insert((*name).to_owned(), (*text).into());
        }
        operands
    }

    /// Its line for a driver.
    pub(super) fn to_json(self) -> Value {
        match self {
            Self::Write { key, value } => json!({ "op": "write", "key": key, "value": value }),
            Self::Read { key, is_local } => json!({ "op": "read", "key": key, "local": is_local }),
            Self::Swap { key, old, value } => {
                json!({ "op": "cas", "key": key, "old": old, "value": value })
            }
            Self::Delete { key } => json!({ "op": "delete", "key": key }),
            Self::Transaction(ops) => json!({ "op": "transaction", "ops": ops_json(ops) }),
            Self::Send { log, value } => json!({ "op": "send", "log": log, "value": value }),
            Self::Poll { log, after } => json!({ "op": "poll", "log": log, "after": after }),
            Self::Enqueue { queue, value } => {
                json!({ "op": "enqueue", "queue": queue, "value": value })
            }
            Self::Dequeue { queue } => json!({ "op": "dequeue", "queue": queue }),
        }
    }
}

/// The first operation of a new driver, which changes nothing.
pub(in crate::node) fn probe(driver: &DriverCommand) -> Value {
    let log = PROBE_LOG;
    match driver.kinds[0] {
        ClientKind::Keys => PROBE.to_json(),
        ClientKind::Transactions => Call::Transaction(&[ListAction::read(PROBE_KEY)]).to_json(),
        ClientKind::Logs => Call::Poll { log, after: None }.to_json(),
        ClientKind::Queues => Call::Dequeue { queue: PROBE_KEY }.to_json(),
    }
}
