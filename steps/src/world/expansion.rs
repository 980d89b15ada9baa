//! What a step with a phrase of an application file stands for.

use cucumber::gherkin::Step;
use regex::Regex;
use serde_json::Value;

/// One use of such a phrase.
#[derive(Debug)]
pub(crate) struct Expansion {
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
    /// The arguments that it refers to like recorded values, by their names.
    pub(crate) arguments: Vec<(String, Value)>,
    /// Its text with these in their places, for messages.
    pub(crate) shown: String,
}
