//! The crash points that `--only` and `--skip` name.

use std::str::FromStr;

use trellis_bootstrap::{FileCall, FilePattern};

use super::names::{Facts, Name};

/// A call, a glob for its path, or both.
#[derive(Debug, Clone)]
pub(crate) struct Choice {
    pub(super) text: String,
    call: Option<FileCall>,
    path: Option<FilePattern>,
}

impl Choice {
    /// The glob may be written for the real path, or copied from the output of a search.
    pub(super) fn matches(&self, name: &Name, facts: &Facts) -> bool {
        let has_path = |glob: &FilePattern| {
            glob.matches(facts.example.as_ref()) || glob.matches(name.path.as_ref())
        };
        self.call.is_none_or(|call| call == name.call) && self.path.as_ref().is_none_or(has_path)
    }
}

impl FromStr for Choice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (word, rest) = text.split_once(' ').unwrap_or((text, ""));
        let call = word.parse().ok();
        let glob = if call.is_some() { rest.trim() } else { text };
        let glob = Some(glob.trim_matches('"')).filter(|glob| !glob.is_empty() || call.is_none());
        let path = glob.map(str::parse).transpose()?;
        Ok(Self {
            text: text.to_owned(),
            call,
            path,
        })
    }
}
