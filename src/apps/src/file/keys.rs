//! The `[client]` table.

use std::{collections::BTreeMap, time::Duration};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use trellis_consistency::{ClientKind, ListAction};
use trellis_requests::Request;

use crate::file::AppFile;

/// The default time from the start of a driver or a console to its first answer.
pub(crate) const START_WITHIN: Duration = Duration::from_secs(30);

/// The `[client]` table.
#[derive(Debug, Clone)]
pub(crate) enum KeyAccess {
    Requests(Box<KeyRequests>),
    Driver(Box<DriverCommand>),
}

/// A `[client]` table with a request for each operation.
#[derive(Debug, Clone)]
pub(crate) struct KeyRequests {
    /// Never empty.
    pub(crate) kinds: Vec<ClientKind>,
    /// By their keys in the file, such as `write` or `enqueue`. It has both `write` and `read`, or neither.
    pub(crate) requests: BTreeMap<&'static str, Request>,
    pub(crate) transaction_console: Option<Console>,
    pub(crate) log_console: Option<Console>,
    pub(crate) signs: Signs,
    /// Whether redirects to other nodes are followed.
    pub(crate) follows_redirects: bool,
}

/// A command that reads statements.
#[derive(Debug, Clone)]
pub(crate) struct Console {
    pub(crate) command: Request,
    /// The template of each statement, by its key in the file.
    pub(crate) statements: BTreeMap<&'static str, String>,
}

/// The lists by which answers are recognised.
#[derive(Debug, Clone, Default)]
pub(crate) struct Signs {
    pub(crate) refused: Vec<Sign>,
    pub(crate) no_quorum: Vec<Sign>,
    pub(crate) mismatch: Vec<Sign>,
}

/// A part of the text of an answer, or its status.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a text in quotes, or a status such as 503"
)]
pub(crate) enum Sign {
    Text(String),
    /// An HTTP status, an exit code, or the code of an error of JSON-RPC.
    Status(i32),
}

/// The key `client.driver`.
#[derive(Debug, Clone)]
pub(crate) struct DriverCommand {
    pub(crate) command: Request,
    /// Never empty.
    pub(crate) kinds: Vec<ClientKind>,
    pub(crate) has_cas: bool,
    pub(crate) has_delete: bool,
    /// The time from its start to its first answer.
    pub(crate) start_within: Duration,
}

impl Signs {
    /// Whether `text` contains a text of any list.
    pub(crate) fn occur_in(&self, text: &str) -> bool {
        self.all().any(|sign| sign.is_in(text))
    }

    /// Whether a list has exactly `text`.
    pub(crate) fn has(&self, text: &str) -> bool {
        self.all()
            .any(|sign| matches!(sign, Sign::Text(it) if it == text))
    }

    fn all(&self) -> impl Iterator<Item = &Sign> {
        self.refused
            .iter()
            .chain(&self.no_quorum)
            .chain(&self.mismatch)
    }
}

impl Sign {
    pub(crate) fn is_in(&self, text: &str) -> bool {
        matches!(self, Self::Text(part) if text.contains(part))
    }
}

impl KeyAccess {
    pub(crate) fn serves(&self, kind: ClientKind) -> bool {
        match self {
            Self::Requests(keys) => keys.kinds.contains(&kind),
            Self::Driver(driver) => driver.kinds.contains(&kind),
        }
    }
}

impl AppFile {
    /// Whether it has `[client]` tables, and each serves clients of this kind.
    #[doc(hidden)]
    pub fn serves(&self, kind: ClientKind) -> bool {
        self.each_client(|client| client.serves(kind))
    }

    /// Whether each of its `[client]` tables has a compare-and-swap.
    pub fn has_cas(&self) -> bool {
        self.each_client(|client| match client {
            KeyAccess::Requests(keys) => keys.requests.contains_key("cas"),
            KeyAccess::Driver(driver) => driver.has_cas,
        })
    }

    /// Whether each of its `[client]` tables deletes keys.
    #[doc(hidden)]
    pub fn has_delete(&self) -> bool {
        self.each_client(|client| match client {
            KeyAccess::Requests(keys) => keys.requests.contains_key("delete"),
            KeyAccess::Driver(driver) => driver.has_delete,
        })
    }

    fn each_client(&self, has: impl Fn(&KeyAccess) -> bool) -> bool {
        let mut clients = self.all_kinds().filter_map(|it| it.client.as_ref());
        self.has_client() && clients.all(has)
    }
}

/// The parts of a transaction, as drivers and templates get them.
pub(crate) fn ops_json(ops: &[ListAction]) -> Value {
    let part = |op: &ListAction| match op.appended() {
        Some(value) => json!({ "op": "append", "key": op.key().as_str(), "value": value }),
        None => json!({ "op": "read", "key": op.key().as_str() }),
    };
    ops.iter().map(part).collect()
}
