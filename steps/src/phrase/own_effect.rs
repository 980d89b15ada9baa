//! The effects that only shipped phrases have. The public [`Effect`](crate::Effect) is exhaustive, so it cannot grow.

use trellis_domain::{EndpointName, KindName, NodeName, Operation};
use trellis_sessions::chain::ChainOptions;

use super::{NodeRef, RandomFaults, ValueText};

/// An action of a shipped step that the check follows.
pub(crate) enum OwnEffect {
    /// Later steps may refer to `the isolated node`.
    Isolates,
    /// Later steps may refer to `the victim node`.
    ChoosesVictim,
    /// Splits the network as its table says.
    Partitions,
    /// Limits a network fault, which may have an effect of its own, to this port.
    OnPort(EndpointName, Option<Box<Self>>),
    /// Injects the declared fault of this name.
    Injects(String),
    /// Heals it.
    Heals(String),
    /// Ends faults that this operation has caused.
    Ends(Operation),
    /// Claims that keys are missing.
    ReadsAbsence(Absence),
    /// Injects random faults.
    InjectsRandom(RandomFaults),
    /// Claims an effect of earlier steps.
    Claims(EffectClaim),
    /// Allows alarms, also those before it.
    AllowsAlarms,
    /// Works only on a stub.
    NeedsStub,
    /// Replaces the last answer.
    GetsAnswer,
    /// Records this value of the last answer as a secret.
    RecordsSecret(ValueText),
    /// Uses the transactions whose names begin with this.
    RecallsPrefix(String),
    /// Starts load that names its transactions.
    NamesTransactions,
    /// Claims something about all final transactions.
    CountsTransactions,
    Kind(KindEffect),
    Snapshot(SnapshotEffect),
    Chain(ChainEffect),
}

/// A claim about an effect of earlier steps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum EffectClaim {
    /// `logs .. within`
    Logs,
    /// `exactly 0 nodes log .. within`
    LogsNowhere,
    /// `for .., no node logs`
    NeverLogs,
    /// `rises by`
    Rises(Rise),
    /// `rises by .. on exactly 0 nodes`
    NeverRises(Rise),
}

/// The arguments of `rises by`, as the step has them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rise {
    pub(crate) value: String,
    pub(crate) nodes: String,
}

/// The keys that a claim expects to be missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Absence {
    OfDeletedKeys,
    OfNamedKey,
}

/// What a step does with the kinds of nodes.
pub(crate) enum KindEffect {
    /// New nodes have these kinds.
    Founds(Vec<(NodeName, KindName)>),
    /// Starts a new or a stopped node as this kind.
    Starts(NodeRef, KindName),
    /// Restarts a node as this kind.
    Upgrades(NodeRef, KindName),
    /// Restarts all nodes, or those of the first kind, as the second.
    UpgradesAll(Option<KindName>, KindName),
}

/// What a step does with snapshots. Each has its label.
pub(crate) enum SnapshotEffect {
    /// Takes one of this node, or of each node.
    Takes(String, Option<NodeRef>),
    /// Makes later stops take one.
    TakesWhenStopping(String),
    /// Stops nodes, and takes their snapshots if an earlier step asked for that.
    Stops,
    /// New nodes start from the snapshot of this node.
    Initializes(String, NodeName),
    /// Gives the first node the snapshot of the second.
    Restores(NodeRef, String, NodeRef),
    /// Runs commands that are unknown before the run, which may take any snapshot.
    Unknown,
}

/// What a step does with the chain of its scenario.
pub(crate) enum ChainEffect {
    /// Changes options that an application may refuse.
    Sets(Box<dyn FnOnce(&mut ChainOptions)>),
    /// Starts a local public chain with this many nodes.
    StartsPublicChain(usize),
    /// Gives the nodes of that chain the habits in its table.
    RoughensPeers,
    /// A declared scenario has this many nodes.
    DeclaresNodes(usize),
    /// A declared scenario sends transfers, possibly between this many users.
    DeclaresTransfers(Option<u64>),
    /// Runs the declared scenario, which adds the wallets of its load to the options.
    RunsDeclared,
}

impl OwnEffect {
    pub(crate) fn claim(&self) -> Option<EffectClaim> {
        match self {
            Self::Claims(claim) => Some(claim.clone()),
            _ => None,
        }
    }
}

impl From<KindEffect> for OwnEffect {
    fn from(effect: KindEffect) -> Self {
        Self::Kind(effect)
    }
}

impl From<SnapshotEffect> for OwnEffect {
    fn from(effect: SnapshotEffect) -> Self {
        Self::Snapshot(effect)
    }
}

impl From<ChainEffect> for OwnEffect {
    fn from(effect: ChainEffect) -> Self {
        Self::Chain(effect)
    }
}
