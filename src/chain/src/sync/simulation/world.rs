//! A generated world: a chain, a local node and peers; and what is true in it.

use std::{fmt, sync::Arc, time::Duration};

use fastrand::Rng;

use super::node::{Access, Backend, Network, Progress, SimulatedNode};
use crate::{
    agreement::majority_of,
    source::ChainSource,
    sync::{SyncCheck, facts::VALID_FOR},
};

/// The steps in which the past is searched for a moment at which a vote was true.
const STEP: Duration = Duration::from_millis(25);
/// The longest time of a request.
const LATENCY_MAX: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    Synced,
    NotYet,
    Forked,
    OtherNetwork,
}

pub(super) struct World {
    network: Network,
    lag_max: u64,
    local: Arc<SimulatedNode>,
    peers: Vec<Arc<SimulatedNode>>,
}

fn one_of<T: Copy>(rng: &mut Rng, values: &[T]) -> T {
    values[rng.usize(..values.len())]
}

/// A number of blocks from 1 to a million, of any magnitude.
fn blocks(rng: &mut Rng) -> u64 {
    let magnitude = 10_u64.pow(rng.u32(1..=6));
    rng.u64(1..=magnitude)
}

fn seconds(rng: &mut Rng, below: u64) -> Duration {
    Duration::from_millis(rng.u64(..below * 1_000))
}

/// A backend that is stale, forked, or on another network.
fn unhealthy(rng: &mut Rng, network: &Network) -> Backend {
    let progress = match rng.u8(..4) {
        0 => Progress::Stuck {
            behind: blocks(rng),
        },
        1 => Progress::Follows {
            behind: blocks(rng),
        },
        _ => Progress::Follows {
            behind: rng.u64(..4),
        },
    };
    let fork = (network.height.saturating_sub(blocks(rng)), rng.u8(2..4));
    Backend {
        progress,
        fork: Some(fork).filter(|_| rng.bool()),
        network: u8::from(rng.u8(..8) == 0),
    }
}

fn access(rng: &mut Rng) -> Access {
    let outage = (seconds(rng, 20), one_of(rng, &[1, 3, 10, 1_000]));
    Access {
        latency: Duration::from_millis(one_of(rng, &[2, 30, 300, 700, 2_000])),
        per_second: Some(one_of(rng, &[1, 5, 10])).filter(|_| rng.u8(..3) == 0),
        retry_after: one_of(rng, &[None, Some(1), Some(3)]),
        outage: (rng.u8(..4) == 0).then(|| {
            let begins = if rng.bool() { Duration::ZERO } else { outage.0 };
            (begins, begins + Duration::from_secs(outage.1))
        }),
        hangs: rng.bool(),
        keeps: Some(one_of(rng, &[128, 10_000])).filter(|_| rng.u8(..3) == 0),
        hides_identity: rng.u8(..8) == 0,
    }
}

impl World {
    pub(super) fn generate(seed: u64) -> Self {
        let rng = &mut Rng::with_seed(seed);
        let block_time = one_of(rng, &[100, 400, 2_000, 12_000, 600_000]);
        let network = Network {
            height: 2 * blocks(rng),
            block_time: Duration::from_millis(block_time),
            reorg: (rng.u8(..4) == 0).then(|| (seconds(rng, 6), rng.u64(1..4))),
        };
        let own = match rng.u8(..8) {
            0..2 => Backend::HEALTHY,
            2 => Backend {
                progress: Progress::CatchesUp {
                    behind: blocks(rng),
                    after: seconds(rng, 20),
                },
                ..Backend::HEALTHY
            },
            _ => unhealthy(rng, &network),
        };
        let near = Access {
            latency: Duration::from_millis(one_of(rng, &[1, 20])),
            ..Access::default()
        };
        let local = SimulatedNode::new(0, network, vec![own], near);
        let mut peers: Vec<Arc<SimulatedNode>> = Vec::new();
        for number in 1..=one_of(rng, &[1, 2, 3, 3, 3, 4, 5]) {
            // A backend with the faults of the local node is the one that could make it pass.
            let stale = Backend {
                fork: None,
                network: 0,
                ..own
            };
            let (id, mut backends) = match rng.u8(..16) {
                0..2 => (number, vec![own]),
                2..4 => (number, vec![unhealthy(rng, &network)]),
                4..7 => (
                    number,
                    [vec![Backend::HEALTHY], vec![stale; rng.usize(1..3)]].concat(),
                ),
                7 => {
                    let twin = peers.last().unwrap_or(&local);
                    (twin.id, twin.backends.clone())
                }
                _ => (number, vec![Backend::HEALTHY]),
            };
            rng.shuffle(&mut backends);
            let mut access = access(rng);
            if id != number {
                access.hides_identity = false;
            }
            peers.push(SimulatedNode::new(id, network, backends, access));
        }
        // A node that hides its id cannot be recognized under a second address.
        let is_recognized = |peer: &Arc<SimulatedNode>| {
            let twins = peers.iter().filter(|it| it.id == peer.id);
            !peer.access.hides_identity || twins.count() == 1
        };
        let peers = peers
            .iter()
            .filter(|it| is_recognized(it))
            .cloned()
            .collect();
        Self {
            network,
            lag_max: rng.u64(..5),
            local,
            peers,
        }
    }

    pub(super) fn check(&self, within: Duration) -> SyncCheck {
        let source = |node: &Arc<SimulatedNode>| -> Arc<dyn ChainSource> { Arc::clone(node) as _ };
        let public = self.peers.iter().map(source).collect();
        SyncCheck {
            lag_max: self.lag_max,
            stall_after: None,
            ..SyncCheck::new(vec![source(&self.local)], public, within)
        }
    }

    /// Whether a majority of all peers has the property. A node counts once, and the local one not at all.
    fn has_majority(&self, property: impl Fn(&SimulatedNode) -> bool) -> bool {
        let with_it = self.peers.iter().filter(|peer| property(peer));
        let mut ids: Vec<u8> = with_it.map(|peer| peer.id).filter(|id| *id != 0).collect();
        ids.sort_unstable();
        ids.dedup();
        ids.len() >= majority_of(self.peers.len())
    }

    /// Whether `outcome` was true for each of a majority of the peers while their answers count.
    pub(super) fn is_true(&self, outcome: Outcome, at: Duration) -> bool {
        let local = self.local.backends[0];
        let earliest = at.saturating_sub(VALID_FOR + LATENCY_MAX);
        let moments = || {
            let moments = std::iter::successors(Some(at), |it| it.checked_sub(STEP));
            moments.take_while(|it| *it >= earliest).chain([earliest])
        };
        let is_synced = |peer: &SimulatedNode, at: Duration| {
            // The node is asked after the peer has answered, and may have grown by then.
            let later = at + peer.access.latency + 2 * self.local.access.latency + STEP;
            let (ours, theirs) = (local.at(&self.network, later), peer.best(at));
            ours.height + self.lag_max >= theirs.height
                && (ours.is_with(&theirs) || ours.is_with(&peer.best(later)))
        };
        let is_forked =
            |peer: &SimulatedNode, at| !local.at(&self.network, at).is_with(&peer.best(at));
        match outcome {
            Outcome::Synced => self.has_majority(|peer| moments().any(|at| is_synced(peer, at))),
            Outcome::Forked => self.has_majority(|peer| moments().any(|at| is_forked(peer, at))),
            Outcome::OtherNetwork => {
                self.has_majority(|it| it.backends[0].network != local.network)
            }
            Outcome::NotYet => true,
        }
    }

    /// The verdict that must arrive; `None` without a healthy majority, and if the truth changes or cannot be proven.
    pub(super) fn expected(&self) -> Option<Outcome> {
        let (local, end) = (self.local.backends[0], super::WITHIN);
        let is_healthy = |peer: &SimulatedNode| {
            let is_first = self.peers.iter().find(|it| it.id == peer.id);
            let is_on_one_branch =
                |it: &Backend| it.at(&self.network, end).is_with(&peer.best(end));
            peer.backends.contains(&Backend::HEALTHY)
                && peer.backends.iter().all(is_on_one_branch)
                && peer.access.outage.is_none_or(|(_, until)| until < end / 3)
                && is_first.is_some_and(|first| std::ptr::eq(Arc::as_ptr(first), peer))
        };
        let majority = |property: &dyn Fn(&SimulatedNode) -> bool| {
            self.has_majority(|peer| is_healthy(peer) && property(peer))
        };
        let state = |at| {
            let (ours, theirs) = (
                local.at(&self.network, at),
                Backend::HEALTHY.at(&self.network, at),
            );
            (ours.is_with(&theirs), theirs.height - ours.height)
        };
        let ((was_with, behind_first), (is_with, behind)) = (state(Duration::ZERO), state(end));
        // Enough must be left for the blocks that are made during the requests.
        let is_kept = |peer: &SimulatedNode| peer.access.keeps.is_none_or(|it| behind < it / 8);
        // On a fast chain, the time of an answer hides a small lag.
        let hidden = (2 * LATENCY_MAX).div_duration_f64(self.network.block_time);
        let is_far = |behind: u64| {
            let excess = u32::try_from(behind.saturating_sub(self.lag_max)).unwrap();
            f64::from(excess) > hidden + 1.0
        };
        let (outcome, is_provable) = if local.network != 0 {
            (
                Outcome::OtherNetwork,
                majority(&|it| !it.access.hides_identity),
            )
        } else if !was_with && !is_with {
            (Outcome::Forked, majority(&is_kept))
        } else if was_with != is_with {
            return None;
        } else if behind <= self.lag_max && !matches!(local.progress, Progress::Stuck { .. }) {
            (Outcome::Synced, majority(&|_| true))
        } else {
            (
                Outcome::NotYet,
                is_far(behind_first) && is_far(behind) && majority(&|_| true),
            )
        };
        is_provable.then_some(outcome)
    }
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}, lag {}", self.network, self.lag_max)?;
        for node in std::iter::once(&self.local).chain(&self.peers) {
            let SimulatedNode {
                id,
                backends,
                access,
                ..
            } = &**node;
            write!(f, "\nnode {id}: {backends:?} {access:?}")?;
        }
        Ok(())
    }
}
