//! The pace of a chain, which the waits without a deadline of their own follow.

use std::time::Duration;

use super::ChainSession;

/// How fast a chain makes blocks, and makes them final.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    block_time: Duration,
    final_depth: u32,
}

impl Pace {
    /// With the mean time between blocks while all nodes run, and the number of blocks on top of a final one.
    pub fn new(block_time: Duration, final_depth: u32) -> Self {
        Self {
            block_time,
            final_depth,
        }
    }

    /// The time that so many blocks of a lottery exceed a few times in a million: 14 mean intervals for one.
    fn limit(self, blocks: u32) -> Duration {
        self.block_time
            .saturating_mul(blocks.saturating_mul(2).saturating_add(12))
    }
}

impl ChainSession {
    /// How long so many `blocks` may take at the pace of the chain; at least `least`.
    pub fn blocks_within(&self, blocks: u32, least: Duration) -> Duration {
        // Nodes that do not run take their share of the blocks with them.
        let slowdown = self
            .options()
            .nodes
            .len()
            .div_ceil(self.cluster().running().len().max(1));
        let slowdown = u32::try_from(slowdown.max(1)).unwrap_or(u32::MAX);
        self.pace().map_or(least, |it| {
            it.limit(blocks).saturating_mul(slowdown).max(least)
        })
    }

    /// The number of blocks on top of a final one; 0 if the chain does not state its pace.
    pub fn final_depth(&self) -> u32 {
        self.pace().map_or(0, |it| it.final_depth)
    }

    /// How long a submitted transaction may take to get into a block, also on a chain that has yet to begin.
    pub fn included_within(&self) -> Duration {
        let has_blocks = self
            .chain()
            .latest()
            .and_then(|it| it.snapshot.best_head())
            .is_some_and(|it| it.height > 0);
        let delays = [self.options().begins_in, self.options().prolonged_bootstrap];
        let delays = delays.into_iter().flatten().filter(|_| !has_blocks);
        delays.fold(
            self.blocks_within(1, Duration::from_mins(1)),
            Duration::saturating_add,
        )
    }
}
