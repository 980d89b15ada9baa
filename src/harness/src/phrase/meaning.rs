//! The meaning of one step: what its declaration and the types of its arguments say that it does.
//!
//! The check and the run both read it, so neither has to look at the words of the step.

use std::{fmt::Display, str::FromStr};

use trellis_bootstrap::FilePattern;
use trellis_domain::Operation;

use super::{
    ChainEffect, Effect, EffectClaim, KindEffect, NodeRef, RandomFaults, Recorded, SnapshotEffect,
    Template,
};

#[derive(Default)]
pub struct Meaning {
    /// In the order in which the check follows them.
    pub(crate) effects: Vec<Effect>,
    pub(crate) uploads: Vec<String>,
    /// Whether it passes if its texts match nothing.
    pub(super) denies: bool,
    pub(super) mentioned: Vec<NodeRef>,
    pub(crate) templates: Vec<Template>,
}

/// The type of a parameter of a step definition.
pub trait Argument {
    /// Adds the effects that an argument of this type has in every phrase.
    ///
    /// # Errors
    /// A malformed argument.
    fn state(&self, _meaning: &mut Meaning) -> Result<(), String> {
        Ok(())
    }
}

/// What may follow `effect =` in a declaration.
pub trait Effects {
    /// Adds them to the meaning of a step.
    fn add_to(self, meaning: &mut Meaning);
}

/// Says whether the step passes if its texts match nothing. `{nodes}` and `{condition}` say that by themselves.
pub struct Denies(pub bool);

/// A file that the step sends, relative to the application file.
pub struct Upload(pub String);

/// A node that need not belong to the scenario.
pub struct Unknown(pub NodeRef);

impl Meaning {
    /// That of a step of the user.
    pub(crate) fn of(effects: Vec<Effect>) -> Self {
        Self {
            effects,
            ..Self::default()
        }
    }

    /// Puts the nodes and the recorded values that the step needs before its other effects.
    ///
    /// # Errors
    /// A template that would let a claim of absence pass.
    pub(crate) fn finish(mut self) -> Result<Self, String> {
        let mut names = Vec::new();
        for template in &self.templates {
            names.extend(template.names(self.denies)?);
        }
        let mut mentioned = std::mem::take(&mut self.mentioned);
        let mut handled: Vec<NodeRef> = self.effects.iter().filter_map(node_of).collect();
        handled.dedup();
        for node in &handled {
            forget(&mut mentioned, node);
        }
        let recalls = names
            .into_iter()
            .map(|name| Effect::Recalls(Recorded::Value, name));
        let mentions = mentioned.into_iter().map(Effect::Mentions);
        self.effects.splice(..0, mentions.chain(recalls));
        Ok(self)
    }

    /// What it claims about an effect of earlier steps.
    pub fn claim(&self) -> Option<EffectClaim> {
        self.effects.iter().find_map(|it| match it {
            Effect::Claims(claim) => Some(claim.clone()),
            _ => None,
        })
    }

    pub(crate) fn random_faults(&self) -> Option<&RandomFaults> {
        self.effects.iter().find_map(|it| match it {
            Effect::InjectsRandom(faults) => Some(faults),
            _ => None,
        })
    }
}

/// The node that an effect checks by itself, or adds to the scenario.
fn node_of(effect: &Effect) -> Option<NodeRef> {
    match effect {
        Effect::Does(_, node) => Some(node.clone()),
        Effect::Configures(name) | Effect::Adopts(name) | Effect::OptsIn(name, _) => {
            Some(NodeRef::Named(name.clone()))
        }
        _ => None,
    }
}

/// Removes only one mention, because a new node cannot also be its own peer.
fn forget(mentioned: &mut Vec<NodeRef>, node: &NodeRef) {
    if let Some(index) = mentioned.iter().position(|it| it == node) {
        mentioned.remove(index);
    }
}

/// A `check =` that refuses the step with `problem`, unless `holds` is true.
pub fn require(holds: bool, problem: &str) -> Result<(), String> {
    holds.ok_or_else(|| problem.to_owned())
}

/// A `{string}` as a `T`.
pub fn parsed<T: FromStr<Err: Display>>(text: &str) -> Result<T, String> {
    text.parse().map_err(|error: T::Err| error.to_string())
}

/// The effects of a step that does `operation` to each of `nodes`.
pub fn does_to_each(operation: Operation, nodes: impl IntoIterator<Item = NodeRef>) -> Vec<Effect> {
    let does = |node| Effect::Does(operation, node);
    nodes.into_iter().map(does).collect()
}

impl Argument for NodeRef {
    fn state(&self, meaning: &mut Meaning) -> Result<(), String> {
        meaning.mentioned.push(self.clone());
        Ok(())
    }
}

/// Implements [`Argument`] for types without effects.
#[macro_export]
macro_rules! plain_argument {
    ($($kind:ty),+) => { $(impl $crate::phrase::Argument for $kind {})+ };
}

plain_argument!(String, u8, u32, u64, u128, usize, i32, f64, FilePattern);

impl Effects for Effect {
    fn add_to(self, meaning: &mut Meaning) {
        meaning.effects.push(self);
    }
}

impl Effects for KindEffect {
    fn add_to(self, meaning: &mut Meaning) {
        meaning.effects.push(Effect::Kind(self));
    }
}

impl Effects for SnapshotEffect {
    fn add_to(self, meaning: &mut Meaning) {
        meaning.effects.push(Effect::Snapshot(self));
    }
}

impl Effects for ChainEffect {
    fn add_to(self, meaning: &mut Meaning) {
        meaning.effects.push(Effect::Chain(self));
    }
}

impl Effects for Denies {
    fn add_to(self, meaning: &mut Meaning) {
        meaning.denies |= self.0;
    }
}

impl Effects for Unknown {
    fn add_to(self, meaning: &mut Meaning) {
        forget(&mut meaning.mentioned, &self.0);
    }
}

impl Effects for Upload {
    fn add_to(self, meaning: &mut Meaning) {
        meaning.uploads.push(self.0);
    }
}

impl Effects for Template {
    fn add_to(self, meaning: &mut Meaning) {
        meaning.templates.push(self);
    }
}

impl<T: Effects> Effects for Vec<T> {
    fn add_to(self, meaning: &mut Meaning) {
        for effects in self {
            effects.add_to(meaning);
        }
    }
}

impl<T: Effects> Effects for Option<T> {
    fn add_to(self, meaning: &mut Meaning) {
        if let Some(effects) = self {
            effects.add_to(meaning);
        }
    }
}

impl<A: Effects, B: Effects> Effects for (A, B) {
    fn add_to(self, meaning: &mut Meaning) {
        self.0.add_to(meaning);
        self.1.add_to(meaning);
    }
}
