//! What each peer can know, and what it says about a local node.

use std::{collections::BTreeMap, fmt, time::Duration};

use super::{
    SyncRules,
    compare::Relation,
    facts::{Facts, PeerFacts, VALID_FOR},
    pursuit::Reach,
    voters::{Voter, are_apart, are_on_two_networks},
};
use crate::{Finality, Freshness, agreement::majority_of};

/// The number of blocks by which heads may differ where no time can be measured, unless the user states another.
pub(super) const LAG: u64 = 2;
/// The longest interval between blocks at which the check waits for the next one. No head of this age is old.
const SHORT_INTERVAL: Duration = Duration::from_mins(1);

/// Why a peer cannot know where the chain is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stale {
    Downloading,
    /// With the time for which it has had no new block.
    Old(Duration),
    /// It gets new blocks, but they have this age.
    Late(Duration),
}

/// What a peer with a head says about a node. The first variant that fits applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// It may be another listed node, or on another network.
    Unidentified,
    OtherNetwork,
    Forked,
    /// The same for a peer that may be stale, while one that may be current confirms the node or most are not on its side. Either branch may be the dead one.
    LeftBehind,
    /// It has so many blocks more, and is not known to be on another branch.
    Higher(u64),
    Stale(Stale),
    /// It would confirm the node, but that has not reached its final block.
    MoreFinal {
        own: Finality,
        of_node: Finality,
    },
    /// It would confirm the node, but only the next block can show that their steady chain has not halted.
    AwaitsBlock,
    /// With the number of blocks that it has more.
    Confirms(i128),
    /// It has only the genesis block.
    Empty,
    /// It has so many blocks less, and does not get them.
    Lower(u64),
    Pending,
}

impl SyncRules {
    /// No head of this age is old.
    pub(super) fn recent(&self) -> Duration {
        self.stall_after.unwrap_or(SHORT_INTERVAL)
    }

    pub(super) fn lag(&self) -> u64 {
        self.lag_max.unwrap_or(LAG)
    }

    fn is_far_above(&self, height: u64, other: u64) -> bool {
        height.saturating_sub(other) > self.lag()
    }

    /// The number of the blocks of `peer` that a node need never get, if a distance decides instead of a time.
    fn distance(&self, peer: &PeerFacts) -> Option<u64> {
        self.lag_max.or((!self.is_steady(peer)).then_some(LAG))
    }

    pub(super) fn allowed_lag(&self, peer: &PeerFacts) -> u64 {
        self.distance(peer).unwrap_or(0)
    }

    /// How the node with this `index`, which is at `height`, keeps up with the highest head of `peer`.
    pub(super) fn reach(&self, peer: &PeerFacts, index: usize, height: u64) -> Reach {
        let head = peer.heads.front().map_or(0, |it| it.height);
        match peer.pairs[index].head.reach() {
            _ if head.saturating_sub(height) <= self.allowed_lag(peer) => Reach::KeepsUp,
            Reach::KeepsUp | Reach::Open if self.distance(peer).is_some() => Reach::Behind,
            reach => reach,
        }
    }

    pub(super) fn is_downloading(&self, peer: &PeerFacts) -> bool {
        peer.freshness.blocks_to_download > self.lag()
    }

    /// Whether `voter` is stale, among `all` that answer and count.
    pub(super) fn staleness(&self, voter: &Voter<'_>, all: &[Voter<'_>]) -> Option<Stale> {
        let own = &voter.facts.freshness;
        let overtakes = |other: &Voter<'_>| {
            self.is_far_above(other.head.height, voter.head.height)
                && other.facts.node.network.is_some()
                && !other.facts.freshness.is_much_older_than(own)
                && self.own_staleness(other.facts).is_none()
                && !are_on_two_networks(&other.facts.node, &voter.facts.node)
        };
        let overtaken = || {
            self.by_age(voter.facts)
                .filter(|_| all.iter().any(overtakes))
        };
        self.own_staleness(voter.facts).or_else(overtaken)
    }

    /// Whether the head of `peer` has a time, and is not old by it.
    pub(super) fn is_current(&self, peer: &PeerFacts) -> bool {
        peer.freshness.is_dated() && self.old_age(peer).is_none()
    }

    /// Whether the time of the head of `peer` shows that its chain is live: the next block is not due yet, or is too far off to wait for.
    fn is_on_time(&self, peer: &PeerFacts, interval_of_node: Option<Duration>) -> bool {
        let interval = peer.freshness.interval.or(interval_of_node);
        let age = peer
            .freshness
            .age
            .map(|it| it.max(peer.node.unchanged_for()));
        let is_early = age.is_some_and(|age| Some(age) <= interval.max(self.stall_after));
        self.is_current(peer)
            && (is_early || interval > Some(SHORT_INTERVAL) || peer.freshness.is_early_in_slots)
    }

    /// What `voters` say about the node with this `index`, by the index of each peer.
    pub(super) fn standings(
        &self,
        facts: &Facts,
        index: usize,
        voters: &[Voter<'_>],
    ) -> BTreeMap<usize, Standing> {
        let alone = |it: &Voter<'_>| self.standing(facts, index, it, self.staleness(it, voters));
        let confirming = voters.iter().filter(|it| {
            matches!(
                alone(it),
                Standing::Confirms(_) | Standing::MoreFinal { .. }
            )
        });
        let confirming: Vec<&Voter<'_>> = confirming.collect();
        // A peer that merely catches up with another one, or with the node, has no new block.
        let on_its_chain = voters
            .iter()
            .filter(|it| !matches!(alone(it), Standing::Forked | Standing::OtherNetwork));
        let initial_height = on_its_chain.map(|it| it.facts.initial_height).max();
        let has_new_block = |voter: &Voter<'_>| {
            let confirmation = voter.facts.pairs[index].vote.confirmation;
            confirmation.is_some_and(|it| it.has_new_block)
                && Some(voter.head.height) > initial_height
                && voter.facts.node.unchanged_for() <= self.recent()
        };
        let is_live = confirming
            .iter()
            .any(|it| self.is_on_time(it.facts, facts.locals[index].interval) || has_new_block(it));
        // Stale peers shrink the majority, which must not let a few others decide that may have halted too.
        let forked = || voters.iter().filter(|it| alone(it) == Standing::Forked);
        let is_fork_doubtful = forked().count() < majority_of(facts.peers.len())
            && forked().all(|it| self.may_have_halted(it))
            && voters
                .iter()
                .any(|it| matches!(alone(it), Standing::Stale(_)));
        let is_left_behind = |voter: &Voter<'_>| {
            self.staleness(voter, voters).is_some()
                && confirming
                    .iter()
                    .any(|it| self.may_be_current(it.facts, voter.facts))
        };
        let among_all = |it: &Voter<'_>| match alone(it) {
            Standing::Forked if is_left_behind(it) => Standing::LeftBehind,
            Standing::Forked if is_fork_doubtful => Standing::LeftBehind,
            Standing::Confirms(_) if !is_live && self.is_steady(it.facts) => Standing::AwaitsBlock,
            standing => standing,
        };
        voters.iter().map(|it| (it.index, among_all(it))).collect()
    }

    fn standing(
        &self,
        facts: &Facts,
        index: usize,
        voter: &Voter<'_>,
        stale: Option<Stale>,
    ) -> Standing {
        let local = &facts.locals[index];
        let mut locals = facts.listed().map(|it| it.1);
        let are_known = locals.all(|it| it.network.is_some() || it.is_asked && it.head.is_none());
        let own = voter.head.height;
        let theirs = local.head.map_or(own, |it| it.height);
        let reach = self.reach(voter.facts, index, theirs);
        let confirmation = voter.facts.pairs[index].vote.confirmation;
        let confirmation =
            confirmation.filter(|it| it.at.elapsed() < VALID_FOR && reach != Reach::Late);
        let finalities = voter.facts.node.finality.zip(local.finality);
        match (stale, confirmation.zip(finalities)) {
            _ if !are_known || voter.facts.node.network.is_none() => Standing::Unidentified,
            _ if voter.differs_from(index, local).is_some() => Standing::OtherNetwork,
            _ if voter.facts.is_forked_from(index) => Standing::Forked,
            _ if local.has_no_block() && own > 0 => Standing::Higher(own),
            (_, None) if matches!(reach, Reach::Behind | Reach::Late) => {
                Standing::Higher(own - theirs)
            }
            (Some(stale), _) => Standing::Stale(stale),
            (_, Some((_, (own, of_node)))) if lacks_final_block(facts, index, voter.facts) => {
                Standing::MoreFinal { own, of_node }
            }
            (_, Some((confirmation, _))) => Standing::Confirms(confirmation.lead),
            _ if own == 0 => Standing::Empty,
            _ if self.is_far_above(theirs, own) => Standing::Lower(theirs - own),
            _ => Standing::Pending,
        }
    }

    /// Whether the peer at this `position` has shown that the chain goes on without the node with this `index`, or may still show that.
    ///
    /// Its last head counts even if it no longer answers.
    pub(super) fn vetoes(
        &self,
        facts: &Facts,
        index: usize,
        position: usize,
        confirming: &[(Voter<'_>, i128)],
        quorum: usize,
    ) -> bool {
        let peer = &facts.peers[position];
        let Some(head) = peer.heads.front() else {
            let are_others_current = confirming.iter().all(|it| self.is_current(it.0.facts));
            let waited = facts.began.elapsed();
            return peer
                .first_head
                .is_awaited(waited, facts.within, are_others_current);
        };
        let local = &facts.locals[index];
        let voter = Voter {
            index: position,
            head: *head,
            facts: peer,
        };
        // A peer that lacks the last blocks of the node may be below the fork, and so on both branches.
        let opposing = confirming
            .iter()
            .filter(|(other, lead)| *lead >= 0 || are_apart(other, &voter));
        let height = local.head.map_or(head.height, |it| it.height);
        let goes_on = if peer.is_forked_from(index) {
            let is_outvoted = opposing.count() >= quorum && !self.may_still_grow(peer);
            let height = height.saturating_add(self.blocks_under_way(facts, index));
            self.is_far_above(head.height, height) && !is_outvoted
                || self.lead_of_live_branch(facts, peer, index).is_some()
        } else {
            // It may have gone down before it could say whether the chain is steady.
            let lag = confirming
                .iter()
                .map(|it| self.allowed_lag(it.0.facts))
                .min();
            // Beyond a stated distance too, the node may merely be the slower of the two.
            head.height.saturating_sub(height) > lag.unwrap_or_default()
                && peer.pairs[index].head.reach() != Reach::KeepsUp
                || lacks_final_block(facts, index, peer)
        };
        goes_on && !are_on_two_networks(&peer.node, local)
    }

    /// How much longer the branch of `peer` is than that of the node with this `index`, if that exceeds the lag and the branch may still grow.
    ///
    /// It goes by the moment of its answer, since the last head of a slow peer is soon overtaken.
    pub(super) fn lead_of_live_branch(
        &self,
        facts: &Facts,
        peer: &PeerFacts,
        index: usize,
    ) -> Option<u64> {
        let lead = peer.node.head.and(peer.pairs.get(index))?.lead;
        let lead = lead.saturating_sub(self.blocks_under_way(facts, index));
        (self.may_still_grow(peer) && lead > self.lag() && peer.is_forked_from(index))
            .then_some(lead)
    }

    /// The blocks of its branch that the node with this `index` gets within seconds, which are many on a fast chain.
    fn blocks_under_way(&self, facts: &Facts, index: usize) -> u64 {
        let timed = facts.peers.iter().filter(|it| self.distance(it).is_none());
        let pairs = timed.map(|it| &it.pairs[index]);
        let confirmed = pairs.filter(|it| it.vote.confirmation.is_some());
        confirmed.map(|it| it.lead).max().unwrap_or_default()
    }

    /// Without a known interval, no standstill shows that its branch has ended.
    fn may_still_grow(&self, peer: &PeerFacts) -> bool {
        let has_ended = peer.freshness.interval.and(self.standstill(peer)).is_some();
        (self.is_steady(peer) || peer.has_grown()) && !has_ended
    }

    fn own_staleness(&self, peer: &PeerFacts) -> Option<Stale> {
        if self.is_downloading(peer) {
            return Some(Stale::Downloading);
        }
        self.by_age(peer).filter(|_| self.is_steady(peer))
    }

    fn by_age(&self, peer: &PeerFacts) -> Option<Stale> {
        let age = self.old_age(peer)?;
        Some(self.standstill(peer).map_or(Stale::Late(age), Stale::Old))
    }

    /// The time for which `peer` has had no new block, if a head of that age is old. What the check has seen outranks the date of the head.
    pub(super) fn standstill(&self, peer: &PeerFacts) -> Option<Duration> {
        let dated = peer.freshness.age.filter(|_| !peer.has_grown());
        let still = Freshness {
            age: dated.or(Some(peer.node.unchanged_for())),
            is_steady: self.is_steady(peer),
            ..peer.freshness
        };
        still.old_age(self.recent())
    }

    /// A head without a time is at least as old as the check has seen it unchanged. `other` knows the pace of the chain.
    fn may_be_current(&self, peer: &PeerFacts, other: &PeerFacts) -> bool {
        let watched = Freshness {
            age: Some(peer.node.unchanged_for()),
            ..other.freshness
        };
        self.is_current(peer) || !self.is_steady(peer) || watched.old_age(self.recent()).is_none()
    }

    fn may_have_halted(&self, voter: &Voter<'_>) -> bool {
        self.is_steady(voter.facts) && !self.is_current(voter.facts) && !voter.facts.has_grown()
    }

    pub(super) fn is_steady(&self, peer: &PeerFacts) -> bool {
        peer.freshness.is_steady || self.is_steady || self.stall_after.is_some()
    }

    fn old_age(&self, peer: &PeerFacts) -> Option<Duration> {
        let is_new = peer.freshness.has_own_clock && peer.has_grown();
        peer.freshness.old_age(self.recent()).filter(|_| !is_new)
    }
}

fn lacks_final_block(facts: &Facts, index: usize, peer: &PeerFacts) -> bool {
    let reach = facts.finality_of(index, peer);
    reach.is_some_and(|it| it != Reach::KeepsUp)
}

impl PeerFacts {
    fn has_grown(&self) -> bool {
        let head = self.heads.front();
        head.is_some_and(|it| it.height > self.initial_height)
    }

    pub(super) fn relation_to(&self, local: usize) -> Option<Relation> {
        Some(self.pairs[local].vote.comparison?.relation)
    }

    pub(super) fn is_forked_from(&self, local: usize) -> bool {
        matches!(self.relation_to(local), Some(Relation::Different { .. }))
    }
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unidentified => {
                f.write_str("is not known yet to be another node of this network")
            }
            Self::OtherNetwork => f.write_str("is on another network"),
            Self::Forked => f.write_str("is on another branch"),
            Self::LeftBehind => f.write_str("is stale, on another branch"),
            Self::Higher(blocks) => write!(f, "has {blocks} more blocks"),
            Self::Stale(Stale::Downloading) => f.write_str("is downloading the chain"),
            Self::Stale(Stale::Old(age)) => {
                write!(f, "is stale, without a new block for {}", shown_age(*age))
            }
            Self::Stale(Stale::Late(age)) => {
                let age = shown_age(*age);
                write!(f, "gets new blocks, but they are dated {age} ago")
            }
            Self::MoreFinal { own, of_node } => {
                write!(
                    f,
                    "has its final block at {own}, while that of the node is at {of_node}"
                )
            }
            Self::AwaitsBlock => {
                f.write_str("agrees, but has no new block that shows a live chain")
            }
            Self::Confirms(_) => f.write_str("confirms it"),
            Self::Empty => f.write_str("has only the genesis block"),
            Self::Lower(blocks) => write!(f, "lacks its last {blocks} blocks"),
            Self::Pending => f.write_str("has not confirmed it yet"),
        }
    }
}

pub(super) fn shown_age(age: Duration) -> String {
    match age.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} minutes", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} hours", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}
