//! The optional key `version` of the files that users write.

use std::{num::NonZeroU64, path::Path};

use schemars::JsonSchema;
use serde::{Deserialize, de::DeserializeOwned};
use thiserror::Error;
use toml::Spanned;

use crate::{TomlError, parse_toml};

/// The newest format of `trellis.toml`, application, scenario and cluster files, and listings.
const VERSION: u64 = 1;

/// The key `version` of a file. A file without it has version 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct FileVersion(NonZeroU64);

/// A file that was written for a later release.
#[derive(Debug, Error)]
#[error(
    "the file has format version {found}, but this program reads up to version {VERSION}; upgrade Trellis"
)]
pub struct NewerFile {
    /// The version of the file.
    pub found: u64,
}

impl FileVersion {
    /// Refuses a later version. Call it before the rest of the file is read, whose keys may be unknown.
    pub fn check(self) -> Result<(), NewerFile> {
        match self.0.get() {
            ..=VERSION => Ok(()),
            found => Err(NewerFile { found }),
        }
    }
}

/// Like [`parse_toml`], after checking the key `version`. `T` must accept that key.
///
/// # Errors
/// A later version, or else the first error.
pub fn parse_versioned_toml<T: DeserializeOwned>(file: &Path, text: &str) -> Result<T, TomlError> {
    #[derive(Deserialize)]
    struct Marked {
        version: Option<Spanned<FileVersion>>,
    }

    if let Some(version) = parse_toml::<Marked>(file, text)?.version {
        let checked = version.get_ref().check();
        checked.map_err(|newer| TomlError::at(file, text, version.span(), newer.to_string()))?;
    }
    parse_toml(file, text)
}
