//! Computes the verdict of one round, as a pure function.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use super::{
    node::{Answer, NodeResult},
    verdict::{LocalState, LocalStatus, NoTarget, PeerState, PeerStatus, SyncVerdict, Verdict},
};
use crate::{agreement::majority_of, graph::BlockRef, id::BlockId};

/// Computes the verdict from the answers of local nodes and peers.
pub(super) fn judge(
    locals: &[NodeResult],
    peers: &[NodeResult],
    lag_max: u64,
    stall_after: Option<Duration>,
) -> SyncVerdict {
    let quorum = majority_of(peers.len());
    let network = network(peers, quorum);
    let invalid = invalid_peers(locals, peers, network, quorum);
    let trusted = answers(peers).filter(|(name, _)| !invalid.contains_key(*name));
    let trusted: Vec<&Answer> = trusted.map(|(_, answer)| answer).collect();
    let target = find_target(&trusted, peers.len(), lag_max);
    let chain = target
        .as_ref()
        .ok()
        .map(|block| Target::new(*block, &trusted, quorum));
    let peers = peers.iter().map(|peer| PeerStatus {
        name: Arc::clone(&peer.name),
        height: peer.answer.as_ref().ok().map(|answer| answer.height),
        state: match (&peer.answer, invalid.get(&peer.name), &chain) {
            (Err(why), ..) => PeerState::Unreachable { why: why.clone() },
            (_, Some(why), _) => PeerState::Lying { why: why.clone() },
            (Ok(_), None, None) => PeerState::Undecided,
            (Ok(answer), None, Some(chain)) => chain.peer_state(answer, stall_after),
        },
    });
    let pace = trusted
        .iter()
        .map(|peer| peer.blocks_per_second)
        .fold(0.0, f64::max);
    let statuses = locals
        .iter()
        .map(|local| status(local, chain.as_ref(), lag_max, pace));
    let statuses: Vec<LocalStatus> = statuses.collect();
    let stalled = stalled_for(locals, &trusted, quorum, stall_after);
    let verdict = other_network(locals, network).unwrap_or_else(|| match &target {
        Err(why) => Verdict::NoTarget(why.clone()),
        Ok(at) => conclude(*at, stalled, &statuses),
    });
    SyncVerdict {
        verdict,
        target: target.ok(),
        peers: peers.collect(),
        locals: statuses,
    }
}

fn conclude(at: BlockRef, stalled: Option<Duration>, locals: &[LocalStatus]) -> Verdict {
    let forked = |local: &LocalStatus| matches!(local.state, LocalState::Forked { .. });
    if !locals.is_empty() && locals.iter().all(|local| local.state.is_synced()) {
        Verdict::Synced
    } else if let Some(since) = stalled {
        Verdict::NoTarget(NoTarget::Stalled { at, since })
    } else if locals.iter().any(forked) {
        Verdict::Forked
    } else {
        Verdict::NotYet
    }
}

fn answers(nodes: &[NodeResult]) -> impl Iterator<Item = (&Arc<str>, &Answer)> {
    nodes
        .iter()
        .filter_map(|node| Some((&node.name, node.answer.as_ref().ok()?)))
}

/// The genesis block that a majority of the configured peers has.
fn network(peers: &[NodeResult], quorum: usize) -> Option<BlockId> {
    let mut votes: BTreeMap<BlockId, usize> = BTreeMap::new();
    for genesis in answers(peers).filter_map(|(_, peer)| peer.identity.genesis) {
        *votes.entry(genesis).or_default() += 1;
    }
    let enough = votes.into_iter().find(|(_, count)| *count >= quorum);
    enough.map(|(genesis, _)| genesis)
}

/// The peers with false answers, and the reason.
fn invalid_peers(
    locals: &[NodeResult],
    peers: &[NodeResult],
    network: Option<BlockId>,
    quorum: usize,
) -> BTreeMap<Arc<str>, Arc<str>> {
    let mut invalid: BTreeMap<Arc<str>, Arc<str>> = BTreeMap::new();
    let peer_id = |answer: &Answer| answer.identity.peer_id.clone();
    let known = answers(locals).filter_map(|(name, local)| Some((peer_id(local)?, name)));
    let mut known: BTreeMap<String, &Arc<str>> = known.collect();
    for (name, peer) in answers(peers) {
        // A peer that is listed twice, or is a local node, would count twice.
        let same = peer_id(peer).and_then(|id| known.insert(id, name));
        let other = peer.identity.genesis.zip(network);
        let why = if let Some(same) = same {
            format!("it is the same node as {same}")
        } else if let Some((its, theirs)) = other.filter(|(its, theirs)| its != theirs) {
            let (its, theirs) = (its.short(), theirs.short());
            format!("its genesis block is {its}, that of the network is {theirs}")
        } else if let Some(why) = &peer.forged {
            why.to_string()
        } else if let Some(height) = genesis_height(peer).filter(|height| *height > 0) {
            format!("it puts its genesis block at height {height}")
        } else {
            continue;
        };
        invalid.insert(Arc::clone(name), why.into());
    }
    let others = answers(peers).filter(|(name, _)| !invalid.contains_key(*name));
    let others: Vec<(&Arc<str>, &Answer)> = others.collect();
    let votes = votes(others.iter().map(|(_, peer)| *peer));
    for (name, peer) in others {
        // One false answer must not discredit other peers, so the first block with a majority decides.
        let agreed = peer.blocks().find_map(|(id, height)| {
            let mut heights = votes[&id].iter();
            let (most, _) = heights.find(|(_, count)| **count >= quorum)?;
            Some((id, height, *most))
        });
        let is_shared = |(id, _): &(BlockId, u64)| votes[id].values().sum::<usize>() >= quorum;
        let why = match (agreed, peer.blocks().find(is_shared)) {
            (Some((id, height, most)), _) if height != most => {
                let id = id.short();
                format!("it puts block {id} at height {height}, most peers put it at {most}")
            }
            (None, Some((id, _))) => {
                format!(
                    "the peers do not agree on the height of block {}",
                    id.short()
                )
            }
            _ => continue,
        };
        invalid.insert(Arc::clone(name), why.into());
    }
    invalid
}

/// The height of the genesis block, if the peer listed its chain that far.
fn genesis_height(peer: &Answer) -> Option<u64> {
    let genesis = peer.identity.genesis?;
    let mut blocks = peer.blocks();
    blocks.find_map(|(id, height)| (id == genesis).then_some(height))
}

/// The number of peers that have each block at each height.
fn votes<'a>(peers: impl Iterator<Item = &'a Answer>) -> HashMap<BlockId, BTreeMap<u64, usize>> {
    let mut votes: HashMap<BlockId, BTreeMap<u64, usize>> = HashMap::new();
    for (id, height) in peers.flat_map(Answer::blocks) {
        *votes.entry(id).or_default().entry(height).or_default() += 1;
    }
    votes
}

/// The blocks that at least `quorum` of these peers have at one height.
fn shared<'a>(
    peers: impl Iterator<Item = &'a Answer>,
    quorum: usize,
) -> impl Iterator<Item = BlockRef> {
    let votes = votes(peers).into_iter();
    votes.filter_map(move |(id, heights)| {
        let agreed = heights.into_iter().find(|(_, count)| *count >= quorum);
        agreed.map(|(height, _)| BlockRef { height, id })
    })
}

fn find_target(trusted: &[&Answer], peers: usize, lag_max: u64) -> Result<BlockRef, NoTarget> {
    let (usable, needed) = (trusted.len(), majority_of(peers));
    if peers == 0 {
        return Err(NoTarget::NoPeers);
    }
    if usable < needed {
        return Err(NoTarget::TooFew { usable, needed });
    }
    let common = shared(trusted.iter().copied(), needed).max();
    // Heads often differ by a block or two. The peers are split if two branches grow.
    let is_apart = |peer: &&Answer| match &common {
        None => true,
        Some(common) => peer.above(&common.id) > Some(lag_max.max(1)),
    };
    let branches = branches(trusted.iter().copied().filter(is_apart));
    match common {
        Some(common) if branches.len() < 2 => Ok(common),
        // The chains may be one, but too little of them is known.
        None if branches.len() < 2 => {
            let votes = votes(trusted.iter().copied()).into_values();
            let usable = votes.flat_map(BTreeMap::into_values).max().unwrap_or(0);
            Err(NoTarget::TooFew { usable, needed })
        }
        common => Err(NoTarget::Split { branches, common }),
    }
}

/// The head of each branch, and the number of peers that are not known to have left it.
fn branches<'a>(peers: impl Iterator<Item = &'a Answer>) -> Vec<(BlockRef, usize)> {
    let mut peers: Vec<&Answer> = peers.filter(|peer| !peer.chain.is_empty()).collect();
    peers.sort_by_key(|peer| std::cmp::Reverse(peer.height));
    let mut branches: Vec<(&Answer, usize)> = Vec::new();
    for peer in peers {
        let may_have_tip = |(top, _): &&mut (&Answer, usize)| !top.conflicts_with(peer);
        match branches.iter_mut().find(may_have_tip) {
            Some((_, count)) => *count += 1,
            None => branches.push((peer, 1)),
        }
    }
    let block = |(top, count): (&Answer, usize)| {
        let (height, id) = (top.height, top.chain[0]);
        (BlockRef { height, id }, count)
    };
    branches.into_iter().map(block).collect()
}

/// How long a majority of the peers has had no new block, if that exceeds the limit and the local
/// nodes have no new block either.
fn stalled_for(
    locals: &[NodeResult],
    trusted: &[&Answer],
    quorum: usize,
    stall_after: Option<Duration>,
) -> Option<Duration> {
    let after = stall_after?;
    let is_moving = answers(locals).any(|(_, local)| local.unchanged_for < after);
    let mut still: Vec<Duration> = trusted.iter().map(|peer| peer.unchanged_for).collect();
    still.sort_unstable_by(|one, other| other.cmp(one));
    let still = still.get(quorum - 1).copied();
    still.filter(|still| !is_moving && *still >= after)
}

fn other_network(locals: &[NodeResult], network: Option<BlockId>) -> Option<Verdict> {
    let theirs = network?;
    answers(locals).find_map(|(name, local)| {
        let its = local.identity.genesis.filter(|its| *its != theirs)?;
        let node = Arc::clone(name);
        Some(Verdict::OtherNetwork { node, its, theirs })
    })
}

/// The target, and the chain below it.
struct Target {
    block: BlockRef,
    /// The blocks below the target that a majority of the peers has, and their heights.
    chain: HashMap<BlockId, u64>,
}

impl Target {
    fn new(block: BlockRef, trusted: &[&Answer], quorum: usize) -> Self {
        let with_target = trusted.iter().copied();
        let with_target = with_target.filter(|peer| peer.above(&block.id).is_some());
        let chain = shared(with_target, quorum).map(|block| (block.id, block.height));
        Self {
            block,
            chain: chain.collect(),
        }
    }

    fn peer_state(&self, peer: &Answer, stall_after: Option<Duration>) -> PeerState {
        if peer.above(&self.block.id).is_some() {
            return PeerState::Agrees;
        }
        let since = peer.unchanged_for;
        match peer.chain.first().and_then(|tip| self.chain.get(tip)) {
            None if self.conflicts_with(peer) => PeerState::Elsewhere,
            None => PeerState::Undecided,
            Some(_) if stall_after.is_some_and(|after| since >= after) => {
                PeerState::Stalled { since }
            }
            Some(height) => PeerState::Behind {
                blocks: self.block.height - height,
            },
        }
    }

    /// Whether `peer` has another block at a height that is known here.
    fn conflicts_with(&self, peer: &Answer) -> bool {
        let lowest = self.chain.values().copied().min();
        let known = lowest.unwrap_or(self.block.height)..=self.block.height;
        let mut blocks = peer.blocks();
        blocks.any(|(id, height)| known.contains(&height) && !self.chain.contains_key(&id))
    }

    fn local_state(&self, local: &Answer, lag_max: u64) -> LocalState {
        match local.above(&self.block.id) {
            Some(0) => return LocalState::Synced { behind: 0 },
            Some(blocks) => return LocalState::Ahead { blocks },
            None => {}
        }
        let common = (0..).zip(&local.chain).find_map(|(depth, id)| {
            let height = *self.chain.get(id)?;
            Some((depth, BlockRef { height, id: *id }))
        });
        let behind = |height| self.block.height.saturating_sub(height);
        match common {
            Some((0, tip)) if behind(tip.height) <= lag_max => LocalState::Synced {
                behind: behind(tip.height),
            },
            Some((0, tip)) => LocalState::Behind {
                blocks: behind(tip.height),
            },
            Some((depth, common)) => LocalState::Forked { common, depth },
            None if behind(local.height) > 0 => LocalState::Behind {
                blocks: behind(local.height),
            },
            None => LocalState::Undecided,
        }
    }
}

/// `pace` is the number of blocks per second at the peers.
fn status(local: &NodeResult, target: Option<&Target>, lag_max: u64, pace: f64) -> LocalStatus {
    let name = Arc::clone(&local.name);
    let answer = match &local.answer {
        Ok(answer) => answer,
        Err(why) => {
            let state = LocalState::Unreachable { why: why.clone() };
            return LocalStatus::new(name, state);
        }
    };
    let state = target.map_or(LocalState::NoTarget, |it| it.local_state(answer, lag_max));
    let behind = target.map(|target| target.block.height.saturating_sub(answer.height));
    let blocks = behind.map(|blocks| f64::from(u32::try_from(blocks).unwrap_or(u32::MAX)));
    let closing_rate = answer.blocks_per_second - pace;
    let seconds = blocks
        .filter(|_| closing_rate > 0.0)
        .map(|blocks| blocks / closing_rate);
    LocalStatus {
        height: Some(answer.height),
        behind,
        blocks_per_second: answer.blocks_per_second,
        time_to_go: seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
        ..LocalStatus::new(name, state)
    }
}
