//! The TOML schema of an application file. `docs/src/reference/application-file.md` explains the fields.

use std::{collections::BTreeMap, path::PathBuf};

use serde::Deserialize;
use toml::{Spanned, Table};
use trellis_domain::NodeName;
use trellis_settings::FileVersion;

use crate::replica::ReplicaField;

/// A string with its span.
pub(super) type Text = Spanned<String>;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct RawFile {
    pub(super) program: Option<String>,
    pub(super) image: Option<String>,
    pub(super) install: Option<String>,
    pub(super) binding: Option<Text>,
    pub(super) args: Vec<Text>,
    pub(super) env: BTreeMap<String, Text>,
    pub(super) ports: BTreeMap<String, Spanned<RawPort>>,
    pub(super) files: BTreeMap<String, Spanned<RawContent>>,
    pub(super) values: Table,
    pub(super) nodes: BTreeMap<NodeName, RawNode>,
    pub(super) secrets: BTreeMap<String, Text>,
    pub(super) ready: Option<Vec<Text>>,
    pub(super) needs: BTreeMap<String, Text>,
    pub(super) requests: BTreeMap<String, Spanned<RawRequest>>,
    pub(super) watch: BTreeMap<String, Spanned<RawRequest>>,
    pub(super) roles: RawRoles,
    pub(super) replica: BTreeMap<ReplicaField, Text>,
    pub(super) client: Option<RawClient>,
    pub(super) identity: RawIdentity,
    pub(super) alarms: RawAlarms,
    #[serde(rename = "version")]
    _version: Option<FileVersion>,
}

#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "expected a port such as 8080 or \"8080/udp\"")]
pub(super) enum RawPort {
    Tcp(u16),
    Other(String),
}

#[derive(Debug, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a template, { raw = \"text\" } or { from = \"file\" }"
)]
pub(super) enum RawContent {
    Template(String),
    Raw { raw: String },
    From { from: PathBuf },
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawNode {
    #[serde(default)]
    pub(super) values: Table,
}

#[derive(Debug, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a request such as \"GET /health\", or { request = \"POST /login\", headers = {}, body = \"\" }"
)]
pub(super) enum RawRequest {
    Short(String),
    Long {
        request: String,
        #[serde(default)]
        headers: BTreeMap<String, String>,
        body: Option<String>,
    },
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawRoles {
    pub(super) leader: Option<Text>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawIdentity {
    pub(super) node: Option<Text>,
    pub(super) network: Option<Text>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct RawAlarms {
    pub(super) fail: Vec<Text>,
    pub(super) allow: Vec<Text>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawClient {
    pub(super) write: Spanned<RawRequest>,
    pub(super) read: Spanned<RawRequest>,
    pub(super) local_read: Option<Spanned<RawRequest>>,
    #[serde(default)]
    pub(super) refused: Vec<Text>,
    #[serde(default)]
    pub(super) no_quorum: Vec<Text>,
}
