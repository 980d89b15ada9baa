//! Describes the step definitions of this program to Cucumber's tools, in the events of a run.

use std::{collections::HashMap, ops::Range};

use regex::Regex;
use trellis_report::{Event, StepDefinition, StepMatch};

use crate::{
    phrase::compile,
    world::{Definition, Definitions, Expansion, Found, ScenarioPlan, ScenarioRef, split_text},
};

/// Makes the events that say which definitions the steps of a run match.
#[derive(Default)]
pub(crate) struct StepMatcher {
    /// The definitions that have an event; the index is the id.
    defined: Vec<StepDefinition>,
    /// By the text of the step.
    known: HashMap<String, Option<StepMatch>>,
}

impl StepMatcher {
    /// Adds the event of `scenario`, after those of definitions that no earlier scenario used.
    pub(crate) fn describe(
        &mut self,
        scenario: ScenarioRef<'_>,
        plan: Option<&ScenarioPlan>,
        events: &mut Vec<Event>,
    ) {
        let mut steps = Vec::new();
        for (number, (_, step)) in (1..).zip(scenario.steps()) {
            if let Some(own) = plan.and_then(|it| it.expansions.get(&number))
                && !own.steps.iter().any(|it| it.is_outer)
            {
                let found = self.matched(recorded_own(own), &own.regex, &step.value, events);
                steps.push(Some(found));
                continue;
            }
            if !self.known.contains_key(&step.value) {
                let found = self.find(&step.value, events);
                self.known.insert(step.value.clone(), found);
            }
            steps.push(self.known[&step.value].clone());
        }
        let key = scenario.key();
        let file = key.feature.display().to_string();
        events.push(Event::StepsMatched {
            file,
            line: key.line,
            steps,
        });
    }

    fn find(&mut self, text: &str, events: &mut Vec<Event>) -> Option<StepMatch> {
        let Found::One(definition, _) = Definitions::get().find(split_text(text).1) else {
            return None;
        };
        Some(self.matched(recorded(definition), definition.regex(), text, events))
    }

    fn matched(
        &mut self,
        mut definition: StepDefinition,
        regex: &Regex,
        text: &str,
        events: &mut Vec<Event>,
    ) -> StepMatch {
        let is_it = |it: &StepDefinition| {
            (it.line, &it.pattern, &it.file)
                == (definition.line, &definition.pattern, &definition.file)
        };
        let id = self.defined.iter().position(is_it);
        let rest = Some(text)
            .filter(|it| regex.is_match(it))
            .unwrap_or_else(|| split_text(text).1);
        let offset = text.len() - rest.len();
        let arguments = arguments(regex, rest).into_iter();
        let found = StepMatch {
            definition: id.unwrap_or(self.defined.len()),
            text_bytes: text.len(),
            arguments: arguments
                .map(|it| it.start + offset..it.end + offset)
                .collect(),
        };
        if id.is_none() {
            definition.id = found.definition;
            self.defined.push(definition.clone());
            events.push(Event::StepDefined(definition));
        }
        found
    }
}

fn recorded(definition: &Definition) -> StepDefinition {
    let regex = regular_expression(definition);
    StepDefinition {
        id: 0,
        is_regex: regex.is_some(),
        pattern: regex.unwrap_or_else(|| definition.expression.clone()),
        file: definition.location.path.to_owned(),
        line: definition.location.line as usize,
    }
}

fn recorded_own(phrase: &Expansion) -> StepDefinition {
    let mut recorded = StepDefinition::default();
    recorded.pattern.clone_from(&phrase.expression);
    (recorded.file, recorded.line) = phrase.place.clone();
    recorded
}

/// The regular expression of `definition`, if tools cannot use its Cucumber expression.
pub(super) fn regular_expression(definition: &Definition) -> Option<String> {
    // A test shows that shipped expressions are exact, which spares each run their compilation.
    (!definition.is_shipped() && !definition.has_exact_expression())
        .then(|| portable(definition.regex()))
}

impl Definition {
    /// Whether tools can use its expression: it is not a regular expression, and its parameter types are registered.
    pub fn has_exact_expression(&self) -> bool {
        compile(&self.expression).is_some_and(|it| it.as_str() == self.regex().as_str())
    }
}

/// `regex` for JavaScript, with the anchor by which tools tell it from an expression.
fn portable(regex: &Regex) -> String {
    let names = regex.capture_names().flatten();
    let pattern = names.fold(regex.as_str().to_owned(), |pattern, name| {
        pattern.replace(&format!("(?P<{name}>"), "(")
    });
    if pattern.starts_with('^') || pattern.ends_with('$') {
        pattern
    } else {
        format!("^.*?(?:{pattern}).*$")
    }
}

/// The outermost groups that match in `text`.
fn arguments(regex: &Regex, text: &str) -> Vec<Range<usize>> {
    let mut arguments: Vec<Range<usize>> = Vec::new();
    let captures = regex.captures(text);
    for group in captures.iter().flat_map(|it| it.iter().skip(1)).flatten() {
        if arguments
            .last()
            .is_none_or(|last| last.end <= group.start())
        {
            arguments.push(group.range());
        }
    }
    arguments
}
