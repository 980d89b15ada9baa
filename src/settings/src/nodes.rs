//! External nodes and clusters that features refer to by name, so that no feature contains an address or a credential.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use schemars::JsonSchema;
use serde::Deserialize;
use trellis_domain::{AttachSpec, Endpoint, EndpointError, EndpointName, ExternalNode, NodeName};

use crate::{CredentialError, CredentialSource, Variables};

/// An external node.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "NodeTable")]
#[schemars(with = "NodeTable")]
pub struct NodeSettings {
    endpoints: BTreeSet<Endpoint>,
    credential: Option<CredentialSource>,
}

/// An external node in the file.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NodeTable {
    url: Option<String>,
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, String>")]
    endpoints: BTreeMap<EndpointName, String>,
    credential: Option<CredentialSource>,
}

impl TryFrom<NodeTable> for NodeSettings {
    type Error = EndpointError;

    fn try_from(table: NodeTable) -> Result<Self, EndpointError> {
        Ok(Self {
            endpoints: endpoints(table.url, table.endpoints)?,
            credential: table.credential,
        })
    }
}

/// The endpoints of a node: `url` is the one called `http`.
///
/// # Errors
/// An address that cannot be used.
pub fn endpoints(
    url: Option<String>,
    mut named: BTreeMap<EndpointName, String>,
) -> Result<BTreeSet<Endpoint>, EndpointError> {
    if let Some(url) = url {
        named.insert("http".parse().expect("http is an endpoint name"), url);
    }
    let endpoints = named.into_iter();
    endpoints
        .map(|(name, url)| Endpoint::new(name, &url))
        .collect()
}

impl NodeSettings {
    /// The node `name`, which `file` lists, with its credential.
    ///
    /// # Errors
    /// The credential cannot be read.
    pub fn read(
        &self,
        name: &NodeName,
        file: &Path,
        variables: Variables,
    ) -> Result<ExternalNode, CredentialError> {
        let folder = file.parent().unwrap_or(Path::new(""));
        let credential = self.credential.as_ref();
        let credential = credential.map(|source| source.read(folder, variables));
        Ok(ExternalNode {
            name: name.clone(),
            endpoints: self.endpoints.clone(),
            credential: credential.transpose()?,
            listed_in: file.display().to_string(),
        })
    }
}

/// A running cluster that features can attach to.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClusterSettings {
    provider: String,
    cluster: String,
    /// The default credential of its nodes.
    pub credential: Option<CredentialSource>,
}

impl ClusterSettings {
    /// The cluster in the provider's format. The file of a `static` cluster is relative to `folder`.
    pub fn attach_spec(&self, folder: &Path) -> AttachSpec {
        let cluster = if self.provider == "static" {
            folder.join(&self.cluster).to_string_lossy().into_owned()
        } else {
            self.cluster.clone()
        };
        AttachSpec {
            provider: self.provider.clone(),
            cluster,
        }
    }
}
