//! The phrases that an application file or `expands!` defines: their mistakes, and the steps that they stand for.

mod arguments;
mod call;
mod columns;
mod composites;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use cucumber::gherkin::{Step, StepType};
use readable::joined;
use regex::Regex;
use trellis_apps::{AppFile, WrittenPhrase};

pub(super) use self::composites::composite_phrase;
use self::{
    arguments::{ARGUMENTS_MAX, Parameter, parameters_of, stray},
    call::{Call, Filled, has_data, meaning_of},
    columns::Column,
};
use super::{
    examples::sample_step,
    problem::{FeatureText, Problem},
};
use crate::{
    phrase::{Effect, Index, Reads, Recorded, Trie, compile, parsed_steps, required_words},
    world::{
        Definition, Definitions, Expansion, Found, InnerStep, arguments::Variable, split_text,
    },
};

/// The most steps that one phrase stands for.
const STEPS_MAX: usize = 1_000;
/// The most mistakes that are reported for one application.
const MISTAKES_MAX: usize = 20;

/// The phrases of one application.
#[derive(Debug, Default)]
pub(crate) struct OwnPhrases {
    all: Vec<OwnPhrase>,
    trie: Trie,
    recalled: Recalled,
}

/// The values that each named request of an application takes from a scenario.
type Recalled = BTreeMap<String, BTreeSet<String>>;

#[derive(Debug)]
pub(crate) struct OwnPhrase {
    pub(crate) written: WrittenPhrase,
    /// Its expression, without the names of its parameters.
    pub(crate) expression: String,
    parameters: Vec<Parameter>,
    regex: Regex,
    steps: Vec<Step>,
    columns: Vec<Column>,
    each_row: Vec<Step>,
    /// The step definition in Rust that runs after those steps.
    function: Option<&'static Definition>,
}

/// The texts of steps whose phrases had no mistake, each with the number of steps that it stands for.
type Tried = HashMap<String, usize>;

impl OwnPhrases {
    /// Those of `file` that can be read, and the mistakes of all.
    pub(crate) fn of(file: &AppFile) -> (Self, Vec<Problem>) {
        let problem = |written: &WrittenPhrase, message: String| {
            let text = FeatureText::new(&written.file, Arc::clone(&written.text));
            let message = format!("the phrase {:?} {message}", written.expression);
            Problem::new(&text, written.line, message)
        };
        let mut phrases = Self {
            recalled: file.recalled_by_requests(),
            ..Self::default()
        };
        let mut unread = Vec::new();
        for written in file.phrases() {
            match OwnPhrase::read(written, None, &phrases.recalled) {
                Ok(phrase) => {
                    phrases
                        .trie
                        .add(&required_words(&phrase.expression), phrases.all.len());
                    phrases.all.push(phrase);
                }
                Err(message) => unread.push((written, message)),
            }
        }
        let mut known = Tried::new();
        let tried = phrases
            .all()
            .filter(|it| !it.written.is_shipped)
            .filter_map(|it| Some((&it.written, phrases.try_example(it, &mut known).err()?)));
        let problems = unread
            .into_iter()
            .chain(tried)
            .take(MISTAKES_MAX)
            .map(|(written, message)| problem(written, message))
            .collect();
        (phrases, problems)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &OwnPhrase> {
        self.all.iter()
    }

    /// Whether a phrase matches `text`, even if another one does too.
    pub(crate) fn has(&self, text: &str) -> bool {
        !matches!(self.find(text), Ok(None))
    }

    /// The phrase of the step `text`, if it has one of these. It comes before a shipped phrase, so that a new phrase of a release breaks no suite.
    ///
    /// # Errors
    /// Another phrase matches too.
    pub(crate) fn find(&self, text: &str) -> Result<Option<&OwnPhrase>, String> {
        if self.all.is_empty() {
            return Ok(None);
        }
        let candidates = self.trie.candidates(text).into_iter();
        let candidates = candidates.map(|it| &self.all[it]);
        let mut matching = candidates.filter(|it| it.regex.is_match(text));
        let Some(found) = matching.next() else {
            return Ok(None);
        };
        let other = match Definitions::get().find(text) {
            Found::One(definition, _) if !definition.is_shipped() => Some(&definition.expression),
            Found::Ambiguous(all) if !all[0].is_shipped() => Some(&all[0].expression),
            _ => matching.next().map(|it| &it.written.expression),
        };
        other.map_or(Ok(Some(found)), |other| {
            // A phrase that a release adds to a shipped application must not break a program either.
            if found.written.is_shipped {
                return Ok(None);
            }
            let own = &found.written.expression;
            Err(format!(
                "{text:?} matches both {own:?} and {other:?}; change the words of your phrase"
            ))
        })
    }

    /// The steps that `step`, which has this `phrase`, stands for.
    ///
    /// # Errors
    /// A step without a phrase, a loop, or a `Then` that asserts nothing.
    pub(crate) fn expand(&self, phrase: &OwnPhrase, step: &Step) -> Result<Expansion, String> {
        let steps = self.steps_of(phrase, step, None)?;
        if step.ty == StepType::Then
            && phrase.function.is_none()
            && !steps.iter().any(|(it, _)| it.is_assertion)
        {
            return Err("asserts nothing, so it cannot follow `Then`; write `When`, or add a step that asserts".to_owned());
        }
        Ok(Expansion {
            expression: phrase.expression.clone(),
            regex: phrase.regex.clone(),
            place: (
                phrase.written.file.display().to_string(),
                phrase.written.line,
            ),
            steps: steps.into_iter().map(|(_, step)| step).collect(),
        })
    }

    /// Keeps its own stack, so that phrases can be nested to any depth.
    ///
    /// The steps of phrases that were `tried` are only counted. Otherwise the check of a long chain of phrases would take quadratic time.
    fn steps_of(
        &self,
        phrase: &OwnPhrase,
        step: &Step,
        mut tried: Option<&mut Tried>,
    ) -> Result<Vec<(&'static Definition, InnerStep)>, String> {
        let placed = |it: Step| Step {
            ty: step.ty,
            position: step.position,
            ..it
        };
        let is_sample = tried.is_some();
        let first = Filled {
            step: step.clone(),
            variables: Vec::new(),
        };
        let mut calls = vec![Call::new(phrase, first, None, 0, is_sample)?];
        let mut open = HashSet::from([&phrase.written.expression]);
        let mut steps = Vec::new();
        let mut skipped = 0;
        while let Some(call) = calls.last_mut() {
            let count = steps.len() + skipped;
            if count > STEPS_MAX {
                return Err(format!("stands for more than {STEPS_MAX} steps"));
            }
            let Some(template) = call.next_template() else {
                if let Some(tried) = &mut tried {
                    tried.insert(call.step.value.clone(), count - call.begin);
                }
                open.remove(&call.phrase.written.expression);
                let function = call.phrase.function;
                let function = function.map(|it| (it, placed(call.written_step())));
                calls.pop();
                steps.extend(function.map(|(definition, step)| {
                    let inner = InnerStep {
                        shown: step.value.clone(),
                        step,
                        arguments: Vec::new(),
                        lent: Vec::new(),
                        row: calls.iter().find_map(|it| it.row),
                        is_outer: calls.is_empty(),
                    };
                    (definition, inner)
                }));
                continue;
            };
            let inline = call.inline(template);
            let shown = inline.shown();
            let known = tried.as_ref().and_then(|it| it.get(&inline.step.value));
            if let Some(length) = known.filter(|_| !has_data(&inline.step)) {
                skipped += length;
                continue;
            }
            let filled = if let Some(named) = call.with_data_named(template) {
                named
            } else if let Some(inner) = self.inner_phrase(&inline.step.value)? {
                let name = &inner.written.expression;
                if !open.insert(name) {
                    let outer = calls.iter().map(|it| &it.phrase.written.expression);
                    return Err(format!("never ends: {} -> {name}", joined(outer, " -> ")));
                }
                calls.push(Call::new(inner, inline, calls.last(), count, is_sample)?);
                continue;
            } else {
                inline
            };
            let call = calls.last().expect("the step is one of a phrase");
            let earlier = steps.get(call.begin..).unwrap_or_default();
            let lent = self.lent_to(&filled.step, call, earlier);
            let Filled { step, variables } = filled.settled(&lent);
            let definition = self.definition_of(&step.value)?;
            let inner = InnerStep {
                step: placed(step),
                arguments: variables,
                lent,
                shown,
                row: calls.iter().find_map(|it| it.row),
                is_outer: false,
            };
            steps.push((definition, inner));
        }
        Ok(steps)
    }

    /// The arguments of `call` that the named request of `step` uses, unless one of its `earlier` steps has recorded a value of that name.
    fn lent_to(
        &self,
        step: &Step,
        call: &Call<'_>,
        earlier: &[(&Definition, InnerStep)],
    ) -> Vec<Variable> {
        if self.recalled.is_empty() {
            return Vec::new();
        }
        let effects = |step| meaning_of(step).unwrap_or_default().effects;
        let names = effects(step).into_iter().find_map(|it| match it {
            Effect::Reads(Reads::Request(name)) => self.recalled.get(&name),
            _ => None,
        });
        let mut lent: Vec<_> = names.into_iter().flat_map(|it| call.lend(it)).collect();
        lent.retain(|variable| {
            let recording = Effect::Records(Recorded::Value, variable.name.clone());
            !earlier
                .iter()
                .any(|(_, it)| effects(&it.step).contains(&recording))
        });
        lent
    }

    fn inner_phrase(&self, text: &str) -> Result<Option<&OwnPhrase>, String> {
        match self.find(text) {
            Ok(None) => composite_phrase(text).map_err(|it| format!("cannot run: {it}")),
            found => found.map_err(|it| format!("is ambiguous: {it}")),
        }
    }

    fn definition_of(&self, text: &str) -> Result<&'static Definition, String> {
        let text = split_text(text).1;
        match Definitions::get().find(text) {
            Found::One(definition, _) => Ok(definition),
            Found::Ambiguous(_) => Err(format!("has the ambiguous step {text:?}")),
            Found::Undefined(_) => {
                let listed = Definitions::get().all().filter(|it| it.is_listed());
                let own = self.all().map(|it| &*it.expression);
                let index = Index::of(listed.map(|it| &*it.expression).chain(own));
                let nearest = index.suggest(text).into_iter().next();
                let advice = nearest.map_or_default(|it| format!("; did you mean: {it}"));
                Err(format!("has the undefined step {text:?}{advice}"))
            }
        }
    }

    /// Uses `phrase` with sample arguments, so that its mistakes show even if no feature has it.
    fn try_example(&self, phrase: &OwnPhrase, tried: &mut Tried) -> Result<(), String> {
        let Some(value) = phrase.example() else {
            return Ok(());
        };
        self.find(&value)
            .map_err(|it| format!("clashes with another: {it}"))?;
        let first = phrase.steps.first().unwrap_or_else(|| &phrase.each_row[0]);
        let step = Step {
            value,
            table: None,
            docstring: None,
            ..first.clone()
        };
        self.steps_of(phrase, &step, Some(tried)).map(drop)
    }
}

impl OwnPhrase {
    fn read(
        written: &WrittenPhrase,
        function: Option<&'static Definition>,
        recalled: &Recalled,
    ) -> Result<Self, String> {
        let (expression, parameters) = parameters_of(&written.expression)?;
        let regex = function.map(|it| it.regex().clone());
        let regex = regex.or_else(|| compile(&expression)).ok_or(
            "is not a valid expression; its parameters must be those of the step reference, such as {count}, {node} or {string}, and `(`, `{` and `/` need a backslash",
        )?;
        let columns = written.columns.iter().map(|it| Column::read(it));
        let mut phrase = Self {
            written: written.clone(),
            expression,
            parameters,
            regex,
            steps: parsed(&written.steps)?,
            columns: columns.collect::<Result<_, _>>()?,
            each_row: parsed(&written.each_row)?,
            function,
        };
        let texts = [&written.steps[..], &written.each_row].concat();
        let columns = phrase.columns.iter_mut().map(|it| &mut it.parameter);
        for parameter in phrase.parameters.iter_mut().chain(columns) {
            parameter.is_in_braces = parameter.is_in(&texts);
        }
        phrase.check_parameters(&texts, recalled)?;
        phrase.check_columns()?;
        Ok(phrase)
    }

    fn check_parameters(&self, texts: &[String], recalled: &Recalled) -> Result<(), String> {
        if texts.is_empty() {
            return Err("has no steps".to_owned());
        }
        let columns = self.columns.iter().map(|it| &it.parameter);
        let all: Vec<Parameter> = self.parameters.iter().chain(columns).cloned().collect();
        if all.len() > ARGUMENTS_MAX {
            return Err(format!(
                "has more than {ARGUMENTS_MAX} parameters and columns"
            ));
        }
        let mut names = HashSet::new();
        if let Some(second) = all.iter().find(|it| !names.insert(&it.name)) {
            return Err(format!("has {{{}}} twice; rename one of them", second.name));
        }
        if let Some(name) = stray(texts, &all) {
            return Err(format!(
                "has no parameter {{{name}}}; if you mean that text, write {{ {name} }}"
            ));
        }
        // A cell has the `|` of a filter only once its escape is removed.
        let steps = self.steps.iter().chain(&self.each_row);
        let tables = steps.flat_map(|it| &it.table);
        let cells = tables.flat_map(|it| it.rows.iter().flatten());
        let parts: Vec<String> = texts.iter().chain(cells).cloned().collect();
        let words = texts.iter().flat_map(|it| it.split_whitespace());
        let lent: Vec<_> = words.filter_map(|it| recalled.get(it)).flatten().collect();
        let mut parameters = self.parameters.iter();
        match parameters.find(|it| !it.is_used_in(&parts) && !lent.contains(&&it.name)) {
            Some(unused) if self.function.is_none() => Err(format!(
                "does not use {{{}}} in any of its steps",
                unused.name
            )),
            _ => Ok(()),
        }
    }

    fn check_columns(&self) -> Result<(), String> {
        if self.columns.is_empty() && !self.each_row.is_empty() {
            return Err("has `each_row`, but no `columns`".to_owned());
        }
        let lines = self.steps.iter().map(|it| it.value.clone());
        let doc_strings = self.steps.iter().filter_map(|it| it.docstring.clone());
        let texts: Vec<String> = lines.chain(doc_strings).collect();
        match self.columns.iter().find(|it| it.parameter.is_in(&texts)) {
            Some(column) => Err(format!(
                "uses the column {{{}}} in a step that runs once; move that step to `each_row`",
                column.parameter.name
            )),
            None => Ok(()),
        }
    }

    /// What it does, for lists and editors.
    pub(crate) fn meaning(&self) -> String {
        let WrittenPhrase {
            columns,
            steps,
            each_row,
            ..
        } = &self.written;
        let parts = [
            ("Takes a table with the columns", columns.join(", ")),
            ("Stands for", steps.join("; ")),
            ("For each row", each_row.join("; ")),
        ];
        let parts = parts.iter().filter(|(_, items)| !items.is_empty());
        joined(
            parts.map(|(title, items)| format!("{title}: {items}")),
            "\n",
        )
    }

    /// A step of this phrase; `None` for a parameter type of another crate.
    pub(crate) fn example(&self) -> Option<String> {
        sample_step(&self.expression).filter(|it| self.regex.is_match(it))
    }
}

fn parsed(texts: &[String]) -> Result<Vec<Step>, String> {
    let steps = texts.iter().map(|text| {
        let steps = parsed_steps(&format!("Given {}", text.trim())).ok();
        let step = steps.and_then(|steps| <[Step; 1]>::try_from(steps).ok());
        step.map(|[step]| step).ok_or_else(|| {
            let has_table = text.lines().any(|it| it.trim_start().starts_with('|'));
            let advice = if has_table {
                r"; in a cell, write | as \|"
            } else {
                ""
            };
            format!("has an entry that is not one step: {text:?}{advice}")
        })
    });
    steps.collect()
}
