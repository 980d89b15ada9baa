//! Step definitions: matches a step to its function, arguments and effects.

use std::{
    cell::LazyCell,
    collections::HashMap,
    panic::AssertUnwindSafe,
    sync::{Arc, LazyLock, OnceLock},
};

use cucumber::{
    codegen::{
        Deferred, LazyRegex, StepConstructor, StepPattern, WorldInventory, inventory, step_pattern,
    },
    step::{Context, Location},
};
use futures::FutureExt as _;
use parking_lot::Mutex;
use regex::Regex;
use trellis_sessions::{StepResult, error_of_panic};

use super::{Shipped, TrellisWorld};
use crate::phrase::{
    Composite, Declaration, Decompiler, Effect, EffectsFn, Meaning, StepArguments, StepEffects,
    Subject, Trie, arguments, as_expression, compile, groups, regex_of, required_words,
};

/// The number of texts whose definitions are remembered.
const REMEMBERED_MAX: usize = 10_000;

/// One step function.
pub struct Definition {
    /// Its source location.
    pub location: Location,
    /// Its expression, reconstructed from its regular expression if that is all there is.
    pub expression: String,
    source: Source,
    /// Whether its attribute is `then`.
    pub(crate) is_assertion: bool,
    /// A text without these words cannot match, so most expressions are never compiled.
    words: Vec<Vec<String>>,
    regex: OnceLock<Regex>,
    /// Its properties, if it is shipped.
    pub declaration: Option<&'static Declaration>,
    /// The steps that run before its function.
    pub(crate) composite: Option<&'static Composite>,
}

/// How a step function is registered.
enum Source {
    /// By `#[phrase]`.
    Shipped(&'static Shipped),
    /// By a step attribute of cucumber.
    User {
        function: StepFunction,
        deferred: Option<Deferred>,
        /// What `effects!` declares for it.
        effects: Option<EffectsFn>,
    },
}

impl std::fmt::Debug for Definition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Debug::fmt(&self.expression, f)
    }
}

/// The definitions that match a step.
#[derive(Clone)]
pub enum Found {
    /// No match; contains the text with placeholders for its parameters.
    Undefined(Arc<str>),
    /// Several matches.
    Ambiguous(Arc<Vec<&'static Definition>>),
    /// One match, with its arguments.
    One(&'static Definition, Arc<Vec<String>>),
}

/// All phrases of this program. Each means the same after every keyword.
pub struct Definitions {
    all: Vec<Definition>,
    /// The indexes in `all`.
    trie: Trie,
    /// By the text of a step. The check, the reports and the run each ask for it, and many scenarios share it.
    found: Mutex<HashMap<String, Found>>,
}

type StepFunction = cucumber::Step<TrellisWorld>;

/// The definitions that the step attributes of cucumber have registered.
fn user_definitions() -> Vec<Definition> {
    fn of<T: inventory::Collect + StepConstructor<TrellisWorld>>()
    -> impl Iterator<Item = (Location, LazyRegex, StepFunction)> {
        inventory::iter::<T>.into_iter().map(StepConstructor::inner)
    }
    type World = TrellisWorld;
    let decompiler = LazyCell::new(Decompiler::new);
    let definition = |((location, regex, function), is_assertion)| {
        let StepPattern { deferred, compiled } = step_pattern(regex);
        let written = deferred.as_ref().map(Deferred::expression);
        let decompiled = || Some(decompiler.expression(compiled.as_ref()?.as_str()));
        Definition {
            location,
            expression: written
                .map(str::to_owned)
                .or_else(decompiled)
                .unwrap_or_default(),
            is_assertion,
            words: written.map_or_default(required_words),
            regex: compiled.map_or_default(OnceLock::from),
            source: Source::User {
                function,
                deferred,
                effects: None,
            },
            declaration: None,
            composite: None,
        }
    };
    of::<<World as WorldInventory>::Given>()
        .chain(of::<<World as WorldInventory>::When>())
        .map(|it| (it, false))
        .chain(of::<<World as WorldInventory>::Then>().map(|it| (it, true)))
        .map(definition)
        .collect()
}

impl Definitions {
    /// The definitions that are registered for [`TrellisWorld`].
    pub fn get() -> &'static Self {
        static DEFINITIONS: LazyLock<Definitions> = LazyLock::new(Definitions::collect);
        &DEFINITIONS
    }

    fn collect() -> Self {
        let mut all = user_definitions();
        for composite in inventory::iter::<Composite>() {
            declared(&composite.plain_expression(), &mut all).composite = Some(composite);
        }
        for (expression, of_step) in inventory::iter::<StepEffects>().flat_map(|it| it.0) {
            if let Source::User { effects, .. } = &mut declared(expression, &mut all).source {
                *effects = Some(*of_step);
            }
        }
        all.extend(inventory::iter::<Shipped>().map(Definition::shipped));
        let mut trie = Trie::default();
        for (index, definition) in all.iter().enumerate() {
            trie.add(&definition.words, index);
        }
        Self {
            all,
            trie,
            found: Mutex::default(),
        }
    }

    fn matching(&self, text: &str) -> Vec<&Definition> {
        let words: Vec<&str> = text.split(' ').collect();
        let indexes = self.trie.candidates(text);
        // The trie leaves out the words that have alternatives.
        let has = |choices: &Vec<String>| choices.iter().any(|it| words.contains(&it.as_str()));
        let candidates = indexes.into_iter().map(|index| &self.all[index]);
        candidates
            .filter(|it| it.words.iter().all(has) && it.regex().is_match(text))
            .collect()
    }

    /// Finds the definitions that match `text`. Those of the program come before shipped ones, so that a new phrase of a release breaks no program.
    pub fn find(&'static self, text: &str) -> Found {
        if let Some(found) = self.found.lock().get(text) {
            return found.clone();
        }
        let found = self.search(text);
        let mut all = self.found.lock();
        if all.len() >= REMEMBERED_MAX {
            all.clear();
        }
        all.insert(text.to_owned(), found.clone());
        found
    }

    fn search(&'static self, text: &str) -> Found {
        let mut matching = self.matching(text);
        if !matching.iter().all(|it| it.is_shipped()) {
            matching.retain(|it| !it.is_shipped());
        }
        match matching[..] {
            [] => Found::Undefined(as_expression(text).into()),
            [one] => Found::One(one, Arc::new(arguments(one.regex(), text))),
            _ => Found::Ambiguous(Arc::new(matching)),
        }
    }

    /// All phrases.
    pub fn all(&self) -> impl Iterator<Item = &Definition> {
        self.all.iter()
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
    let index = index.unwrap_or_else(|| panic!("`effects!` or `expands!` names {expression:?}, but no step definition has that expression"));
    expression.clone_into(&mut all[index].expression);
    &mut all[index]
}

/// The index of the definition of `expression`.
fn position_of(expression: &str, all: &[Definition]) -> Option<usize> {
    let written = |it: &Definition| it.deferred().is_some() && it.expression == expression;
    all.iter().position(written).or_else(|| {
        let regex = compile(expression);
        let regex = regex.unwrap_or_else(|| panic!("invalid expression {expression:?}"));
        // Those that need no compilation first.
        let (compiled, deferred): (Vec<usize>, Vec<usize>) =
            (0..all.len()).partition(|index| all[*index].deferred().is_none());
        let mut indexes = compiled.into_iter().chain(deferred);
        indexes.find(|index| all[*index].regex().as_str() == regex.as_str())
    })
}

impl Definition {
    fn shipped(shipped: &'static Shipped) -> Self {
        Self {
            location: shipped.location,
            expression: shipped.expression.to_owned(),
            source: Source::Shipped(shipped),
            is_assertion: shipped.is_assertion,
            words: required_words(shipped.expression),
            regex: OnceLock::new(),
            declaration: Some(&shipped.declaration),
            composite: None,
        }
    }

    fn deferred(&self) -> Option<&Deferred> {
        match &self.source {
            Source::Shipped(_) => None,
            Source::User { deferred, .. } => deferred.as_ref(),
        }
    }

    /// The pattern of its text.
    pub fn regex(&self) -> &Regex {
        self.regex.get_or_init(|| {
            let regex = match self.source {
                Source::Shipped(it) => regex_of(it.expression, it.patterns),
                Source::User { .. } => self.deferred().and_then(Deferred::compile),
            };
            regex.unwrap_or_else(|| panic!("invalid expression {:?}", self.expression))
        })
    }

    /// Calls its function for `step`, which must match.
    pub(super) async fn call(
        &self,
        world: &mut TrellisWorld,
        step: &StepArguments<'_>,
    ) -> StepResult {
        let called = async {
            match self.source {
                Source::Shipped(it) => (it.function)(world, step).await,
                Source::User { function, .. } => {
                    let matches = groups(self.regex(), &step.value);
                    let step = step.step.clone();
                    function(world, Context { step, matches }).await;
                    Ok(())
                }
            }
        };
        // Cucumber's attributes turn the error of a step into a panic. In a shipped step, a panic is a bug.
        let ended = AssertUnwindSafe(called).catch_unwind().await;
        ended.unwrap_or_else(|panic| Err(error_of_panic(&*panic)))
    }

    /// Whether lists and suggestions have it: it is no variant of another phrase.
    pub fn is_listed(&self) -> bool {
        !self.declaration.is_some_and(|it| it.is_variant)
    }

    /// Whether this crate defines it.
    pub(crate) fn is_shipped(&self) -> bool {
        self.declaration.is_some()
    }

    /// Whether it is a user's step that has not declared what it does.
    pub(crate) fn has_unknown_effects(&self) -> bool {
        matches!(self.source, Source::User { effects: None, .. })
    }

    /// The subjects that an application must support for it.
    pub(crate) fn subjects(&self) -> Vec<&'static str> {
        match self.declaration {
            Some(it) => it.topic.subject().into_iter().chain(it.subject).collect(),
            None => Subject::of(self.location.path).map(|it| it.name).collect(),
        }
    }

    /// The types of its parameters.
    pub fn parameters(&self) -> impl Iterator<Item = &str> {
        let parameters = self.expression.split('{').skip(1);
        parameters.filter_map(|rest| Some(rest.split_once('}')?.0))
    }

    /// What a step with these arguments does.
    ///
    /// # Errors
    /// A malformed argument.
    pub(crate) fn meaning(&self, step: &StepArguments) -> Result<Meaning, String> {
        let has_data = step.table.is_some() || step.docstring.is_some();
        // Phrases of other crates need not follow the convention of the colon.
        if has_data && !self.expression.ends_with(':') && self.is_shipped() {
            return Err("the step takes no table or doc string".to_owned());
        }
        if step.table.is_some() && step.docstring.is_some() && self.is_shipped() {
            return Err("the step takes a table or a doc string, not both".to_owned());
        }
        match self.source {
            Source::Shipped(it) => {
                let mut meaning = Meaning::default();
                (it.meaning)(step, &mut meaning)?;
                meaning.finish()
            }
            Source::User {
                effects: Some(of), ..
            } => of(step).map(Meaning::of),
            Source::User { .. } => {
                let nodes = self.parameters().enumerate();
                let nodes = nodes.filter(|(_, parameter)| *parameter == "node");
                let mentions = nodes.map(|(position, _)| step.get(position).map(Effect::Mentions));
                mentions.collect::<Result<_, _>>().map(Meaning::of)
            }
        }
    }
}
