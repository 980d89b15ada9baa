//! Tells new blocks from old ones that a peer downloads, without their times.

use std::time::Duration;

use tokio::time::Instant;

/// Between two heads, a live chain makes at most so many blocks, and so many more in each mean interval.
///
/// A lucky burst only makes the check wait for the next block.
const BURST_MAX: u32 = 4;

#[derive(Default)]
pub(super) struct Growth {
    /// The time and the height of its last head.
    last: Option<(Instant, u64)>,
    /// Whether it has ever said that it is not downloading.
    was_ready: bool,
}

impl Growth {
    /// Notes a head, and returns whether the blocks since the last one may be old.
    pub(super) fn may_be_old(
        &mut self,
        height: u64,
        interval: Option<Duration>,
        was_downloading: bool,
    ) -> bool {
        let last = self.last.replace((Instant::now(), height));
        let Some(((at, before), interval)) = last.zip(interval) else {
            return was_downloading;
        };
        // Some nodes report a download whenever they lack the newest block. Only the pace tells that from catching up.
        self.was_ready |= !was_downloading;
        let blocks = u32::try_from(height.saturating_sub(before)).unwrap_or(u32::MAX);
        let usual = interval.saturating_mul(blocks.saturating_sub(BURST_MAX));
        !self.was_ready || usual > at.elapsed().saturating_mul(BURST_MAX)
    }
}
