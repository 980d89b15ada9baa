//! What a step stands for, if an application file defines its phrase or `expands!` declares it.

use cucumber::gherkin::Step;
use regex::Regex;
use trellis_sessions::StepError;

use super::arguments::Variable;

/// One use of such a phrase.
#[derive(Debug)]
pub struct Expansion {
    /// The phrase, without the names of its parameters.
    pub(crate) expression: String,
    pub(crate) regex: Regex,
    /// The file and the line that define it.
    pub(crate) place: (String, usize),
    /// Its steps, and those of the phrases that it uses in turn.
    pub(crate) steps: Vec<InnerStep>,
}

/// A step that has a function. It has the position of the step in the feature.
#[derive(Debug)]
pub(crate) struct InnerStep {
    pub(crate) step: Step,
    /// The arguments that it refers to like recorded values, each after those that it needs.
    pub(crate) arguments: Vec<Variable>,
    /// The arguments that its named request uses, under their own names. They end with the step.
    pub(crate) lent: Vec<Variable>,
    /// Its text with these in their places, for messages.
    pub(crate) shown: String,
    /// The index of the row of the data table for which it runs.
    pub(crate) row: Option<usize>,
    /// Whether it is the step of the feature itself, whose function in Rust runs last.
    pub(crate) is_outer: bool,
}

impl InnerStep {
    /// Where it is in its phrase, for messages.
    pub(crate) fn origin(&self) -> String {
        let row = self.row.map(|index| format!(", for row {}", index + 1));
        format!("in its step `{}`{}", self.shown, row.unwrap_or_default())
    }

    /// Its `error` as that of the `outer` step. Overviews show only the first line, so that line has the words of the feature.
    pub(crate) fn failure(&self, outer: &Step, error: &StepError) -> StepError {
        if self.is_outer {
            return error.with_text(error.to_string());
        }
        let phrase = outer.value.trim_end_matches(':');
        error.with_text(format!("{phrase}: {error}\n{}", self.origin()))
    }
}
