//! The settings of a suite or a command: `trellis.toml`, and the variables that it and features refer to.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use schemars::JsonSchema;
use serde::Deserialize;
use thiserror::Error;
use trellis_domain::{AttachSpec, Credential, ExternalNode, NodeName};

use crate::{
    Cell, CellError, ClusterSettings, CredentialError, FileVersion, NodeSettings, RunSettings,
    TomlError, Variables, parse_versioned_toml, process_variable, read_text, resolve_address,
    resolve_cell, suggest,
};

const FILE_NAME: &str = "trellis.toml";

/// An entry of `[known_failures]`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(untagged, deny_unknown_fields)]
#[serde(expecting = "expected a reason, or { reason = \"..\", error = \"..\" }")]
pub enum KnownFailure {
    /// The reason for a violation of the last step.
    OfLastStep(String),
    /// Any failure with a certain error.
    WithError {
        /// Its reason.
        reason: String,
        /// A part of its error.
        error: String,
    },
}

impl KnownFailure {
    /// Why it is expected.
    pub fn reason(&self) -> &str {
        let (Self::OfLastStep(reason) | Self::WithError { reason, .. }) = self;
        reason
    }
}

/// The content of `trellis.toml`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// The settings of runs.
    #[serde(default)]
    pub run: RunSettings,
    #[serde(default)]
    chain: ChainSettings,
    #[serde(default)]
    clusters: BTreeMap<String, ClusterSettings>,
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, NodeSettings>")]
    nodes: BTreeMap<NodeName, NodeSettings>,
    /// The tags of scenarios that are expected to fail, each with its reason, such as the link to a bug.
    #[serde(default)]
    known_failures: BTreeMap<String, KnownFailure>,
    #[serde(rename = "version")]
    _version: Option<FileVersion>,
    #[serde(skip)]
    file: PathBuf,
    #[serde(skip, default = "process_variables")]
    variables: Variables,
}

/// The settings of the phrases about chains.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct ChainSettings {
    /// Whose meanings the phrases have.
    dialect: Dialect,
}

/// Whose meanings the phrases about settled transactions and drained wallets have.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Dialect {
    /// A transaction is settled when it is final.
    #[default]
    Trellis,
    /// A transaction is settled when it is in a block. A drain waits for that, and spares the users of a node.
    LogosQa,
}

fn process_variables() -> Variables {
    process_variable
}

/// Why a name that a feature refers to cannot be resolved.
#[derive(Debug, Error)]
pub enum LookupError {
    /// The settings have no such entry.
    #[error("trellis.toml has no {kind} {name:?}; {help}")]
    Unknown {
        /// `cluster` or `node`.
        kind: &'static str,
        /// The name.
        name: String,
        /// The nearest name, or all known names.
        help: String,
    },
    /// Its credential cannot be read.
    #[error("cannot read the credential for {name}")]
    Credential {
        /// The name.
        name: String,
        /// The cause.
        source: CredentialError,
    },
}

impl Settings {
    /// Reads `file`, or else the nearest `trellis.toml` in `folder` and the folders above it.
    ///
    /// # Errors
    /// A given file that cannot be read, or the first error in the file.
    pub fn load(file: Option<&Path>, folder: &Path) -> Result<Self, TomlError> {
        let Some(file) = file.map(Path::to_owned).or_else(|| nearest_file(folder)) else {
            return Ok(Self::empty(process_variable));
        };
        let mut settings: Self = parse_versioned_toml(&file, &read_text(&file)?)?;
        let run = &mut settings.run;
        for path in [
            &mut run.apps,
            &mut run.kube_pod,
            &mut run.out,
            &mut run.scrape_targets,
            &mut run.state,
        ] {
            *path = path.take().map(|path| folder_of(&file).join(path));
        }
        Ok(Self { file, ..settings })
    }

    /// No settings, only variables.
    pub fn empty(variables: Variables) -> Self {
        Self {
            run: RunSettings::default(),
            chain: ChainSettings::default(),
            clusters: BTreeMap::new(),
            nodes: BTreeMap::new(),
            known_failures: BTreeMap::new(),
            _version: None,
            file: PathBuf::new(),
            variables,
        }
    }

    /// The entries of `[known_failures]`: each tag without its `@`, and its failure.
    #[doc(hidden)]
    pub fn known_failures(&self) -> impl Iterator<Item = (&str, &KnownFailure)> {
        let entries = self.known_failures.iter();
        entries.map(|(tag, known)| (tag.trim_start_matches('@'), known))
    }

    /// `dialect` of `[chain]`.
    pub fn dialect(&self) -> Dialect {
        self.chain.dialect
    }

    /// The file that was read, if any.
    pub fn file(&self) -> Option<&Path> {
        Some(&*self.file).filter(|file| !file.is_empty())
    }

    /// The cluster `name`, in its provider's format.
    ///
    /// # Errors
    /// [`LookupError::Unknown`]
    pub fn cluster(&self, name: &str) -> Result<AttachSpec, LookupError> {
        let known = self.clusters.keys().map(String::as_str);
        match self.clusters.get(name) {
            Some(cluster) => Ok(cluster.attach_spec(folder_of(&self.file))),
            None => Err(unknown("cluster", name, known)),
        }
    }

    /// The credential for nodes of the cluster `name`; none for an unknown cluster.
    ///
    /// # Errors
    /// [`LookupError::Credential`]
    pub fn cluster_credential(&self, name: &str) -> Result<Option<Credential>, LookupError> {
        let cluster = self.clusters.get(name);
        let source = cluster.and_then(|cluster| cluster.credential.as_ref());
        let read = source.map(|source| source.read(folder_of(&self.file), self.variables));
        read.transpose().map_err(unreadable(name))
    }

    /// The external node `name`, with its credential.
    ///
    /// # Errors
    /// An unknown node, or a credential that cannot be read.
    pub fn external(&self, name: &NodeName) -> Result<ExternalNode, LookupError> {
        let known = self.nodes.keys().map(NodeName::as_str);
        match self.nodes.get(name) {
            Some(node) => {
                let node = node.read(name, &self.file, self.variables);
                node.map_err(unreadable(name.as_str()))
            }
            None => Err(unknown("node", name.as_str(), known)),
        }
    }

    /// The value of a cell in a table of a feature.
    ///
    /// # Errors
    /// See [`resolve_cell`].
    pub fn cell(&self, cell: &str) -> Result<Cell, CellError> {
        resolve_cell(cell, self.variables)
    }

    /// The address of a node in such a cell.
    ///
    /// # Errors
    /// See [`resolve_address`].
    pub fn address(&self, cell: &str) -> Result<String, CellError> {
        resolve_address(cell, self.variables)
    }
}

fn unknown<'a>(
    kind: &'static str,
    name: &str,
    known: impl Iterator<Item = &'a str>,
) -> LookupError {
    LookupError::Unknown {
        kind,
        name: name.to_owned(),
        help: suggest(name, known),
    }
}

fn unreadable(name: &str) -> impl FnOnce(CredentialError) -> LookupError {
    let name = name.to_owned();
    |source| LookupError::Credential { name, source }
}

fn folder_of(file: &Path) -> &Path {
    file.parent().unwrap_or(Path::new(""))
}

/// The folder of the project in which this process runs: that of the nearest `trellis.toml`, or else the current one.
///
/// # Errors
/// The current folder is gone.
pub fn project_folder() -> std::io::Result<PathBuf> {
    let current = std::env::current_dir()?;
    let mut folder = nearest_file(&current).unwrap_or_else(|| current.join(FILE_NAME));
    folder.pop();
    Ok(folder)
}

/// The search ends at the root of the cargo workspace, so that a project never uses the settings of the folder that it is checked out in.
fn nearest_file(folder: &Path) -> Option<PathBuf> {
    for folder in std::path::absolute(folder).ok()?.ancestors() {
        let file = folder.join(FILE_NAME);
        if file.is_file() {
            return Some(file);
        }
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap_or_default();
        if manifest.lines().any(|line| line.starts_with("[workspace")) {
            return None;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_file_is_used_and_none_from_above_the_workspace() {
        let root = tempfile::tempdir().unwrap();
        let workspace = root.path().join("workspace");
        let package = workspace.join("package");
        fs::create_dir_all(&package).unwrap();
        let write = |folder: &Path, name: &str, text: &str| {
            fs::write(folder.join(name), text).unwrap();
            folder.join(name)
        };
        let outer = write(root.path(), FILE_NAME, "");
        write(&package, "Cargo.toml", "[package]\nname = \"package\"\n");
        assert_eq!(nearest_file(&package.join("features")), Some(outer));
        write(&workspace, "Cargo.toml", "[workspace]\n");
        assert_eq!(nearest_file(&package), None);
        let shared = write(&workspace, FILE_NAME, "");
        assert_eq!(nearest_file(&package), Some(shared));
        let own = write(&package, FILE_NAME, "");
        assert_eq!(nearest_file(&package), Some(own));
    }
}
