//! Errors in feature files, with line and column.

use std::fmt;

use thiserror::Error;

use crate::{Location, TokenKind};

/// All errors of a feature file, by location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParseErrors(pub Vec<ParseError>);

impl std::error::Error for ParseErrors {}

impl fmt::Display for ParseErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, error) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { "\n" };
            let Location { line, column } = error.location;
            write!(f, "{separator}{line}:{column}: {error}")?;
        }
        Ok(())
    }
}

/// One error of a feature file.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{kind}")]
pub struct ParseError {
    /// The location of the line, tag or row that is wrong.
    pub location: Location,
    /// The error.
    pub kind: ParseErrorKind,
}

/// The kind of an error.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ParseErrorKind {
    /// An unexpected line.
    #[error("unexpected line {found:?}; expected {}", list(expected))]
    UnexpectedLine {
        /// The line, without the blanks around it.
        found: String,
        /// The expected lines.
        expected: Vec<TokenKind>,
    },
    /// A file that ends too early.
    #[error("unexpected end of file; expected {}", list(expected))]
    UnexpectedEnd {
        /// The expected lines.
        expected: Vec<TokenKind>,
    },
    /// A table row with more or fewer cells than the first row of its table.
    #[error("expected {} as in the first row of the table, found {found}", cells(*expected))]
    UnevenRow {
        /// The cells of the first row.
        expected: usize,
        /// The cells of this row.
        found: usize,
    },
    /// A tag with blanks in it.
    #[error("the tag {0:?} contains whitespace")]
    WhitespaceInTag(String),
    /// A `# language:` that does not exist.
    #[error("unknown language {0:?}")]
    UnknownLanguage(String),
}

fn cells(count: usize) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} cell{plural}")
}

/// Omits blank lines and comments, which are allowed almost everywhere.
fn list(expected: &[TokenKind]) -> String {
    let named = expected
        .iter()
        .filter(|kind| !matches!(kind, TokenKind::Empty | TokenKind::Comment));
    let mut names: Vec<String> = named.map(ToString::to_string).collect();
    let last = names.pop().unwrap_or_default();
    if names.is_empty() {
        last
    } else {
        format!("{} or {last}", names.join(", "))
    }
}
