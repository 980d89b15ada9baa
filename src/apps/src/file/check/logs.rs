//! Validates the names of the log files of a node.

use super::{Checked, Checker};
use crate::file::{raw::RawFile, sample, vocabulary::Scope};

impl Checker<'_> {
    pub(super) fn logs(&self, raw: &RawFile) -> Checked<Vec<String>> {
        let entries = match raw.logs.as_deref() {
            // To a backend, no pattern at all means that the key is not set.
            Some([]) => return Ok(vec!["!/**".to_owned()]),
            entries => entries.unwrap_or_default(),
        };
        for text in entries {
            let sampled = self.template(text.get_ref(), &text.span(), Scope::CommandLine)?;
            let path = sampled.trim_prefix('!');
            let (problem, help) = if path.is_empty() || path.ends_with('/') || path == sample::DATA
            {
                (
                    "expected the path of a file",
                    "write one such as \"{{ node.data }}/server.log\" or \"{{ node.data }}/log/*\"",
                )
            } else if ["/dev/stdout", "/dev/stderr"].contains(&path) {
                (
                    "the output of a node is always a part of its log",
                    "remove this entry",
                )
            } else {
                continue;
            };
            return Err(self.at(text.span(), problem).with_help(help));
        }
        Ok(entries.iter().map(|it| it.get_ref().clone()).collect())
    }
}
