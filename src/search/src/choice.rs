//! The crash points that `--only` and `--skip` name.

use std::str::FromStr;

use trellis_bootstrap::{FileCall, FilePattern};

/// A call, a glob for its path, or both.
#[derive(Debug, Clone)]
pub(crate) struct Choice {
    pub(crate) text: String,
    call: Option<FileCall>,
    path: Option<FilePattern>,
}

impl Choice {
    /// The glob may be written for the real path, such as the `example`, or copied from the `shown` one in the output of a search.
    pub(crate) fn matches(&self, call: FileCall, shown: &str, example: &str) -> bool {
        let has_path =
            |glob: &FilePattern| glob.matches(example.as_ref()) || glob.matches(shown.as_ref());
        self.call.is_none_or(|it| it == call) && self.path.as_ref().is_none_or(has_path)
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
