//! The TOML schema of the table `[client]`.

use std::{collections::BTreeMap, time::Duration};

use schemars::JsonSchema;
use serde::Deserialize;
use trellis_consistency::{CLIENT_KINDS, ClientKind};
use trellis_settings::deserialize_duration;

use super::{RawBody, RawRequest, Spanned, Text};
use crate::file::{AppFile, keys::Sign};

/// For messages: the tables of `[client]`.
pub(in crate::file) const CLIENT_TABLES: &str = "`transaction`, `log` or `queue`";
/// For messages: the flags of a driver that stand for those tables.
pub(in crate::file) const DRIVER_FLAGS: &str = "`transactions`, `log` or `queue`";

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::file) struct RawClient {
    /// Writes `value` at `key`.
    pub(in crate::file) write: Option<Spanned<RawRequest>>,
    /// Reads `key`.
    pub(in crate::file) read: Option<Spanned<RawRequest>>,
    /// Writes `value` at `key` if that has the value `old`; its result tells whether it had.
    pub(in crate::file) cas: Option<Spanned<RawRequest>>,
    /// Deletes `key`.
    pub(in crate::file) delete: Option<Spanned<RawRequest>>,
    /// How a transaction on lists is run.
    pub(in crate::file) transaction: Option<Spanned<RawTransaction>>,
    /// Requests that send to logs, and poll them.
    pub(in crate::file) log: Option<Spanned<RawLog>>,
    /// Requests that enqueue and dequeue messages.
    pub(in crate::file) queue: Option<RawQueue>,
    /// Instead of requests, a program that reads operations as JSON lines.
    pub(in crate::file) driver: Option<Spanned<RawDriver>>,
    /// Reads `key` from the node's own copy.
    pub(in crate::file) local_read: Option<Spanned<RawRequest>>,
    /// Texts and statuses of answers that mean that nothing was done.
    #[serde(default)]
    pub(in crate::file) refused: Vec<Spanned<Sign>>,
    /// Texts and statuses of answers that mean that there is no quorum.
    #[serde(default)]
    pub(in crate::file) no_quorum: Vec<Spanned<Sign>>,
    /// Texts and statuses of answers to `cas` that mean that the key has another value.
    #[serde(default)]
    pub(in crate::file) mismatch: Vec<Spanned<Sign>>,
    /// Whether a redirect with 307 or 308 to a node of the cluster is followed, except for `local_read`.
    pub(in crate::file) follow_redirects: Option<Spanned<bool>>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a command such as \"run ./client\", or { command = \"run ./client\", cas = true, delete = true, transactions = true, log = true, queue = true, keys = true, start_within = \"30s\" }"
)]
pub(in crate::file) enum RawDriver {
    Short(String),
    Long {
        /// The command, such as "run ./client {{ node.client.address }}".
        command: String,
        /// Whether it has a compare-and-swap.
        #[serde(default)]
        cas: bool,
        /// Whether it deletes keys.
        #[serde(default)]
        delete: bool,
        /// Whether it runs transactions.
        #[serde(default)]
        transactions: bool,
        /// Whether it sends to logs, and polls them.
        #[serde(default)]
        log: bool,
        /// Whether it enqueues and dequeues messages.
        #[serde(default)]
        queue: bool,
        /// Whether it writes and reads keys. By default it does, unless it has `transactions`, `log` or `queue` and no `cas` or `delete`.
        keys: Option<bool>,
        /// The time from its start to its first answer. The default is "30s".
        #[serde(default, deserialize_with = "deserialize_duration")]
        #[schemars(with = "Option<String>")]
        start_within: Option<Duration>,
    },
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::file) struct RawTransaction {
    /// A command that reads statements, prints their results, and ends at an error.
    pub(in crate::file) console: Option<Text>,
    /// The statement that begins a transaction.
    pub(in crate::file) begin: Option<Text>,
    /// The statement that appends `value` to the list at `key`.
    pub(in crate::file) append: Option<Text>,
    /// The statement that prints the list at `key`, with commas or line breaks between its values.
    pub(in crate::file) read: Option<Text>,
    /// The statement that commits.
    pub(in crate::file) commit: Option<Text>,
    /// The statement that prints `mark`.
    pub(in crate::file) echo: Option<Text>,
    /// Instead of a console, one request that performs all of `ops`, and gives a result for each.
    pub(in crate::file) request: Option<Text>,
    /// The headers of that request.
    #[serde(default)]
    pub(in crate::file) headers: BTreeMap<String, String>,
    /// Its body.
    pub(in crate::file) body: Option<Text>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::file) struct RawLog {
    /// Sends `value` to `log`, and gives its offset.
    pub(in crate::file) send: Spanned<RawRequest>,
    /// Gives the messages of `log` that follow the offset `after`, as pairs of offset and value. `after` is none at first.
    pub(in crate::file) poll: Spanned<RawRequest>,
    /// A command that reads statements, and prints their results. With it, `send` and `poll` are statements.
    pub(in crate::file) console: Option<Text>,
    /// The statement that prints `mark`.
    pub(in crate::file) echo: Option<Text>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::file) struct RawQueue {
    /// Adds `value` to `queue`.
    pub(in crate::file) enqueue: Spanned<RawRequest>,
    /// Takes one message from `queue`, and gives its value; nothing or `null` if the queue is empty.
    pub(in crate::file) dequeue: Spanned<RawRequest>,
}

/// A request of `[client]`, or a statement of its log.
pub(in crate::file) struct RawOperation {
    pub(in crate::file) kind: ClientKind,
    /// Its key in the file.
    pub(in crate::file) name: &'static str,
    /// The variables that it must use.
    pub(in crate::file) operands: &'static [&'static str],
    pub(in crate::file) request: Spanned<RawRequest>,
}

impl AppFile {
    /// What it would need for clients of this kind; `None` if it has that.
    #[doc(hidden)]
    pub fn lacks_clients(&self, kind: ClientKind) -> Option<&'static str> {
        let needed = match kind {
            ClientKind::Keys if !self.has_client() => "a [client] table in its file",
            ClientKind::Keys => "`write` and `read` in each [client] table of its file",
            ClientKind::Transactions => {
                "a table `transaction` in each [client] table of its file, or a driver with `transactions = true`"
            }
            ClientKind::Logs => {
                "a table `log` in each [client] table of its file, or a driver with `log = true`"
            }
            ClientKind::Queues => {
                "a table `queue` in each [client] table of its file, or a driver with `queue = true`"
            }
        };
        (!self.serves(kind)).then_some(needed)
    }
}

impl RawDriver {
    /// The kinds of clients that it serves.
    pub(in crate::file) fn kinds(&self) -> Vec<ClientKind> {
        let Self::Long {
            cas,
            delete,
            transactions,
            log,
            queue,
            keys,
            ..
        } = *self
        else {
            return vec![ClientKind::Keys];
        };
        let flags = [
            (ClientKind::Transactions, transactions),
            (ClientKind::Logs, log),
            (ClientKind::Queues, queue),
        ];
        let set = flags
            .into_iter()
            .filter_map(|(kind, is_set)| is_set.then_some(kind));
        let mut kinds: Vec<_> = set.collect();
        if keys.unwrap_or(cas || delete || kinds.is_empty()) {
            kinds.insert(0, ClientKind::Keys);
        }
        kinds
    }
}

impl RawTransaction {
    pub(in crate::file) fn request(&self) -> Option<Spanned<RawRequest>> {
        let request = self.request.as_ref()?;
        let body = self.body.as_deref().cloned().map(RawBody::Template);
        let long = RawRequest::long(request.get_ref().clone(), self.headers.clone(), body);
        Some(Spanned::new(request.span(), long))
    }
}

impl RawClient {
    pub(in crate::file) fn signs(&self) -> impl Iterator<Item = &Spanned<Sign>> {
        self.refused
            .iter()
            .chain(&self.no_quorum)
            .chain(&self.mismatch)
    }

    /// The operations that it has.
    pub(in crate::file) fn operations(&self) -> Vec<RawOperation> {
        use ClientKind::{Keys, Logs, Queues, Transactions};
        let mut all = Vec::new();
        let mut add = |kind, name, operands: &'static [_], request: Option<&Spanned<_>>| {
            all.extend(request.cloned().map(|request| RawOperation {
                kind,
                name,
                operands,
                request,
            }));
        };
        add(Keys, "write", &["key", "value"], self.write.as_ref());
        add(Keys, "read", &["key"], self.read.as_ref());
        add(Keys, "local_read", &["key"], self.local_read.as_ref());
        add(Keys, "cas", &["key", "value", "old"], self.cas.as_ref());
        add(Keys, "delete", &["key"], self.delete.as_ref());
        if let Some(log) = self.log.as_ref().map(Spanned::get_ref) {
            add(Logs, "send", &["log", "value"], Some(&log.send));
            add(Logs, "poll", &["log", "after"], Some(&log.poll));
        }
        if let Some(queue) = &self.queue {
            add(Queues, "enqueue", &["queue", "value"], Some(&queue.enqueue));
            add(Queues, "dequeue", &["queue"], Some(&queue.dequeue));
        }
        if let Some(table) = &self.transaction {
            let request = table.request();
            add(Transactions, "transaction", &["ops"], request.as_ref());
        }
        all
    }

    /// The kinds of clients for which it has requests or a console.
    pub(in crate::file) fn kinds(&self) -> Vec<ClientKind> {
        let operations = self.operations();
        let is_served = |kind: &ClientKind| match kind {
            ClientKind::Transactions => self.transaction.is_some(),
            _ => operations.iter().any(|it| it.kind == *kind),
        };
        CLIENT_KINDS.into_iter().filter(is_served).collect()
    }

    pub(in crate::file) fn requests(&self) -> Vec<Spanned<RawRequest>> {
        self.operations().into_iter().map(|it| it.request).collect()
    }
}
