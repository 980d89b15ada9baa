//! The requests with which a node of a `[chain]` table is compared with others: as few as possible.

use std::sync::Arc;

use trellis_chain::{BlockId, BlockPosition, NO_BLOCK, optional};

use super::{
    super::headers::{Asked, Header},
    FileSource,
};

/// The number of requests for the block of a head. Behind one address, they may reach a node that lacks it.
const BLOCK_ATTEMPTS: usize = 4;
/// Without `at_height`, a block is found up to this far below the head.
const DEPTH_MAX: usize = 512;
/// The number of blocks that one call requests on the way there; the next call continues.
const REQUESTS_MAX: usize = 32;

impl FileSource {
    pub(super) async fn position(&self) -> Asked<BlockPosition> {
        let headers = &self.headers;
        let Some(text) = headers.head().await? else {
            return Ok(BlockPosition::new(NO_BLOCK, 0));
        };
        let id = headers.parse("head", &text)?;
        // Another head in its place could be that of a stale node.
        let mut found = headers.get(id).await;
        for _ in 1..BLOCK_ATTEMPTS {
            match &found {
                Ok(None) => {}
                Err(error) if error.is_answer() => {}
                _ => break,
            }
            found = headers.get(id).await;
        }
        let tip = found?.ok_or_else(|| self.no_block_for(&text))?;
        if self.height.lock().is_none() {
            self.check_numbers(&tip).await?;
        }
        let height = self.height_of(&tip).await?;
        headers.trim(&tip);
        *self.height.lock() = Some(height);
        Ok(BlockPosition {
            id,
            height,
            slot: tip.block.slot,
            parent: tip.block.parent,
        })
    }

    pub(super) async fn id_at(&self, tip: &BlockPosition, height: u64) -> Asked<Option<BlockId>> {
        let depth = tip.height.checked_sub(height);
        let Some(depth) = depth.and_then(|depth| usize::try_from(depth).ok()) else {
            return Ok(None);
        };
        if depth == 0 {
            return Ok(Some(tip.id));
        }
        let parent_of = |child: Option<Arc<Header>>| child?.block.parent;
        let is_child = |_: &Header, length: usize| length >= depth;
        if let Some(id) = parent_of(self.descend(tip, 0, is_child).await?) {
            return Ok(Some(id));
        }
        if self.chain.table.has_at_height()
            && let Some(answer) = optional(self.at_height(height).await)?
        {
            return Ok(answer);
        }
        if depth > DEPTH_MAX {
            return Ok(None);
        }
        Ok(parent_of(self.descend(tip, REQUESTS_MAX, is_child).await?))
    }

    /// Whether the chain of `tip` has the block `id` in `slot`. Counted heights cannot tell, since each count has its own beginning.
    pub(super) async fn has_in_slot(
        &self,
        tip: &BlockPosition,
        id: BlockId,
        slot: u64,
    ) -> Asked<Option<bool>> {
        let is_reached = |header: &Header, _| header.number <= slot;
        let found = self.descend(tip, REQUESTS_MAX, is_reached).await?;
        // A chain that has not reached the slot may still get the block.
        let found = found.filter(|_| tip.slot >= Some(slot));
        Ok(found.map(|header| header.block.id == id))
    }

    /// The first header from `tip` down that `is_wanted`, given the number of headers so far.
    pub(super) async fn descend(
        &self,
        tip: &BlockPosition,
        mut requests: usize,
        is_wanted: impl Fn(&Header, usize) -> bool + Sync,
    ) -> Asked<Option<Arc<Header>>> {
        let headers = &self.headers;
        let Some(top) = headers.known(&tip.id) else {
            return Ok(None);
        };
        let is_last = |header: &Header, length| {
            let parent = header.block.parent.and_then(|id| headers.known(&id));
            let is_spent = parent.is_none() && requests == 0;
            requests = requests.saturating_sub(parent.is_none().into());
            is_wanted(header, length) || is_spent || length >= DEPTH_MAX
        };
        let mut chain = headers.walk(top, None, is_last).await?;
        let length = chain.len();
        Ok(chain.pop().filter(|last| is_wanted(last, length)))
    }
}
