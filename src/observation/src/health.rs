//! The last result of each source.
//!
//! `poll_sources` finds the table of its loop in a task-local, so observers need not pass it on.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

use crate::SourcePollError;

tokio::task_local! {
    pub(crate) static TABLE: Arc<HealthTable>;
}

/// The last results of one source.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SourceHealth {
    /// The source's name.
    pub name: String,
    /// The time of its last successful request.
    pub last_ok: Option<Instant>,
    /// How long that request took.
    pub latency: Option<Duration>,
    /// Its last failed request, even if later ones succeeded.
    pub last_error: Option<SourceFailure>,
    /// How many requests failed in a row.
    pub consecutive_failures: u64,
}

impl SourceHealth {
    /// True if the last request failed.
    pub fn is_failing(&self) -> bool {
        self.consecutive_failures > 0
    }
}

/// A failed request to a source.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SourceFailure {
    /// The error with its causes, in one line.
    pub message: String,
    /// When it failed.
    pub at: Instant,
    /// How long it took.
    pub after: Duration,
}

#[derive(Default)]
pub(crate) struct HealthTable(Mutex<Sources>);

#[derive(Default)]
struct Sources {
    order: Vec<String>,
    by_name: HashMap<String, SourceHealth>,
}

impl HealthTable {
    pub(crate) fn all(&self) -> Vec<SourceHealth> {
        let sources = self.sources();
        let names = sources.order.iter();
        names.map(|name| sources.by_name[name].clone()).collect()
    }

    /// Adds the new sources of a cycle, and forgets those that left.
    pub(crate) fn keep_only<'a>(&self, names: impl Iterator<Item = &'a str> + Clone) {
        let mut sources = self.sources();
        if names.clone().eq(sources.order.iter().map(String::as_str)) {
            return;
        }
        let mut known = std::mem::take(&mut sources.by_name);
        sources.order = names.clone().map(str::to_owned).collect();
        for name in names {
            let mut health = known.remove(name).unwrap_or_default();
            name.clone_into(&mut health.name);
            sources.by_name.entry(name.to_owned()).or_insert(health);
        }
    }

    fn record(&self, name: &str, after: Duration, error: Option<String>) {
        let mut sources = self.sources();
        let Some(health) = sources.by_name.get_mut(name) else {
            return;
        };
        let at = Instant::now();
        if let Some(message) = error {
            health.last_error = Some(SourceFailure { message, at, after });
            health.consecutive_failures += 1;
        } else {
            (health.last_ok, health.latency) = (Some(at), Some(after));
            health.consecutive_failures = 0;
        }
    }

    fn sources(&self) -> MutexGuard<'_, Sources> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A running request. It counts as failed if it is dropped before its end.
pub(crate) struct Request<'a> {
    source: &'a str,
    began_at: Instant,
    table: Option<Arc<HealthTable>>,
}

impl<'a> Request<'a> {
    pub(crate) fn begin(source: &'a str) -> Self {
        Self {
            source,
            began_at: Instant::now(),
            table: TABLE.try_with(Arc::clone).ok(),
        }
    }

    pub(crate) fn end(mut self, error: Option<&SourcePollError>) {
        if let Some(table) = self.table.take() {
            let error = error.map(|error| readable::in_one_line(error));
            table.record(self.source, self.began_at.elapsed(), error);
        }
    }
}

impl Drop for Request<'_> {
    fn drop(&mut self) {
        if let Some(table) = self.table.take() {
            let error = "the poll ended before an answer came".to_owned();
            table.record(self.source, self.began_at.elapsed(), Some(error));
        }
    }
}
