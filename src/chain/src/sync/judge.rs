//! Computes the verdict from the facts. It sends no request.

mod conclusion;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use super::{
    SyncRules,
    facts::{Facts, NodeFacts, PeerFacts},
    pursuit::Reach,
    standing::{Stale, Standing},
    verdict::{
        FAR_ABOVE, LocalState, LocalStatus, NoTarget, PeerState, PeerStatus, SyncVerdict, Verdict,
    },
    voters::{Voter, are_apart, are_on_two_networks, are_together, branches, objection},
};
use crate::{agreement::majority_of, graph::BlockRef, id::BlockId, position::Difference};

pub use conclusion::Conclusion;

/// Stands for a genesis block that is not known.
pub(super) const UNKNOWN_GENESIS: BlockId = BlockId::from_bytes([0; 32]);

pub(super) struct Judge<'a> {
    rules: &'a SyncRules,
    facts: &'a Facts,
    /// A majority of all listed peers but the stale ones.
    quorum: usize,
    /// For each peer, why its answers do not count.
    objections: Vec<Option<Arc<str>>>,
    /// The peers that answer and count, lowest first.
    voters: Vec<Voter<'a>>,
    /// Those that would count if they were not stale, lowest first.
    stale: Vec<Voter<'a>>,
    /// What each of both groups says about each listed node, by the indices of the node and the peer.
    standings: BTreeMap<usize, BTreeMap<usize, Standing>>,
}

impl<'a> Judge<'a> {
    pub(super) fn new(rules: &'a SyncRules, facts: &'a Facts) -> Self {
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
        let standings: BTreeMap<_, _> = (facts.listed())
            .map(|(index, _)| (index, rules.standings(facts, index, &voters)))
            .collect();
        let is_stale = |voter: &Voter| {
            voter.facts.has_row
                && !standings.is_empty()
                && standings
                    .values()
                    .all(|it| matches!(it[&voter.index], Standing::Stale(_)))
        };
        let (stale, voters): (Vec<_>, _) = voters.into_iter().partition(is_stale);
        Self {
            rules,
            facts,
            quorum: majority_of(facts.peers.len() - stale.len()),
            objections,
            voters,
            stale,
            standings,
        }
    }

    pub(super) fn verdict(&self) -> SyncVerdict {
        let branches = branches(&self.voters);
        let main = branches.iter().find(|it| it.len() >= self.quorum);
        // A peer that does not answer may be higher than all others, so it cannot lower the target.
        let target = main.map(|main| main[self.quorum - 1]);
        let locals = self
            .standings
            .keys()
            .map(|index| self.local(*index, target));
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
            } else if locals.iter().any(is_forked) {
                Verdict::Forked
            } else if let Some(since) = self.stalled_for() {
                Verdict::NoTarget(NoTarget::Stalled { at, since })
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

    /// The verdict at the time limit. Unless a majority speaks against a node, Trellis cannot tell.
    pub(super) fn last_verdict(&self) -> SyncVerdict {
        let mut last = self.verdict();
        let locals = || self.standings.keys().zip(&last.locals);
        let is_refuted = |(index, local): (&usize, &LocalStatus)| {
            let against = self.standings[index]
                .values()
                .filter(|it| matches!(it, Standing::Higher(_) | Standing::Forked));
            local.height.is_none() || local.is_late || against.count() >= self.quorum
        };
        if last.verdict == Verdict::NotYet
            && !locals().any(is_refuted)
            && let Some(index) = self.first_open(&last)
        {
            last.verdict = Verdict::NoTarget(NoTarget::TooFew {
                usable: self.confirming(index).count(),
                needed: self.quorum,
            });
            for local in last.locals.iter_mut().filter(|it| !it.state.is_synced()) {
                local.state = LocalState::Undecided;
            }
        }
        last
    }

    /// The index of the first node that answers and is not synced.
    fn first_open(&self, verdict: &SyncVerdict) -> Option<usize> {
        let mut locals = self.standings.keys().zip(&verdict.locals);
        let open = locals.find(|(_, it)| it.height.is_some() && !it.state.is_synced());
        open.map(|(index, _)| *index)
    }

    /// Whether a pass lacks only a new block, which a peer may have got since it was last asked, or could not confirm yet.
    pub(super) fn awaits_last_look(&self) -> bool {
        let verdict = self.verdict();
        let agrees = |it: &Standing| matches!(it, Standing::AwaitsBlock | Standing::Confirms(_));
        let may_confirm = |(peer, standing): (&usize, &Standing)| {
            let peer = &self.facts.peers[*peer];
            let may_grow = match standing {
                Standing::Pending => !peer.freshness.is_dated(),
                other => *other == Standing::AwaitsBlock,
            };
            may_grow && !peer.has_last_look
        };
        let mut locals = verdict.locals.iter().zip(self.standings.values());
        !verdict.is_final()
            && locals.all(|(local, peers)| {
                local.state.is_synced()
                    || peers.values().any(agrees) && peers.iter().any(may_confirm)
            })
    }

    /// How the network of a node differs from that of the peers.
    fn network_difference(&self) -> Option<String> {
        let (_, _, (what, its, theirs)) = self.other_network()?;
        Some(format!(
            "its {what} is {its}, that of the peers is {theirs}"
        ))
    }

    /// A node, one of a majority of peers that are all on one other network, and the difference.
    fn other_network(&self) -> Option<(&NodeFacts, &NodeFacts, Difference)> {
        self.facts.listed().find_map(|(index, local)| {
            let others = self
                .voters
                .iter()
                .filter_map(|voter| Some((&voter.facts.node, voter.differs_from(index, local)?)));
            let others: Vec<(&NodeFacts, Difference)> = others.collect();
            let (peer, difference) = others.iter().find(|(peer, _)| {
                let alike = others
                    .iter()
                    .filter(|(it, _)| !are_on_two_networks(it, peer));
                alike.count() >= majority_of(self.facts.peers.len())
            })?;
            Some((local, *peer, difference.clone()))
        })
    }

    fn no_target(&self, branches: &[Vec<Voter<'_>>]) -> NoTarget {
        let (usable, needed) = (self.voters.len(), self.quorum);
        if self.facts.peers.is_empty() {
            return NoTarget::NoPeers;
        }
        if usable == 0
            && let Some(highest) = self.stale.last()
            && let Some(since) = self.age_if_stale(highest.index)
        {
            return NoTarget::Stalled {
                at: highest.head,
                since,
            };
        }
        if usable < needed {
            return NoTarget::TooFew { usable, needed };
        }
        let heads = branches
            .iter()
            .filter_map(|it| Some((it.last()?.head, it.len())));
        let votes = self.voters.iter().flat_map(Voter::votes);
        NoTarget::Split {
            branches: heads.collect(),
            common: votes.filter_map(|vote| vote.common).min(),
        }
    }

    /// How long a majority of the peers has had no new block, if that exceeds the limit and the local
    /// nodes have no new block either.
    fn stalled_for(&self) -> Option<Duration> {
        let after = self.rules.recent();
        let mut locals = self.facts.listed().map(|it| it.1);
        let is_moving = locals.any(|it| it.head.is_some() && it.unchanged_for() < after);
        // A minute is a usual gap on a slow chain. A shorter limit is what the user expects.
        let may_stall = |it: &&Voter<'_>| {
            after < Duration::from_mins(1)
                || self.rules.is_steady(it.facts) && self.rules.standstill(it.facts).is_some()
        };
        let still = self
            .voters
            .iter()
            .filter(may_stall)
            .map(|it| it.facts.node.unchanged_for());
        let mut still: Vec<Duration> = still.collect();
        still.sort_unstable_by(|one, other| other.cmp(one));
        let still = still.get(self.quorum - 1).copied();
        still.filter(|still| !is_moving && *still >= after)
    }

    fn peer(&self, index: usize, target: Option<Voter<'_>>) -> PeerStatus {
        let node = &self.facts.peers[index].node;
        let voter = self.voters.iter().find(|voter| voter.index == index);
        let since = node.unchanged_for();
        // A peer that is far above the target may have left its chain since they were compared.
        let agrees = |voter: &Voter<'_>, target: &Voter<'_>| {
            let is_far_above = voter.head.height.saturating_sub(target.head.height) >= FAR_ABOVE;
            let height = if is_far_above { target.head.height } else { 0 };
            are_together(voter, target, height)
        };
        let state = match (voter, target) {
            _ if node.head.is_none() => PeerState::Unreachable {
                why: Arc::clone(&node.problem),
            },
            (None, _) if self.objections[index].is_none() => self
                .age_if_stale(index)
                .map_or(PeerState::Undecided, |since| PeerState::Stalled { since }),
            (None, _) => PeerState::Lying {
                why: self.objections[index].clone().unwrap_or_default(),
            },
            (Some(voter), Some(target)) if self.is_elsewhere(voter, &target) => {
                PeerState::Elsewhere
            }
            (Some(voter), Some(target)) if agrees(voter, &target) => {
                match target.head.height.saturating_sub(voter.head.height) {
                    0 => PeerState::Agrees,
                    _ if self.rules.is_steady(voter.facts) && since >= self.rules.recent() => {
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

    /// Whether `voter` has left the chain of the `target`, by a comparison with that, or by its vote on a node that is on that chain.
    fn is_elsewhere(&self, voter: &Voter<'_>, target: &Voter<'_>) -> bool {
        let mut nodes = self.standings.iter();
        are_apart(voter, target)
            || nodes.any(|(&node, standings)| {
                voter.facts.is_forked_from(node)
                    && (matches!(standings[&target.index], Standing::Confirms(_))
                        || self.confirmed(node).is_some())
            })
    }

    fn local(&self, index: usize, target: Option<Voter<'_>>) -> LocalStatus {
        let node = &self.facts.locals[index];
        let name = Arc::clone(&node.name);
        let Some(head) = node.head else {
            let why = Arc::clone(&node.problem);
            return LocalStatus::new(name, LocalState::Unreachable { why });
        };
        let mut behind = target.map(|target| target.head.height.saturating_sub(head.height));
        let state = match target.zip(behind) {
            None => LocalState::NoTarget,
            Some((target, blocks)) => {
                let reach = self.rules.reach(target.facts, index, head.height);
                let is_behind =
                    matches!(reach, Reach::Behind | Reach::Late) || head.is_empty() && blocks > 0;
                (self.confirmed(index))
                    .or_else(|| self.forked(index, head.height))
                    .or(is_behind.then_some(LocalState::Behind { blocks }))
                    .or_else(|| self.not_final(index))
                    .unwrap_or(LocalState::Undecided)
            }
        };
        match state {
            LocalState::Synced { behind: blocks } => behind = Some(blocks),
            LocalState::Ahead { .. } => behind = Some(0),
            _ => {}
        }
        let blocks_per_second = node.blocks_per_second();
        let pace = target.map_or(0.0, |target| target.facts.node.blocks_per_second());
        let is_closing = blocks_per_second > pace && matches!(state, LocalState::Behind { .. });
        let blocks = behind.map(|blocks| f64::from(u32::try_from(blocks).unwrap_or(u32::MAX)));
        let seconds = blocks.filter(|_| is_closing);
        let seconds = seconds.map(|blocks| blocks / (blocks_per_second - pace));
        LocalStatus {
            height: Some(head.height),
            behind,
            blocks_per_second,
            is_late: self.is_late(index, head.height),
            awaits_block: self.awaits_block(index),
            time_to_go: seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
            ..LocalStatus::new(name, state)
        }
    }

    /// Whether a majority has seen the time pass in which the node had to reach their head or their final block.
    fn is_late(&self, index: usize, height: u64) -> bool {
        let reaches = self.standings[&index].iter().map(|(peer, standing)| {
            let peer = &self.facts.peers[*peer];
            match standing {
                Standing::Higher(_) => Some(self.rules.reach(peer, index, height)),
                Standing::MoreFinal { .. } => self.facts.finality_of(index, peer),
                _ => None,
            }
        });
        reaches.filter(|it| *it == Some(Reach::Late)).count() >= self.quorum
    }

    /// Whether a majority agrees with the head of the node, and a new block, or a new final one, must show more.
    fn awaits_block(&self, index: usize) -> bool {
        let awaits =
            |it: &&Standing| matches!(it, Standing::AwaitsBlock | Standing::MoreFinal { .. });
        let awaiting = self.standings[&index].values().filter(awaits).count();
        awaiting > 0 && awaiting + self.confirming(index).count() >= self.quorum
    }

    fn not_final(&self, index: usize) -> Option<LocalState> {
        let lacked = self.standings[&index].values().filter_map(|it| match *it {
            Standing::MoreFinal { own, of_node } => Some((own, of_node)),
            _ => None,
        });
        let (of_peers, own) = lacked.min_by_key(|(of_peer, _)| of_peer.position())?;
        Some(LocalState::NotFinal { own, of_peers })
    }

    fn age_if_stale(&self, peer: usize) -> Option<Duration> {
        match self.standings.values().next()?.get(&peer)? {
            Standing::Stale(Stale::Old(age)) => Some(*age),
            _ => None,
        }
    }

    /// The peers that confirm a node, each with the number of blocks that it has more.
    fn confirming(&self, index: usize) -> impl Iterator<Item = (&PeerFacts, i128)> {
        self.standings[&index]
            .iter()
            .filter_map(|(peer, standing)| match standing {
                Standing::Confirms(lead) => Some((&self.facts.peers[*peer], *lead)),
                _ => None,
            })
    }

    /// Whether one peer keeps a node from being synced, whatever the others say.
    fn is_vetoed(&self, index: usize) -> bool {
        let confirming =
            self.voters
                .iter()
                .filter_map(|it| match self.standings[&index][&it.index] {
                    Standing::Confirms(lead) => Some((*it, lead)),
                    _ => None,
                });
        let confirming: Vec<_> = confirming.collect();
        let mut peers = (0..self.facts.peers.len()).filter(|it| self.objections[*it].is_none());
        peers.any(|it| {
            self.rules
                .vetoes(self.facts, index, it, &confirming, self.quorum)
        })
    }

    fn confirmed(&self, index: usize) -> Option<LocalState> {
        if self.facts.locals[index].is_limited || self.is_vetoed(index) {
            return None;
        }
        let mut leads: Vec<i128> = self.confirming(index).map(|(_, lead)| lead).collect();
        leads.sort_unstable();
        let lead = *leads.get(self.quorum - 1)?;
        let blocks = u64::try_from(lead.unsigned_abs()).ok()?;
        Some(match lead {
            ..0 => LocalState::Ahead { blocks },
            0.. => LocalState::Synced { behind: blocks },
        })
    }

    fn forked(&self, index: usize, height: u64) -> Option<LocalState> {
        let differing = self.standings[&index]
            .iter()
            .filter(|(_, it)| **it == Standing::Forked);
        let commons: Vec<Option<BlockRef>> = differing
            .map(|(peer, _)| self.facts.peers[*peer].pairs[index].vote.common)
            .collect();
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
