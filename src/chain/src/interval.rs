//! The usual time between the blocks of a chain, for all kinds of sources.

use std::time::Duration;

use node_http::on_a_new_connection;
use parking_lot::Mutex;

use crate::{BlockId, SourceError, optional};

/// The number of gaps that are measured. Each takes a request.
///
/// With random gaps, a live chain has a head that is older than 20 times their median at 3 in 10,000 moments.
const GAPS: usize = 15;
/// Among fewer gaps, the one after the first block and one outage could decide.
const GAPS_MIN: usize = 5;
/// The number of blocks that are requested for that, on a chain where only some have a time.
const BLOCKS_MAX: u32 = 128;

/// The number of requests for one block. Behind a balancer, some may reach a node that lacks it.
const ATTEMPTS: usize = 4;

/// What the measurement needs of a block.
pub struct BlockDate {
    /// `None` for the first block.
    pub parent: Option<BlockId>,
    /// When it was made, by any clock.
    pub time: Option<Duration>,
}

/// The interval between the blocks of one node.
#[derive(Debug, Default)]
pub struct BlockInterval {
    stated: Option<Duration>,
    walk: Mutex<Walk>,
}

/// The way from a head to its ancestors.
#[derive(Debug, Default)]
struct Walk {
    head: Option<BlockId>,
    next: Option<BlockId>,
    blocks: u32,
    /// The last time that was found, and the number of blocks up to it.
    last: Option<(Duration, u32)>,
    gaps: Vec<Duration>,
}

impl BlockInterval {
    /// An interval that the user has `stated` is not measured.
    pub fn new(stated: Option<Duration>) -> Self {
        Self {
            stated,
            walk: Mutex::default(),
        }
    }

    /// Whether the node or the user has stated it.
    pub fn is_stated(&self) -> bool {
        self.stated.is_some()
    }

    /// The stated interval, or else the median gap between the blocks up to `head`; `None` if there are too few.
    ///
    /// A mean would let one earlier outage hide the next.
    ///
    /// # Errors
    /// A request has failed. The next call continues with that block.
    pub async fn up_to<F>(
        &self,
        head: BlockId,
        request: impl Fn(BlockId) -> F,
    ) -> Result<Option<Duration>, SourceError>
    where
        F: Future<Output = Result<Option<BlockDate>, SourceError>>,
    {
        if self.stated.is_some() {
            return Ok(self.stated);
        }
        self.walk.lock().begin_at(head);
        while let Some(id) = self.next_block() {
            let mut block = optional(request(id).await)?.flatten();
            for _ in 1..ATTEMPTS {
                if block.is_none() {
                    block = optional(on_a_new_connection(request(id)).await)?.flatten();
                }
            }
            match block {
                Some(block) => self.walk.lock().add(id, &block),
                None => return Ok(self.walk.lock().end_if_enough()),
            }
        }
        Ok(self.walk.lock().median())
    }

    fn next_block(&self) -> Option<BlockId> {
        let walk = self.walk.lock();
        walk.next
            .filter(|_| walk.gaps.len() < GAPS && walk.blocks < BLOCKS_MAX)
    }
}

impl Walk {
    /// A new head matters only while the old one has given too few gaps.
    fn begin_at(&mut self, head: BlockId) {
        if self.head != Some(head) && self.gaps.len() < GAPS_MIN {
            *self = Self {
                head: Some(head),
                next: Some(head),
                ..Self::default()
            };
        }
    }

    fn add(&mut self, id: BlockId, block: &BlockDate) {
        // Another caller may have got it first.
        if self.next != Some(id) {
            return;
        }
        (self.next, self.blocks) = (block.parent, self.blocks + 1);
        if let Some(time) = block.time
            && let Some((later, blocks)) = self.last.replace((time, self.blocks))
        {
            let gap = later.saturating_sub(time) / (self.blocks - blocks);
            self.gaps.push(gap);
        }
    }

    /// At a block that the node lacks. With too few gaps, the next call asks for it again.
    fn end_if_enough(&mut self) -> Option<Duration> {
        self.median().inspect(|_| self.next = None)
    }

    fn median(&mut self) -> Option<Duration> {
        self.gaps.sort_unstable();
        (self.gaps.len() >= GAPS_MIN).then(|| self.gaps[(self.gaps.len() - 1) / 2])
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, future::ready};

    use super::*;
    use crate::SourceErrorKind;

    const DAY: u64 = 86_400;

    fn id(height: usize) -> BlockId {
        BlockId::from_bytes([height.try_into().unwrap(); 32])
    }

    /// The block `id` of a chain with these gaps in seconds, the oldest first. Each `nth` block has a time.
    fn block(gaps: &[u64], nth: usize, id: BlockId) -> BlockDate {
        let height = usize::from(id.as_bytes()[0]);
        let time = Duration::from_secs(gaps[..height].iter().sum());
        BlockDate {
            parent: height.checked_sub(1).map(self::id),
            time: (height % nth == 0).then_some(time),
        }
    }

    async fn seconds(interval: &BlockInterval, gaps: &[u64], nth: usize) -> Option<u64> {
        let request = |id| ready(Ok(Some(block(gaps, nth, id))));
        let found = interval.up_to(id(gaps.len()), request).await;
        found.unwrap().map(|it| it.as_secs())
    }

    #[tokio::test]
    async fn outages_and_an_early_first_block_do_not_change_the_interval() {
        let restarts = [[6; 20].as_slice(), &[DAY, 6, 6, DAY, 7, DAY, 5]].concat();
        for (gaps, nth, expected) in [
            (&restarts[..], 1, Some(6)),
            (&[365 * DAY, 1, DAY, 1, 1], 1, Some(1)),
            (&[600; 5], 1, Some(600)),
            (&[600; 4], 1, None),
            (&[30; 100], 7, Some(30)),
            (&[30; 100], 25, None),
        ] {
            let found = seconds(&BlockInterval::default(), gaps, nth).await;
            assert_eq!(found, expected, "{gaps:?}, each {nth}");
        }
    }

    #[tokio::test]
    async fn a_stated_interval_is_not_measured() {
        let interval = BlockInterval::new(Some(Duration::from_secs(2)));
        assert_eq!(seconds(&interval, &[600; 20], 1).await, Some(2));
    }

    #[tokio::test]
    async fn a_chain_that_was_too_short_is_measured_again() {
        let interval = BlockInterval::default();
        assert_eq!(seconds(&interval, &[600; 4], 1).await, None);
        assert_eq!(seconds(&interval, &[600; 5], 1).await, Some(600));
    }

    #[tokio::test]
    async fn limits_and_missing_blocks_only_interrupt_the_measurement() {
        let (interval, requests) = (BlockInterval::default(), Cell::new(0));
        let request = |id| {
            ready(match requests.replace(requests.get() + 1) % 4 {
                1 => Ok(None),
                3 => Err(SourceError {
                    node: "A".into(),
                    call: String::new(),
                    kind: SourceErrorKind::RateLimited {
                        retry_after: Duration::ZERO,
                    },
                }),
                _ => Ok(Some(block(&[12; 100], 1, id))),
            })
        };
        let mut last = None;
        for _ in 0..100 {
            last = interval.up_to(id(100), request).await.ok().flatten();
        }
        assert_eq!(last, Some(Duration::from_secs(12)));
        assert_eq!(requests.get(), 2 * GAPS + 1);
    }
}
