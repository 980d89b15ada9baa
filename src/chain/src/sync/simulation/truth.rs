//! What is true in a world. A node is judged against the chain of the network, which no peer need have.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use super::{
    chain::{Backend, Chain, Progress},
    node::SimulatedNode,
    world::World,
};
use crate::{agreement::majority_of, sync::facts::VALID_FOR};

/// The steps in which the past is searched for a moment at which a vote was true.
const STEP: Duration = Duration::from_millis(25);
/// The longest time of a request.
const LATENCY_MAX: Duration = Duration::from_secs(2);
/// A node that gets each block within this time is healthy.
const PROMPTLY: Duration = Duration::from_secs(3);
/// One that needs longer than this is not: five seconds, and the time between two requests.
const TOO_LATE: Duration = Duration::from_secs(6);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    Synced,
    NotYet,
    Forked,
    OtherNetwork,
    /// At the time limit, there is no chain to follow, or Trellis cannot tell.
    NoTarget,
}

impl World {
    pub(super) fn lag(&self) -> u64 {
        self.lag_max.unwrap_or(2)
    }

    /// By how many blocks and by how much time a node may be behind.
    fn allowance(&self) -> (u64, Duration) {
        if self.lag_max.is_some() || self.network.is_quiet {
            (self.lag(), Duration::ZERO)
        } else {
            (0, TOO_LATE)
        }
    }

    /// Whether the node shows that it lacks, at `at`, what was final before the check began.
    fn lacks_finality(&self, at: Duration) -> bool {
        let public = Backend::HEALTHY
            .at(&self.network, Duration::ZERO)
            .final_height;
        let own = self.local.best(at + LATENCY_MAX).final_height;
        self.local.backends[0].final_stuck.is_some()
            && self.local.gives_finality()
            && own.map(|it| it + self.allowance().0) < public
    }

    /// Whether a majority of all peers has the property. A node counts once, and the local one not at all.
    fn has_majority(&self, property: impl Fn(&SimulatedNode) -> bool) -> bool {
        let with_it = self.peers.iter().filter(|peer| property(peer));
        let mut ids: Vec<u8> = with_it.map(|peer| peer.id).filter(|id| *id != 0).collect();
        ids.sort_unstable();
        ids.dedup();
        ids.len() >= majority_of(self.peers.len())
    }

    /// Whether `outcome` was true while the answers of peers count.
    pub(super) fn is_true(&self, outcome: Outcome, at: Duration) -> bool {
        let is_foreign = self.local.backends[0].network != 0;
        let public = |at| Backend::HEALTHY.at(&self.network, at);
        match outcome {
            Outcome::Synced => {
                !is_foreign
                    && !self.network.is_halted
                    && !self.lacks_finality(at)
                    && moments(at).any(|at| self.follows(public, at))
                    && !self.peers.iter().any(|it| self.shows_longer_branch(it, at))
            }
            Outcome::Forked => moments(at).any(|at| !self.local.best(at).is_with(&public(at))),
            Outcome::OtherNetwork => is_foreign,
            Outcome::NotYet | Outcome::NoTarget => true,
        }
    }

    /// Whether no answer of the peers could have shown that `outcome` is false. The manual names these worlds.
    pub(super) fn is_undecidable(&self, outcome: Outcome, at: Duration) -> bool {
        let own = self.local.backends[0].network;
        let most = |property: &dyn Fn(&SimulatedNode, Duration) -> bool| {
            let (misled, others): (Vec<_>, Vec<_>) = self
                .peers
                .iter()
                .partition(|it| it.id != 0 && moments(at).any(|at| property(it, at)));
            let misled: BTreeSet<u8> = misled.iter().map(|it| it.id).collect();
            misled.len()
                > others
                    .iter()
                    .filter(|it| !moments(at).any(|at| self.may_look_stale(it, at)))
                    .count()
        };
        match outcome {
            Outcome::Synced => {
                let shares_its_place = |peer: &SimulatedNode, at| {
                    (peer.access.hides_identity || peer.backends[0].network == own)
                        && !self.is_plainly_stale(&peer.best(at), peer.gives_times())
                        && self.follows(|at| peer.best(at), at)
                };
                let shows_finality = |peer: &Arc<SimulatedNode>| {
                    peer.backends == [Backend::HEALTHY] && peer.gives_finality()
                };
                let is_shown = self.has_majority(|it| {
                    it.backends.contains(&Backend::HEALTHY) && it.gives_finality()
                }) || self
                    .peers
                    .iter()
                    .any(|it| shows_finality(it) && it.id != 0 && it.is_quick());
                most(&shares_its_place)
                    && !(self.lacks_finality(at) && is_shown)
                    && self.may_look_live(at)
                    && !(self.peers.iter())
                        .any(|it| self.shows_more(it, at) || self.shows_longer_branch(it, at))
            }
            Outcome::Forked => most(&|peer, at| !self.local.best(at).is_with(&peer.best(at))),
            Outcome::OtherNetwork => self.has_majority(|it| it.backends[0].network != own),
            Outcome::NotYet | Outcome::NoTarget => false,
        }
    }

    /// Whether the node is at the head of `chain`, give or take the lag and the time in which blocks and answers travel.
    fn follows(&self, chain: impl Fn(Duration) -> Chain, at: Duration) -> bool {
        let ours = self.local.best(at);
        let (blocks, time) = self.allowance();
        let later = self.local.best(at + LATENCY_MAX + 3 * STEP + time);
        (ours.is_with(&chain(at)) || later.is_with(&chain(at)))
            && later.height + blocks >= chain(at).height
            && {
                let reached = chain(at + VALID_FOR);
                ours.height <= chain(at).height + self.lag().max(1)
                    || ours.height <= reached.height
                        && self.local.best(at + VALID_FOR).is_with(&reached)
            }
    }

    /// Whether the chain need not grow, a peer has got a block, or a node shows a recent one.
    fn may_look_live(&self, at: Duration) -> bool {
        let has_grown =
            |peer: &Arc<SimulatedNode>| peer.best(at).height > peer.best(Duration::ZERO).height;
        let is_recent = |node: &Arc<SimulatedNode>| {
            node.gives_times() && moments(at).any(|at| !self.is_overdue(&node.best(at)))
        };
        self.network.is_quiet
            || self.peers.iter().any(has_grown)
            || self.peers.iter().chain([&self.local]).any(is_recent)
    }

    fn is_plainly_stale(&self, chain: &Chain, has_time: bool) -> bool {
        chain.is_downloading || has_time && !self.network.is_quiet && self.is_old(chain)
    }

    fn may_look_stale(&self, peer: &SimulatedNode, at: Duration) -> bool {
        peer.backends
            .iter()
            .map(|it| it.at(&self.network, at))
            .any(|chain| {
                let is_overtaken = || {
                    self.peers
                        .iter()
                        .any(|it| it.best(at).height > chain.height + self.lag())
                };
                chain.is_downloading
                    || self.may_look_old(&chain) && (!self.network.is_quiet || is_overtaken())
            })
    }

    /// By the manual, and the true pace of the chain.
    fn is_old(&self, chain: &Chain) -> bool {
        let usual = 20 * self.network.block_time;
        self.network.has_times && chain.age > Duration::from_mins(1).max(usual)
    }

    /// Whether the head shows that a block is missing. On a slow chain, only an old one does.
    fn is_overdue(&self, chain: &Chain) -> bool {
        let period = self.network.period();
        self.is_old(chain) || period <= Duration::from_mins(1) && chain.age > period
    }

    /// Whether the times of a live chain show that it is live, without a new block.
    fn is_on_time(&self) -> bool {
        let history = self.network.history;
        let shows_pace = history.is_pace_stated || history.burst == 1 && self.network.height >= 10;
        let is_slow = self.network.block_time > Duration::from_mins(1);
        shows_pace
            && (is_slow
                || history.burst == 1
                    && history.fast_clock.is_zero()
                    && (history.is_pace_stated || self.local.gives_times()))
    }

    /// Whether a head may seem old: also by a fast clock, or because the past of its chain shows no pace.
    fn may_look_old(&self, chain: &Chain) -> bool {
        let history = self.network.history;
        let shows_pace = history.is_pace_stated || history.burst == 1 && chain.dated_as >= 10;
        let usual = 20 * self.network.block_time * u32::from(shows_pace);
        self.network.has_times && chain.age + history.fast_clock > Duration::from_mins(1).max(usual)
    }

    /// Whether `peer` has one node, and has answered early enough for a pass to know its head.
    fn is_heard(peer: &SimulatedNode) -> bool {
        let is_back_by = Duration::from_secs(if peer.access.is_outage_a_limit() {
            12
        } else {
            6
        });
        let is_early = |(from, until)| from > LATENCY_MAX || until < is_back_by;
        peer.backends.len() == 1 && peer.access.outage.is_none_or(is_early)
    }

    /// Whether `peer` has all along been far ahead of the node, on another branch that still makes blocks.
    fn shows_longer_branch(&self, peer: &SimulatedNode, at: Duration) -> bool {
        let is_longer = |at| {
            let (ours, theirs) = (self.local.best(at + VALID_FOR), peer.best(at));
            !self.local.best(at).is_with(&theirs)
                && !ours.is_with(&theirs)
                && theirs.height >= ours.height + self.lag() + self.network.history.burst
        };
        let grows = matches!(
            peer.backends[0].progress,
            Progress::Splits { .. } | Progress::Follows { behind: 0 }
        );
        Self::is_heard(peer)
            && peer.access.outage.is_none_or(|(from, _)| from.is_zero())
            && peer.id != 0
            && peer.backends[0].network == self.local.backends[0].network
            && grows
            && self.network.makes_blocks()
            && !self.may_look_old(&peer.best(at))
            && is_longer(Duration::ZERO)
            && is_longer(at)
    }

    /// Whether `peer` has shown all along that the chain of the node goes on without it.
    fn shows_more(&self, peer: &SimulatedNode, at: Duration) -> bool {
        let is_far_ahead = |at| {
            let theirs = peer.best(at);
            // A branch that no peer shares is no excuse.
            (self.local.best(at).is_with(&theirs)
                || self.peers.iter().all(|it| it.best(at).is_with(&theirs)))
                && theirs.height > self.local.best(at + VALID_FOR).height + self.allowance().0
        };
        peer.backends == [Backend::HEALTHY]
            && self.local.backends[0].network == 0
            && Self::is_heard(peer)
            && is_far_ahead(Duration::ZERO)
            && is_far_ahead(at)
    }

    /// Whether the answers are also those of a live chain between two blocks, which has left most peers on a dead branch.
    ///
    /// The peers of the halted chain show old heads, while the branch of the node has a peer and no known age.
    /// Only 20 intervals without a block tell the two apart.
    fn may_outlive_the_peers(&self) -> bool {
        let own = self.local.best(Duration::ZERO);
        let is_undated_ally = |peer: &Arc<SimulatedNode>| {
            let theirs = peer.best(Duration::ZERO);
            theirs.is_with(&own)
                && theirs.height.abs_diff(own.height) <= self.lag().max(1)
                && !peer.gives_times()
                && (!self.local.gives_times() || theirs.height != own.height)
        };
        self.network.is_halted
            && self.peers.iter().any(|it| it.gives_times())
            && self.peers.iter().any(is_undated_ally)
            && 20 * self.network.block_time > super::WITHIN
    }

    /// Whether `peer` follows the chain, and can show that within the time limit.
    fn is_healthy(&self, peer: &SimulatedNode) -> bool {
        let end = super::WITHIN;
        let first = self.peers.iter().find(|it| it.id == peer.id);
        let is_on_one_branch = |it: &Backend| it.at(&self.network, end).is_with(&peer.best(end));
        // Only the pace tells a node that lacks the last block from one that downloads the chain.
        let may_download = !self.network.history.is_pace_stated
            && peer.backends.iter().any(|it| it.admits_download);
        peer.backends.contains(&Backend::HEALTHY)
            && peer.backends.iter().all(is_on_one_branch)
            && !self.is_too_slow(peer)
            && !may_download
            && peer.access.outage.is_none_or(|(_, until)| until < end / 3)
            && first.is_some_and(|first| std::ptr::eq(Arc::as_ptr(first), peer))
    }

    /// Whether a healthy `peer` can show that the node is on another branch: by a height that both keep, or by the dates of a reset.
    fn shows_fork(&self, peer: &SimulatedNode) -> bool {
        let (local, end) = (&self.local, super::WITHIN);
        let ours = local.best(end).height;
        let theirs = Backend::HEALTHY.at(&self.network, end).height;
        // Enough must be left for the blocks that are made during the requests.
        let keeps = |node: &SimulatedNode, depth| node.access.keeps.is_none_or(|it| depth < it / 8);
        let is_kept = keeps(peer, theirs.saturating_sub(ours))
            && keeps(local, ours.saturating_sub(theirs))
            && (local.access.keeps.is_none() || self.network.block_time >= LATENCY_MAX);
        is_kept
            || matches!(local.backends[0].progress, Progress::MissedReset { .. })
                && self.network.makes_blocks()
                && ours > theirs
                && local.gives_times()
                && peer.gives_times()
    }

    /// Whether a very slow balancer may need more than the time limit: a burst can end its row of heads, and its pace may have to be measured.
    fn is_too_slow(&self, peer: &SimulatedNode) -> bool {
        let (history, access) = (self.network.history, peer.access);
        peer.backends.len() > 1
            && (access.latency >= LATENCY_MAX || access.per_second == Some(1))
            && (history.burst > 1 || !history.is_pace_stated && peer.gives_times())
    }

    /// Whether blocks come often, and not so many at once that they look like a download.
    fn grows_visibly(&self) -> bool {
        self.network.period() < super::WITHIN / 4 && self.network.history.burst <= 4
    }

    /// Whether `peer` shows at once that it has the chain from before a reset, and that this has ended.
    fn is_plainly_dead(&self, peer: &SimulatedNode) -> bool {
        matches!(peer.backends[0].progress, Progress::MissedReset { .. })
            && peer.gives_times()
            && self.local.gives_times()
            && self.network.makes_blocks()
            && peer.access.outage.is_none()
    }

    /// Whether a node that is so many blocks `behind` in the end follows the chain closely enough.
    fn keeps_up(&self, behind: u64) -> bool {
        let (blocks, time) = self.allowance();
        match self.local.backends[0].progress {
            Progress::Stuck { .. } => false,
            Progress::Late { by } => by <= PROMPTLY.min(time),
            _ => behind <= blocks,
        }
    }

    /// Whether the node is further behind than the time of an answer could hide.
    fn is_far_behind(&self, at: Duration) -> bool {
        let (blocks, time) = self.allowance();
        let hidden = 2 * LATENCY_MAX + self.network.block_time.min(LATENCY_MAX);
        self.local.best(at + time + hidden).height + blocks
            < Backend::HEALTHY.at(&self.network, at).height
    }

    /// The verdict that must arrive; `None` without a healthy majority, and if the truth changes or cannot be proven.
    pub(super) fn expected(&self) -> Option<Outcome> {
        let (local, end) = (self.local.backends[0], super::WITHIN);
        let is_private = |it: &Backend| matches!(it.progress, Progress::Private { .. });
        // Its blocks look like a chain that the others have lost.
        if self
            .peers
            .iter()
            .any(|it| it.backends.iter().any(is_private))
        {
            return None;
        }
        let is_parted = |it: &Backend| {
            matches!(
                it.progress,
                Progress::Splits { .. } | Progress::MissedReset { .. }
            )
        };
        let parted: Vec<_> = self
            .peers
            .iter()
            .filter(|it| is_parted(&it.backends[0]))
            .collect();
        let majority = |property: &dyn Fn(&SimulatedNode) -> bool| {
            self.has_majority(|peer| self.is_healthy(peer) && property(peer))
        };
        let public = |at| Backend::HEALTHY.at(&self.network, at);
        let state = |at| {
            let (ours, theirs) = (local.at(&self.network, at), public(at));
            (
                ours.is_with(&theirs),
                theirs.height.saturating_sub(ours.height),
            )
        };
        let ((was_with, _), (is_with, behind)) = (state(Duration::ZERO), state(end));
        let looks_live = !self.may_look_old(&public(self.network.period().saturating_sub(STEP)));
        // Without new blocks, or with old dates, a longer branch makes the others look stale.
        let may_be_overtaken = !(self.network.makes_blocks() && looks_live || parted.is_empty());
        let (outcome, is_provable) = if local.network != 0 {
            (
                Outcome::OtherNetwork,
                majority(&|it| !it.access.hides_identity),
            )
        } else if !was_with && !is_with {
            (
                Outcome::Forked,
                majority(&|it| self.shows_fork(it))
                    && !self.may_outlive_the_peers()
                    && !may_be_overtaken,
            )
        } else if was_with != is_with
            || is_private(&local)
            || local.at(&self.network, end).height == 0
        {
            return None;
        } else if local.final_stuck.is_some() && self.local.gives_finality() {
            (
                Outcome::NotYet,
                self.lacks_finality(end)
                    && !self.network.is_halted
                    && looks_live
                    && majority(&|_| true)
                    && self.has_witness(SimulatedNode::gives_finality),
            )
        } else if self.keeps_up(behind) {
            let has_time = self.local.gives_times() && behind == 0
                || self.has_witness(SimulatedNode::gives_times);
            if self.network.is_halted {
                // Without times, peers that catch up look like a chain that grows.
                (
                    Outcome::NoTarget,
                    !self.may_look_live(end)
                        && !self.may_look_live(Duration::ZERO)
                        && parted.is_empty()
                        && majority(&|_| true),
                )
            } else {
                let is_live = self.network.is_quiet
                    || looks_live && (has_time && self.is_on_time() || self.grows_visibly());
                let is_plainly_dead = |peer: &&Arc<SimulatedNode>| self.is_plainly_dead(peer);
                if self
                    .peers
                    .iter()
                    .any(|it| self.shows_longer_branch(it, end))
                {
                    (Outcome::NoTarget, majority(&|_| true))
                } else {
                    (
                        Outcome::Synced,
                        is_live && majority(&|_| true) && parted.iter().all(is_plainly_dead),
                    )
                }
            }
        } else {
            (
                Outcome::NotYet,
                self.is_far_behind(Duration::ZERO)
                    && self.is_far_behind(end)
                    && majority(&|_| true),
            )
        };
        is_provable.then_some(outcome)
    }

    /// Whether a healthy peer that is not the local node has this `property`.
    fn has_witness(&self, property: fn(&SimulatedNode) -> bool) -> bool {
        let mut peers = self.peers.iter();
        peers.any(|it| self.is_healthy(it) && it.id != 0 && property(it))
    }
}

pub(super) fn moments(at: Duration) -> impl Iterator<Item = Duration> {
    let earliest = at.saturating_sub(VALID_FOR + LATENCY_MAX);
    let moments = std::iter::successors(Some(at), |it| it.checked_sub(STEP));
    moments
        .take_while(move |it| *it >= earliest)
        .chain([earliest])
}
