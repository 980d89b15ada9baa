//! Writes and reads of keys, by the `[client]` table of an application file.

use std::time::Duration;

use serde_json::Value;
use thiserror::Error;

use crate::{Answer, NodeClient, Request, Variables, answer::Received, json};

/// Longer than stores usually try to commit a write, so that their own error arrives.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
const NOT_FOUND: i32 = 404;

/// The `[client]` table.
#[derive(Debug, Clone)]
pub(crate) struct KeyRequests {
    pub(crate) write: Request,
    pub(crate) read: Request,
    pub(crate) local_read: Option<Request>,
    pub(crate) refused: Vec<String>,
    pub(crate) no_quorum: Vec<String>,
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
    /// Any other failure.
    #[error("{0}")]
    Other(String),
}

impl NodeClient {
    /// Writes a key by `client.write`.
    ///
    /// # Errors
    /// The write was not acknowledged.
    pub async fn write_key(&self, key: &str, value: &str) -> Result<(), KeyError> {
        let keys = self.key_requests()?;
        let received = self.send_key(&keys.write, key, value).await?;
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
            Err(self.failure(&keys.write, key, value, answer))
        }
    }

    /// Reads a key by `client.read`, or with `is_local` by `client.local_read` if the file has it.
    ///
    /// # Errors
    /// The answer shows neither a value nor its absence.
    pub async fn read_key(&self, key: &str, is_local: bool) -> Result<Option<String>, KeyError> {
        let keys = self.key_requests()?;
        let local = keys.local_read.as_ref().filter(|_| is_local);
        let request = local.unwrap_or(&keys.read);
        let received = self.send_key(request, key, "").await?;
        let answer = &received.answer;
        if answer.status == NOT_FOUND {
            return Ok(None);
        }
        if !answer.is_success {
            return Err(self.failure(request, key, "", answer));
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

    fn key_requests(&self) -> Result<&KeyRequests, KeyError> {
        let missing = || KeyError::Other("the application file has no [client] table".to_owned());
        self.file.client.as_ref().ok_or_else(missing)
    }

    async fn send_key(
        &self,
        request: &Request,
        key: &str,
        value: &str,
    ) -> Result<Received, KeyError> {
        let variables = operands(key, value);
        let sent = self
            .send_unfiltered(request, &variables, ANSWER_WITHIN)
            .await;
        sent.map_err(|error| KeyError::NoAnswer(readable::in_one_line(&error)))
    }

    fn failure(&self, request: &Request, key: &str, value: &str, answer: &Answer) -> KeyError {
        let keys = match self.key_requests() {
            Ok(keys) => keys,
            Err(error) => return error,
        };
        let text = format!(
            "{} returned {answer}",
            self.rendered(request, &operands(key, value))
        );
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

fn operands(key: &str, value: &str) -> Variables {
    Variables::from([
        ("key".to_owned(), key.into()),
        ("value".to_owned(), value.into()),
    ])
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
    Some(
        filter
            .apply(received.body(), received.text_form, ANSWER_WITHIN)
            .await,
    )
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
