//! Settings of release 9009a13: renamed, honoured, or ignored with one warning.
//!
//! All of these also work as `PROJECTION_*` variables.
//!
//! | Earlier setting | Effect |
//! | --- | --- |
//! | `batch_within` | `batch_delay` |
//! | `grace` | `shutdown_timeout` |
//! | `parked_events_max` | `quarantine_events_max` |
//! | `query_within` | `query_timeout`, which also limits the wait for `min_seq` |
//! | `queue_bytes_max` | `memory_max`, which also covers cached views |
//! | `rebuild_cutover`, `rebuild_keep_old` | `cutover`, `keep_old` |
//! | `gas_max` | The limit of projections that declare none; part of their program hash |
//! | `leases: NAME` | `group: NAME-group`, unless `group` is set |
//! | `{shard}` in `subjects` | The numbers below `shards`; replace it with `*` if the stream has no other values there |
//! | `ready_lag_max: none` | No limit |
//! | `http_listen: none` | No HTTP server, and so no commands; the node exits with 3 when all projections have stopped |
//!
//! `IGNORED` and `indexes` in the manifest have no effect. If a manifest declares several generations of a type, the highest counts.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use crate::{
    manifest::ProjectionManifest,
    settings::{Settings, SettingsError},
};

/// Earlier names, each with the current one.
const RENAMED: [(&str, &str); 7] = [
    ("batch_within", "batch_delay"),
    ("grace", "shutdown_timeout"),
    ("parked_events_max", "quarantine_events_max"),
    ("query_within", "query_timeout"),
    ("queue_bytes_max", "memory_max"),
    ("rebuild_cutover", "cutover"),
    ("rebuild_keep_old", "keep_old"),
];

/// Settings whose mechanism was removed.
const IGNORED: [&str; 30] = [
    "batch_bytes_max",
    "breaker_pause",
    "catch_up_bytes_max",
    "catch_up_events_max",
    "catch_up_lag",
    "catch_up_within",
    "durability",
    "durable",
    "event_bytes_max",
    "heartbeat",
    "lanes",
    "lease_ttl",
    "leases",
    "parked_keys_max",
    "queries_max",
    "query_bytes_max",
    "query_cursor_secret",
    "query_limit_max",
    "query_wait_max",
    "rebuild_bytes_max",
    "rebuild_events_max",
    "rebuild_lag_max",
    "rebuild_rate_max",
    "rebuild_settled",
    "rebuild_share_percent",
    "shards",
    "source",
    "stall_after",
    "storage_engine",
    "view_bytes_max",
];

/// The token of a subject that stood for the number of a shard.
const SHARD_TOKEN: &str = "{shard}";

/// The earlier settings of a node that have no field in [`Settings`].
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Earlier {
    /// The gas limit of projections that declare none.
    pub(crate) gas_max: Option<u64>,
    /// `http_listen: none`.
    pub(crate) without_http: bool,
    ignored: BTreeSet<&'static str>,
    /// The group, if it follows from `leases`.
    group: Option<String>,
    shards: Option<u64>,
    /// Which events are read, if the subjects have `{shard}`.
    pub(crate) shard_token: Option<ShardToken>,
}

/// The token `{shard}` of the subjects. The server takes it for `*`, so the node leaves out the events of other values.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct ShardToken {
    position: usize,
    shards: u64,
}

impl ShardToken {
    /// Whether `subject` has the number of a shard in the place of the token.
    pub(crate) fn matches(self, subject: &str) -> bool {
        subject.split('.').nth(self.position).is_some_and(|token| {
            let is_plain = token == "0" || !token.starts_with(['0', '+']);
            is_plain && token.parse().is_ok_and(|shard: u64| shard < self.shards)
        })
    }
}

/// Renames the keys of one source. Each is renamed by itself, so that a variable overrides the file under either name.
pub(crate) fn rename(values: &mut Map<String, Value>) -> Result<(), SettingsError> {
    for (earlier, current) in RENAMED {
        if let Some(value) = values.remove(earlier)
            && values.insert(current.to_owned(), value).is_some()
        {
            let reason =
                format!("it is the earlier name of {current}, which is set too; remove it");
            return Err(invalid(earlier, reason));
        }
    }
    Ok(())
}

impl Earlier {
    /// Takes the earlier settings out of `values`.
    pub(crate) fn take(values: &mut Map<String, Value>) -> Result<Self, SettingsError> {
        let mut earlier = Self {
            gas_max: values
                .remove("gas_max")
                .map(|value| number("gas_max", &value))
                .transpose()?,
            shards: values
                .get("shards")
                .map(|value| number("shards", value))
                .transpose()?,
            without_http: take_none(values, "http_listen"),
            ..Self::default()
        };
        take_none(values, "ready_lag_max");
        // Clusters with different leases must stay apart. The bucket of the leases has other entries and limits.
        if let Some(Value::String(leases)) = values.get("leases")
            && !values.contains_key("group")
        {
            let group = format!("{leases}-group");
            values.insert("group".to_owned(), group.as_str().into());
            earlier.group = Some(group);
        }
        let keys = IGNORED.into_iter();
        earlier.ignored = keys.filter(|key| values.remove(*key).is_some()).collect();
        Ok(earlier)
    }

    /// Completes `settings`. Every node reads the subjects of all shards.
    pub(crate) fn apply(mut self, settings: &mut Settings) -> Result<(), SettingsError> {
        let subjects = &mut settings.subjects;
        if subjects.iter().any(|it| it.contains(SHARD_TOKEN)) {
            let place = |subject: &String| subject.split('.').position(|it| it == SHARD_TOKEN);
            let position = place(&subjects[0])
                .filter(|first| subjects.iter().all(|it| place(it) == Some(*first)))
                .ok_or_else(|| {
                    let reason = format!("all must have {SHARD_TOKEN} as the same token, or none");
                    invalid("subjects", reason)
                })?;
            let shards = self.shards.unwrap_or(1);
            self.shard_token = Some(ShardToken { position, shards });
            self.ignored.remove("shards");
            for subject in subjects {
                *subject = subject.replace(SHARD_TOKEN, "*");
            }
        }
        settings.earlier = self;
        Ok(())
    }

    /// The one warning about everything that has no effect. It has no values, which may be secret.
    pub(crate) fn warning(&self, manifest: &ProjectionManifest) -> Option<String> {
        let indexes = manifest.has_indexes.then_some("indexes (in the manifest)");
        let ignored: Vec<_> = self.ignored.iter().copied().chain(indexes).collect();
        let advice = match &self.group {
            Some(group) => format!("set group to {group}, then remove them"),
            None => "remove them".to_owned(),
        };
        let names = ignored.join(", ");
        (!ignored.is_empty())
            .then(|| format!("ignoring settings of an earlier release: {names}; {advice}"))
    }
}

/// Removes `key` if its value is `none`.
fn take_none(values: &mut Map<String, Value>, key: &str) -> bool {
    values.get(key).is_some_and(|value| value == "none") && values.remove(key).is_some()
}

fn number(key: &str, value: &Value) -> Result<u64, SettingsError> {
    let number = value.as_u64().or_else(|| value.as_str()?.parse().ok());
    number.ok_or_else(|| invalid(key, format!("expected a whole number, not {value}")))
}

fn invalid(key: &str, reason: String) -> SettingsError {
    let key = key.to_owned();
    SettingsError::Value { key, reason }
}
