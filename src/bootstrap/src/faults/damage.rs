//! Damage to the files of a node, as data.

use std::{fmt, path::Path, str::FromStr};

use globset::{Glob, GlobMatcher};

/// A change of the data folder of a stopped node.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Damage {
    /// Flips one bit of a byte that is not zero, in one of these files.
    FlipBit(FilePattern),
    /// Cuts this many bytes off the newest of these files, counted from its last byte that is not zero.
    Truncate(FilePattern, u64),
    /// Deletes the newest of these files.
    DeleteNewest(FilePattern),
    /// Deletes all data.
    Wipe,
}

/// A glob for paths in a data folder, such as `*.wal` or `member/snap/db`. `*` also matches `/`.
#[derive(Debug, Clone)]
pub struct FilePattern(GlobMatcher);

impl FilePattern {
    /// Whether it matches `path`, which is relative to the data folder.
    pub fn matches(&self, path: &Path) -> bool {
        self.0.is_match(path)
    }
}

impl FromStr for FilePattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.split('/').any(|part| ["", ".", ".."].contains(&part)) {
            return Err(format!(
                "{text:?} is not a path in the data folder; write a relative one without `..`, such as \"*.wal\""
            ));
        }
        let glob = Glob::new(text).map_err(|error| error.to_string())?;
        Ok(Self(glob.compile_matcher()))
    }
}

impl fmt::Display for FilePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0.glob().glob())
    }
}
