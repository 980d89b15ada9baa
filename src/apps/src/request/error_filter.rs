//! The key `error` of an application file: a filter that says whether a response is an error.

use std::time::Duration;

use serde_json::Value;
use trellis_clock::timeout;

use super::{error::RequestError, error_body::is_empty};
use crate::data::{filter::Filter, json, text::TextForm};

#[derive(Debug)]
pub(crate) struct ErrorFilter {
    written: Filter,
    /// Gives the list of its results. That is empty for a response of another type, such as the text of metrics.
    lenient: Filter,
}

impl ErrorFilter {
    /// # Errors
    /// It is not a jq filter.
    pub(crate) fn new(code: &str) -> Result<Self, String> {
        Ok(Self {
            written: Filter::new(code)?,
            // The line break ends a comment.
            lenient: Filter::new(&format!("[try ({code}\n)]"))?.as_plain_jq(),
        })
    }

    /// Whether it looks at a field with this name.
    pub(crate) fn reads(&self, name: &str) -> bool {
        self.written.reads(name)
    }

    /// Whether `body` is an error.
    pub(crate) async fn matches(
        &self,
        body: &str,
        form: TextForm,
        within: Duration,
    ) -> Result<bool, RequestError> {
        // A plain path needs no worker process, which matters under load.
        let selection = self.written.selection.as_ref();
        if let Some(result) = selection.and_then(|it| it.apply(body)) {
            return Ok(is_set(&result));
        }
        let turn = timeout(within, self.lenient.turns.acquire()).await;
        let _turn = turn.map_err(|_| RequestError::FilterBusy(within))?;
        match self.lenient.apply(body, form, within).await {
            Ok(results) => Ok(results.as_array().into_iter().flatten().any(is_set)),
            Err(problem) => Err(RequestError::Filter {
                request: "error".to_owned(),
                problem,
            }),
        }
    }
}

/// Many systems send `"error": ""` or `"code": 0` with a success.
fn is_set(result: &Value) -> bool {
    !(*result == false || *result == 0 || json::is_missing(result) || is_empty(result))
}
