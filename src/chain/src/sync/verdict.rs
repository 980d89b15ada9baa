//! The results of a sync check, and their text.

use std::{fmt, sync::Arc, time::Duration};

use super::{judge::UNKNOWN_GENESIS, standing::shown_age};
use crate::{Finality, graph::BlockRef, id::BlockId};

/// A node with this many blocks above the target is mentioned.
pub(super) const FAR_ABOVE: u64 = 10;

/// The state of a check, with its time.
#[derive(Clone, Debug, PartialEq)]
pub struct SyncProgress {
    /// The time since the check began.
    pub elapsed: Duration,
    /// The result.
    pub verdict: SyncVerdict,
}

/// The state of a check.
#[derive(Clone, Debug, PartialEq)]
pub struct SyncVerdict {
    /// The conclusion.
    pub verdict: Verdict,
    /// The head that the nodes must reach: a majority of all peers is on its chain, and no higher.
    pub target: Option<BlockRef>,
    /// Each peer.
    pub peers: Vec<PeerStatus>,
    /// Each local node.
    pub locals: Vec<LocalStatus>,
}

/// The conclusion of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// For each local node, a majority of the peers confirms that it is on their chain and keeps up.
    Synced,
    /// A local node is further behind, or not confirmed yet.
    NotYet,
    /// A local node is on another branch.
    Forked,
    /// There is no target.
    NoTarget(NoTarget),
    /// A local node has another genesis block or chain id than the peers. Waiting cannot help.
    OtherNetwork {
        /// The node.
        node: Arc<str>,
        /// Its genesis block; zero if the networks were told apart in another way.
        its: BlockId,
        /// The genesis block of the peers, or zero.
        theirs: BlockId,
    },
}

/// Why there is no target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoTarget {
    /// No peer is configured.
    NoPeers,
    /// Fewer than a majority of the peers give valid answers that can be compared; or, at the time limit, they neither confirm nor refute a node.
    TooFew {
        /// The number of peers with valid answers, or of those that confirm that node.
        usable: usize,
        /// The number of peers in a majority.
        needed: usize,
    },
    /// No majority is on one chain.
    Split {
        /// The head of each branch, and the number of peers on it.
        branches: Vec<(BlockRef, usize)>,
        /// The last common block, if it was found.
        common: Option<BlockRef>,
    },
    /// A majority of the peers has had no new block for a long time.
    Stalled {
        /// The target.
        at: BlockRef,
        /// The time without a new block.
        since: Duration,
    },
}

/// One peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerStatus {
    /// Its name.
    pub name: Arc<str>,
    /// The height that it reports.
    pub height: Option<u64>,
    /// Its state.
    pub state: PeerState,
}

/// The state of a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerState {
    /// It has the target on its chain.
    Agrees,
    /// It is below the target on the same chain.
    Behind {
        /// The number of blocks.
        blocks: u64,
    },
    /// It is on another branch.
    Elsewhere,
    /// There is no target, or too little of its chain is known.
    Undecided,
    /// It is behind and has had no new block for a long time.
    Stalled {
        /// The time without a new block.
        since: Duration,
    },
    /// It does not answer.
    Unreachable {
        /// The error.
        why: Arc<str>,
    },
    /// Its answers are false, so it does not count.
    Lying {
        /// The reason.
        why: Arc<str>,
    },
}

/// One local node.
#[derive(Clone, Debug, PartialEq)]
pub struct LocalStatus {
    /// Its name.
    pub name: Arc<str>,
    /// The height that it reports.
    pub height: Option<u64>,
    /// Its state.
    pub state: LocalState,
    /// The number of blocks to the target.
    pub behind: Option<u64>,
    /// The number of blocks that it adds per second.
    pub blocks_per_second: f64,
    /// The estimated time to reach the target.
    pub time_to_go: Option<Duration>,
    /// Whether a majority has seen the time pass in which it had to reach their head or their final block.
    pub(super) is_late: bool,
    /// Whether a majority agrees with its head, and only a later block can show more.
    pub(super) awaits_block: bool,
}

/// The state of a local node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LocalState {
    /// On the chain of the target, and keeping up with it.
    Synced {
        /// How many blocks it is behind.
        behind: u64,
    },
    /// On top of the target, by the lag or by blocks that the peers get soon after. It counts as synced.
    Ahead {
        /// How many blocks.
        blocks: u64,
    },
    /// Below the target, and not seen to keep up with it.
    Behind {
        /// How many blocks.
        blocks: u64,
    },
    /// At the head of the peers, but without their final block.
    NotFinal {
        /// Its final block.
        own: Finality,
        /// The lowest one of the peers that it lacks.
        of_peers: Finality,
    },
    /// On another branch.
    Forked {
        /// The last common block. Until that is found, and if the nodes do not list it, block 0; its id may be zero.
        common: BlockRef,
        /// The number of blocks that the node has above it.
        depth: u64,
    },
    /// Near the target, but not confirmed by a majority.
    Undecided,
    /// It does not answer.
    Unreachable {
        /// The error.
        why: Arc<str>,
    },
    /// There is no target.
    NoTarget,
}

impl SyncVerdict {
    /// Whether all local nodes are synced.
    pub fn is_synced(&self) -> bool {
        self.verdict == Verdict::Synced
    }

    /// Whether waiting cannot change the verdict.
    pub(super) fn is_final(&self) -> bool {
        matches!(
            self.verdict,
            Verdict::Synced | Verdict::OtherNetwork { .. } | Verdict::NoTarget(NoTarget::NoPeers)
        )
    }
}

impl LocalStatus {
    pub(super) fn new(name: Arc<str>, state: LocalState) -> Self {
        Self {
            name,
            height: None,
            state,
            behind: None,
            blocks_per_second: 0.0,
            time_to_go: None,
            is_late: false,
            awaits_block: false,
        }
    }
}

impl LocalState {
    /// Its name in reports, such as `behind`.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Synced { .. } => "synced",
            Self::Ahead { .. } => "ahead",
            Self::Behind { .. } | Self::NotFinal { .. } => "behind",
            Self::Forked { .. } => "forked",
            Self::Unreachable { .. } => "unreachable",
            Self::NoTarget => "no_target",
            Self::Undecided => "undecided",
        }
    }

    /// Whether the peers confirm the node.
    pub fn is_synced(&self) -> bool {
        matches!(self, Self::Synced { .. } | Self::Ahead { .. })
    }
}

impl fmt::Display for SyncProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.0?}: ", self.elapsed)?;
        match (&self.verdict.verdict, self.verdict.target) {
            (Verdict::NoTarget(NoTarget::TooFew { .. }), Some(_)) => f.write_str("cannot tell")?,
            (Verdict::NoTarget(why), _) => write!(f, "no target: {why}")?,
            (Verdict::OtherNetwork { node, .. }, _) => {
                return write!(f, "{node} is on another network");
            }
            (_, Some(target)) => write!(f, "target {target}")?,
            (_, None) => f.write_str("no target")?,
        }
        for local in &self.verdict.locals {
            let Some(height) = local.height else {
                write!(f, "; {} gives no head", local.name)?;
                continue;
            };
            write!(f, "; {} at {height}", local.name)?;
            if let LocalState::Forked { .. } | LocalState::NotFinal { .. } = local.state {
                write!(f, ", {}", local.state)?;
                continue;
            }
            if let Some(behind) = local.behind.filter(|behind| *behind > 0) {
                let pace = local.blocks_per_second;
                if local.state.is_synced() {
                    write!(f, ", keeps up {behind} behind")?;
                } else {
                    write!(f, ", {behind} to go at {pace:.1} blocks/s")?;
                }
            }
            if let Some(time) = local.time_to_go.filter(|time| *time > Duration::ZERO) {
                write!(f, ", done in {time:.0?}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for SyncVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let target = self.target.map_or_default(|target| target.to_string());
        match &self.verdict {
            Verdict::Synced => write!(f, "all nodes follow the chain of {target}")?,
            Verdict::NotYet => write!(f, "not all nodes are at {target} yet")?,
            Verdict::Forked => {
                write!(f, "a node is on a branch that leaves the chain of {target}")?;
            }
            Verdict::NoTarget(NoTarget::TooFew { .. }) if self.target.is_some() => {
                f.write_str("the peers neither confirm nor refute all nodes")?;
            }
            Verdict::NoTarget(why) => write!(f, "{why}")?,
            Verdict::OtherNetwork { node, its, .. } if *its == UNKNOWN_GENESIS => write!(
                f,
                "{node} is on another network: its chain id or genesis time is not that of the peers"
            )?,
            Verdict::OtherNetwork { node, its, theirs } => write!(
                f,
                "{node} is on another network: its genesis block is {}, that of the peers is {}",
                its.short(),
                theirs.short()
            )?,
        }
        if let Verdict::OtherNetwork { .. } = self.verdict {
            // Heights on different networks cannot be compared.
            return Ok(());
        }
        let locals = self.locals.iter().filter(|it| !it.state.is_synced());
        for local in locals.filter(|it| it.state != LocalState::NoTarget) {
            write!(f, "; {} is {}", local.name, local.state)?;
        }
        for local in &self.locals {
            if let LocalState::Ahead {
                blocks: blocks @ FAR_ABOVE..,
            } = local.state
            {
                write!(
                    f,
                    "; {} has {blocks} more blocks, which most peers get late",
                    local.name
                )?;
            }
        }
        for peer in &self.peers {
            let heights = peer.height.zip(self.target);
            let above = heights.map_or(0, |(its, target)| its.saturating_sub(target.height));
            let name = &peer.name;
            match &peer.state {
                PeerState::Agrees if above >= FAR_ABOVE => {
                    write!(f, "; {name} is {above} blocks above the target")?;
                }
                PeerState::Agrees => {}
                PeerState::Undecided if self.target.is_none() => {}
                state if above >= FAR_ABOVE => {
                    write!(f, "; {name}, with {above} more blocks, {state}")?;
                }
                state => write!(f, "; {name} {state}")?,
            }
        }
        Ok(())
    }
}

impl fmt::Display for NoTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoPeers => f.write_str("no public peer is configured"),
            Self::TooFew { usable, needed } if usable >= needed => {
                f.write_str("another peer may show that the chain goes on without the node")
            }
            Self::TooFew { usable, needed } => write!(
                f,
                "only {usable} peers give valid answers, {needed} are needed"
            ),
            Self::Split { branches, common } => {
                f.write_str("the peers are split: ")?;
                for (head, count) in branches {
                    write!(f, "{count} at {head}, ")?;
                }
                match common {
                    Some(common) => write!(f, "after {common}"),
                    None => f.write_str("with no common block found"),
                }
            }
            Self::Stalled { at, since } => {
                write!(f, "the peers stall at {at}, for {}", shown_age(*since))
            }
        }
    }
}

impl fmt::Display for PeerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Agrees => f.write_str("agrees"),
            Self::Behind { blocks } => write!(f, "is {blocks} blocks behind"),
            Self::Elsewhere => f.write_str("is on another branch"),
            Self::Undecided => f.write_str("cannot be compared with a target yet"),
            Self::Stalled { since } => write!(f, "has had no new block for {}", shown_age(*since)),
            Self::Unreachable { why } => write!(f, "is unreachable: {why}"),
            Self::Lying { why } => write!(f, "gives false answers: {why}"),
        }
    }
}

impl fmt::Display for LocalState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Synced { behind } => write!(f, "synced, {behind} behind"),
            Self::Ahead { blocks } => write!(f, "{blocks} blocks ahead"),
            Self::Behind { blocks } => write!(f, "{blocks} blocks behind"),
            Self::NotFinal { own, of_peers } => write!(
                f,
                "behind in finality: its final block is at {own}, and that of the peers at {of_peers}"
            ),
            Self::Forked { common, .. } if common.height == 0 => f.write_str(
                "forked, either right after block 0 or deeper than the nodes list their blocks",
            ),
            Self::Forked { common, depth } => write!(f, "forked, {depth} blocks above {common}"),
            Self::Undecided => f.write_str("not confirmed by a majority of the peers yet"),
            Self::Unreachable { why } => write!(f, "unreachable: {why}"),
            Self::NoTarget => f.write_str("without a target"),
        }
    }
}
