//! The details of the effects that concern claims, kinds of nodes, snapshots and chains.

use std::time::Duration;

use trellis_domain::{KindName, NodeName};
use trellis_sessions::chain::{ChainOptions, FeeSponsor, WalletResource};

use crate::phrase::NodeRef;

/// A claim about an effect of earlier steps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EffectClaim {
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
pub struct Rise {
    /// The value, as the step writes it.
    pub value: String,
    /// Its nodes, likewise.
    pub nodes: String,
    /// The dependency in which the step runs. The check fills it in.
    pub cluster: Option<NodeName>,
}

/// The keys that a claim expects to be missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Absence {
    /// All keys that steps have deleted.
    OfDeletedKeys,
    /// The key that the step names.
    OfNamedKey,
}

/// What a step does with the kinds of nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KindEffect {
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
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SnapshotEffect {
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
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChainEffect {
    /// Sets an option that an application may refuse.
    Sets(ChainOption),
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

/// A value for one of the [`ChainOptions`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChainOption {
    /// These outputs, besides those of earlier steps.
    Resources(Vec<WalletResource>),
    /// The account that pays fees.
    Sponsor(FeeSponsor),
    /// The time until the genesis.
    BeginsIn(Duration),
    /// The depth at which a block is final.
    SecurityParameter(u32),
    /// How long a node stays in bootstrap mode.
    ProlongedBootstrap(Duration),
    /// Nodes download the chain from their peers before they join.
    UsesIbd,
    /// The chain already runs elsewhere.
    JoinsExisting,
    /// How many of the first nodes are blend providers.
    BlendProviders(Option<usize>),
}

impl ChainOption {
    pub(crate) fn set_in(self, options: &mut ChainOptions) {
        match self {
            Self::Resources(more) => options.resources.extend(more),
            Self::Sponsor(sponsor) => options.sponsor = Some(sponsor),
            Self::BeginsIn(delay) => options.begins_in = Some(delay),
            Self::SecurityParameter(k) => options.security_parameter = Some(k),
            Self::ProlongedBootstrap(period) => options.prolonged_bootstrap = Some(period),
            Self::UsesIbd => options.uses_ibd = true,
            Self::JoinsExisting => options.joins_existing = true,
            Self::BlendProviders(count) => options.blend_providers = count,
        }
    }
}
