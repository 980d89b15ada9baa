//! Declarations: everything that the check and the listings know about a shipped phrase.
//!
//! Each file with steps has one [`declare!`], with an entry for each step under its exact expression. Nothing is derived from the words of a phrase, or from its path.

use trellis_sessions::{chain::ChainFeature, kv::KvFeature};

use super::{
    effect::{EffectsFn, StepArguments},
    own_effect::OwnEffect,
    topic::Topic,
};

/// Declares the phrases of a file. The first expression has what they have in common; each entry adds calls of [`Declaration`] to it.
///
/// ```text
/// declare! {
///     Topic::Faults.phrase();
///     "I fill the disk of {node}" => effects(limits).counts_as(&[FILL]),
///     "I make room on the disk of {node}" => effects(limits).companions(&[(Earlier, FILL)]),
/// }
/// ```
macro_rules! declare {
    ($common:expr; $($expression:literal $(=> $($method:ident($($argument:expr),*)).+)?),+ $(,)?) => {
        ::cucumber::codegen::submit! {
            $crate::phrase::Declarations(const {
                &[$(($expression, $common $($(.$method($($argument),*))+)?)),+]
            })
        }
    };
}

pub(crate) use declare;

/// Step expressions with their declarations.
pub(crate) struct Declarations(pub(crate) &'static [(&'static str, Declaration)]);

cucumber::codegen::collect!(Declarations);

/// The properties of a shipped phrase.
pub(crate) struct Declaration {
    pub(crate) topic: Topic,
    /// A subject that the application must support besides that of the topic.
    pub(crate) subject: Option<&'static str>,
    pub(crate) kv_features: &'static [KvFeature],
    /// It does as well as all of `kv_features`.
    pub(crate) other_kv_feature: Option<KvFeature>,
    pub(crate) chain_features: &'static [ChainFeature],
    pub(crate) effects: Option<EffectsFn>,
    pub(crate) own_effect: Option<OwnEffectFn>,
    pub(crate) denies: fn(&StepArguments) -> bool,
    /// The steps without which it has no effect.
    pub(crate) companions: &'static [(Position, Companion)],
    pub(crate) counts_as: &'static [Companion],
    pub(crate) reach: Reach,
    pub(crate) is_variant: bool,
    pub(crate) is_passive: bool,
}

/// Returns an effect of a step, or the message for a malformed argument.
pub(crate) type OwnEffectFn = fn(&StepArguments) -> Result<OwnEffect, String>;

/// A group of phrases, one of which another phrase needs. It has their beginnings, for messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Companion(pub(crate) &'static [&'static str]);

/// What a phrase does with the node of a dependency, such as `DB`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// It runs in the cluster of that node, with its application file.
    NamedNode,
    /// It accepts that node, and runs in the cluster of the scenario.
    AllClusters,
    /// It refuses that node.
    Members,
}

/// Where a companion must be.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Position {
    Earlier,
    Later,
    Anywhere,
}

impl Topic {
    /// A phrase of this topic that needs nothing else, and only mentions the nodes that it names.
    pub(crate) const fn phrase(self) -> Declaration {
        Declaration {
            topic: self,
            subject: None,
            kv_features: &[],
            other_kv_feature: None,
            chain_features: &[],
            effects: None,
            own_effect: None,
            denies: |_| false,
            companions: &[],
            counts_as: &[],
            reach: match self {
                Self::Values | Self::Lifecycle | Self::Faults => Reach::NamedNode,
                Self::Cluster | Self::KeyValue | Self::Chains | Self::Sources => Reach::Members,
            },
            is_variant: false,
            is_passive: false,
        }
    }
}

impl Declaration {
    /// It needs an application that supports this subject.
    pub(crate) const fn needs_subject(mut self, subject: &'static str) -> Self {
        self.subject = Some(subject);
        self
    }

    /// It needs these features of a key-value store.
    pub(crate) const fn needs_kv(mut self, features: &'static [KvFeature]) -> Self {
        self.kv_features = features;
        self
    }

    /// This feature of a key-value store does too.
    pub(crate) const fn or_kv(mut self, feature: KvFeature) -> Self {
        self.other_kv_feature = Some(feature);
        self
    }

    /// It needs these features of a chain.
    pub(crate) const fn needs_chain(mut self, features: &'static [ChainFeature]) -> Self {
        self.chain_features = features;
        self
    }

    /// Its effects, or the message for a malformed argument.
    pub(crate) const fn effects(mut self, effects: EffectsFn) -> Self {
        self.effects = Some(effects);
        self
    }

    /// An effect that follows those.
    pub(crate) const fn also(mut self, effect: OwnEffectFn) -> Self {
        self.own_effect = Some(effect);
        self
    }

    /// Whether a step passes if its text is found nowhere. A phrase that says so through `{nodes}` or a condition does not need this.
    pub(crate) const fn denies(mut self, denies: fn(&StepArguments) -> bool) -> Self {
        self.denies = denies;
        self
    }

    /// It needs each of these in its scenario.
    pub(crate) const fn companions(mut self, needed: &'static [(Position, Companion)]) -> Self {
        self.companions = needed;
        self
    }

    /// It is each of these companions.
    pub(crate) const fn counts_as(mut self, companions: &'static [Companion]) -> Self {
        self.counts_as = companions;
        self
    }

    /// It treats dependencies differently from the other phrases of its topic.
    pub(crate) const fn reaches(mut self, reach: Reach) -> Self {
        self.reach = reach;
        self
    }

    /// It does not act on the system. If it is an assertion, it does not ask the nodes either.
    pub(crate) const fn passive(mut self) -> Self {
        self.is_passive = true;
        self
    }

    /// It says nearly the same as another phrase, so `trellis steps` lists only that one.
    pub(crate) const fn variant(mut self) -> Self {
        self.is_variant = true;
        self
    }
}
