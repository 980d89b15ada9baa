//! Writes and reads of keys, by the `[client]` table of an application file.

use std::{sync::Arc, time::Duration};

use node_http::Connections;
use serde_json::{Value, json};
use thiserror::Error;
use tokio::time::timeout;

use crate::{
    Answer, AppFile, NodeClient, Request, Variables, answer::Received, driver::Drivers,
    escape::OPERANDS, json,
};

/// Longer than stores usually try to commit a write, so that their own error arrives.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The limit for callers that have one of their own.
const PATIENT_WITHIN: Duration = Duration::from_hours(24);
const NOT_FOUND: i32 = 404;

/// The `[client]` table.
#[derive(Debug, Clone)]
pub(crate) enum KeyAccess {
    Requests(Box<KeyRequests>),
    Driver {
        command: Box<Request>,
        has_cas: bool,
    },
}

/// A `[client]` table with a request for each operation.
#[derive(Debug, Clone)]
pub(crate) struct KeyRequests {
    pub(crate) write: Request,
    pub(crate) read: Request,
    pub(crate) local_read: Option<Request>,
    pub(crate) cas: Option<Request>,
    pub(crate) refused: Vec<String>,
    pub(crate) no_quorum: Vec<String>,
}

/// What one user of `[client]` keeps between its operations. Clones share it.
#[derive(Clone, Default)]
pub struct KeyConnection {
    drivers: Drivers,
    pub(crate) http: Arc<Connections>,
    is_patient: bool,
}

impl KeyConnection {
    /// A connection for a caller with a time limit of its own. Only a limit in the file still applies.
    pub fn patient() -> Self {
        Self {
            is_patient: true,
            ..Self::default()
        }
    }

    fn answer_within(&self) -> Duration {
        if self.is_patient {
            PATIENT_WITHIN
        } else {
            ANSWER_WITHIN
        }
    }
}

/// A failed write or read.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum KeyError {
    /// The answer contains a text of `client.refused`.
    #[error("{0}")]
    Refused(String),
    /// The answer contains a text of `client.no_quorum`.
    #[error("{0}")]
    NoQuorum(String),
    /// There was no answer.
    #[error("{0}")]
    NoAnswer(String),
    /// The driver has ended, or its answer is invalid.
    #[error("{0}")]
    Driver(String),
    /// Any other failure.
    #[error("{0}")]
    Other(String),
}

impl AppFile {
    /// Whether each of its `[client]` tables has a compare-and-swap.
    pub fn has_cas(&self) -> bool {
        let mut clients = self.with_kinds().filter_map(|(_, it)| it.client.as_ref());
        self.has_client()
            && clients.all(|client| match client {
                KeyAccess::Requests(keys) => keys.cas.is_some(),
                KeyAccess::Driver { has_cas, .. } => *has_cas,
            })
    }
}

impl NodeClient {
    /// The same client, with `connection` for the operations on keys. Without one, each of them starts a driver.
    #[must_use]
    pub fn through(mut self, connection: &KeyConnection) -> Self {
        self.connection = Some(connection.clone());
        self
    }

    /// Writes a key by `client.write`.
    ///
    /// # Errors
    /// The write was not acknowledged.
    pub async fn write_key(&self, key: &str, value: &str) -> Result<(), KeyError> {
        let keys = match self.key_access()? {
            KeyAccess::Requests(keys) => keys,
            KeyAccess::Driver { command, .. } => {
                let write = json!({ "op": "write", "key": key, "value": value });
                let is_done = |result| (result != false).then_some(());
                return self.drive(command, write, "true or null", is_done).await;
            }
        };
        let operands = operands(&[key, value]);
        let received = self.send_key(&keys.write, &operands).await?;
        let answer = &received.answer;
        let is_done = match filtered(&keys.write, &received).await {
            Some(Ok(Value::Null | Value::Bool(false)) | Err(_)) => false,
            Some(Ok(result)) => !json::is_missing(&result),
            // Some clients print a refusal and exit with 0.
            None => !has_any(answer, &keys.refused) && !has_any(answer, &keys.no_quorum),
        };
        if answer.is_success && is_done {
            Ok(())
        } else {
            Err(self.failure(keys, &keys.write, &operands, answer))
        }
    }

    /// Reads a key by `client.read`, or with `is_local` by `client.local_read` if the file has it.
    ///
    /// # Errors
    /// The answer shows neither a value nor its absence.
    pub async fn read_key(&self, key: &str, is_local: bool) -> Result<Option<String>, KeyError> {
        let keys = match self.key_access()? {
            KeyAccess::Requests(keys) => keys,
            KeyAccess::Driver { command, .. } => {
                let read = json!({ "op": "read", "key": key, "local": is_local });
                let value = |result| serde_json::from_value(result).ok();
                return self.drive(command, read, "a string or null", value).await;
            }
        };
        let local = keys.local_read.as_ref().filter(|_| is_local);
        let (request, operands) = (local.unwrap_or(&keys.read), operands(&[key]));
        let received = self.send_key(request, &operands).await?;
        let answer = &received.answer;
        if answer.status == NOT_FOUND {
            return Ok(None);
        }
        if !answer.is_success {
            return Err(self.failure(keys, request, &operands, answer));
        }
        match filtered(request, &received).await {
            None => Ok(plain_value(received.body())),
            Some(Ok(value)) => Ok(as_text(value)),
            Some(Err(problem)) => Err(KeyError::Other(format!(
                "the filter of {:?} failed: {problem}",
                request.text()
            ))),
        }
    }

    /// Sets a key to `value` if it has the value `old`, by `client.cas`. Returns whether it had.
    ///
    /// # Errors
    /// The answer is not a boolean, 1 or 0.
    pub async fn swap_key(&self, key: &str, old: &str, value: &str) -> Result<bool, KeyError> {
        let keys = match self.key_access()? {
            KeyAccess::Requests(keys) => keys,
            KeyAccess::Driver { command, .. } => {
                let cas = json!({ "op": "cas", "key": key, "old": old, "value": value });
                let is_done = |result: Value| result.as_bool();
                return self.drive(command, cas, "true or false", is_done).await;
            }
        };
        let missing = || KeyError::Other("the [client] table has no `cas`".to_owned());
        let request = keys.cas.as_ref().ok_or_else(missing)?;
        let operands = operands(&[key, value, old]);
        let received = self.send_key(request, &operands).await?;
        let result = match filtered(request, &received).await {
            Some(result) => result.ok().and_then(as_text),
            None => Some(received.body().trim().to_owned()),
        };
        match result.as_deref().filter(|_| received.answer.is_success) {
            Some("true" | "1") => Ok(true),
            Some("false" | "0") => Ok(false),
            _ => Err(self.failure(keys, request, &operands, &received.answer)),
        }
    }

    fn key_access(&self) -> Result<&KeyAccess, KeyError> {
        let missing = || KeyError::Other("the application file has no [client] table".to_owned());
        self.file.client.as_ref().ok_or_else(missing)
    }

    /// The result of the driver for `operation`, which `read` must accept as the `expected` one.
    async fn drive<T>(
        &self,
        command: &Request,
        operation: Value,
        expected: &str,
        read: impl FnOnce(Value) -> Option<T>,
    ) -> Result<T, KeyError> {
        let connection = self.connection.clone().unwrap_or_default();
        let within = command.answer_within.unwrap_or(connection.answer_within());
        let words = self.words(command).map_err(KeyError::Driver)?;
        let called = connection
            .drivers
            .call(words, &self.file.folder, &operation);
        let late = |_| {
            KeyError::NoAnswer(format!(
                "no answer within {within:?}; a driver must flush each line"
            ))
        };
        let result = timeout(within, called).await.map_err(late)??;
        let shown = json::shown(&result);
        read(result).ok_or_else(|| {
            KeyError::Driver(format!(
                "the driver answered {operation} with the result {shown}; expected {expected}"
            ))
        })
    }

    async fn send_key(
        &self,
        request: &Request,
        operands: &Variables,
    ) -> Result<Received, KeyError> {
        let connection = self.connection.as_ref();
        let within = connection.map_or(ANSWER_WITHIN, KeyConnection::answer_within);
        let sent = self.send_unfiltered(request, operands, within).await;
        sent.map_err(|error| KeyError::NoAnswer(readable::in_one_line(&error)))
    }

    fn failure(
        &self,
        keys: &KeyRequests,
        request: &Request,
        operands: &Variables,
        answer: &Answer,
    ) -> KeyError {
        let text = format!("{} returned {answer}", self.rendered(request, operands));
        if has_any(answer, &keys.refused) {
            KeyError::Refused(text)
        } else if has_any(answer, &keys.no_quorum) {
            KeyError::NoQuorum(text)
        } else {
            KeyError::Other(text)
        }
    }
}

fn has_any(answer: &Answer, texts: &[String]) -> bool {
    texts.iter().any(|text| answer.text.contains(text))
}

/// The variables `key`, `value` and `old`, as far as there are `texts`.
fn operands(texts: &[&str]) -> Variables {
    // `collect` would sort them first.
    let mut operands = Variables::new();
    for (name, text) in OPERANDS.iter().zip(texts) {
        operands.insert((*name).to_owned(), (*text).into());
    }
    operands
}

/// A string without its quotes, other values as JSON, and nothing for `null`.
pub(crate) fn as_text(value: Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text),
        other if json::is_missing(&other) => None,
        other => Some(json::json_text(&other)),
    }
}

async fn filtered(request: &Request, received: &Received) -> Option<Result<Value, String>> {
    let filter = request.filter.as_ref()?;
    let form = received.form_for(request);
    Some(filter.apply(received.body(), form, ANSWER_WITHIN).await)
}

/// The value in a body or output. Clients print an empty line for a missing key.
fn plain_value(text: &str) -> Option<String> {
    let text = text.strip_suffix('\n').unwrap_or(text);
    serde_json::from_str(text).unwrap_or_else(|_| (!text.is_empty()).then(|| text.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_answer_is_a_json_string_or_the_text_itself() {
        for (text, expected) in [
            ("\"a b\"\n", Some("a b")),
            ("\"\"", Some("")),
            ("1.50\n", Some("1.50")),
            (" a: b", Some(" a: b")),
            ("null\n", None),
            ("\n", None),
        ] {
            assert_eq!(plain_value(text).as_deref(), expected, "{text:?}");
        }
    }
}
