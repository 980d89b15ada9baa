//! Effects: the actions of a step, derived from its text alone, so that a scenario can be checked before it runs.
//!
//! A phrase without registered effects mentions the nodes that it names. Register others next to the step with [`effects!`](crate::effects).

mod details;

use std::{fmt, ops::Deref};

use cucumber::gherkin::Step;
use trellis_domain::{AppName, Capability, EndpointName, ManagedNode, NodeName, Operation};
use trellis_sessions::{Program, StepError, StepResult};

use super::{ExternalRow, NodeRef, RandomFaults, Reads, ValueText, parsed};

pub use details::{
    Absence, ChainEffect, ChainOption, EffectClaim, KindEffect, Rise, SnapshotEffect,
};

/// Step expressions with their effects. Register them with [`effects!`](crate::effects).
pub struct StepEffects(pub &'static [(&'static str, EffectsFn)]);

/// Returns the effects of a step, or the message for a malformed argument.
pub(crate) type EffectsFn = fn(&StepArguments) -> Result<Vec<Effect>, String>;

cucumber::codegen::collect!(StepEffects);

/// Registers the effects of phrases: the expression of each, and a function from its arguments to its effects.
///
/// ```ignore
/// effects! {
///     "I stop {node}" => |step| step.does(Operation::Stop, 0),
/// }
/// ```
#[macro_export]
macro_rules! effects {
    ($($expression:literal => $of:expr),+ $(,)?) => {
        ::cucumber::codegen::submit! { $crate::phrase::StepEffects(&[$(($expression, $of)),+]) }
    };
}

/// A step of a feature with its parameters. Dereferences to the step, for its table and doc string.
#[derive(Debug)]
pub struct StepArguments<'a> {
    #[doc(hidden)]
    pub step: &'a Step,
    /// The parameters in order, without the quotes of `{string}`.
    pub(crate) values: &'a [String],
}

impl Deref for StepArguments<'_> {
    type Target = Step;

    fn deref(&self) -> &Step {
        self.step
    }
}

/// An action or requirement of a step.
// The hidden variants serve the shipped phrases, and are no part of the supported API.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Effect {
    /// The scenario uses this application.
    Uses(AppName),
    /// The cluster begins with these managed nodes.
    Founds(Vec<NodeName>),
    /// A new cluster, whose nodes start on demand. The number is not a limit.
    Capacity(usize),
    /// Configures this node, which a later step must start.
    Configures(NodeName),
    /// A required program is missing, so the scenario is refused, or skipped with `--missing skip`.
    Lacks(Program),
    /// These files describe the cluster: one, or several with `:` between them.
    Describes(String),
    /// Borrows these external nodes.
    Borrows(Vec<ExternalRow>),
    /// Attaches to this cluster: a name in the settings, or `provider:cluster`.
    Attaches(String),
    /// Starts this many foreign nodes, which the scenario does not borrow yet.
    Foreign(usize),
    /// The scenario borrows the foreign nodes: it lists them, or attaches to them through the provider of this name.
    BorrowsForeign(Option<String>),
    /// Boots a cluster of only borrowed nodes.
    BootsBorrowed,
    /// Declares this node as owned although a source lists it as borrowed.
    Adopts(NodeName),
    /// Allows this capability on this borrowed node.
    OptsIn(NodeName, Capability),
    /// Adds this node to the cluster if it is new.
    Starts(NodeName),
    /// Starts these nodes, each after its peers.
    StartsAll(Vec<ManagedNode>),
    /// The step refers to this node.
    Mentions(NodeRef),
    /// The step refers to this node, which may be a foreign one that is not in the scenario.
    MentionsAny(NodeRef),
    /// The step applies this operation to this node.
    Does(Operation, NodeRef),
    /// The step applies this operation to every managed node.
    DoesToAll(Operation),
    /// The step applies this operation to every managed node of this kind.
    DoesToKind(Operation, trellis_domain::KindName),
    /// Sets a path to a value in the configuration of this node, or of all later nodes.
    Overrides(Option<NodeName>, String, String),
    /// Sets a path to a value in the deployment settings of a chain.
    OverridesDeployment(String, String),
    /// The wallet of this name belongs to the account with this number, at this node.
    OpensWallet(String, u64, NodeName),
    /// The step refers to this wallet.
    UsesWallet(String),
    /// The step records a value under a name.
    Records(Recorded, String),
    /// The step uses this value, request or command of the application.
    Reads(Reads),
    /// The step queries a Prometheus server.
    QueriesMetrics,
    /// The step uses a recorded value.
    Recalls(Recorded, String),
    /// Later steps may refer to `the isolated node`.
    #[doc(hidden)]
    Isolates,
    /// Later steps may refer to `the victim node`.
    #[doc(hidden)]
    ChoosesVictim,
    /// Splits the network as its table says.
    #[doc(hidden)]
    Partitions,
    /// Limits the network fault of the step to this port.
    #[doc(hidden)]
    OnPort(EndpointName),
    /// Injects the declared fault of this name.
    #[doc(hidden)]
    Injects(String),
    /// Heals the declared fault of this name.
    #[doc(hidden)]
    Heals(String),
    /// Ends faults that this operation has caused.
    #[doc(hidden)]
    Ends(Operation),
    /// Claims that keys are missing.
    #[doc(hidden)]
    ReadsAbsence(Absence),
    /// Injects random faults.
    #[doc(hidden)]
    InjectsRandom(RandomFaults),
    /// Claims an effect of earlier steps.
    #[doc(hidden)]
    Claims(EffectClaim),
    /// Allows alarms, also those before it.
    #[doc(hidden)]
    AllowsAlarms,
    /// Works only on a stub.
    #[doc(hidden)]
    NeedsStub,
    /// Names the backend of its scenario.
    #[doc(hidden)]
    RunsOn(String),
    /// Replaces the last answer.
    #[doc(hidden)]
    GetsAnswer,
    /// Waits for a response of one node, and does not keep it.
    #[doc(hidden)]
    SkipsAnswer,
    /// Reads the last answer.
    #[doc(hidden)]
    ReadsAnswer,
    /// Asserts the status of the last answer.
    #[doc(hidden)]
    AssertsStatus,
    /// Asserts that the stream of this request lacks certain messages.
    #[doc(hidden)]
    DeniesMessages(String),
    /// Records this value of the last answer under a name.
    #[doc(hidden)]
    RecordsPart(String, ValueText),
    /// Makes the value with this name a secret.
    #[doc(hidden)]
    Conceals(String),
    /// Sends this template as `Authorization`.
    #[doc(hidden)]
    Authorizes(String),
    /// Uses the transactions whose names begin with this.
    #[doc(hidden)]
    RecallsPrefix(String),
    /// Starts load that names its transactions.
    #[doc(hidden)]
    NamesTransactions,
    /// Claims something about all final transactions.
    #[doc(hidden)]
    CountsTransactions,
    /// Sets or changes the kinds of nodes.
    #[doc(hidden)]
    Kind(KindEffect),
    /// Takes or uses a snapshot.
    #[doc(hidden)]
    Snapshot(SnapshotEffect),
    /// Configures the chain, or its declared scenario.
    #[doc(hidden)]
    Chain(ChainEffect),
}

/// The names of the next `count` foreign nodes after `present` ones: `THEIRS_1` and so on.
pub fn foreign_names(present: usize, count: usize) -> impl Iterator<Item = NodeName> {
    let numbers = present + 1..=present + count;
    numbers.map(|n| {
        let name = format!("THEIRS_{n}");
        name.parse().expect("THEIRS_n is a node name")
    })
}

/// The kinds of values that steps record by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recorded {
    /// A height of a chain.
    Height,
    /// A block.
    Block,
    /// A transaction.
    Transaction,
    /// A value of a node or an answer.
    Value,
}

impl fmt::Display for Recorded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Height => "recorded height",
            Self::Block => "recorded block",
            Self::Transaction => "transaction",
            Self::Value => "recorded value",
        })
    }
}

impl Effect {
    /// The operation that it does to one node or to several.
    pub(crate) fn operation(&self) -> Option<Operation> {
        match self {
            Self::Does(it, _) | Self::DoesToAll(it) | Self::DoesToKind(it, _) => Some(*it),
            _ => None,
        }
    }
}

impl StepArguments<'_> {
    /// The parameter at `position` as a `T`.
    pub fn get<T: std::str::FromStr<Err: std::fmt::Display>>(
        &self,
        position: usize,
    ) -> Result<T, String> {
        let value = self.values.get(position);
        parsed(value.ok_or("the step lacks a parameter")?)
    }

    /// The same for the function of a step. The check has refused a malformed argument, unless `world.run` passes it.
    #[doc(hidden)]
    pub fn argument<T: std::str::FromStr<Err: fmt::Display>>(
        &self,
        position: usize,
    ) -> StepResult<T> {
        let text = &self.values[position];
        text.parse()
            .map_err(|error| StepError::mistake(format!("cannot read {text:?}: {error}")))
    }

    /// The parameter at `position` as a percentage from 1 to 100.
    pub fn percent(&self, position: usize) -> Result<u8, String> {
        let percent = self.get(position).ok().filter(|it| (1..=100).contains(it));
        percent.ok_or_else(|| "expected 1 to 100 %".to_owned())
    }

    /// The node that the parameter at `position` names. A role is refused: it can only be resolved in a running cluster.
    pub fn node_name(&self, position: usize) -> Result<NodeName, String> {
        self.get::<NodeRef>(position)?.written_name()
    }

    /// Does `operation` to the node that the parameter at `position` names.
    pub fn does(&self, operation: Operation, position: usize) -> Result<Vec<Effect>, String> {
        Ok(vec![Effect::Does(operation, self.get(position)?)])
    }

    /// The wallets that the parameters at `positions` name.
    pub fn wallets(&self, positions: &[usize]) -> Result<Vec<Effect>, String> {
        let names = positions.iter().map(|position| self.get(*position));
        names.map(|name| Ok(Effect::UsesWallet(name?))).collect()
    }
}
