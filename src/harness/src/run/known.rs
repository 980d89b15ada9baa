//! Which failures the entries of `[known_failures]` excuse.

use trellis_sessions::Trial;
use trellis_settings::{KnownFailure, Settings};

use crate::world::ScenarioRef;

/// An entry for a tag of a scenario.
pub(super) struct Known {
    tag: String,
    failure: KnownFailure,
}

impl Known {
    /// Those of `scenario`. A search looks for failures, so it knows none.
    pub(super) fn of(settings: &Settings, scenario: ScenarioRef<'_>) -> Vec<Self> {
        let applies = |tag: &str| Trial::current().is_none() && scenario.tags().any(|it| it == tag);
        let entries = settings.known_failures().filter(|(tag, _)| applies(tag));
        let known = entries.map(|(tag, failure)| Self {
            tag: tag.to_owned(),
            failure: failure.clone(),
        });
        known.collect()
    }

    /// Whether it excuses a failure whose first error is `error`.
    pub(super) fn excuses(&self, error: &str, is_violation_of_last_step: bool) -> bool {
        match &self.failure {
            KnownFailure::WithError { error: part, .. } if !part.trim().is_empty() => {
                error.contains(part)
            }
            _ => is_violation_of_last_step,
        }
    }

    /// Such as `known failure (@bug, ticket 412)`.
    pub(super) fn words(&self) -> String {
        match self.failure.reason() {
            "" => format!("known failure (@{})", self.tag),
            reason => format!("known failure (@{}, {reason})", self.tag),
        }
    }

    /// The entry that would excuse `error`.
    pub(super) fn advice(&self, error: &str) -> String {
        // A line that ends in a colon only introduces the next one.
        let cause = error.lines().find(|it| !it.ends_with(':'));
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        format!(
            "this is not the {}; if it is that bug, write this in [known_failures], with the part of the error that each run has:\n\"@{}\" = {{ reason = {}, error = {} }}",
            self.words(),
            self.tag,
            quoted(self.failure.reason()),
            quoted(cause.unwrap_or(error).trim()),
        )
    }
}
