//! Computes the verdict from the facts. It sends no request.

use std::{sync::Arc, time::Duration};

use super::{
    SyncCheck,
    compare::Relation,
    facts::{Facts, NodeFacts, VALID_FOR, Vote},
    verdict::{LocalState, LocalStatus, NoTarget, PeerState, PeerStatus, SyncVerdict, Verdict},
    voters::{Voter, are_apart, are_on_two_networks, are_together, branches, objection},
};
use crate::{agreement::majority_of, graph::BlockRef, id::BlockId, position::Difference};

/// Stands for a genesis block that is not known.
pub(super) const UNKNOWN_GENESIS: BlockId = BlockId::from_bytes([0; 32]);

pub(super) struct Judge<'a> {
    check: &'a SyncCheck,
    facts: &'a Facts,
    /// A majority of all listed peers.
    quorum: usize,
    /// For each peer, why its answers do not count.
    objections: Vec<Option<Arc<str>>>,
    /// The peers that answer and count, lowest first.
    voters: Vec<Voter<'a>>,
}

impl<'a> Judge<'a> {
    pub(super) fn new(check: &'a SyncCheck, facts: &'a Facts) -> Self {
        let quorum = majority_of(facts.peers.len());
        let objections = (0..facts.peers.len()).map(|index| objection(facts, index, quorum));
        let objections: Vec<_> = objections.collect();
        let voters = facts.peers.iter().enumerate().filter_map(|(index, facts)| {
            let head = facts.node.head?.block_ref();
            let voter = Voter { index, head, facts };
            objections[index].is_none().then_some(voter)
        });
        let mut voters: Vec<Voter> = voters.collect();
        voters.sort_by_key(|voter| voter.head.height);
        Self {
            check,
            facts,
            quorum,
            objections,
            voters,
        }
    }

    pub(super) fn verdict(&self) -> SyncVerdict {
        let branches = branches(&self.voters);
        let main = branches.iter().find(|it| it.len() >= self.quorum);
        // A peer that does not answer may be higher than all others, so it cannot lower the target.
        let target = main.map(|main| main[self.quorum - 1]);
        let locals = (0..self.facts.locals.len()).map(|index| self.local(index, target));
        let locals: Vec<LocalStatus> = locals.collect();
        let is_forked = |local: &LocalStatus| matches!(local.state, LocalState::Forked { .. });
        let verdict = if let Some((local, peer, _)) = self.other_network() {
            let genesis = |node: &NodeFacts| node.network.as_ref()?.genesis;
            let ids = genesis(local).zip(genesis(peer));
            let ids = ids.filter(|(its, theirs)| its != theirs);
            let (its, theirs) = ids.unwrap_or((UNKNOWN_GENESIS, UNKNOWN_GENESIS));
            let node = Arc::clone(&local.name);
            Verdict::OtherNetwork { node, its, theirs }
        } else if let Some(Voter { head: at, .. }) = target {
            if !locals.is_empty() && locals.iter().all(|local| local.state.is_synced()) {
                Verdict::Synced
            } else if let Some(since) = self.stalled_for() {
                Verdict::NoTarget(NoTarget::Stalled { at, since })
            } else if locals.iter().any(is_forked) {
                Verdict::Forked
            } else {
                Verdict::NotYet
            }
        } else {
            Verdict::NoTarget(self.no_target(&branches))
        };
        let peers = (0..self.facts.peers.len()).map(|index| self.peer(index, target));
        SyncVerdict {
            verdict,
            target: target.map(|target| target.head),
            peers: peers.collect(),
            locals,
        }
    }

    /// How the network of a node differs from that of the peers.
    pub(super) fn network_difference(&self) -> Option<String> {
        let (_, _, (what, its, theirs)) = self.other_network()?;
        Some(format!(
            "its {what} is {its}, that of the peers is {theirs}"
        ))
    }

    /// A node, one of a majority of peers that are all on one other network, and the difference.
    fn other_network(&self) -> Option<(&NodeFacts, &NodeFacts, Difference)> {
        let mut locals = self.facts.locals.iter().enumerate();
        locals.find_map(|(index, local)| {
            let others = self
                .voters
                .iter()
                .filter_map(|voter| Some((&voter.facts.node, voter.differs_from(index, local)?)));
            let others: Vec<(&NodeFacts, Difference)> = others.collect();
            let (peer, difference) = others.iter().find(|(peer, _)| {
                let alike = others
                    .iter()
                    .filter(|(it, _)| !are_on_two_networks(it, peer));
                alike.count() >= self.quorum
            })?;
            Some((local, *peer, difference.clone()))
        })
    }

    fn no_target(&self, branches: &[Vec<Voter<'_>>]) -> NoTarget {
        let (usable, needed) = (self.voters.len(), self.quorum);
        if self.facts.peers.is_empty() {
            return NoTarget::NoPeers;
        }
        if usable < needed {
            return NoTarget::TooFew { usable, needed };
        }
        let heads = branches
            .iter()
            .filter_map(|it| Some((it.last()?.head, it.len())));
        let votes = self.voters.iter().flat_map(|voter| &voter.facts.votes);
        NoTarget::Split {
            branches: heads.collect(),
            common: votes.filter_map(|vote| vote.common).min(),
        }
    }

    /// How long a majority of the peers has had no new block, if that exceeds the limit and the local
    /// nodes have no new block either.
    fn stalled_for(&self) -> Option<Duration> {
        let after = self.check.stall_after?;
        let mut locals = self.facts.locals.iter();
        let is_moving = locals.any(|it| it.head.is_some() && it.unchanged_for() < after);
        let still = self.voters.iter().map(|it| it.facts.node.unchanged_for());
        let mut still: Vec<Duration> = still.collect();
        still.sort_unstable_by(|one, other| other.cmp(one));
        let still = still.get(self.quorum - 1).copied();
        still.filter(|still| !is_moving && *still >= after)
    }

    fn peer(&self, index: usize, target: Option<Voter<'_>>) -> PeerStatus {
        let node = &self.facts.peers[index].node;
        let voter = self.voters.iter().find(|voter| voter.index == index);
        let since = node.unchanged_for();
        let state = match (voter, target) {
            _ if node.head.is_none() => PeerState::Unreachable {
                why: Arc::clone(&node.problem),
            },
            (None, _) => PeerState::Lying {
                why: self.objections[index].clone().unwrap_or_default(),
            },
            (Some(voter), Some(target)) if are_apart(voter, &target) => PeerState::Elsewhere,
            (Some(voter), Some(target)) if are_together(voter, &target) => {
                match target.head.height.saturating_sub(voter.head.height) {
                    0 => PeerState::Agrees,
                    _ if self.check.stall_after.is_some_and(|after| since >= after) => {
                        PeerState::Stalled { since }
                    }
                    blocks => PeerState::Behind { blocks },
                }
            }
            (Some(_), _) => PeerState::Undecided,
        };
        PeerStatus {
            name: Arc::clone(&node.name),
            height: node.head.map(|head| head.height),
            state,
        }
    }

    fn local(&self, index: usize, target: Option<Voter<'_>>) -> LocalStatus {
        let node = &self.facts.locals[index];
        let name = Arc::clone(&node.name);
        let Some(head) = node.head else {
            let why = Arc::clone(&node.problem);
            return LocalStatus::new(name, LocalState::Unreachable { why });
        };
        let mut behind = target.map(|target| target.head.height.saturating_sub(head.height));
        let state = match behind {
            None => LocalState::NoTarget,
            Some(blocks) => (self.confirmed(index))
                .or_else(|| self.forked(index, head.height))
                .or((blocks > self.check.lag_max).then_some(LocalState::Behind { blocks }))
                .unwrap_or(LocalState::Undecided),
        };
        match state {
            LocalState::Synced { behind: blocks } => behind = Some(blocks),
            LocalState::Ahead { .. } => behind = Some(0),
            _ => {}
        }
        let blocks_per_second = node.blocks_per_second();
        let pace = target.map_or(0.0, |target| target.facts.node.blocks_per_second());
        let is_closing = blocks_per_second > pace && !matches!(state, LocalState::Forked { .. });
        let blocks = behind.map(|blocks| f64::from(u32::try_from(blocks).unwrap_or(u32::MAX)));
        let seconds = blocks.filter(|_| is_closing);
        let seconds = seconds.map(|blocks| blocks / (blocks_per_second - pace));
        LocalStatus {
            height: Some(head.height),
            behind,
            blocks_per_second,
            time_to_go: seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
            ..LocalStatus::new(name, state)
        }
    }

    /// The votes on a node. A peer votes once it is known not to be another listed node, or on another network.
    fn votes(&self, index: usize) -> impl Iterator<Item = &Vote> {
        let mut locals = self.facts.locals.iter();
        let are_known = locals.all(|it| it.network.is_some() || it.is_asked && it.head.is_none());
        let voters = self.voters.iter().filter(move |voter| {
            let difference = voter.differs_from(index, &self.facts.locals[index]);
            are_known && voter.facts.node.network.is_some() && difference.is_none()
        });
        voters.map(move |voter| &voter.facts.votes[index])
    }

    fn confirmed(&self, index: usize) -> Option<LocalState> {
        let confirmations = self.votes(index).filter_map(|vote| vote.confirmation);
        let valid = confirmations.filter(|it| it.at.elapsed() < VALID_FOR);
        let mut leads: Vec<i128> = valid.map(|it| it.lead).collect();
        leads.sort_unstable();
        let lead = *leads.get(self.quorum - 1)?;
        let blocks = u64::try_from(lead.unsigned_abs()).ok()?;
        Some(match lead {
            ..0 => LocalState::Ahead { blocks },
            0.. => LocalState::Synced { behind: blocks },
        })
    }

    fn forked(&self, index: usize, height: u64) -> Option<LocalState> {
        let differing = self.votes(index).filter(|vote| {
            let relation = vote.comparison.map(|it| it.relation);
            matches!(relation, Some(Relation::Different { .. }))
        });
        let commons: Vec<Option<BlockRef>> = differing.map(|vote| vote.common).collect();
        if commons.len() < self.quorum {
            return None;
        }
        let network = self.facts.locals[index].network.as_ref();
        let id = network.and_then(|it| it.genesis).unwrap_or(UNKNOWN_GENESIS);
        let common = commons.into_iter().flatten().max();
        let common = common.unwrap_or(BlockRef { height: 0, id });
        let depth = height.saturating_sub(common.height);
        Some(LocalState::Forked { common, depth })
    }
}
