//! Selects scenarios by file, line, name and tag.

use std::{path::PathBuf, str::FromStr};

use cucumber::{gherkin::tagexpr::TagOperation, tag::Ext as _};
use readable::joined;
use regex::Regex;
use thiserror::Error;
use trellis_gherkin::Pickle;

/// Why features cannot be found.
#[derive(Debug, Error)]
pub enum SelectionError {
    /// A path does not exist.
    #[error(
        "cannot find the feature file or folder {input}; looked in {}",
        list(looked_in)
    )]
    Missing {
        /// The path as it was given.
        input: String,
        /// The searched folders.
        looked_in: Vec<PathBuf>,
    },
    /// An input selects nothing.
    #[error("no scenario matches {input:?}: {reason}")]
    Empty {
        /// The input as it was given.
        input: String,
        /// The reason.
        reason: &'static str,
    },
    /// An invalid glob.
    #[error("invalid glob {pattern:?}")]
    Glob {
        /// The pattern.
        pattern: String,
        /// The reason.
        #[source]
        source: globwalk::GlobError,
    },
}

fn list(folders: &[PathBuf]) -> String {
    joined(folders.iter().map(|folder| folder.display()), ", ")
}

/// Selects scenarios. An empty field selects all.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    /// Feature files, folders or globs, each with a line (`a.feature:12`) or without.
    pub inputs: Vec<String>,
    /// Parts of scenarios' full names; one must match.
    pub filters: Vec<String>,
    /// Parts of scenarios' full names; none may match.
    pub skips: Vec<String>,
    /// Whether filters and skips must be a whole name instead of a part of it.
    pub exact: bool,
    /// A tag expression.
    pub tags: Option<TagOperation>,
    /// Regular expressions for scenarios' names; one must match.
    pub names: Vec<Regex>,
    /// Whether an input that selects nothing is skipped instead of refused.
    pub allow_empty: bool,
}

impl Selection {
    /// Whether the name and tags of a scenario match; `title` returns its full name.
    pub fn matches(&self, pickle: &Pickle<'_>, title: impl Fn() -> String) -> bool {
        self.matches_full_name(title)
            && (self.names.is_empty() || self.names.iter().any(|it| it.is_match(&pickle.name())))
            && self.tags.as_ref().is_none_or(|expression| {
                let names = pickle.tags().map(|tag| tag.name.trim_start_matches('@'));
                expression.eval(names.collect::<Vec<_>>())
            })
    }

    /// Whether a filter or skip matches the full name `title`.
    pub(crate) fn is_named(&self, title: &str, filter: &str) -> bool {
        if self.exact {
            title == filter
        } else {
            title.contains(filter)
        }
    }

    fn matches_full_name(&self, title: impl Fn() -> String) -> bool {
        if self.filters.is_empty() && self.skips.is_empty() {
            return true;
        }
        let title = title();
        let named = |part: &String| self.is_named(&title, part);
        (self.filters.is_empty() || self.filters.iter().any(named)) && !self.skips.iter().any(named)
    }
}

/// A tag expression that ignores surrounding whitespace. An empty one selects everything.
#[derive(Debug, Clone)]
pub struct TagFilter(Option<TagOperation>);

impl FromStr for TagFilter {
    type Err = <TagOperation as FromStr>::Err;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // Long expressions are written over several lines.
        let text = text.trim().replace(['\n', '\r', '\t'], " ");
        if text.is_empty() {
            return Ok(Self(None));
        }
        text.parse().map(|expression| Self(Some(expression)))
    }
}

impl TagFilter {
    /// The expression; `None` selects everything.
    pub fn expression(self) -> Option<TagOperation> {
        self.0
    }
}
