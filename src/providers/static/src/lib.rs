//! Attach provider `static`: clusters that are listed in a YAML file, with addresses and the locations of credentials.
//!
//! It reads the file and sends no requests; the readiness barrier finds nodes that do not answer. The nodes can only be queried and submitted to.
//! `docs/src/how-to/sources.md` shows the format. A node has a `name`, a `url` or `endpoints`, and optionally a `credential`; the file may have a `version`.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    fs,
    path::Path,
};

use serde::{Deserialize, Deserializer, de::DeserializeOwned};
use serde_saphyr::{DefaultMessageFormatter, MessageFormatter as _};
use trellis_bootstrap::{
    AttachError, AttachProvider, DiscoveredNode, Discovery, DynError, MissingNode, in_one_line,
};
use trellis_domain::{CapabilitySet, EndpointName, NodeName};
use trellis_macros::async_trait;
use trellis_settings::{CredentialSource, FileVersion, endpoints, explain, process_variable};

/// Attaches to clusters that are listed in files. A cluster is the path of its file.
#[derive(Debug, Clone, Copy, Default)]
pub struct StaticProvider;

#[async_trait]
impl AttachProvider for StaticProvider {
    fn name(&self) -> &'static str {
        "static"
    }

    fn capabilities(&self) -> CapabilitySet {
        CapabilitySet::NONE
    }

    async fn discover(&self, cluster: &str) -> Result<Discovery, AttachError> {
        let file = Path::new(cluster).to_owned();
        if !file.exists() {
            return Err(AttachError::UnknownCluster {
                cluster: cluster.to_owned(),
                hint: "that file does not exist; a static cluster is the path of its listing"
                    .to_owned(),
            });
        }
        let reading = tokio::task::spawn_blocking(move || read(&file));
        let found = reading.await.unwrap_or_else(|error| Err(error.into()));
        found.map_err(|source| AttachError::Failed {
            cluster: cluster.to_owned(),
            source,
        })
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Listing {
    #[serde(deserialize_with = "or_empty")]
    nodes: Vec<ListedNode>,
    #[serde(default, deserialize_with = "or_empty")]
    expected: BTreeSet<NodeName>,
    credential: Option<CredentialSource>,
    #[serde(rename = "version")]
    _version: Option<FileVersion>,
}

/// The version alone, because a later one may have other keys.
#[derive(Deserialize)]
struct Marked {
    version: Option<FileVersion>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ListedNode {
    name: NodeName,
    url: Option<String>,
    #[serde(default, deserialize_with = "or_empty")]
    endpoints: BTreeMap<EndpointName, String>,
    credential: Option<CredentialSource>,
}

/// Reads a listing and the credentials that it refers to. An error names the file and shows no values.
fn read(file: &Path) -> Result<Discovery, DynError> {
    let text = fs::read_to_string(file)?;
    if let Ok(Marked {
        version: Some(version),
    }) = from_yaml(&text)
    {
        let checked = version.check();
        checked.map_err(|newer| format!("{}: {newer}", file.display()))?;
    }
    let listing: Listing = from_yaml(&text).map_err(|error| with_location(file, &error))?;
    let folder = file.parent().unwrap_or(Path::new(""));
    let mut missing = listing.expected;
    let mut nodes: Vec<DiscoveredNode> = Vec::new();
    for node in listing.nodes {
        let invalid = |problem: &str| format!("{}: {}: {problem}", file.display(), node.name);
        let because = |error: &(dyn Error + 'static)| invalid(&in_one_line(error));
        if nodes.iter().any(|known| known.name == node.name) {
            return Err(invalid("the name is used twice").into());
        }
        let endpoints = endpoints(node.url, node.endpoints).map_err(|error| because(&error))?;
        if endpoints.is_empty() {
            return Err(invalid("it has neither url nor endpoints").into());
        }
        let source = node.credential.as_ref().or(listing.credential.as_ref());
        let credential = source.map(|source| source.read(folder, process_variable));
        let credential = credential.transpose().map_err(|error| because(&error))?;
        missing.remove(&node.name);
        nodes.push(DiscoveredNode {
            name: node.name,
            endpoints,
            credential,
            capabilities: CapabilitySet::NONE,
        });
    }
    let missing = missing.into_iter().map(|name| MissingNode {
        name,
        why: "it is expected, and its address is not listed".to_owned(),
    });
    Ok(Discovery {
        nodes,
        missing: missing.collect(),
        operations: None,
    })
}

/// A script that finds nothing leaves its key without a value.
fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    value: D,
) -> Result<T, D::Error> {
    Option::deserialize(value).map(Option::unwrap_or_default)
}

fn from_yaml<T: DeserializeOwned>(text: &str) -> Result<T, serde_saphyr::Error> {
    let options = serde_saphyr::options! { coerce_quoted_scalars: true };
    serde_saphyr::from_str_with_options(text, options)
}

fn with_location(file: &Path, error: &serde_saphyr::Error) -> String {
    let message = DefaultMessageFormatter.format_message(error.without_snippet());
    let (message, help) = explain("", &message);
    let help = help.map_or_else(String::new, |help| format!("; {help}"));
    let file = file.display();
    match error.location() {
        Some(location) => format!(
            "{file}:{}:{}: {message}{help}",
            location.line(),
            location.column()
        ),
        None => format!("{file}: {message}{help}"),
    }
}
