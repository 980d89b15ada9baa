//! A generated world: a chain, a local node and peers.

#![expect(
    clippy::some_filter,
    reason = "a value is drawn before its condition, and a seed depends on that order"
)]

use std::{fmt, sync::Arc, time::Duration};

use fastrand::Rng;

use super::{
    chain::{Backend, History, Network, Progress},
    node::{Access, SimulatedNode},
};
use crate::{
    source::ChainSource,
    sync::{SyncCheck, SyncRules},
};

pub(super) struct World {
    pub(super) network: Network,
    /// The lag that the user has stated.
    pub(super) lag_max: Option<u64>,
    /// Whether the application says that the chain is steady.
    pub(super) may_stall: bool,
    pub(super) local: Arc<SimulatedNode>,
    pub(super) peers: Vec<Arc<SimulatedNode>>,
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
    let progress = match rng.u8(..6) {
        4 => Progress::Private {
            blocks: blocks(rng).min(500),
        },
        0 | 5 => Progress::Stuck {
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
        network: if rng.u8(..8) == 0 { rng.u8(1..3) } else { 0 },
        admits_download: rng.u8(..4) == 0,
        final_stuck: None,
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
        hides_times: rng.u8(..4) == 0,
        ..Access::default()
    }
}

/// A time from 10 seconds to 100 days, of any magnitude.
fn span(rng: &mut Rng) -> Duration {
    Duration::from_secs(rng.u64(1..10) * 10_u64.pow(rng.u32(1..=6)))
}

fn history(rng: &mut Rng, network: &Network) -> History {
    let Network {
        height, block_time, ..
    } = *network;
    // Most gaps are usual ones, or the chain would simply be slow.
    let outage = |rng: &mut Rng| {
        let before = height.saturating_sub(rng.u64(..30));
        (before >= 10 && rng.u8(..4) == 0).then(|| (before, span(rng)))
    };
    let sometimes =
        |rng: &mut Rng, one_in: u8, time: Duration| time * u32::from(rng.u8(..one_in) == 0);
    // CometBFT dates a block by the one before it, so its next block always looks overdue.
    let fast_clock = sometimes(rng, 8, Duration::from_mins(10)).max(sometimes(rng, 6, block_time));
    History {
        stands_for: if rng.bool() {
            span(rng)
        } else {
            block_time * rng.u32(1..100) / 4
        },
        outages: [(); 3].map(|()| outage(rng)),
        early_start: sometimes(rng, 2, Duration::from_hours(365 * 24)),
        burst: one_of(rng, &[1, 1, 1, 1, 3, 10]),
        fast_clock,
        is_pace_stated: rng.u8(..4) == 0,
        epoch: one_of(rng, &[None, Some(1), Some(32)]),
    }
}

/// A backend that a split or a reset has parted from the public chain.
fn parted(rng: &mut Rng, network: &Network) -> Backend {
    let depth = blocks(rng).min(network.height);
    let lead = rng.i64(1 - depth.min(300).cast_signed()..300);
    if rng.bool() {
        Backend {
            progress: Progress::Splits { lead },
            fork: Some((network.height - depth, 6)),
            ..Backend::HEALTHY
        }
    } else {
        Backend {
            progress: Progress::MissedReset { lead: blocks(rng) },
            ..Backend::HEALTHY
        }
    }
}

fn network(rng: &mut Rng, past: Option<&mut Rng>) -> Network {
    let block_time = one_of(rng, &[100, 400, 2_000, 12_000, 600_000]);
    let is_quiet = rng.u8(..6) == 0;
    let is_halted = !is_quiet && rng.u8(..6) == 0;
    let mut network = Network {
        is_halted,
        is_quiet,
        has_times: rng.u8(..3) > 0,
        height: 2 * blocks(rng),
        block_time: Duration::from_millis(block_time),
        reorg: (!is_quiet && !is_halted && rng.u8(..4) == 0)
            .then(|| (seconds(rng, 6), rng.u64(1..4))),
        history: History::TIDY,
    };
    if let Some(past) = past {
        let other = one_of(past, &[200, 1_000, 6_000, 20_000, 60_000, 150_000]);
        network.block_time = Duration::from_millis(one_of(past, &[block_time, other]));
        network.history = history(past, &network);
    }
    network
}

/// A backend whose head is that of the chain, or close to it.
fn near_the_head(rng: &mut Rng) -> Backend {
    let progress = match rng.u8(..4) {
        0 => Progress::Stuck {
            behind: rng.u64(..3),
        },
        1 => Progress::Late {
            by: seconds(rng, 3),
        },
        2 => Progress::Late {
            by: seconds(rng, 60),
        },
        _ => {
            return Backend {
                final_stuck: Some(blocks(rng)),
                ..Backend::HEALTHY
            };
        }
    };
    Backend {
        progress,
        ..Backend::HEALTHY
    }
}

impl World {
    /// A quarter of the worlds is tidy.
    pub(super) fn generate(seed: u64) -> Self {
        let past = &mut Rng::with_seed(!seed);
        let has_past = past.u8(..4) > 0;
        Self::of(seed, Some(past).filter(|_| has_past))
    }

    /// Its chain has evenly spaced blocks, and its balancers choose for each request.
    pub(super) fn tidy(seed: u64) -> Self {
        Self::of(seed, None)
    }

    fn of(seed: u64, mut past: Option<&mut Rng>) -> Self {
        let rng = &mut Rng::with_seed(seed);
        let network = network(rng, past.as_deref_mut());
        let mut own = match rng.u8(..8) {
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
        let mut near = Access {
            latency: Duration::from_millis(one_of(rng, &[1, 20])),
            hides_times: rng.u8(..4) == 0,
            ..Access::default()
        };
        if let Some(past) = &mut past
            && past.u8(..6) == 0
        {
            own = parted(past, &network);
            near.keeps = Some(128).filter(|_| past.bool());
        }
        if let Some(past) = &mut past {
            near.hides_finality = past.u8(..8) == 0;
            if past.u8(..3) == 0 {
                own = near_the_head(past);
            }
        }
        let local = SimulatedNode::new(0, network, vec![own], near);
        let mut peers: Vec<Arc<SimulatedNode>> = Vec::new();
        for number in 1..=one_of(rng, &[1, 2, 3, 3, 3, 4, 5]) {
            // A backend with the faults of the local node is the one that could make it pass.
            let stale = Backend {
                progress: match own.progress {
                    Progress::Private { .. }
                    | Progress::Splits { .. }
                    | Progress::MissedReset { .. } => Progress::Stuck { behind: 0 },
                    other => other,
                },
                fork: None,
                network: 0,
                final_stuck: None,
                ..own
            };
            let (id, mut backends) = match rng.u8(..16) {
                0..2 => (number, vec![own]),
                15 => (number, vec![stale]),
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
            if let Some(past) = &mut past {
                access.is_by_connection = past.bool();
                access.hides_finality = past.u8(..8) == 0;
                if id == number && past.u8(..12) == 0 {
                    backends = vec![parted(past, &network)];
                }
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
            lag_max: Some(rng.u64(..5)).filter(|_| past.is_none_or(|it| it.u8(..4) == 0)),
            may_stall: !network.is_quiet && rng.bool(),
            local,
            peers,
        }
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &Arc<SimulatedNode>> {
        std::iter::once(&self.local).chain(&self.peers)
    }

    /// Each kind of trouble, and whether this world has it.
    pub(super) fn kinds(&self) -> [(&'static str, bool); 14] {
        let History {
            outages,
            early_start,
            burst,
            fast_clock,
            stands_for,
            ..
        } = self.network.history;
        let own = self.local.backends[0];
        let any = |is_it: fn(Progress) -> bool| {
            let mut backends = self.nodes().flat_map(|it| &it.backends);
            backends.any(|it| is_it(it.progress))
        };
        let balances = |is_by_connection| {
            let mut balancers = self.peers.iter().filter(|it| it.backends.len() > 1);
            balancers.any(|it| it.access.is_by_connection == is_by_connection)
        };
        [
            ("all", true),
            (
                "halted recently",
                self.network.is_halted && stands_for < 20 * self.network.block_time,
            ),
            (
                "stopped recently",
                matches!(own.progress, Progress::Stuck { behind: ..3 }),
            ),
            ("late", matches!(own.progress, Progress::Late { .. })),
            (
                "stalled finality",
                own.final_stuck.is_some() && self.local.gives_finality(),
            ),
            ("halted", self.network.is_halted),
            ("outages", outages.iter().any(Option::is_some)),
            (
                "early first block",
                !early_start.is_zero() && self.network.height < 32,
            ),
            ("bursts", burst > 1),
            ("fast clock", !fast_clock.is_zero()),
            (
                "reset",
                any(|it| matches!(it, Progress::MissedReset { .. })),
            ),
            ("split", any(|it| matches!(it, Progress::Splits { .. }))),
            ("balancer by request", balances(false)),
            ("balancer by connection", balances(true)),
        ]
    }

    pub(super) fn check(&self, within: Duration) -> SyncCheck {
        let source = |node: &Arc<SimulatedNode>| -> Arc<dyn ChainSource> { Arc::clone(node) as _ };
        let public = self.peers.iter().map(source).collect();
        let rules = SyncRules {
            lag_max: self.lag_max,
            is_steady: self.may_stall,
            ..SyncRules::default()
        };
        SyncCheck {
            rules,
            ..SyncCheck::new(vec![source(&self.local)], public, within)
        }
    }
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?}, lag {:?}, may stall: {}",
            self.network, self.lag_max, self.may_stall
        )?;
        for node in self.nodes() {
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
