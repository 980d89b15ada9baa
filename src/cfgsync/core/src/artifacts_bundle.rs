//! The file format of bundles as a value that can be inspected and written.
//!
//! [`BundleConfigSource`](crate::BundleConfigSource) serves it.

use std::{
    collections::{HashMap, HashSet},
    fmt, fs, io,
    path::{Path, PathBuf},
};

use cfgsync_artifacts::{ArtifactConflict, ArtifactFile, ArtifactSet};
use serde::{Deserialize, Serialize};
use serde_saphyr::{Location, Options, Spanned};
use thiserror::Error;

use crate::format::{Version, from_yaml};

/// The files of all nodes: `nodes: [{identifier, files: [{path, content}]}]`, `shared_files: [..]`.
///
/// Identifiers are unique, and no file of a node differs from a shared file with the same path.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct NodeArtifactsBundle {
    nodes: Vec<BundleNode>,
    #[serde(skip_serializing_if = "ArtifactSet::is_empty")]
    shared_files: ArtifactSet,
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
#[non_exhaustive]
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
    nodes: Vec<ReadNode>,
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
        let nodes = nodes.into_iter();
        Self::checked(
            nodes.map(|node| (node, BundlePlace::default())),
            shared_files,
        )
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

    /// The nodes, in the order given.
    pub fn nodes(&self) -> &[BundleNode] {
        &self.nodes
    }

    /// The files that every node gets.
    pub fn shared_files(&self) -> &ArtifactSet {
        &self.shared_files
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
        let nodes = nodes.into_iter().map(|node| {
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
        let shared: HashMap<&str, _> = shared_files
            .iter()
            .map(|file| (&*file.path, file))
            .collect();
        let mut nodes = Vec::new();
        let mut names = HashSet::new();
        for (node, place) in placed {
            let BundleNode { identifier, files } = &node;
            if !names.insert(identifier.clone()) {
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
        })
    }
}

impl BundleNode {
    /// All files that this node gets: its own, then the shared ones.
    ///
    /// # Errors
    /// A shared file differs from the node's file with the same path.
    pub fn files_with(&self, shared: &ArtifactSet) -> Result<ArtifactSet, ArtifactConflict> {
        self.files.clone().merge(shared.clone())
    }
}

/// The message without its position, which the error shows first.
fn without_position(error: &serde_saphyr::Error, location: Option<Location>) -> String {
    let text = error.to_string();
    let position = location.map(|at| format!(" at line {}, column {}", at.line(), at.column()));
    match position.and_then(|position| text.strip_suffix(&position).map(str::to_owned)) {
        Some(text) => text,
        None => text,
    }
}

/// Enough for ten thousand nodes, and still a limit on the expansion of aliases.
fn options() -> Options {
    serde_saphyr::options! {
        with_snippet: false,
        budget: serde_saphyr::budget! {
            max_events: 16_000_000,
            max_nodes: 4_000_000,
            max_total_scalar_bytes: 512 * 1024 * 1024,
        },
    }
}
