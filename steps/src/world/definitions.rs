//! Step definitions: matches a step to its function, arguments and effects.

use std::{
    cell::LazyCell,
    collections::HashMap,
    iter,
    sync::{Arc, LazyLock, OnceLock},
};

use cucumber::{
    codegen::{
        Deferred, LazyRegex, StepConstructor, StepPattern, WorldInventory, inventory, step_pattern,
    },
    gherkin::Step,
    step::{Context, Location},
};
use regex::Regex;

use super::TrellisWorld;
use crate::phrase::{
    Declaration, Declarations, Decompiler, Effect, EffectsFn, OwnEffect, Phrases, StepArguments,
    StepEffects, Subject, compile, phrase, required_words,
};

/// One step function.
pub(crate) struct Definition {
    /// Its source location.
    pub(crate) location: Location,
    /// Its expression, reconstructed from its regular expression if that is all there is.
    pub(crate) expression: String,
    pub(crate) function: StepFunction,
    /// A text without these words cannot match, so most expressions are never compiled.
    words: Vec<Vec<String>>,
    deferred: Option<Deferred>,
    regex: OnceLock<Regex>,
    /// Its effects, if it does more than mention nodes.
    effects: Option<EffectsFn>,
    /// Its properties, if it is shipped.
    pub(crate) declaration: Option<&'static Declaration>,
}

/// The definitions that match a step.
#[derive(Clone)]
pub(crate) enum Found {
    /// No match; contains the text with placeholders for its parameters.
    Undefined(Arc<str>),
    /// Several matches.
    Ambiguous(Arc<Vec<&'static Definition>>),
    /// One match, with its arguments.
    One(&'static Definition, Arc<Vec<String>>),
}

/// All phrases of this program. Each means the same after every keyword.
pub(crate) struct Definitions {
    all: Vec<Definition>,
    /// The indexes in `all`, each below its rarest required word.
    by_word: HashMap<String, Vec<usize>>,
    /// Those of the definitions that require no word.
    wordless: Vec<usize>,
    /// Built for the first undefined step.
    phrases: OnceLock<Phrases>,
}

pub(crate) type StepFunction = cucumber::Step<TrellisWorld>;

/// Every phrase once, whichever of `given`, `when` and `then` its function has as its attribute.
fn phrases() -> Vec<(Location, LazyRegex, StepFunction)> {
    fn of<T: inventory::Collect + StepConstructor<TrellisWorld>>()
    -> impl Iterator<Item = (Location, LazyRegex, StepFunction)> {
        inventory::iter::<T>.into_iter().map(StepConstructor::inner)
    }
    type World = TrellisWorld;
    of::<<World as WorldInventory>::Given>()
        .chain(of::<<World as WorldInventory>::When>())
        .chain(of::<<World as WorldInventory>::Then>())
        .collect()
}

impl Definitions {
    /// The definitions that are registered for [`TrellisWorld`].
    pub(crate) fn get() -> &'static Self {
        static DEFINITIONS: LazyLock<Definitions> = LazyLock::new(Definitions::collect);
        &DEFINITIONS
    }

    fn collect() -> Self {
        let decompiler = LazyCell::new(Decompiler::new);
        let definition = |(location, regex, function)| {
            let StepPattern {
                deferred, compiled, ..
            } = step_pattern(regex);
            let written = deferred.as_ref().map(Deferred::expression);
            let decompiled = || Some(decompiler.expression(compiled.as_ref()?.as_str()));
            Definition {
                location,
                expression: written
                    .map(str::to_owned)
                    .or_else(decompiled)
                    .unwrap_or_default(),
                function,
                words: written.map(required_words).unwrap_or_default(),
                deferred,
                regex: compiled.map(OnceLock::from).unwrap_or_default(),
                effects: None,
                declaration: None,
            }
        };
        let mut all: Vec<Definition> = phrases().into_iter().map(definition).collect();
        for (expression, declaration) in inventory::iter::<Declarations>().flat_map(|it| it.0) {
            let declared = declared(expression, &mut all);
            declared.effects = declaration.effects;
            declared.declaration = Some(declaration);
        }
        for (expression, effects) in inventory::iter::<StepEffects>().flat_map(|it| it.0) {
            declared(expression, &mut all).effects = Some(*effects);
        }
        Self::indexed(all)
    }

    fn indexed(all: Vec<Definition>) -> Self {
        let mut uses: HashMap<&str, usize> = HashMap::new();
        for word in all.iter().flat_map(|it| &it.words).flatten() {
            *uses.entry(word).or_default() += 1;
        }
        let (mut by_word, mut wordless) = (HashMap::<_, Vec<_>>::new(), Vec::new());
        for (index, definition) in all.iter().enumerate() {
            let words = definition.words.iter();
            match words.min_by_key(|choices| uses[choices[0].as_str()]) {
                None => wordless.push(index),
                Some(choices) => {
                    for word in choices {
                        by_word.entry(word.clone()).or_default().push(index);
                    }
                }
            }
        }
        Self {
            all,
            by_word,
            wordless,
            phrases: OnceLock::new(),
        }
    }

    fn matching(&self, text: &str) -> Vec<&Definition> {
        let words: Vec<&str> = text.split(' ').collect();
        let indexed = words.iter().filter_map(|word| self.by_word.get(*word));
        let mut indexes: Vec<usize> = indexed.flatten().chain(&self.wordless).copied().collect();
        indexes.sort_unstable();
        indexes.dedup();
        let has = |choices: &Vec<String>| choices.iter().any(|it| words.contains(&it.as_str()));
        let candidates = indexes.into_iter().map(|index| &self.all[index]);
        candidates
            .filter(|it| it.words.iter().all(has) && it.regex().is_match(text))
            .collect()
    }

    /// Finds the definitions that match `text`.
    pub(crate) fn find(&'static self, text: &str) -> Found {
        let matching = self.matching(text);
        match matching[..] {
            [] => Found::Undefined(phrase(text).into()),
            [one] => Found::One(one, Arc::new(one.arguments(text))),
            _ => Found::Ambiguous(Arc::new(matching)),
        }
    }

    /// All phrases.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Definition> {
        self.all.iter()
    }

    /// Similar known phrases, the most similar first.
    pub(crate) fn nearest(&'static self, text: &str) -> Vec<&'static str> {
        let phrases = self.phrases.get_or_init(|| {
            let current = self.all.iter().filter(|it| it.is_current());
            Phrases::of(current.map(|it| it.expression.as_str()).collect())
        });
        phrases.nearest(text)
    }

    /// `text` with a word in quotes as the name of a node, if it then matches a definition.
    pub(crate) fn with_quoted_node(&self, text: &str) -> Option<String> {
        let is_name = |word: &&str| {
            word.starts_with(|c: char| c.is_ascii_lowercase())
                && word
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
        };
        let words = text.split(' ').filter(is_name);
        let mut quoted = words.map(|word| {
            let start = word.as_ptr() as usize - text.as_ptr() as usize;
            let (before, rest) = text.split_at(start);
            let node = if before.ends_with("node ") {
                ""
            } else {
                "node "
            };
            format!("{before}{node}\"{word}\"{}", &rest[word.len()..])
        });
        quoted.find(|text| !self.matching(text).is_empty())
    }
}

/// The definition that a declaration names. It gets the written form of its expression.
fn declared<'a>(expression: &str, all: &'a mut [Definition]) -> &'a mut Definition {
    let index = position_of(expression, all);
    let index = index.unwrap_or_else(|| panic!("effects without a step: {expression:?}"));
    expression.clone_into(&mut all[index].expression);
    &mut all[index]
}

/// The index of the definition of `expression`.
fn position_of(expression: &str, all: &[Definition]) -> Option<usize> {
    let written = |it: &Definition| it.deferred.is_some() && it.expression == expression;
    all.iter().position(written).or_else(|| {
        let regex = compile(expression);
        let regex = regex.unwrap_or_else(|| panic!("invalid expression {expression:?}"));
        // Those that need no compilation first.
        let (compiled, deferred): (Vec<usize>, Vec<usize>) =
            (0..all.len()).partition(|index| all[*index].deferred.is_none());
        let mut indexes = compiled.into_iter().chain(deferred);
        indexes.find(|index| all[*index].regex().as_str() == regex.as_str())
    })
}

impl Definition {
    /// The pattern of its text.
    pub(crate) fn regex(&self) -> &Regex {
        self.regex.get_or_init(|| {
            let regex = self.deferred.as_ref().and_then(Deferred::compile);
            regex.unwrap_or_else(|| panic!("invalid expression {:?}", self.expression))
        })
    }

    /// The input of its function for `step`, which must match.
    pub(crate) fn context(&self, step: Step) -> Context {
        let matches = self.groups(&step.value);
        Context { step, matches }
    }

    /// The name and the text of each group of its pattern. In a `{string}`, a backslash before the enclosing quote means that quote.
    fn groups(&self, text: &str) -> Vec<(Option<String>, String)> {
        let captures = self.regex().captures(text);
        let found = captures.iter().flat_map(regex::Captures::iter);
        let groups = iter::zip(self.regex().capture_names(), found).map(|(name, found)| {
            let range = found.map_or(0..0, |it| it.range());
            let (before, after) = (&text[..range.start], &text[range.end..]);
            let mut quotes = ["\"", "'"].into_iter();
            let quote = quotes.find(|it| before.ends_with(it) && after.starts_with(it));
            let value = match quote.filter(|_| name.is_some_and(|it| it.starts_with("__"))) {
                Some(quote) => text[range].replace(&format!("\\{quote}"), quote),
                None => text[range].to_owned(),
            };
            (name.map(str::to_owned), value)
        });
        groups.collect()
    }

    /// Whether it is offered to users; another crate keeps the phrases of earlier releases in a module `legacy`.
    pub(crate) fn is_current(&self) -> bool {
        self.is_shipped() || !self.location.path.ends_with("/legacy.rs")
    }

    /// Whether this crate defines it.
    pub(crate) fn is_shipped(&self) -> bool {
        self.declaration.is_some()
    }

    /// The subjects that an application must support for it.
    pub(crate) fn subjects(&self) -> Vec<&'static str> {
        match self.declaration {
            Some(it) => it.topic.subject().into_iter().chain(it.subject).collect(),
            None => Subject::of(self.location.path).map(|it| it.name).collect(),
        }
    }

    /// The types of its parameters.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = &str> {
        let parameters = self.expression.split('{').skip(1);
        parameters.filter_map(|rest| Some(rest.split_once('}')?.0))
    }

    /// Its effects with these arguments.
    ///
    /// # Errors
    /// A malformed argument.
    pub(crate) fn effects_of(&self, step: &StepArguments) -> Result<Vec<Effect>, String> {
        let has_data = step.table.is_some() || step.docstring.is_some();
        // Phrases of other crates need not follow the convention of the colon.
        if has_data && !self.expression.ends_with(':') && self.is_shipped() {
            return Err("the step takes no table or doc string".to_owned());
        }
        if step.table.is_some() && step.docstring.is_some() && self.is_shipped() {
            return Err("the step takes a table or a doc string, not both".to_owned());
        }
        if let Some(effects) = self.effects {
            return effects(step);
        }
        let nodes = self.parameters().enumerate();
        let nodes = nodes.filter(|(_, parameter)| *parameter == "node");
        nodes
            .map(|(position, _)| Ok(Effect::Mentions(step.get(position)?)))
            .collect()
    }

    /// The effect that follows those, if it is shipped and has one.
    ///
    /// # Errors
    /// A malformed argument.
    pub(crate) fn own_effect_of(&self, step: &StepArguments) -> Result<Option<OwnEffect>, String> {
        let effect = self.declaration.and_then(|it| it.own_effect);
        effect.map(|effect| effect(step)).transpose()
    }

    /// The texts of the parameters of `text`, which must match.
    fn arguments(&self, text: &str) -> Vec<String> {
        let groups = self.groups(text);
        let mut arguments: Vec<String> = Vec::new();
        let mut parameter = None;
        for (name, value) in groups.iter().skip(1) {
            // A parameter of several groups, such as {string}, names them `__<parameter>_<group>`.
            let of = name
                .as_ref()
                .and_then(|name| name.strip_prefix("__")?.split_once('_'))
                .map(|(id, _)| id);
            match arguments.last_mut() {
                Some(last) if of.is_some() && of == parameter => {
                    if last.is_empty() {
                        last.clone_from(value);
                    }
                }
                _ => arguments.push(value.clone()),
            }
            parameter = of;
        }
        arguments
    }
}
