//! The `[client]` table.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::{file::AppFile, request::Request};

/// The `[client]` table.
#[derive(Debug, Clone)]
pub(crate) enum KeyAccess {
    Requests(Box<KeyRequests>),
    Driver(Box<DriverCommand>),
}

/// A `[client]` table with a request for each operation.
#[derive(Debug, Clone)]
pub(crate) struct KeyRequests {
    pub(crate) write: Request,
    pub(crate) read: Request,
    pub(crate) local_read: Option<Request>,
    pub(crate) cas: Option<Request>,
    pub(crate) signs: Signs,
    /// Whether redirects to other nodes are followed.
    pub(crate) follows_redirects: bool,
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
    pub(crate) has_cas: bool,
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

impl AppFile {
    /// Whether each of its `[client]` tables has a compare-and-swap.
    pub fn has_cas(&self) -> bool {
        let mut clients = self.with_kinds().filter_map(|(_, it)| it.client.as_ref());
        self.has_client()
            && clients.all(|client| match client {
                KeyAccess::Requests(keys) => keys.cas.is_some(),
                KeyAccess::Driver(driver) => driver.has_cas,
            })
    }
}
