//! Effects: what a phrase will do, known from its text alone, so that a scenario can be checked before it runs.
//!
//! A phrase without registered effects mentions the nodes that it names. Register more beside the step with [`effects!`](crate::effects).

use std::{fmt, ops::Deref};

use cucumber::gherkin::Step;
use trellis_domain::{AppName, Capability, ManagedNode, NodeName, Operation};

use crate::{NodeRef, Program, external::ExternalRow, values::Reads};

/// Step expressions with their effects. Register them with [`effects!`](crate::effects).
pub struct StepEffects(pub &'static [(&'static str, EffectsFn)]);

/// Returns the effects of a step, or the message for a malformed argument.
pub(crate) type EffectsFn = fn(&StepArguments) -> Result<Vec<Effect>, String>;

cucumber::codegen::collect!(StepEffects);

/// Registers what phrases will do: the expression of each, and a function from its arguments to its effects.
///
/// ```ignore
/// effects! {
///     "I stop {node}" => |step| step.does(Operation::Stop, 0),
/// }
/// ```
#[macro_export]
macro_rules! effects {
    ($($expression:literal => $of:expr),+ $(,)?) => {
        ::cucumber::codegen::submit! { $crate::StepEffects(&[$(($expression, $of)),+]) }
    };
}

/// A step of a feature with its parameters. Dereferences to the step, for its table and doc string.
#[derive(Debug)]
pub struct StepArguments<'a> {
    pub(crate) step: &'a Step,
    /// The parameters in order, without the quotes of `{string}`.
    pub(crate) values: &'a [String],
}

impl Deref for StepArguments<'_> {
    type Target = Step;

    fn deref(&self) -> &Step {
        self.step
    }
}

/// Something that a step will do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// The scenario uses this application.
    Uses(AppName),
    /// The cluster begins with these managed nodes.
    Founds(Vec<NodeName>),
    /// The cluster may have so many nodes, which start on demand.
    Capacity(usize),
    /// This node is to have a configuration of its own; it must not run yet, and come later.
    Configures(NodeName),
    /// This machine lacks something without which the scenario cannot run, so it is skipped.
    Lacks(Program),
    /// These files describe the cluster: one, or several with `:` between them.
    Describes(String),
    /// These nodes run already and are borrowed.
    Borrows(Vec<ExternalRow>),
    /// The nodes of this cluster, by a name of the settings or as `provider:cluster`, run already and are borrowed.
    Attaches(String),
    /// So many more foreign nodes run, which are not in the scenario yet.
    Foreign(usize),
    /// The scenario borrows the foreign nodes: it lists them, or attaches to them through the provider of this name.
    BorrowsForeign(Option<String>),
    /// The cluster is one of nodes that are not ours, and is complete now.
    BootsBorrowed,
    /// This node is ours, although something else says that it is not.
    Adopts(NodeName),
    /// This may be done to this node, although it is borrowed.
    OptsIn(NodeName, Capability),
    /// This node comes into the cluster if it is not in it yet.
    Starts(NodeName),
    /// These nodes come into the cluster, or begin it, each after the peers that it names.
    StartsAll(Vec<ManagedNode>),
    /// The step refers to this node.
    Mentions(NodeRef),
    /// The step refers to this node, or of a foreign one that is not in the scenario.
    MentionsAny(NodeRef),
    /// The step does this to this node.
    Does(Operation, NodeRef),
    /// The step does this to every managed node.
    DoesToAll(Operation),
    /// This path gets this value in the configuration of this node, or of all that start from now on.
    Overrides(Option<NodeName>, String, String),
    /// This path gets this value in what all nodes of a chain share.
    OverridesDeployment(String, String),
    /// The wallet of this name belongs to the account with this number, at this node.
    OpensWallet(String, u64, NodeName),
    /// The step refers to this wallet.
    UsesWallet(String),
    /// The step gives something a name that later steps may use.
    Records(Recorded, String),
    /// The step reads this of nodes, or sends it to them.
    Reads(Reads),
    /// The step queries a Prometheus server.
    QueriesMetrics,
    /// The step refers to something that an earlier step named.
    Recalls(Recorded, String),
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

impl StepArguments<'_> {
    /// The parameter at `position` as a `T`.
    pub fn get<T: std::str::FromStr<Err: std::fmt::Display>>(
        &self,
        position: usize,
    ) -> Result<T, String> {
        let value = self
            .values
            .get(position)
            .ok_or("the step lacks a parameter")?;
        value.parse().map_err(|error| format!("{error}"))
    }

    /// The parameter at `position` as a share that can fail and can pass.
    pub fn percent(&self, position: usize) -> Result<u8, String> {
        let percent = self.get(position).ok().filter(|it| (1..=100).contains(it));
        percent.ok_or_else(|| "expected 1 to 100 %".to_owned())
    }

    /// The node that the parameter at `position` names. A role is refused: who has it is known only while the cluster runs.
    pub fn node_name(&self, position: usize) -> Result<NodeName, String> {
        let node: NodeRef = self.get(position)?;
        node.named().map_err(|error| error.to_string())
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
