//! The TOML schema of the table `[client]`.

use std::{collections::BTreeMap, time::Duration};

use schemars::JsonSchema;
use serde::Deserialize;
use trellis_settings::deserialize_duration;

use super::{RawRequest, Spanned, Text};
use crate::file::keys::Sign;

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

impl RawTransaction {
    pub(in crate::file) fn request(&self) -> Option<Spanned<RawRequest>> {
        let request = self.request.as_ref()?;
        let long = RawRequest::Long {
            request: request.get_ref().clone(),
            headers: self.headers.clone(),
            body: self
                .body
                .as_ref()
                .map(|it| super::RawBody::Template(it.get_ref().clone())),
            answer_within: None,
            text: false,
        };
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

    pub(in crate::file) fn requests_of_keys(&self) -> impl Iterator<Item = &Spanned<RawRequest>> {
        let all = [
            &self.write,
            &self.read,
            &self.local_read,
            &self.cas,
            &self.delete,
        ];
        all.into_iter().flatten()
    }

    pub(in crate::file) fn requests(&self) -> Vec<Spanned<RawRequest>> {
        let logs = self.log.iter().map(Spanned::get_ref);
        let logs = logs.flat_map(|it| [&it.send, &it.poll]);
        let queues = self.queue.iter().flat_map(|it| [&it.enqueue, &it.dequeue]);
        let all = self.requests_of_keys().chain(logs).chain(queues).cloned();
        let transaction = self.transaction.as_ref();
        all.chain(transaction.and_then(|it| it.get_ref().request()))
            .collect()
    }
}
