//! Reads Gherkin feature files as the reference parser does, in all of its languages.
//!
//! [`parse`] returns a [`Document`] with every location, or all errors of a file at once.
//! [`Document::pickles`] returns the scenarios to run: outlines expanded, each with the line of its example row.
//! Pickles borrow from the document, so thousands of example rows cost little more than their text.
//!
//! ```
//! let text = "\
//! Feature: Cluster size
//!   Scenario Outline: <count> nodes
//!     Given a cluster of <count> nodes
//!     Examples:
//!       | count |
//!       | 3     |
//!       | 5     |
//! ";
//! let document = trellis_gherkin::parse(text)?;
//! let names: Vec<_> = document.pickles().map(|pickle| pickle.name()).collect();
//! assert_eq!(names, ["3 nodes", "5 nodes"]);
//! let lines: Vec<_> = document.pickles().map(|pickle| pickle.location().line).collect();
//! assert_eq!(lines, [6, 7]);
//! # Ok::<(), trellis_gherkin::ParseErrors>(())
//! ```
//!
//! The reference drops some text silently, such as the text after the last `|` of a table row.
//! The document keeps it in [`TableRow::ignored`] and [`DocString::ignored`], so that callers can refuse it.
//!
//! The keywords of all languages are data of the Cucumber project, in `languages/`, under the MIT licence in that folder.

mod document;
mod error;
mod language;
mod line;
mod messages;
mod parser;
mod pickle;
mod token;

pub use document::{
    Background, Cell, Comment, DocString, Document, Examples, Feature, Location, Rule, Scenario,
    Step, StepType, TableRow, Tag,
};
pub use error::{ParseError, ParseErrorKind, ParseErrors};
pub use parser::parse;
pub use pickle::{Example, Pickle, PickleDocString, PickleStep};
pub use token::TokenKind;
