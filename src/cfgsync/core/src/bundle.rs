//! Bundles: predefined files for all nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
};

use serde::Deserialize;
use thiserror::Error;

use crate::{ArtifactFile, Deployment, NodeRegistration, Nodes, format::Version};

/// Predefined files for all nodes.
///
/// In YAML and JSON: `nodes: [{identifier, files: [{path, content}]}]`, and `shared_files: [..]` for files that every node gets.
/// An optional `version` must be 1.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "SerializedBundle")]
pub struct Bundle {
    members: BTreeSet<String>,
    files: BTreeMap<String, Vec<ArtifactFile>>,
    shared_files: Vec<ArtifactFile>,
    waits_for_all: bool,
}

/// Why a bundle is not valid.
#[derive(Debug, PartialEq, Eq, Error)]
pub enum BundleError {
    /// A node that is listed twice.
    #[error("the node {0:?} is listed twice")]
    DuplicateNode(String),
    /// Two files with one path.
    #[error("the node {node:?} gets two files with the path {path:?}")]
    DuplicatePath {
        /// The node.
        node: String,
        /// The path.
        path: String,
    },
}

impl Bundle {
    /// A bundle of these nodes, each of which gets `shared_files`, too.
    ///
    /// # Errors
    /// A duplicate node or path.
    pub fn new(
        nodes: impl IntoIterator<Item = (String, Vec<ArtifactFile>)>,
        shared_files: Vec<ArtifactFile>,
    ) -> Result<Self, BundleError> {
        let mut files = BTreeMap::new();
        for (node, own) in nodes {
            let mut paths = BTreeSet::new();
            for file in own.iter().chain(&shared_files) {
                if !paths.insert(&file.path) {
                    let path = file.path.clone();
                    return Err(BundleError::DuplicatePath { node, path });
                }
            }
            if files.insert(node.clone(), own).is_some() {
                return Err(BundleError::DuplicateNode(node));
            }
        }
        Ok(Self {
            members: files.keys().cloned().collect(),
            files,
            shared_files,
            waits_for_all: false,
        })
    }

    /// The same bundle, but no node gets its files before all have registered.
    #[must_use]
    pub fn wait_for_all(self) -> Self {
        Self {
            waits_for_all: true,
            ..self
        }
    }
}

impl Deployment for Bundle {
    type Node = NodeRegistration;
    type Error = Infallible;

    fn expected(&self) -> usize {
        if self.waits_for_all {
            self.members.len()
        } else {
            0
        }
    }

    fn members(&self) -> Option<&BTreeSet<String>> {
        Some(&self.members)
    }

    fn files(
        &self,
        node: &NodeRegistration,
        _: &Nodes<NodeRegistration>,
    ) -> Result<Vec<ArtifactFile>, Infallible> {
        let own = self.files.get(&node.identifier).into_iter().flatten();
        Ok(own.chain(&self.shared_files).cloned().collect())
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SerializedBundle {
    #[serde(default, rename = "version")]
    _version: Version,
    nodes: Vec<SerializedNode>,
    #[serde(default)]
    shared_files: Vec<ArtifactFile>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SerializedNode {
    identifier: String,
    #[serde(default)]
    files: Vec<ArtifactFile>,
}

impl TryFrom<SerializedBundle> for Bundle {
    type Error = BundleError;

    fn try_from(bundle: SerializedBundle) -> Result<Self, BundleError> {
        let nodes = bundle.nodes.into_iter();
        Self::new(
            nodes.map(|node| (node.identifier, node.files)),
            bundle.shared_files,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(yaml: &str) -> Result<Bundle, String> {
        serde_saphyr::from_str(yaml).map_err(|error| error.to_string())
    }

    #[test]
    fn a_node_gets_its_own_files_and_the_shared_ones() {
        let bundle = check(
            "{nodes: [{identifier: a, files: [{path: own, content: '1'}]}, {identifier: b}], shared_files: [{path: all, content: '2'}]}",
        );
        let node = NodeRegistration::new("a", [10, 0, 0, 1].into());
        let files = bundle.unwrap().files(&node, &Nodes::new()).unwrap();
        assert_eq!(
            files,
            [ArtifactFile::new("own", "1"), ArtifactFile::new("all", "2")]
        );
    }

    #[test]
    fn duplicate_nodes_and_paths_are_refused() {
        for (yaml, reason) in [
            (
                "nodes: [{identifier: a}, {identifier: a}]",
                "the node \"a\" is listed twice",
            ),
            (
                "{nodes: [{identifier: a, files: [{path: x, content: ''}]}], shared_files: [{path: x, content: ''}]}",
                "the node \"a\" gets two files with the path \"x\"",
            ),
            ("nodes: [{identifier: a, fils: []}]", "fils"),
        ] {
            let error = check(yaml).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }
}
