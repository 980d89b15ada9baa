//! Step definitions: matches a step to its function, arguments and effects.

use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, LazyLock, OnceLock},
};

use cucumber::{
    codegen::{Expression, StepConstructor, WorldInventory, inventory},
    step::{Collection, Location},
};
use regex::{Regex, RegexSet};

use crate::{
    ParameterType, TrellisWorld,
    effect::{Effect, EffectsFn, StepArguments, StepEffects},
};

/// The maximum number of suggestions for an undefined step.
const SUGGESTIONS_MAX: usize = 3;
/// The minimum similarity of a suggestion, from 0 to 1.
const SIMILARITY_MIN: f64 = 0.6;
/// How many phrases with the most words in common are compared letter by letter.
const CANDIDATES_MAX: usize = 32;

/// One step function.
pub(crate) struct Definition {
    /// Its source location.
    pub(crate) location: Location,
    /// The pattern of its text.
    pub(crate) regex: Regex,
    /// Its expression, reconstructed from the pattern if no effects are registered.
    pub(crate) expression: String,
    /// Its effects, if it does more than mention nodes.
    effects: Option<EffectsFn>,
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
    set: RegexSet,
    all: Vec<Definition>,
    /// Built for the first undefined step.
    phrases: OnceLock<Phrases>,
}

/// Known phrases, by their words.
struct Phrases {
    /// Each with its text for comparisons.
    all: Vec<(&'static str, String)>,
    by_word: HashMap<String, Vec<usize>>,
}

pub(crate) type StepFunction = cucumber::Step<TrellisWorld>;

/// Every phrase once, whichever of `given`, `when` and `then` its function has as its attribute.
fn phrases() -> Vec<(Location, Regex, StepFunction)> {
    fn of<T: inventory::Collect + StepConstructor<TrellisWorld>>()
    -> impl Iterator<Item = (Location, Regex, StepFunction)> {
        inventory::iter::<T>.into_iter().map(|step| {
            let (location, regex, function) = step.inner();
            (location, regex(), function)
        })
    }
    type World = TrellisWorld;
    of::<<World as WorldInventory>::Given>()
        .chain(of::<<World as WorldInventory>::When>())
        .chain(of::<<World as WorldInventory>::Then>())
        .collect()
}

/// The step collection for the runner, with each function wrapped by `run`.
pub(crate) fn collection_of(
    run: impl Fn(StepFunction) -> StepFunction,
) -> Collection<TrellisWorld> {
    let mut collection = Collection::new();
    for (location, regex, step) in phrases() {
        let step = run(step);
        collection = collection
            .given(Some(location), regex.clone(), step)
            .when(Some(location), regex.clone(), step)
            .then(Some(location), regex, step);
    }
    collection
}

impl Definitions {
    /// The definitions that are registered for [`TrellisWorld`].
    pub(crate) fn get() -> &'static Self {
        static DEFINITIONS: LazyLock<Definitions> = LazyLock::new(Definitions::collect);
        &DEFINITIONS
    }

    fn collect() -> Self {
        let decompiler = Decompiler::new();
        let mut registered = HashMap::new();
        for effects in inventory::iter::<StepEffects> {
            for &(expression, effects) in effects.0 {
                let regex = compile(expression);
                let regex = regex.unwrap_or_else(|| panic!("invalid expression {expression:?}"));
                registered.insert(regex.as_str().to_owned(), (expression, effects));
            }
        }
        let definition = |(location, regex, _): (Location, Regex, StepFunction)| {
            let (expression, effects) = match registered.remove(regex.as_str()) {
                Some((expression, effects)) => (expression.to_owned(), Some(effects)),
                None => (decompiler.expression(regex.as_str()), None),
            };
            Definition {
                location,
                regex,
                expression,
                effects,
            }
        };
        let definitions: Vec<Definition> = phrases().into_iter().map(definition).collect();
        let unknown: Vec<&str> = registered.values().map(|(text, _)| *text).collect();
        assert!(unknown.is_empty(), "effects without a step: {unknown:?}");
        let expressions = definitions.iter().map(|found| found.regex.as_str());
        let set = RegexSet::new(expressions).expect("each expression was compiled before");
        Self {
            set,
            all: definitions,
            phrases: OnceLock::new(),
        }
    }

    /// Finds the definitions that match `text`.
    pub(crate) fn find(&'static self, text: &str) -> Found {
        let matches = self.set.matches(text);
        let matching: Vec<&Definition> = matches.iter().map(|index| &self.all[index]).collect();
        match matching[..] {
            [] => Found::Undefined(phrase(text).into()),
            [one] => Found::One(one, Arc::new(one.arguments(text))),
            _ => Found::Ambiguous(Arc::new(matching)),
        }
    }

    /// All phrases.
    #[cfg(test)]
    pub(crate) fn all(&self) -> impl Iterator<Item = &Definition> {
        self.all.iter()
    }

    /// Similar known phrases, the most similar first.
    pub(crate) fn nearest(&'static self, text: &str) -> Vec<&'static str> {
        let phrases = self.phrases.get_or_init(|| Phrases::of(&self.all));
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
        quoted.find(|text| self.set.is_match(text))
    }
}

impl Phrases {
    fn of(definitions: &'static [Definition]) -> Self {
        // Phrases of earlier releases are not suggested.
        let is_current = |known: &&Definition| !known.location.path.ends_with("/legacy.rs");
        let known = definitions.iter().filter(is_current);
        let known: BTreeSet<&str> = known.map(|known| known.expression.as_str()).collect();
        let all: Vec<_> = known
            .into_iter()
            .map(|phrase| (phrase, skeleton(phrase)))
            .collect();
        let mut by_word: HashMap<String, Vec<usize>> = HashMap::new();
        for (index, (_, skeleton)) in all.iter().enumerate() {
            let words: BTreeSet<&str> = skeleton.split_whitespace().collect();
            for word in words {
                by_word.entry(word.to_owned()).or_default().push(index);
            }
        }
        Self { all, by_word }
    }

    fn nearest(&self, text: &str) -> Vec<&'static str> {
        let text = skeleton(text);
        let mut shared = vec![0_usize; self.all.len()];
        let words: BTreeSet<&str> = text.split_whitespace().collect();
        for index in words
            .into_iter()
            .filter_map(|word| self.by_word.get(word))
            .flatten()
        {
            shared[*index] += 1;
        }
        let mut candidates: Vec<usize> = (0..self.all.len()).collect();
        // Ties are broken by the difference in length.
        candidates.sort_by_key(|index| {
            let length = self.all[*index].1.len();
            (
                std::cmp::Reverse(shared[*index]),
                length.abs_diff(text.len()),
            )
        });
        let rate = |index: usize| {
            let (phrase, skeleton) = &self.all[index];
            let rating = strsim::normalized_damerau_levenshtein(&text, skeleton);
            (rating, *phrase)
        };
        let candidates = candidates.into_iter().take(CANDIDATES_MAX);
        let mut rated: Vec<(f64, &str)> = candidates
            .map(rate)
            .filter(|(rating, _)| *rating >= SIMILARITY_MIN)
            .collect();
        rated.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        let nearest = rated.into_iter().take(SUGGESTIONS_MAX);
        nearest.map(|(_, phrase)| phrase).collect()
    }
}

/// Parameters of expressions, and their values in steps: quoted texts, numbers, durations and names.
static PARAMETER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"\{[a-z]+\}|"[^"]*"|\d+(?: (?:seconds?|minutes?|ms))?|\b[A-Z][A-Z0-9_]+\b"#)
        .expect("the expression is valid")
});

/// The text with `_` for each parameter, for comparisons.
fn skeleton(text: &str) -> String {
    PARAMETER.replace_all(text, "_").replace("node _", "_")
}

/// The text as an expression: steps that differ only in their parameters have the same.
fn phrase(text: &str) -> String {
    let parameter = |found: &regex::Captures<'_>| {
        let found = found.get(0).expect("a match has its whole text");
        let is_named = text[..found.start()].ends_with("node ");
        let found = found.as_str();
        match found.chars().next() {
            Some('"') => "{string}",
            Some('0'..='9') if found.contains(' ') => "{duration}",
            Some('0'..='9') => "{int}",
            // A word in capitals, such as `LGO`, is more often a unit or an acronym than a node.
            Some('A'..='Z') if !is_named && found.bytes().all(|it| it.is_ascii_uppercase()) => {
                found
            }
            _ => "{node}",
        }
        .to_owned()
    };
    PARAMETER.replace_all(text, parameter).into_owned()
}

impl Definition {
    /// Whether this crate defines it.
    pub(crate) fn is_shipped(&self) -> bool {
        let sources = file!().trim_end_matches("check/definitions.rs");
        self.location.path.starts_with(sources)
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
        if let Some(effects) = self.effects {
            return effects(step);
        }
        let parameters = self.expression.split('{').skip(1).enumerate();
        let nodes = parameters.filter(|(_, parameter)| parameter.starts_with("node}"));
        nodes
            .map(|(position, _)| Ok(Effect::Mentions(step.get(position)?)))
            .collect()
    }

    /// The texts of the parameters of `text`, which must match.
    fn arguments(&self, text: &str) -> Vec<String> {
        let Some(captures) = self.regex.captures(text) else {
            return Vec::new();
        };
        let mut arguments: Vec<String> = Vec::new();
        let mut parameter = None;
        for (name, capture) in self.regex.capture_names().zip(captures.iter()).skip(1) {
            let value = capture.map_or("", |capture| capture.as_str());
            // A parameter of several groups, such as {string}, names them `__<parameter>_<group>`.
            let of = name
                .and_then(|name| name.strip_prefix("__")?.split_once('_'))
                .map(|(id, _)| id);
            match arguments.last_mut() {
                Some(last) if of.is_some() && of == parameter => {
                    if last.is_empty() {
                        value.clone_into(last);
                    }
                }
                _ => arguments.push(value.to_owned()),
            }
            parameter = of;
        }
        arguments
    }
}

/// The regular expressions of all registered parameter types, by name.
fn parameters() -> HashMap<&'static str, &'static str> {
    let custom = inventory::iter::<ParameterType>.into_iter();
    custom
        .map(|parameter| (parameter.name, parameter.regex))
        .collect()
}

/// The regular expression that cucumber makes of `expression`.
pub(crate) fn compile(expression: &str) -> Option<Regex> {
    Expression::regex_with_parameters(expression, &parameters())
}

/// Reconstructs step expressions from their regular expressions.
struct Decompiler(Vec<(String, String)>);

impl Decompiler {
    fn new() -> Self {
        let custom = parameters();
        let names = custom
            .keys()
            .copied()
            .chain(["string", "int", "float", "word"]);
        let parts = names.filter_map(|name| {
            let expression = format!("{{{name}}}");
            let regex = without_group_numbers(compile(&expression)?.as_str());
            Some((
                regex
                    .trim_start_matches('^')
                    .trim_end_matches('$')
                    .to_owned(),
                expression,
            ))
        });
        let mut parts: Vec<_> = parts.collect();
        // A longer pattern may contain a shorter one.
        parts.sort_by_key(|(regex, _)| std::cmp::Reverse(regex.len()));
        Self(parts)
    }

    fn expression(&self, regex: &str) -> String {
        static OPTIONAL: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"\(\?:([a-z]+)\)\?").expect("the expression is valid"));
        static CHOICE: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"\(\?:([a-z|]+)\)").expect("the expression is valid"));
        let mut text = without_group_numbers(regex);
        for (part, expression) in &self.0 {
            text = text.replace(part, expression);
        }
        let text = OPTIONAL.replace_all(&text, "($1)");
        let text = CHOICE.replace_all(&text, |choice: &regex::Captures<'_>| {
            choice[1].replace('|', "/")
        });
        text.trim_start_matches('^')
            .trim_end_matches('$')
            .replace('\\', "")
    }
}

/// Group names contain the position of their parameter, which must not affect comparisons.
fn without_group_numbers(regex: &str) -> String {
    static NUMBER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"__\d+_").expect("the expression is valid"));
    NUMBER.replace_all(regex, "__").into_owned()
}
