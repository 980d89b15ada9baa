//! Step definitions, and the steps that match them.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The function of a phrase.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepDefinition {
    /// Its number in the run, from 0.
    pub id: usize,
    /// Its Cucumber expression, or its regular expression.
    pub pattern: String,
    /// Whether `pattern` is a regular expression.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_regex: bool,
    /// Its source file, as the compiler names it.
    pub file: String,
    /// Its line there.
    pub line: usize,
}

/// How a step matches its definition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepMatch {
    /// The [`StepDefinition::id`].
    pub definition: usize,
    /// The length of the step's text before masking.
    pub text_bytes: usize,
    /// The bytes of each argument in that text. The values are left out, because they may turn out to be secrets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub arguments: Vec<Range<usize>>,
}

impl StepMatch {
    /// The arguments in `text`, each with its offset in UTF-16 units, as Cucumber counts. None if masking has moved them.
    pub(crate) fn arguments_in<'a>(&self, text: &'a str) -> impl Iterator<Item = (usize, &'a str)> {
        let ranges = self.arguments.iter();
        let ranges = ranges.filter(move |_| text.len() == self.text_bytes);
        ranges.filter_map(move |range| {
            let offset = text.get(..range.start)?.encode_utf16().count();
            Some((offset, text.get(range.clone())?))
        })
    }
}
