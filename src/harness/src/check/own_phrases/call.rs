//! One use of a phrase: its arguments, and its steps with these in their places.

use std::collections::{BTreeSet, HashSet};

use cucumber::gherkin::Step;

use super::{
    OwnPhrase,
    arguments::{ALL, Argument, Arguments, Filling, NONE, Variables},
    columns::{self, Row},
};
use crate::{
    phrase::{Effect, Meaning, Recorded, StepArguments, Template, arguments},
    world::{Definitions, Found, arguments::Variable},
};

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
    depth: usize,
    /// The variables of the phrases around it, to which its arguments may refer.
    inherited: Vec<Variable>,
}

/// A step of a phrase with its arguments.
pub(super) struct Filled {
    pub(super) step: Step,
    /// Each comes after those that it needs.
    pub(super) variables: Vec<Variable>,
}

impl<'a> Call<'a> {
    /// A sample has no data table, so it gets a row of sample cells.
    pub(super) fn new(
        phrase: &'a OwnPhrase,
        Filled { step, variables }: Filled,
        outer: Option<&Self>,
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
        let argument = |(parameter, value): (&'a super::Parameter, String)| {
            let is_made_up = is_sample && parameter.is_json();
            let mut argument =
                Argument::new(parameter, if is_made_up { "1".to_owned() } else { value })?;
            // A cell that is passed on gets quotes, which the user has not written.
            let mut passed = outer.iter().flat_map(|it| &it.arguments);
            argument.is_untyped |= passed.any(|it| it.is_untyped && it.value == argument.value);
            Ok(argument)
        };
        let values = arguments(&phrase.regex, &step.value);
        let arguments = phrase.parameters.iter().zip(values).map(argument);
        Ok(Self {
            phrase,
            step,
            begin,
            row: None,
            arguments: arguments.collect::<Result<_, String>>()?,
            rows,
            remaining: &phrase.steps,
            depth: outer.map_or(0, |it| it.depth + 1),
            inherited: variables,
        })
    }

    /// Its own step without variables, for a function in Rust.
    pub(super) fn written_step(&self) -> Step {
        let mut step = self.step.clone();
        for variable in self.inherited.iter().rev() {
            write_back(&mut step, variable);
        }
        step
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

    /// `template` with all arguments written into it, as far as their values are known before the run.
    pub(super) fn inline(&self, template: &Step) -> Filled {
        let (step, variables) = self.filled(template, NONE, NONE);
        self.with_inherited(step, variables)
    }

    /// `template` with a recorded value for each argument that its step takes as one, unless that is none.
    ///
    /// Usually it takes all. Otherwise each is tried by itself, since one as in `NODE_{count}` keeps the step from matching.
    pub(super) fn with_data_named(&self, template: &Step) -> Option<Filled> {
        let with_data = |named: Arguments, sampled: Arguments| {
            let (step, variables) = self.filled(template, named, sampled);
            variables.named.first()?;
            let effects = meaning_of(&step)?.effects;
            let recalls = |it: &Variable| {
                effects.contains(&Effect::Recalls(Recorded::Value, it.name.clone()))
            };
            let is_data = variables.named.iter().all(recalls);
            is_data.then(|| self.with_inherited(step, variables))
        };
        with_data(ALL, NONE).or_else(|| {
            let count = self.phrase.parameters.len() + self.phrase.columns.len();
            let each = (0..count).map(|index| 1 << index);
            let data = each.filter(|one| with_data(*one, ALL).is_some());
            with_data(data.sum(), NONE)
        })
    }

    /// Its arguments with these `names`, as variables of the same names.
    pub(super) fn lend(&self, names: &BTreeSet<String>) -> impl Iterator<Item = Variable> {
        let all = self.arguments.iter().map(Argument::variable);
        all.filter(|it| names.contains(&it.name))
    }

    fn filled(&self, template: &Step, named: Arguments, sampled: Arguments) -> (Step, Variables) {
        let filling = Filling {
            depth: self.depth,
            named,
            sampled,
            arguments: &self.arguments,
            rows: if self.row.is_none() { &self.rows } else { &[] },
        };
        let (step, variables) = filling.step(template);
        (with_data_of(&self.step, step), variables)
    }

    fn with_inherited(&self, step: Step, Variables { late, named }: Variables) -> Filled {
        let variables = [self.inherited.clone(), late, named].concat();
        Filled { step, variables }
    }
}

impl Filled {
    /// The text of the step without its variables.
    pub(super) fn shown(&self) -> String {
        let restore = |text: String, it: &Variable| text.replace(&it.tag(), &it.written);
        self.variables
            .iter()
            .rfold(self.step.value.clone(), restore)
    }

    /// Keeps the variables that the step inserts or the `lent` ones need, and writes the others back. Such a step may read `env(NAME)` by itself.
    pub(super) fn settled(mut self, lent: &[Variable]) -> Self {
        if self.variables.is_empty() {
            return self;
        }
        let meaning = meaning_of(&self.step).unwrap_or_default();
        let mut templates = meaning.templates;
        templates.extend(lent.iter().flat_map(|it| it.source.templates()));
        let mut needed: HashSet<String> = templates.iter().flat_map(Template::inserted).collect();
        needed.extend(meaning.effects.into_iter().filter_map(|it| match it {
            Effect::Recalls(Recorded::Value, name) => Some(name),
            _ => None,
        }));
        let mut kept = Vec::new();
        while let Some(variable) = self.variables.pop() {
            if needed.contains(&variable.name) {
                let templates = variable.source.templates();
                needed.extend(templates.iter().flat_map(Template::inserted));
                kept.push(variable);
            } else {
                write_back(&mut self.step, &variable);
            }
        }
        kept.reverse();
        self.variables = kept;
        self
    }
}

fn write_back(step: &mut Step, variable: &Variable) {
    let cells = step.table.iter_mut().flat_map(|it| &mut it.rows).flatten();
    for text in cells.chain(&mut step.docstring).chain([&mut step.value]) {
        *text = text.replace(&variable.tag(), &variable.written);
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

/// What `step` does, if it is a valid step with a function of its own.
pub(super) fn meaning_of(step: &Step) -> Option<Meaning> {
    let step = &*crate::world::split_step(step).1;
    let Found::One(definition, values) = &Definitions::get().find(&step.value) else {
        return None;
    };
    let meaning = definition.meaning(&StepArguments { step, values }).ok();
    meaning.filter(|_| definition.composite.is_none())
}
