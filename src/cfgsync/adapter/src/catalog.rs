//! The catalog: which node gets which files.

use std::{collections::HashMap, sync::Arc};

use cfgsync_artifacts::{ArtifactConflict, ArtifactFile, ArtifactSet};
use cfgsync_core::NodeArtifactsPayload;
use thiserror::Error;

/// The files of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeArtifacts {
    /// The node.
    pub identifier: String,
    /// Its own files, without the shared ones.
    pub files: Vec<ArtifactFile>,
}

/// The files of all nodes.
///
/// The constructors accept conflicts, but a source serves no catalog that has one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeArtifactsCatalog {
    nodes: Vec<NodeArtifacts>,
    shared: Vec<ArtifactFile>,
}

/// A conflict in a catalog.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CatalogError {
    /// A node that is listed twice.
    #[error("{identifier:?} is listed twice in the catalog")]
    NodeTwice {
        /// The node.
        identifier: String,
    },
    /// Two files of a node have the same path.
    #[error("conflict among the files of {identifier:?}")]
    Node {
        /// The node.
        identifier: String,
        /// The path.
        source: ArtifactConflict,
    },
    /// Two shared files have the same path.
    #[error("conflict among the shared files")]
    Shared {
        /// The path.
        source: ArtifactConflict,
    },
    /// A node's file differs from a shared file with the same path.
    #[error("the file {path:?} of {identifier:?} differs from the shared file with that path")]
    NodeAndShared {
        /// The node.
        identifier: String,
        /// The path.
        path: String,
    },
}

impl NodeArtifactsCatalog {
    /// A catalog of these nodes.
    pub fn new(nodes: Vec<NodeArtifacts>) -> Self {
        Self {
            nodes,
            ..Self::default()
        }
    }

    /// The same catalog, with files that every node gets in addition to its own.
    #[must_use]
    pub fn with_shared_files(mut self, files: impl IntoIterator<Item = ArtifactFile>) -> Self {
        self.shared.extend(files);
        self
    }

    /// The nodes, in the order given.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &NodeArtifacts> {
        self.nodes.iter()
    }

    /// The files of one node, without the shared ones.
    pub fn get(&self, identifier: &str) -> Option<&NodeArtifacts> {
        self.nodes.iter().find(|node| node.identifier == identifier)
    }

    /// The files that every node gets.
    pub fn shared_files(&self) -> &[ArtifactFile] {
        &self.shared
    }

    /// The number of nodes.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether there is no node.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }
}

/// A checked catalog, indexed by node.
#[derive(Debug)]
pub(crate) struct ServableCatalog {
    nodes: HashMap<String, Arc<NodeArtifactsPayload>>,
    shared: ArtifactSet,
}

impl ServableCatalog {
    pub(crate) fn new(catalog: NodeArtifactsCatalog) -> Result<Self, CatalogError> {
        let shared =
            ArtifactSet::new(catalog.shared).map_err(|source| CatalogError::Shared { source })?;
        let mut nodes = HashMap::with_capacity(catalog.nodes.len());
        let by_path = shared.iter().map(|file| (&*file.path, file)).collect();
        for NodeArtifacts { identifier, files } in catalog.nodes {
            let files = own_files(&identifier, files, &by_path)?;
            let payload = Arc::new(NodeArtifactsPayload::new(files));
            if nodes.insert(identifier.clone(), payload).is_some() {
                return Err(CatalogError::NodeTwice { identifier });
            }
        }
        Ok(Self { nodes, shared })
    }

    /// All files of a node. Shared files are added for each request, so that the catalog keeps one copy of them.
    pub(crate) fn payload(&self, identifier: &str) -> Option<Arc<NodeArtifactsPayload>> {
        let own = self.nodes.get(identifier)?;
        if self.shared.is_empty() {
            return Some(Arc::clone(own));
        }
        let files = own.files.clone().merge(self.shared.clone());
        let files = files.expect("own files at shared paths are refused or left out by `new`");
        Some(Arc::new(NodeArtifactsPayload::new(files)))
    }
}

/// A node's files without those that equal a shared file.
fn own_files(
    identifier: &str,
    files: Vec<ArtifactFile>,
    shared: &HashMap<&str, &ArtifactFile>,
) -> Result<ArtifactSet, CatalogError> {
    let files = ArtifactSet::new(files).map_err(|source| CatalogError::Node {
        identifier: identifier.to_owned(),
        source,
    })?;
    if shared.is_empty() {
        return Ok(files);
    }
    let differs = |file: &&ArtifactFile| {
        let other = shared.get(file.path.as_str());
        other.is_some_and(|other| other != file)
    };
    if let Some(file) = files.iter().find(differs) {
        return Err(CatalogError::NodeAndShared {
            identifier: identifier.to_owned(),
            path: file.path.clone(),
        });
    }
    let own = files
        .into_iter()
        .filter(|file| !shared.contains_key(file.path.as_str()));
    Ok(ArtifactSet::new(own).expect("a part of a set has no path twice"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(identifier: &str, files: &[(&str, &str)]) -> NodeArtifacts {
        let files = files.iter();
        NodeArtifacts {
            identifier: identifier.to_owned(),
            files: files
                .map(|(path, text)| ArtifactFile::new(*path, *text))
                .collect(),
        }
    }

    fn refusal(catalog: NodeArtifactsCatalog) -> String {
        ServableCatalog::new(catalog).unwrap_err().to_string()
    }

    #[test]
    fn a_shared_file_is_delivered_once() {
        let catalog = NodeArtifactsCatalog::new(vec![node("a", &[("own", "1"), ("all", "2")])])
            .with_shared_files([
                ArtifactFile::new("all", "2"),
                ArtifactFile::new("more", "3"),
            ]);
        let servable = ServableCatalog::new(catalog).unwrap();
        let payload = servable.payload("a").unwrap();
        let paths: Vec<&str> = payload
            .files
            .iter()
            .map(|file| file.path.as_str())
            .collect();
        assert_eq!(paths, ["own", "all", "more"]);
        assert!(servable.payload("b").is_none());
    }

    #[test]
    fn conflicts_are_refused_with_the_node() {
        let twice = NodeArtifactsCatalog::new(vec![node("a", &[]), node("a", &[])]);
        assert_eq!(refusal(twice), "\"a\" is listed twice in the catalog");
        let files = NodeArtifactsCatalog::new(vec![node("a", &[("x", "1"), ("x", "2")])]);
        assert_eq!(refusal(files), "conflict among the files of \"a\"");
        let shared = NodeArtifactsCatalog::new(vec![node("a", &[("x", "1")])])
            .with_shared_files([ArtifactFile::new("x", "2")]);
        assert!(refusal(shared).contains("\"x\" of \"a\" differs"));
    }
}
