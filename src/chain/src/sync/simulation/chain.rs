//! Simulated chains, as functions of time.

use std::time::Duration;

use crate::BlockId;

/// The public chain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Network {
    /// Its height at the beginning.
    pub(super) height: u64,
    pub(super) block_time: Duration,
    /// When all nodes that follow it replace its last blocks, and how many.
    pub(super) reorg: Option<(Duration, u64)>,
    /// It makes blocks on request, and the last one three days ago.
    pub(super) is_quiet: bool,
    /// It should make blocks all the time, but made the last one three days ago.
    pub(super) is_halted: bool,
    /// Its nodes tell when a block was made.
    pub(super) has_times: bool,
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
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Follows {
        behind: u64,
    },
    Stuck {
        behind: u64,
    },
    CatchesUp {
        behind: u64,
        after: Duration,
    },
    /// It has made so many blocks of its own, and gets no others.
    Private {
        blocks: u64,
    },
}

/// The chain of a backend at one moment.
pub(super) struct Chain {
    pub(super) height: u64,
    pub(super) age: Duration,
    pub(super) is_downloading: bool,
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
        }
    }

    fn age_of(&self, height: u64, at: Duration) -> Duration {
        let time = |blocks| self.block_time * u32::try_from(blocks).unwrap();
        let quiet = Duration::from_hours(72) * (self.is_quiet || self.is_halted).into();
        (time(self.height) + quiet + at).saturating_sub(time(height))
    }

    fn height_at(&self, at: Duration) -> u64 {
        if self.is_quiet || self.is_halted {
            return self.height;
        }
        self.height + u64::try_from(at.as_millis() / self.block_time.as_millis()).unwrap()
    }
}

impl Backend {
    pub(super) const HEALTHY: Self = Self {
        progress: Progress::Follows { behind: 0 },
        fork: None,
        network: 0,
        admits_download: false,
    };

    pub(super) fn at(&self, network: &Network, at: Duration) -> Chain {
        let now = at;
        let mut own = 0;
        let mut fork = self.fork;
        let (at, behind) = match self.progress {
            Progress::Private { blocks } => {
                own = blocks;
                fork = fork.or(Some((network.height, 4)));
                (Duration::ZERO, 0)
            }
            Progress::CatchesUp { after, .. } if at >= after => (at, 0),
            Progress::Follows { behind } | Progress::CatchesUp { behind, .. } => (at, behind),
            Progress::Stuck { behind } => (Duration::ZERO, behind),
        };
        let reorg = network.reorg.filter(|(moment, _)| *moment < at);
        let reorg =
            reorg.map(|(moment, depth)| (network.height_at(moment).saturating_sub(depth), 1));
        let height = network.height_at(at).saturating_sub(behind);
        Chain {
            height: height + own,
            age: network.age_of(height, now),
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

    /// Whether the tip of one is on the other.
    pub(super) fn is_with(&self, other: &Self) -> bool {
        let height = self.height.min(other.height);
        self.id(height) == other.id(height)
    }
}
