//! Undefined steps: grouped by phrase, with the nearest phrase that is defined.

use std::{
    collections::{BTreeSet, HashMap},
    fmt::Write as _,
    sync::Arc,
};

use cucumber::gherkin::Step;
use trellis_domain::AppName;

use super::{
    OwnPhrases,
    problem::{FeatureText, Location, Problem},
};
use crate::{
    phrase::{CHAIN, Index},
    world::{Definitions, Found},
};

/// With more phrases, a summary replaces the excerpts.
const SHOWN_MAX: usize = 5;

/// The undefined steps of a suite.
#[derive(Debug, Default)]
pub(crate) struct Undefined(HashMap<Arc<str>, Phrase>);

/// Steps that differ only in their parameters.
#[derive(Debug)]
struct Phrase {
    /// The first of them.
    step: Step,
    text: FeatureText,
    vocabulary: Vocabulary,
    locations: BTreeSet<Location>,
}

/// What the application of a scenario adds to the common phrases.
#[derive(Debug)]
pub(crate) struct Vocabulary {
    pub(crate) app: Option<AppName>,
    pub(crate) own: Arc<OwnPhrases>,
    pub(crate) has_chain: bool,
}

impl Vocabulary {
    /// The phrases that may be suggested.
    fn index(&self) -> Index<'_> {
        let listed = Definitions::get().all().filter(|it| it.is_listed());
        let listed = listed.filter(|it| self.has_chain || !it.subjects().contains(&CHAIN));
        let own = self.own.all().map(|it| &*it.expression);
        Index::of(listed.map(|it| &*it.expression).chain(own))
    }
}

impl Undefined {
    /// Adds a step of the feature `text` whose phrase is `phrase`.
    pub(crate) fn add(
        &mut self,
        phrase: Arc<str>,
        step: &Step,
        text: &FeatureText,
        vocabulary: Vocabulary,
    ) {
        let known = self.0.entry(phrase).or_insert_with(|| Phrase {
            step: step.clone(),
            text: text.clone(),
            vocabulary,
            locations: BTreeSet::new(),
        });
        known.locations.insert(text.at(step.position.line));
    }

    /// A problem for each phrase, or one for all of them if they are many.
    pub(crate) fn into_problems(self) -> Vec<Problem> {
        if self.0.len() <= SHOWN_MAX {
            return self.0.into_values().map(Phrase::into_problem).collect();
        }
        vec![self.summary()]
    }

    fn summary(self) -> Problem {
        let mut phrases: Vec<(Arc<str>, Phrase)> = self.0.into_iter().collect();
        phrases.sort_by(|(a, one), (b, other)| {
            let by_count = other.locations.len().cmp(&one.locations.len());
            by_count.then_with(|| a.cmp(b))
        });
        let steps: usize = phrases
            .iter()
            .map(|(_, phrase)| phrase.locations.len())
            .sum();
        let mut message = format!("{steps} undefined steps with {} phrases:", phrases.len());
        // An index takes long to build, and all phrases of an application share one.
        let mut indexes = HashMap::new();
        for (text, phrase) in &phrases {
            let location = phrase.text.at(phrase.step.position.line);
            let count = phrase.locations.len();
            write!(message, "\n{count:>5}  {text}  ({location})").expect("a String takes any text");
            let nearest = || {
                let vocabulary = &phrase.vocabulary;
                let index = indexes
                    .entry(&vocabulary.app)
                    .or_insert_with(|| vocabulary.index());
                let nearest = index.suggest(&phrase.step.value).into_iter().next()?;
                Some(format!("did you mean: {nearest}"))
            };
            if let Some(advice) = phrase.advice().into_iter().next().or_else(nearest) {
                write!(message, "\n         {advice}").expect("a String takes any text");
            }
        }
        Problem::of_suite(message, steps)
    }
}

impl Phrase {
    fn into_problem(self) -> Problem {
        let value = &self.step.value;
        let message = format!("undefined step: {value:?}");
        let mut advice = self.advice();
        let nearest = self.vocabulary.index().suggest(value);
        if !nearest.is_empty() {
            advice.push(format!("did you mean:\n  {}", nearest.join("\n  ")));
        }
        if advice.is_empty() {
            advice.push("`trellis steps WORD` lists the phrases about a word".to_owned());
        }
        Problem::new(&self.text, self.step.position.line, message)
            .with_label("in this step")
            .with_help(Some(advice.join("\n")))
            .with_locations(&self.locations)
    }

    /// Hints about common syntax mistakes.
    fn advice(&self) -> Vec<String> {
        let quoted = Definitions::get().with_quoted_node(&self.step.value);
        let quoted =
            quoted.map(|text| format!("node names in lower case are written in quotes: {text}"));
        let placeholder = placeholder(&self.step.value);
        let placeholder = placeholder
            .map(|name| format!("<{name}> is replaced only if the examples have a column {name}"));
        let encoded = with_encoded_blanks(&self.step.value);
        let encoded = encoded.map(|text| format!("write a blank in a request as %20: {text}"));
        let advice = [quoted, placeholder, encoded];
        advice.into_iter().flatten().collect()
    }
}

/// `text` with `%20` for some blanks after a query, if it is a step then.
fn with_encoded_blanks(text: &str) -> Option<String> {
    const BLANKS_MAX: usize = 8;
    let (before, query) = text.split_once('?')?;
    let mut encoded =
        (1..=BLANKS_MAX).map(|count| format!("{before}?{}", query.replacen(' ', "%20", count)));
    encoded.find(|it| matches!(Definitions::get().find(it), Found::One(..)))
}

/// The name in `<name>`, if the text has one.
fn placeholder(text: &str) -> Option<&str> {
    let (_, rest) = text.split_once('<')?;
    let (name, _) = rest.split_once('>')?;
    (!name.is_empty()).then_some(name)
}
