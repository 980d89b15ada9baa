//! Settings: the configuration of a node, from a file and from `PROJECTION_...` variables.

mod read;
mod secret;
mod version;

use std::{
    collections::BTreeMap,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Map, Value};
use thiserror::Error;

use crate::types::TenantId;

pub use secret::{Secret, Tokens};
pub(crate) use version::check_version;

/// The prefix of the variables that set a setting.
const PREFIX: &str = "PROJECTION_";
/// Variables with the prefix that are not settings: the name of the file, and parameters of tests.
const OTHER_VARIABLES: [&str; 2] = ["PROJECTION_SETTINGS", "PROJECTION_TEST_"];

/// The configuration of a node.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// The URL of the NATS server.
    pub nats_url: String,
    /// The stream to read. Required.
    pub stream: String,
    /// The subjects to read; all subjects of the stream if empty.
    #[serde(deserialize_with = "read::list")]
    pub subjects: Vec<String>,
    /// The name that all nodes of a cluster share. It names their bucket and their consumers.
    pub group: String,
    /// The name of this node within the group; the host name by default.
    pub node: String,
    /// The URL at which other nodes reach this one, such as `http://node-1:8090`.
    pub node_address: Option<String>,
    /// How many nodes keep each view.
    #[serde(deserialize_with = "read::parsed")]
    pub copies: u32,
    /// The folder of the views. Required.
    pub storage_path: PathBuf,
    /// The size up to which the store may grow.
    #[serde(deserialize_with = "read::bytes")]
    pub storage_bytes_max: usize,
    /// The file that declares the projections. Required.
    pub manifest: PathBuf,
    /// Whether events and queries belong to tenants.
    #[serde(deserialize_with = "read::parsed")]
    pub multi_tenant: bool,
    /// The tenant of events that name none.
    pub default_tenant: TenantId,
    /// The position in the subject, from 0, of the tenant that the event must have.
    #[serde(deserialize_with = "read::optional")]
    pub subject_tenant_token: Option<usize>,
    /// How many events are committed together at most.
    #[serde(deserialize_with = "read::parsed")]
    pub batch_events_max: usize,
    /// How long an event waits for others before it is committed.
    #[serde(deserialize_with = "read::duration")]
    pub batch_delay: Duration,
    /// The memory for received events and cached views.
    #[serde(deserialize_with = "read::bytes")]
    pub memory_max: usize,
    /// How many events of a projection may be in quarantine before it stops.
    #[serde(deserialize_with = "read::parsed")]
    pub quarantine_events_max: usize,
    /// The trigger for serving a new generation of views.
    pub cutover: Cutover,
    /// How long the generation that was served before is kept up to date.
    #[serde(deserialize_with = "read::duration")]
    pub keep_old: Duration,
    /// The address of the HTTP server.
    pub http_listen: SocketAddr,
    /// How many views one query reads at most.
    #[serde(deserialize_with = "read::parsed")]
    pub query_rows_max: u64,
    /// How long a query waits for an event, and how long it reads.
    #[serde(deserialize_with = "read::duration")]
    pub query_timeout: Duration,
    /// Tokens of queries with their tenants. If there are any, every query needs one.
    pub query_tokens: Tokens,
    /// The token of operators. Without it, the node writes a token for decisions into `storage_path`.
    pub operator_token: Option<Secret>,
    /// How many events a ready node may be behind; no limit by default.
    #[serde(deserialize_with = "read::optional")]
    pub ready_lag_max: Option<u64>,
    /// How long a node may take to stop.
    #[serde(deserialize_with = "read::duration")]
    pub shutdown_timeout: Duration,
    /// The format of the log.
    pub log_format: LogFormat,
}

/// The trigger for serving a new generation of views.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Cutover {
    /// The nodes, as soon as it has caught up everywhere.
    Automatic,
    /// An operator, with `projection cutover`.
    Command,
}

/// The format of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// For people.
    Text,
    /// One JSON object a line.
    Json,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            nats_url: "nats://127.0.0.1:4222".to_owned(),
            stream: String::new(),
            subjects: Vec::new(),
            group: "projection".to_owned(),
            node: String::new(),
            node_address: None,
            copies: 1,
            storage_path: PathBuf::new(),
            storage_bytes_max: 16 << 30,
            manifest: PathBuf::new(),
            multi_tenant: false,
            default_tenant: TenantId::default(),
            subject_tenant_token: None,
            batch_events_max: 5_000,
            batch_delay: Duration::from_millis(50),
            memory_max: 256 << 20,
            quarantine_events_max: 100_000,
            cutover: Cutover::Automatic,
            keep_old: Duration::from_hours(1),
            http_listen: SocketAddr::from(([127, 0, 0, 1], 8090)),
            query_rows_max: 1_000_000,
            query_timeout: Duration::from_secs(5),
            query_tokens: Tokens::default(),
            operator_token: None,
            ready_lag_max: None,
            shutdown_timeout: Duration::from_secs(8),
            log_format: LogFormat::Text,
        }
    }
}

/// Why the settings cannot be used.
#[derive(Debug, Error)]
pub enum SettingsError {
    /// The file cannot be read.
    #[error("cannot read {}: {reason}", file.display())]
    File {
        /// The file.
        file: PathBuf,
        /// The reason.
        reason: String,
    },
    /// A value is not valid, or there is no such setting.
    #[error("invalid setting {key}: {reason}")]
    Value {
        /// The setting.
        key: String,
        /// The reason.
        reason: String,
    },
    /// Required settings are missing.
    #[error("missing settings: {}; set them in the file or as {PREFIX}{}", keys.join(", "), keys[0].to_uppercase())]
    Missing {
        /// The settings.
        keys: Vec<&'static str>,
    },
}

impl Settings {
    /// Reads `file`, which ends in `.yaml`, `.toml` or `.json`. Variables override it.
    ///
    /// # Errors
    /// A file that cannot be read, the first invalid value, or all missing settings.
    pub fn load(
        file: Option<&Path>,
        variables: &BTreeMap<String, String>,
    ) -> Result<Self, SettingsError> {
        let mut values = match file {
            None => Map::new(),
            Some(file) => read_file(file).map_err(|reason| SettingsError::File {
                file: file.to_owned(),
                reason,
            })?,
        };
        for (name, text) in variables {
            let is_other = OTHER_VARIABLES.iter().any(|other| name.starts_with(other));
            if let Some(key) = name.strip_prefix(PREFIX).filter(|_| !is_other) {
                values.insert(key.to_lowercase(), text.as_str().into());
            }
        }
        let read: Result<Self, _> = serde_path_to_error::deserialize(Value::Object(values));
        let mut settings = read.map_err(|error| SettingsError::Value {
            key: error.path().to_string(),
            reason: error.inner().to_string(),
        })?;
        if settings.node.is_empty() {
            let host = variables.get("HOSTNAME").map(String::as_str);
            let plain = |sign: char| if is_plain(sign) { sign } else { '-' };
            settings.node = host.unwrap_or("node").chars().map(plain).collect();
        }
        settings.check()?;
        Ok(settings)
    }

    fn check(&self) -> Result<(), SettingsError> {
        let required = [
            ("stream", self.stream.is_empty()),
            ("storage_path", self.storage_path.is_empty()),
            ("manifest", self.manifest.is_empty()),
        ];
        let missing = required.iter().filter(|(_, is_missing)| *is_missing);
        let keys: Vec<_> = missing.map(|(key, _)| *key).collect();
        if !keys.is_empty() {
            return Err(SettingsError::Missing { keys });
        }
        // They are parts of names in NATS.
        for (key, name) in [("group", &self.group), ("node", &self.node)] {
            if name.is_empty() || !name.chars().all(is_plain) {
                return Err(SettingsError::Value {
                    key: key.to_owned(),
                    reason: "expected letters, digits, - and _".to_owned(),
                });
            }
        }
        // NATS would take a placeholder for a literal token, and the node would silently read no event.
        if let Some(subject) = self.subjects.iter().find(|it| it.contains(['{', '}'])) {
            return Err(SettingsError::Value {
                key: "subjects".to_owned(),
                reason: format!(
                    "{subject} has braces, but a subject is not a template; write * to match any token"
                ),
            });
        }
        Ok(())
    }
}

fn read_file(file: &Path) -> Result<Map<String, Value>, String> {
    let mut values: Map<String, Value> = read_document(file)?;
    check_version(values.remove("version").as_ref())?;
    Ok(values)
}

pub(crate) fn is_plain(sign: char) -> bool {
    sign.is_ascii_alphanumeric() || matches!(sign, '-' | '_')
}

/// Reads a file in the format of its extension.
pub(crate) fn read_document<T: DeserializeOwned>(file: &Path) -> Result<T, String> {
    let text = fs::read_to_string(file).map_err(|error| error.to_string())?;
    let options = serde_saphyr::options! { coerce_quoted_scalars: true };
    match file.extension().and_then(|extension| extension.to_str()) {
        Some("yaml" | "yml") => {
            serde_saphyr::from_str_with_options(&text, options).map_err(|error| {
                // The lines below the first one quote the file.
                let error = error.to_string();
                error.lines().next().unwrap_or_default().to_owned()
            })
        }
        Some("toml") => toml::from_str(&text).map_err(|error| error.message().to_owned()),
        Some("json") => serde_json::from_str(&text).map_err(|error| error.to_string()),
        _ => Err("expected a name that ends in .yaml, .toml or .json".to_owned()),
    }
}

#[cfg(test)]
mod tests;
