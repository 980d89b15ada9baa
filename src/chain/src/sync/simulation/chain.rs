//! Simulated chains, as functions of time.

use std::time::Duration;

use crate::BlockId;

/// The time of the beginning, by the clock of the blocks. It leaves room for the longest past.
const BEGINNING: Duration = Duration::from_hours(100 * 365 * 24);
/// How long before the head of the public chain the chain before a reset has ended.
const RESET_BEFORE: Duration = Duration::from_hours(24);
/// No block is final before it is so deep.
const FINAL_DEPTH: u64 = 8;

/// The public chain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Network {
    /// Its height at the beginning.
    pub(super) height: u64,
    pub(super) block_time: Duration,
    /// When all nodes that follow it replace its last blocks, and how many.
    pub(super) reorg: Option<(Duration, u64)>,
    /// It makes blocks on request, and nobody asks for one.
    pub(super) is_quiet: bool,
    /// It should make blocks all the time, but makes no more.
    pub(super) is_halted: bool,
    /// Its nodes tell when a block was made.
    pub(super) has_times: bool,
    pub(super) history: History,
}

/// What sets a real chain apart from one whose blocks are evenly spaced.
#[derive(Clone, Copy, Debug)]
pub(super) struct History {
    /// The age of the head of a quiet or halted chain at the beginning.
    pub(super) stands_for: Duration,
    /// Heights, each with the time for which the chain stood still before it.
    pub(super) outages: [Option<(u64, Duration)>; 3],
    /// How much earlier than the others block 1 is dated.
    pub(super) early_start: Duration,
    /// So many blocks come at once, after that many intervals.
    pub(super) burst: u64,
    /// How far the clock of the check is ahead of that of the blocks.
    pub(super) fast_clock: Duration,
    /// The user has stated the time between blocks.
    pub(super) is_pace_stated: bool,
    /// The number of blocks that become final at once, if the nodes report that.
    pub(super) epoch: Option<u64>,
}

impl History {
    pub(super) const TIDY: Self = Self {
        stands_for: Duration::from_hours(72),
        outages: [None; 3],
        early_start: Duration::ZERO,
        burst: 1,
        fast_clock: Duration::ZERO,
        is_pace_stated: true,
        epoch: None,
    };
}

/// One process with a chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Backend {
    pub(super) progress: Progress,
    /// The last height on the public chain, and the branch above it.
    pub(super) fork: Option<(u64, u8)>,
    /// The networks 0 and 2 differ only in their chain id.
    pub(super) network: u8,
    /// It says so while it is behind.
    pub(super) admits_download: bool,
    /// Its final block stays that of a head so many blocks before the beginning.
    pub(super) final_stuck: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Follows {
        behind: u64,
    },
    Stuck {
        behind: u64,
    },
    /// It gets each block so much later.
    Late {
        by: Duration,
    },
    /// It follows until then, and gets no blocks for that time.
    Stops {
        from: Duration,
        lasts: Duration,
    },
    CatchesUp {
        behind: u64,
        after: Duration,
    },
    /// It has made so many blocks of its own, and gets no others.
    Private {
        blocks: u64,
    },
    /// It is on the other side of a split, whose branch has so many blocks more and grows as fast.
    Splits {
        lead: i64,
    },
    /// It has the chain from before a reset, which ended with so many blocks more.
    MissedReset {
        lead: u64,
    },
}

/// The chain of a backend at one moment.
pub(super) struct Chain {
    pub(super) height: u64,
    /// The true age of its head.
    pub(super) age: Duration,
    /// The block of the public chain whose past its head shares.
    pub(super) dated_as: u64,
    pub(super) is_downloading: bool,
    pub(super) final_height: Option<u64>,
    pub(super) network: u8,
    /// The heights above which it is on another branch.
    forks: [Option<(u64, u8)>; 2],
}

impl Network {
    /// A steady one without times and reorgs.
    pub(super) fn plain(block_time: Duration) -> Self {
        Self {
            height: 1_000,
            block_time,
            reorg: None,
            is_quiet: false,
            is_halted: false,
            has_times: false,
            history: History::TIDY,
        }
    }

    pub(super) fn makes_blocks(&self) -> bool {
        !self.is_quiet && !self.is_halted
    }

    pub(super) fn stated_pace(&self) -> Option<Duration> {
        self.history.is_pace_stated.then_some(self.block_time)
    }

    /// The time from one burst of blocks to the next.
    pub(super) fn period(&self) -> Duration {
        self.block_time * u32::try_from(self.history.burst).unwrap()
    }

    fn date_of(&self, height: u64) -> Duration {
        let History { burst, .. } = self.history;
        let periods = |count| self.period() * u32::try_from(count).unwrap();
        let head =
            BEGINNING.saturating_sub(self.history.stands_for * u32::from(!self.makes_blocks()));
        let gaps = self.history.outages.into_iter().flatten();
        // The chain before a reset has the same block 0.
        let gaps = gaps.chain([(1, 2 * RESET_BEFORE), (2, self.history.early_start)]);
        let lost: Duration = gaps.filter(|it| height < it.0).map(|it| it.1).sum();
        let later = periods(height.saturating_sub(self.height).div_ceil(burst));
        let earlier = periods(self.height.saturating_sub(height) / burst);
        (head + later).saturating_sub(earlier + lost)
    }

    fn height_at(&self, at: Duration) -> u64 {
        let periods = u64::try_from(at.as_millis() / self.period().as_millis()).unwrap();
        self.height + periods * self.history.burst * u64::from(self.makes_blocks())
    }
}

impl Backend {
    pub(super) const HEALTHY: Self = Self {
        progress: Progress::Follows { behind: 0 },
        fork: None,
        network: 0,
        admits_download: false,
        final_stuck: None,
    };

    pub(super) fn at(&self, network: &Network, at: Duration) -> Chain {
        let now = at;
        let (mut own, mut ended) = (0, Duration::ZERO);
        let mut fork = self.fork;
        let (at, behind) = match self.progress {
            Progress::Private { blocks } => {
                own = blocks.cast_signed();
                fork = fork.or(Some((network.height, 4)));
                (Duration::ZERO, 0)
            }
            Progress::Splits { lead } => {
                own = lead;
                (at, 0)
            }
            Progress::MissedReset { lead } => {
                (own, fork, ended) = (lead.cast_signed(), Some((0, 5)), RESET_BEFORE);
                (Duration::ZERO, 0)
            }
            Progress::CatchesUp { after, .. } if at >= after => (at, 0),
            Progress::Follows { behind } | Progress::CatchesUp { behind, .. } => (at, behind),
            Progress::Stuck { behind } => (Duration::ZERO, behind),
            Progress::Late { by } => {
                let periods = by
                    .saturating_sub(at)
                    .as_millis()
                    .div_ceil(network.period().as_millis());
                let before_start = u64::try_from(periods).unwrap() * network.history.burst;
                (
                    at.saturating_sub(by),
                    before_start * u64::from(network.makes_blocks()),
                )
            }
            Progress::Stops { from, lasts } if (from..from + lasts).contains(&at) => (from, 0),
            Progress::Stops { .. } => (at, 0),
        };
        let reorg = network.reorg.filter(|(moment, _)| *moment < at);
        let reorg =
            reorg.map(|(moment, depth)| (network.height_at(moment).saturating_sub(depth), 1));
        let height = network.height_at(at).saturating_sub(behind);
        let stuck_at = self.final_stuck.map(|it| network.height.saturating_sub(it));
        let finalizing = stuck_at.map_or(height, |it| it.min(height));
        let final_height = |epoch: u64| finalizing.saturating_sub(FINAL_DEPTH) / epoch * epoch;
        Chain {
            final_height: network.history.epoch.map(final_height),
            height: height.saturating_add_signed(own),
            age: (BEGINNING + now + ended).saturating_sub(network.date_of(height)),
            dated_as: height,
            is_downloading: self.admits_download && behind > 0,
            network: self.network,
            forks: [fork, reorg],
        }
    }
}

impl Chain {
    pub(super) fn id(&self, height: u64) -> BlockId {
        let mut branches = self.forks.into_iter().flatten();
        let branch = branches.find(|(last, _)| height > *last);
        let (last, branch) = branch.unwrap_or_default();
        let mut bytes = [1; 32];
        bytes[..2].copy_from_slice(&[self.network % 2, branch]);
        bytes[2..10].copy_from_slice(&height.to_le_bytes());
        bytes[10..18].copy_from_slice(&last.to_le_bytes());
        BlockId::from_bytes(bytes)
    }

    /// The height of the block `id`, if it is on this chain.
    pub(super) fn height_of(&self, id: BlockId) -> Option<u64> {
        let height = u64::from_le_bytes(id.as_bytes()[2..10].try_into().unwrap());
        (height <= self.height && self.id(height) == id).then_some(height)
    }

    pub(super) fn date_of(&self, height: u64, network: &Network) -> Duration {
        network.date_of(self.dated_as.saturating_sub(self.height - height))
    }

    /// Whether the tip of one is on the other.
    pub(super) fn is_with(&self, other: &Self) -> bool {
        let height = self.height.min(other.height);
        self.id(height) == other.id(height)
    }
}
