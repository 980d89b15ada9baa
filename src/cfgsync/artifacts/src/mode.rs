//! The permission bits of a file.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Permission bits of a file, from `0000` to `0777`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct FileMode(u32);

/// A value that is not a [`FileMode`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("file mode {0:?} is not an octal number from \"0000\" to \"0777\"")]
pub struct FileModeError(String);

impl FileMode {
    /// Every user may read the file: 0644.
    pub const PUBLIC: Self = Self(0o644);
    /// Only its owner may read the file: 0600.
    pub const PRIVATE: Self = Self(0o600);
    /// Every user may run the file: 0755.
    pub const PROGRAM: Self = Self(0o755);

    /// From a number.
    ///
    /// # Errors
    /// A number above `0o777`.
    pub fn new(bits: u32) -> Result<Self, FileModeError> {
        match bits {
            0..=0o777 => Ok(Self(bits)),
            _ => Err(FileModeError(format!("{bits:o}"))),
        }
    }

    /// As a number.
    pub fn bits(self) -> u32 {
        self.0
    }
}

/// Four octal digits.
impl fmt::Display for FileMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04o}", self.0)
    }
}

/// Octal digits, with or without `0o`.
impl FromStr for FileMode {
    type Err = FileModeError;

    fn from_str(text: &str) -> Result<Self, FileModeError> {
        let digits = text.trim_prefix("0o");
        let bits = u32::from_str_radix(digits, 8).ok();
        bits.and_then(|bits| Self::new(bits).ok())
            .ok_or_else(|| FileModeError(text.to_owned()))
    }
}

impl TryFrom<String> for FileMode {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::from_str(&text).map_err(|error| error.to_string())
    }
}

impl From<FileMode> for String {
    fn from(mode: FileMode) -> Self {
        mode.to_string()
    }
}
