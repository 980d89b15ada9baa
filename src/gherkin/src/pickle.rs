//! Pickles: the scenarios to run, outlines expanded with the values of their rows.
//!
//! A pickle borrows everything from the document, and copies only the texts that its values change.

use std::{borrow::Cow, iter};

use crate::{
    Background, Cell, DocString, Document, Examples, Feature, Location, Rule, Scenario, Step,
    StepType, TableRow, Tag,
};

/// A scenario to run.
#[derive(Debug, Clone, Copy)]
pub struct Pickle<'a> {
    /// The feature that it is in.
    pub feature: &'a Feature,
    /// The rule that it is in.
    pub rule: Option<&'a Rule>,
    /// The scenario or outline that it is made of.
    pub scenario: &'a Scenario,
    /// The example of an outline.
    pub example: Option<Example<'a>>,
}

/// A row of examples.
#[derive(Debug, Clone, Copy)]
pub struct Example<'a> {
    /// The examples that it is in.
    pub examples: &'a Examples,
    /// The row with its values.
    pub row: &'a TableRow,
}

/// A step of a scenario to run.
#[derive(Debug, Clone, Copy)]
pub struct PickleStep<'a> {
    /// The step in the document.
    pub step: &'a Step,
    /// The type of the step; a conjunction has the type of the previous step.
    pub step_type: StepType,
    example: Option<Example<'a>>,
}

/// A doc string of a step to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PickleDocString<'a> {
    /// The text after the opening delimiter, such as `json`.
    pub media_type: Option<Cow<'a, str>>,
    /// The text.
    pub content: Cow<'a, str>,
}

impl Document {
    /// The scenarios to run, in the order of the file.
    ///
    /// A scenario with examples yields one pickle for each row, so none without rows.
    pub fn pickles(&self) -> impl Iterator<Item = Pickle<'_>> {
        self.scenarios().flat_map(|written| {
            let examples = examples(written.scenario);
            examples.map(move |example| Pickle { example, ..written })
        })
    }

    /// The scenarios as they are written, outlines not expanded.
    pub fn scenarios(&self) -> impl Iterator<Item = Pickle<'_>> {
        self.feature.iter().flat_map(|feature| {
            let plain = feature.scenarios.iter().map(|scenario| (None, scenario));
            let ruled = feature.rules.iter().flat_map(|rule| {
                let scenarios = rule.scenarios.iter();
                scenarios.map(move |scenario| (Some(rule), scenario))
            });
            plain.chain(ruled).map(|(rule, scenario)| Pickle {
                feature,
                rule,
                scenario,
                example: None,
            })
        })
    }
}

/// The rows of an outline, or one without values for a scenario that has no examples.
fn examples(scenario: &Scenario) -> impl Iterator<Item = Option<Example<'_>>> {
    let plain = scenario.examples.is_empty().then_some(None);
    let rows = scenario.examples.iter().flat_map(|examples| {
        let rows = examples.rows.iter();
        rows.map(move |row| Some(Example { examples, row }))
    });
    plain.into_iter().chain(rows)
}

impl<'a> Pickle<'a> {
    /// The location of its example row, or of the keyword of a scenario without examples.
    pub fn location(&self) -> Location {
        self.example
            .map_or(self.scenario.location, |example| example.row.location)
    }

    /// Its name, with the values of its example.
    pub fn name(&self) -> Cow<'a, str> {
        fill(&self.scenario.name, self.example)
    }

    /// Its tags and those that it inherits, from the feature down to the examples.
    pub fn tags(&self) -> impl Iterator<Item = &'a Tag> + use<'a> {
        let rule = self.rule.into_iter().flat_map(|rule| &rule.tags);
        self.feature.tags.iter().chain(rule).chain(self.own_tags())
    }

    /// Its tags and those of its examples.
    pub fn own_tags(&self) -> impl Iterator<Item = &'a Tag> + use<'a> {
        let examples = self.example.into_iter();
        let examples = examples.flat_map(|example| &example.examples.tags);
        self.scenario.tags.iter().chain(examples)
    }

    /// All of its steps, those of backgrounds first. A scenario without steps has no background either.
    pub fn steps(&self) -> impl Iterator<Item = PickleStep<'a>> + use<'a> {
        let background = (!self.scenario.steps.is_empty()).then(|| self.background());
        let background = background.into_iter().flatten();
        typed(background, None, StepType::Unknown).chain(self.own_steps())
    }

    /// Its steps without those of backgrounds.
    pub fn own_steps(&self) -> impl Iterator<Item = PickleStep<'a>> + use<'a> {
        let last = self.background().filter_map(|step| step.step_type).last();
        let before = last.unwrap_or(StepType::Unknown);
        typed(self.scenario.steps.iter(), self.example, before)
    }

    fn background(&self) -> impl Iterator<Item = &'a Step> + use<'a> {
        let rule = self.rule.and_then(|rule| rule.background.as_ref());
        let backgrounds = self.feature.background.iter().chain(rule);
        backgrounds.flat_map(|background| &background.steps)
    }
}

/// Sets the type of each step. Conjunctions repeat the previous type, which is `before` for the first.
fn typed<'a>(
    steps: impl Iterator<Item = &'a Step>,
    example: Option<Example<'a>>,
    before: StepType,
) -> impl Iterator<Item = PickleStep<'a>> {
    steps.scan(before, move |step_type, step| {
        *step_type = step.step_type.unwrap_or(*step_type);
        Some(PickleStep {
            step,
            step_type: *step_type,
            example,
        })
    })
}

impl Background {
    /// Its steps with their types, which run after a step of the type `before`.
    pub fn typed_steps(&self, before: StepType) -> impl Iterator<Item = PickleStep<'_>> {
        typed(self.steps.iter(), None, before)
    }
}

impl<'a> PickleStep<'a> {
    /// Its text, with the values of its example.
    pub fn text(&self) -> Cow<'a, str> {
        fill(&self.step.text, self.example)
    }

    /// The rows of its table, or none.
    pub fn table(&self) -> impl Iterator<Item = impl Iterator<Item = Cow<'a, str>>> {
        let example = self.example;
        let rows = self.step.table.iter();
        rows.map(move |row| row.cells.iter().map(move |cell| fill(&cell.value, example)))
    }

    /// Its doc string.
    pub fn doc_string(&self) -> Option<PickleDocString<'a>> {
        let DocString {
            media_type,
            content,
            ..
        } = self.step.doc_string.as_ref()?;
        let media_type = media_type.as_deref();
        Some(PickleDocString {
            media_type: media_type.map(|media_type| fill(media_type, self.example)),
            content: fill(content, self.example),
        })
    }
}

/// Replaces `<column>` by its value, column by column as the reference does: a value can hold the next column.
fn fill<'a>(text: &'a str, example: Option<Example<'a>>) -> Cow<'a, str> {
    let Some(example) = example.filter(|_| text.contains('<')) else {
        return text.into();
    };
    let header = example.examples.header.iter().flat_map(|row| &row.cells);
    let values = iter::zip(header, &example.row.cells);
    values.fold(text.into(), |text: Cow<'a, str>, (column, value)| {
        replace(text, column, value)
    })
}

fn replace<'a>(text: Cow<'a, str>, column: &Cell, value: &Cell) -> Cow<'a, str> {
    let placeholder = format!("<{}>", column.value);
    if text.contains(&placeholder) {
        text.replace(&placeholder, &value.value).into()
    } else {
        text
    }
}
