//! Bundles: predefined files for all nodes.

use std::{
    collections::{BTreeSet, HashMap},
    convert::Infallible,
    fmt, fs, io,
    path::{Path, PathBuf},
};

use cfgsync_artifacts::{ArtifactFile, ArtifactSet};
use serde::{Deserialize, Serialize};
use serde_saphyr::{Location, Options, Spanned};
use thiserror::Error;

use crate::{
    Deployment, NodeRegistration, Nodes,
    format::{Version, from_yaml},
};

/// The files of all nodes: `nodes: [{identifier, files: [{path, content}]}]`, `shared_files: [..]`.
///
/// Identifiers are unique, and no file of a node differs from a shared file with the same path.
/// An optional `version` must be 1.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct NodeArtifactsBundle {
    nodes: Vec<BundleNode>,
    #[serde(skip_serializing_if = "ArtifactSet::is_empty")]
    shared_files: ArtifactSet,
    #[serde(skip)]
    members: BTreeSet<String>,
    /// The position of each node in `nodes`.
    #[serde(skip)]
    positions: HashMap<String, usize>,
    #[serde(skip)]
    waits_for_all: bool,
}

/// One node of a bundle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BundleNode {
    /// The node.
    pub identifier: String,
    /// The node's own files.
    pub files: ArtifactSet,
}

/// Why a [`NodeArtifactsBundle`] is not valid.
#[derive(Debug, Error)]
pub enum NodeArtifactsBundleError {
    /// The file cannot be read.
    #[error("cannot read the bundle {}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The text is not a bundle, or has a newer version.
    #[error("{place}: {problem}")]
    Malformed {
        /// The position.
        place: BundlePlace,
        /// The problem.
        problem: String,
    },
    /// A node that is listed twice.
    #[error("{place}: the node {identifier:?} is listed twice")]
    DuplicateNode {
        /// The position of the second entry.
        place: BundlePlace,
        /// The name.
        identifier: String,
    },
    /// A node's file differs from a shared file with the same path.
    #[error(
        "{place}: the file {path:?} of the node {identifier:?} differs from the shared file with that path"
    )]
    Conflict {
        /// The position of the node.
        place: BundlePlace,
        /// The node.
        identifier: String,
        /// The path.
        path: String,
    },
}

/// A position in a bundle, such as `bundle.yaml:3:7`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BundlePlace {
    /// The file that the bundle was read from.
    pub file: Option<PathBuf>,
    /// Line and column, both from 1.
    pub position: Option<(u64, u64)>,
}

impl fmt::Display for BundlePlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.file, self.position) {
            (Some(file), Some((line, column))) => {
                write!(f, "{}:{line}:{column}", file.display())
            }
            (Some(file), None) => write!(f, "{}", file.display()),
            (None, Some((line, column))) => {
                write!(f, "line {line}, column {column} of the bundle")
            }
            (None, None) => f.write_str("the bundle"),
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReadBundle {
    #[serde(default)]
    version: Version,
    #[serde(deserialize_with = "Option::deserialize")]
    nodes: Option<Vec<ReadNode>>,
    #[serde(default)]
    shared_files: ArtifactSet,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReadNode {
    identifier: Spanned<String>,
    #[serde(default)]
    files: ArtifactSet,
}

impl NodeArtifactsBundle {
    /// A bundle of `nodes`, each of which gets `shared_files`, too.
    ///
    /// # Errors
    /// [`NodeArtifactsBundleError::DuplicateNode`] or [`NodeArtifactsBundleError::Conflict`].
    pub fn new(
        nodes: impl IntoIterator<Item = BundleNode>,
        shared_files: ArtifactSet,
    ) -> Result<Self, NodeArtifactsBundleError> {
        let placed = nodes.into_iter().map(|node| (node, BundlePlace::default()));
        Self::checked(placed, shared_files)
    }

    /// Reads a bundle from YAML.
    ///
    /// # Errors
    /// The text is not a valid bundle.
    pub fn from_yaml(text: &str) -> Result<Self, NodeArtifactsBundleError> {
        Self::read(text, None)
    }

    /// Reads a bundle from a file.
    ///
    /// # Errors
    /// The file cannot be read or is not a valid bundle.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Self, NodeArtifactsBundleError> {
        let path = path.as_ref();
        let text =
            fs::read_to_string(path).map_err(|source| NodeArtifactsBundleError::Unreadable {
                path: path.to_owned(),
                source,
            })?;
        Self::read(&text, Some(path))
    }

    /// The same bundle, but no node gets its files before all have registered.
    #[must_use]
    pub fn wait_for_all(self) -> Self {
        Self {
            waits_for_all: true,
            ..self
        }
    }

    fn read(text: &str, file: Option<&Path>) -> Result<Self, NodeArtifactsBundleError> {
        let place = |location: Option<Location>| BundlePlace {
            file: file.map(Path::to_owned),
            position: location.map(|location| (location.line(), location.column())),
        };
        let ReadBundle {
            version: Version,
            nodes,
            shared_files,
        } = from_yaml(text, options).map_err(|error| {
            let place = place(error.location());
            let problem = without_position(&error, error.location());
            NodeArtifactsBundleError::Malformed { place, problem }
        })?;
        let nodes = nodes.into_iter().flatten().map(|node| {
            let place = place(Some(node.identifier.referenced));
            let node = BundleNode {
                identifier: node.identifier.value,
                files: node.files,
            };
            (node, place)
        });
        Self::checked(nodes, shared_files)
    }

    fn checked(
        placed: impl Iterator<Item = (BundleNode, BundlePlace)>,
        shared_files: ArtifactSet,
    ) -> Result<Self, NodeArtifactsBundleError> {
        let shared: HashMap<&str, _> = shared_files.iter().map(|it| (&*it.path, it)).collect();
        let mut nodes = Vec::new();
        let mut positions = HashMap::new();
        for (node, place) in placed {
            let BundleNode { identifier, files } = &node;
            if positions.insert(identifier.clone(), nodes.len()).is_some() {
                let identifier = identifier.clone();
                return Err(NodeArtifactsBundleError::DuplicateNode { place, identifier });
            }
            let differs =
                |file: &&ArtifactFile| shared.get(&*file.path).is_some_and(|known| known != file);
            if let Some(file) = files.iter().find(differs) {
                return Err(NodeArtifactsBundleError::Conflict {
                    place,
                    identifier: identifier.clone(),
                    path: file.path.clone(),
                });
            }
            nodes.push(node);
        }
        Ok(Self {
            nodes,
            shared_files,
            members: positions.keys().cloned().collect(),
            positions,
            waits_for_all: false,
        })
    }
}

impl Deployment for NodeArtifactsBundle {
    type Node = NodeRegistration;
    type Error = Infallible;

    fn expected(&self) -> usize {
        if self.waits_for_all {
            self.nodes.len()
        } else {
            0
        }
    }

    fn members(&self) -> Option<&BTreeSet<String>> {
        Some(&self.members)
    }

    /// The node's own files, then the shared ones.
    fn files(
        &self,
        node: &NodeRegistration,
        _: &Nodes<NodeRegistration>,
    ) -> Result<Vec<ArtifactFile>, Infallible> {
        let position = self.positions.get(&node.identifier);
        let own = position.map(|&at| self.nodes[at].files.clone());
        let files = own.unwrap_or_default().merge(self.shared_files.clone());
        let files = files.expect("a bundle has no file that conflicts with a shared one");
        Ok(files.into_iter().collect())
    }
}

/// The message without its position, which the error shows first.
fn without_position(error: &serde_saphyr::Error, location: Option<Location>) -> String {
    let text = error.to_string();
    let position = location.map(|at| format!(" at line {}, column {}", at.line(), at.column()));
    text.trim_suffix(&position.unwrap_or_default()).to_owned()
}

/// The file is the user's own, and may be as large as the deployment needs.
fn options() -> Options {
    serde_saphyr::options! { with_snippet: false, budget: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gets_its_own_files_and_the_shared_ones() {
        let bundle = NodeArtifactsBundle::from_yaml(
            "{nodes: [{identifier: b}, {identifier: 7, files: [{path: own, content: '1'}]}], shared_files: [{path: all, content: '2'}]}",
        );
        let node = NodeRegistration::new("7", [10, 0, 0, 1].into());
        let files = bundle.unwrap().files(&node, &Nodes::new()).unwrap();
        assert_eq!(
            files,
            [ArtifactFile::new("own", "1"), ArtifactFile::new("all", "2")]
        );
    }

    #[test]
    fn a_key_without_a_value_is_an_empty_list() {
        for yaml in ["nodes:\nshared_files:", "nodes:\n- identifier: a\n  files:"] {
            let bundle = NodeArtifactsBundle::from_yaml(yaml).unwrap();
            let node = NodeRegistration::new("a", [10, 0, 0, 1].into());
            assert_eq!(bundle.files(&node, &Nodes::new()).unwrap(), []);
        }
    }

    #[test]
    fn duplicate_nodes_and_paths_are_refused() {
        for (yaml, reason) in [
            (
                "nodes:\n- identifier: a\n- identifier: a",
                "line 3, column 15 of the bundle: the node \"a\" is listed twice",
            ),
            (
                "{nodes: [{identifier: a, files: [{path: x, content: '1'}]}], shared_files: [{path: x, content: '2'}]}",
                "the file \"x\" of the node \"a\" differs from the shared file",
            ),
            (
                "nodes: [{identifier: a, files: [{path: x, content: ''}, {path: x, content: ''}]}]",
                "two artifacts have the path \"x\"",
            ),
            ("nodes: [{identifier: a, fils: []}]", "fils"),
        ] {
            let error = NodeArtifactsBundle::from_yaml(yaml).unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    }
}
