//! A set of files with unique paths.

use std::{collections::BTreeMap, slice, vec};

use serde::{Deserialize, Deserializer, Serialize, de};
use thiserror::Error;

use crate::ArtifactFile;

/// Files with different paths, in the order in which they were given.
///
/// Paths are compared as strings; the writer finds different paths that lead to one file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct ArtifactSet(Vec<ArtifactFile>);

/// Two files with one path.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("two artifacts have the path {path:?}; a path can be delivered once")]
pub struct ArtifactConflict {
    /// The path.
    pub path: String,
}

impl ArtifactSet {
    /// A set of `files`.
    ///
    /// # Errors
    /// Two files have the same path.
    pub fn new(files: impl IntoIterator<Item = ArtifactFile>) -> Result<Self, ArtifactConflict> {
        let files: Vec<ArtifactFile> = files.into_iter().collect();
        let mut paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
        paths.sort_unstable();
        match paths.windows(2).find(|pair| pair[0] == pair[1]) {
            None => Ok(Self(files)),
            Some(pair) => Err(ArtifactConflict {
                path: pair[0].to_owned(),
            }),
        }
    }

    /// The files of both sets. A file that is equal in both is kept once.
    ///
    /// # Errors
    /// The sets have different files with the same path.
    pub fn merge(self, other: Self) -> Result<Self, ArtifactConflict> {
        let known: BTreeMap<&str, &ArtifactFile> = self.iter().map(by_path).collect();
        let new: Vec<ArtifactFile> = other
            .0
            .into_iter()
            .filter(|file| known.get(file.path.as_str()) != Some(&file))
            .collect();
        Self::new(self.0.into_iter().chain(new))
    }

    /// The file with this path.
    pub fn get(&self, path: &str) -> Option<&ArtifactFile> {
        self.iter().find(|file| file.path == path)
    }

    /// The files.
    pub fn iter(&self) -> slice::Iter<'_, ArtifactFile> {
        self.0.iter()
    }

    /// The number of files.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the set has no file.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn by_path(file: &ArtifactFile) -> (&str, &ArtifactFile) {
    (&file.path, file)
}

impl IntoIterator for ArtifactSet {
    type Item = ArtifactFile;
    type IntoIter = vec::IntoIter<ArtifactFile>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl<'a> IntoIterator for &'a ArtifactSet {
    type Item = &'a ArtifactFile;
    type IntoIter = slice::Iter<'a, ArtifactFile>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'de> Deserialize<'de> for ArtifactSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // A template that has no files leaves the key without a value.
        let files = Option::<Vec<_>>::deserialize(deserializer)?;
        Self::new(files.unwrap_or_default()).map_err(de::Error::custom)
    }
}
