//! The key `error` of an application file: a filter that says whether a response is an error.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use readable::shortened;
use trellis_clock::timeout;

use super::{
    error::RequestError,
    guess::signs::{Fields, is_empty, is_only_error},
};
use crate::data::{
    filter::{Filter, Predicate, keys_in},
    json::Value,
    text::TextForm,
};

/// The problem of a filter may quote the whole response.
const SHOWN_CHARS_MAX: usize = 300;

/// The key `error` of an application file, which tells errors among the successful responses.
#[derive(Debug)]
pub struct ErrorFilter {
    written: Filter,
    /// The same filter, if it needs no worker process.
    predicate: Option<Predicate>,
    /// Gives a list with each `result`, and with the `problem` at which it has stopped, if any.
    lenient: Filter,
}

impl ErrorFilter {
    /// # Errors
    /// It is not a jq filter.
    pub fn new(code: &str) -> Result<Self, String> {
        Ok(Self {
            written: Filter::new(code)?,
            predicate: Predicate::parse(code),
            // The line break ends a comment.
            lenient: Filter::new(&format!(
                "[try (({code}\n) | {{result: .}}) catch {{problem: tostring}}]"
            ))?
            .as_plain_jq(),
        })
    }

    /// Whether it looks at a field with this name.
    pub fn reads(&self, name: &str) -> bool {
        self.written.reads(name)
    }

    /// Whether `body` is an error. `has_seen_keys` is set once a response has all the keys that the filter reads.
    ///
    /// # Errors
    /// The filter is evidently wrong, and would hide all errors.
    pub async fn matches(
        &self,
        body: &str,
        form: TextForm,
        within: Duration,
        has_seen_keys: &AtomicBool,
    ) -> Result<bool, RequestError> {
        if !has_seen_keys.load(Ordering::Relaxed) && self.finds_keys_in(body) {
            has_seen_keys.store(true, Ordering::Relaxed);
        }
        let is_error = match self.predicate.as_ref().and_then(|it| it.apply(body, form)) {
            Some(result) => is_set(&result),
            None => Box::pin(self.is_set_for(body, form, within)).await?,
        };
        if is_error {
            return Ok(true);
        }
        if !has_seen_keys.load(Ordering::Relaxed)
            && is_only_error(body)
            && let Some(key) = self.lenient.misspelt_in(body)
        {
            return Err(failed(format!(
                "the response has no `.{key}`, but a similar key; check its spelling, or give it a default with `//`"
            )));
        }
        Ok(false)
    }

    fn finds_keys_in(&self, body: &str) -> bool {
        // The plain search comes first, because most responses to load need not be parsed.
        let has = |name: &str| body.contains(name) && keys_in(body).contains(name);
        self.lenient.keys.iter().all(|key| has(&key.name))
    }

    async fn is_set_for(
        &self,
        body: &str,
        form: TextForm,
        within: Duration,
    ) -> Result<bool, RequestError> {
        let turn = timeout(within, self.lenient.turns.acquire()).await;
        let _turn = turn.map_err(|_| RequestError::FilterBusy(within))?;
        let list = self
            .lenient
            .apply(body, form, within)
            .await
            .map_err(failed)?;
        let mut entries = list.as_array().into_iter().flatten();
        if entries.clone().any(|it| is_set(&it["result"])) {
            return Ok(true);
        }
        // It need not fit the responses that it is not about, such as the text of metrics.
        let is_meant = || {
            Fields::of(body)
                .iter()
                .any(|(name, it)| self.reads(name) && is_set(it))
        };
        match entries.find_map(|it| it["problem"].as_str()) {
            Some(problem) if is_meant() => {
                Err(failed(readable::line(&shortened(problem, SHOWN_CHARS_MAX))))
            }
            _ => Ok(false),
        }
    }
}

fn failed(problem: String) -> RequestError {
    RequestError::Filter {
        request: "error".to_owned(),
        problem,
    }
}

/// Many systems send `"error": ""` or `"code": 0` with a success.
pub fn is_set(result: &Value) -> bool {
    !(*result == false || result.as_i64() == Some(0) || result.is_missing() || is_empty(result))
}
