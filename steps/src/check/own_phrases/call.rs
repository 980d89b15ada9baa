//! One use of a phrase: its arguments, and its steps with these in their places.

use cucumber::gherkin::Step;
use serde_json::Value;

use super::{
    OwnPhrase,
    arguments::{Argument, Named, filled},
    columns::{self, Row},
};
use crate::{
    phrase::{Effect, Recorded, StepArguments, arguments},
    world::{Definition, Definitions, Found},
};

/// How many sets of arguments are tried as recorded values for one step. That is all sets of eight arguments.
const SUBSETS_MAX: usize = 255;

/// A use of a phrase whose steps are being added.
pub(super) struct Call<'a> {
    pub(super) phrase: &'a OwnPhrase,
    pub(super) step: Step,
    /// The number of steps before its first one.
    pub(super) begin: usize,
    /// The index of the row to which the current step belongs.
    pub(super) row: Option<usize>,
    /// Those of the parameters, and then the cells of the current row.
    arguments: Vec<Argument<'a>>,
    rows: Vec<Row<'a>>,
    remaining: &'a [Step],
}

impl<'a> Call<'a> {
    /// A sample has no data table, so it gets a row of sample cells.
    pub(super) fn new(
        phrase: &'a OwnPhrase,
        step: Step,
        begin: usize,
        is_sample: bool,
    ) -> Result<Self, String> {
        let rows = if phrase.columns.is_empty() {
            if has_data(&step) && phrase.function.is_none() && !phrase.steps.iter().any(lacks_data)
            {
                return Err("takes no table or doc string".to_owned());
            }
            Vec::new()
        } else if is_sample {
            Vec::from_iter(columns::sample_row(&phrase.columns))
        } else {
            columns::rows(&phrase.columns, &step)?
        };
        let values = arguments(&phrase.regex, &step.value);
        Ok(Self {
            phrase,
            step,
            begin,
            row: None,
            arguments: phrase
                .parameters
                .iter()
                .zip(values)
                .map(Argument::from)
                .collect(),
            rows,
            remaining: &phrase.steps,
        })
    }

    /// Moves on to the next step, and returns it as the phrase has it.
    pub(super) fn next_template(&mut self) -> Option<&'a Step> {
        if self.remaining.is_empty() {
            let row = self.row.map_or(0, |it| it + 1);
            let cells = self.rows.get(row)?;
            self.arguments.truncate(self.phrase.parameters.len());
            self.arguments.extend_from_slice(cells);
            self.row = Some(row);
            self.remaining = &self.phrase.each_row;
        }
        self.remaining.split_off_first()
    }

    /// `template` with all arguments written into it.
    pub(super) fn inline(&self, template: &Step) -> Step {
        self.filled(template, 0).0
    }

    /// `template` with as many arguments as possible as recorded values. One that cannot be, as in `NODE_{count}`, must not keep the others from it.
    pub(super) fn with_most_named(
        &self,
        template: &Step,
    ) -> Option<(&'static Definition, Step, Named)> {
        let count = self.phrase.parameters.len() + self.phrase.columns.len();
        let nameable: u32 = (0..count)
            .map(|index| 1 << index)
            .filter(|bit| !self.filled(template, *bit).1.is_empty())
            .sum();
        let mut subsets: Vec<u32> = (1..=nameable).filter(|it| it & !nameable == 0).collect();
        subsets.sort_by_key(|it| it.count_zeros());
        subsets.into_iter().take(SUBSETS_MAX).find_map(|subset| {
            let (step, named) = self.filled(template, subset);
            Some((recalling(&step, &named)?, step, named))
        })
    }

    fn filled(&self, template: &Step, may_name: u32) -> (Step, Named) {
        let repeated = if self.row.is_none() {
            &self.rows[..]
        } else {
            &[]
        };
        let (step, named) = filled(template, &self.arguments, repeated, may_name);
        (with_data_of(&self.step, step), named)
    }
}

pub(super) fn has_data(step: &Step) -> bool {
    step.table.is_some() || step.docstring.is_some()
}

fn lacks_data(step: &Step) -> bool {
    step.value.ends_with(':') && !has_data(step)
}

/// `step` with the table or doc string of `outer`, if it lacks one. Its arguments are inserted already, so nothing in these is taken for a parameter.
fn with_data_of(outer: &Step, mut step: Step) -> Step {
    if lacks_data(&step) {
        step.table.clone_from(&outer.table);
        step.docstring.clone_from(&outer.docstring);
        // It has the media type of the doc string.
        step.span = outer.span;
    }
    step
}

/// The definition of `step`, if that takes each of the `named` arguments as a recorded value, and so as data.
fn recalling(step: &Step, named: &[(String, Value)]) -> Option<&'static Definition> {
    named.first()?;
    let Found::One(definition, values) = Definitions::get().find(&step.value) else {
        return None;
    };
    let effects = definition
        .meaning(&StepArguments {
            step,
            values: &values,
        })
        .ok()?
        .effects;
    let recalls =
        |(name, _): &(String, _)| effects.contains(&Effect::Recalls(Recorded::Value, name.clone()));
    (definition.composite.is_none() && named.iter().all(recalls)).then_some(definition)
}
