//! The Gherkin parser through its public API: documents, errors and pickles.

mod conformance;
mod parser;
mod pickles;
