//! Declarations: everything that the check and the listings know about a shipped phrase.
//!
//! Each step definition has the attribute `#[phrase]`, and each file a constant `PHRASE` with what its phrases have in common.
//! `#[phrase]` also reads the step attribute below it, which therefore needs no import.
//!
//! ```text
//! #[phrase(counts_as(&[FILL]), check = mebibytes(size), effect = Does(Operation::LimitDisk, node))]
//! #[given(expr = "{node} has a disk of {count} MiB")]
//! fn limit(world: &mut TrellisWorld, node: NodeRef, size: Count) -> StepResult
//! ```
//!
//! | entry | meaning |
//! | --- | --- |
//! | a method of [`Declaration`] | a property of the phrase |
//! | `check = ..` | a `Result`, whose error refuses the step before the run |
//! | `effect = ..` | any [`Effects`](super::Effects) |
//!
//! Checks and effects can use the parameters of the function, and `step` for its table or doc string.
//! The type of each parameter adds its own effects, so a phrase declares only what its types cannot say.

use trellis_sessions::{chain::ChainFeature, kv::KvFeature};

use super::{StepRole, topic::Topic};

/// The properties of a shipped phrase.
#[must_use]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct Declaration {
    pub(crate) topic: Topic,
    /// A subject that the application must support besides that of the topic.
    pub(crate) subject: Option<&'static str>,
    pub(crate) kv_features: &'static [KvFeature],
    /// It does as well as all of `kv_features`.
    pub(crate) other_kv_feature: Option<KvFeature>,
    pub(crate) chain_features: &'static [ChainFeature],
    /// The steps without which it has no effect.
    pub companions: &'static [(Position, Companion)],
    /// The companions that other phrases may require, and that this one is.
    pub counts_as: &'static [Companion],
    pub(crate) reach: Reach,
    pub(crate) is_of_load: bool,
    pub(crate) is_variant: bool,
    pub(crate) is_passive: bool,
    pub(crate) ends_windows: bool,
    pub(crate) role: Option<StepRole>,
}

/// A group of phrases, one of which another phrase needs. It has their beginnings, for messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Companion(pub &'static [&'static str]);

/// What a phrase does with a node of another cluster, such as `DB`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// It runs in the cluster of that node, with its application file.
    NamedNode,
    /// It accepts the nodes of all clusters, and stays in its own.
    AllClusters,
}

/// Where a companion must be.
#[derive(Debug, Clone, Copy)]
pub enum Position {
    /// Before the step.
    Earlier,
    /// After it.
    Later,
    /// On either side.
    Anywhere,
}

impl Topic {
    /// A phrase of this topic that needs nothing else, and only mentions the nodes that it names.
    pub const fn phrase(self) -> Declaration {
        Declaration {
            topic: self,
            subject: None,
            kv_features: &[],
            other_kv_feature: None,
            chain_features: &[],
            companions: &[],
            counts_as: &[],
            reach: Reach::NamedNode,
            is_of_load: false,
            is_variant: false,
            is_passive: false,
            ends_windows: false,
            role: None,
        }
    }
}

impl Declaration {
    /// It needs an application that supports this subject.
    pub const fn needs_subject(mut self, subject: &'static str) -> Self {
        self.subject = Some(subject);
        self
    }

    /// It needs these features of a key-value store.
    pub const fn needs_kv(mut self, features: &'static [KvFeature]) -> Self {
        self.kv_features = features;
        self
    }

    /// This feature of a key-value store does too.
    pub const fn or_kv(mut self, feature: KvFeature) -> Self {
        self.other_kv_feature = Some(feature);
        self
    }

    /// It needs these features of a chain.
    pub const fn needs_chain(mut self, features: &'static [ChainFeature]) -> Self {
        self.chain_features = features;
        self
    }

    /// It needs each of these in its scenario.
    pub const fn companions(mut self, needed: &'static [(Position, Companion)]) -> Self {
        self.companions = needed;
        self
    }

    /// It is each of these companions.
    pub const fn counts_as(mut self, companions: &'static [Companion]) -> Self {
        self.counts_as = companions;
        self
    }

    /// It starts or judges load. That belongs to the cluster after `in`, also if the step names a node of a dependency.
    pub const fn of_load(mut self) -> Self {
        self.is_of_load = true;
        self
    }

    /// It treats the nodes of other clusters in this way.
    pub const fn reaches(mut self, reach: Reach) -> Self {
        self.reach = reach;
        self
    }

    /// It does not act on the system. If it is an assertion, it does not ask the nodes either.
    pub const fn passive(mut self) -> Self {
        self.is_passive = true;
        self
    }

    /// Later claims about effects count from its end.
    pub const fn ends_windows(mut self) -> Self {
        self.ends_windows = true;
        self
    }

    /// A search treats it in this way.
    pub const fn role(mut self, role: StepRole) -> Self {
        self.role = Some(role);
        self
    }

    /// It says nearly the same as another phrase, so `trellis steps` lists only that one.
    pub const fn variant(mut self) -> Self {
        self.is_variant = true;
        self
    }
}
