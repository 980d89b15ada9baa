//! Transactions on lists, and the messages of logs and queues.

use serde_json::Value;
use trellis_consistency::{ListAction, Offset};
use trellis_requests::{as_text, json};

use super::{Call, KeyError, SHOWN_CHARS_MAX};
use crate::node::client::NodeClient;

impl NodeClient {
    /// Runs one transaction. Returns a list for each of `ops`, which is empty for an append.
    ///
    /// # Errors
    /// It has not committed, or that is unknown.
    #[doc(hidden)]
    pub async fn transact(&self, ops: &[ListAction]) -> Result<Vec<Vec<String>>, KeyError> {
        let result = self.perform(Call::Transaction(ops)).await?;
        let list = |(op, result): (&ListAction, &Value)| match op.appended() {
            Some(_) => Some(Vec::new()),
            None => items(result)?.iter().map(scalar).collect(),
        };
        let results = result.as_array().filter(|it| it.len() == ops.len());
        let lists = results.and_then(|results| ops.iter().zip(results).map(list).collect());
        let expected = r#"one result for each of `ops`, as in [null, ["1", "2"]]"#;
        lists.ok_or_else(|| self.unexpected("a transaction", &result, expected))
    }

    /// Sends `value` to `log`, and returns its offset.
    ///
    /// # Errors
    /// The message was not acknowledged.
    #[doc(hidden)]
    pub async fn send_message(&self, log: &str, value: &str) -> Result<Offset, KeyError> {
        let offset = self.send_to_log(log, value).await?;
        offset.ok_or_else(|| KeyError::Other("a send gave no offset".to_owned()))
    }

    /// Sends `value` to `log`, and returns its offset. A negative number acknowledges it without one, as in Kafka.
    ///
    /// # Errors
    /// The message was not acknowledged.
    pub async fn send_to_log(&self, log: &str, value: &str) -> Result<Option<Offset>, KeyError> {
        let result = self.perform(Call::Send { log, value }).await?;
        if scalar(&result).is_some_and(|it| it.parse().is_ok_and(i128::is_negative)) {
            return Ok(None);
        }
        let expected = r#"an offset, such as 17 or "17-3""#;
        offset(&result)
            .map(Some)
            .ok_or_else(|| self.unexpected("a send", &result, expected))
    }

    /// The next messages of `log`.
    ///
    /// # Errors
    /// The answer is no list of messages.
    #[doc(hidden)]
    pub async fn poll_messages(
        &self,
        log: &str,
        after: Option<&Offset>,
    ) -> Result<Vec<(Offset, String)>, KeyError> {
        let result = self.perform(Call::Poll { log, after }).await?;
        let message = |pair: &Value| match &pair.as_array()?[..] {
            [position, value] => offset(position).zip(scalar(value)),
            _ => None,
        };
        let messages = items(&result).and_then(|all| all.iter().map(message).collect());
        let expected = r#"pairs of offset and value, as in [[17, "a"], [18, "b"]]"#;
        messages.ok_or_else(|| self.unexpected("a poll", &result, expected))
    }

    /// Adds `value` to `queue`.
    ///
    /// # Errors
    /// The message was not acknowledged.
    pub async fn enqueue(&self, queue: &str, value: &str) -> Result<(), KeyError> {
        self.perform(Call::Enqueue { queue, value }).await.map(drop)
    }

    /// Takes a message from `queue`, unless that is empty.
    ///
    /// # Errors
    /// The answer shows neither a message nor an empty queue.
    pub async fn dequeue(&self, queue: &str) -> Result<Option<String>, KeyError> {
        let value = self.perform(Call::Dequeue { queue }).await?;
        Ok(value
            .as_str()
            .filter(|it| !it.is_empty())
            .map(str::to_owned))
    }

    /// A driver must keep to its protocol. A node may answer anything during a fault.
    fn unexpected(&self, operation: &str, result: &Value, expected: &str) -> KeyError {
        let result = json::shown_up_to(result, SHOWN_CHARS_MAX);
        let text = format!("{operation} gave {result}; expected {expected}");
        match self.driver() {
            Some(_) => KeyError::Driver(format!("the driver is wrong: {text}")),
            None => KeyError::Other(text),
        }
    }
}

/// The items of a list. Many systems answer with nothing in place of an empty one.
fn items(value: &Value) -> Option<&[Value]> {
    match value {
        Value::Array(items) => Some(items),
        _ => (value.is_null() || value == "" || json::is_missing(value)).then_some(&[]),
    }
}

fn scalar(value: &Value) -> Option<String> {
    let is_scalar = value.is_string() || value.is_number() || json::number_text(value).is_some();
    as_text(is_scalar.then(|| value.clone())?)
}

fn offset(value: &Value) -> Option<Offset> {
    let text = || scalar(value)?.parse().ok();
    value.as_u64().map(Offset::from).or_else(text)
}
