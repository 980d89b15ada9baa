//! The requests with which a Logos node is compared with others.
//!
//! It has no request by height. It lists the ids above its last final block, and serves final blocks by their slots.

use trellis_chain::{
    BlockId, BlockPosition, ChainSource as _, LISTS_MAX, SourceError, id_in, listed_ids, optional,
};

use super::LogosSource;

/// The number of ids in one list.
const LISTED_MAX: u64 = 512;
/// The numbers of slots in which a final block is searched. Short ones come first, because answers have whole blocks.
const RANGES: [u64; 3] = [64, 512, 4_096];

impl LogosSource {
    /// The id at `height`, if the lists that begin with `tip` reach it.
    pub(super) async fn recent_id(
        &self,
        tip: &BlockPosition,
        height: u64,
    ) -> Result<Option<BlockId>, SourceError> {
        // Each list begins with the last id of the one before.
        let lists = tip.height.saturating_sub(height).div_ceil(LISTED_MAX - 1);
        let Ok(lists @ ..=LISTS_MAX) = usize::try_from(lists) else {
            return Ok(None);
        };
        let ids = optional(listed_ids(self, tip, height, lists).await)?;
        Ok(ids.and_then(|ids| id_in(&ids, tip, height)))
    }

    pub(super) async fn has(
        &self,
        tip: &BlockPosition,
        block: &BlockPosition,
    ) -> Result<Option<bool>, SourceError> {
        let Some(slot) = block.slot else {
            let id = self.recent_id(tip, block.height).await?;
            return Ok(id.map(|id| id == block.id));
        };
        let is_near = tip.height.saturating_sub(block.height) < LISTED_MAX;
        let recent = async || optional(self.has_recent(tip, block, slot).await);
        if is_near && let Some(Some(found)) = recent().await? {
            return Ok(Some(found));
        }
        match optional(self.has_final(block.id, slot, tip).await)?.flatten() {
            None if !is_near => Ok(recent().await?.flatten()),
            found => Ok(found),
        }
    }

    /// Whether `block` is among those from the last final one to `tip`; `None` if both its height and its slot are below them.
    async fn has_recent(
        &self,
        tip: &BlockPosition,
        block: &BlockPosition,
        slot: u64,
    ) -> Result<Option<bool>, SourceError> {
        let ids = listed_ids(self, tip, block.height, LISTS_MAX).await?;
        if let Some(id) = id_in(&ids, tip, block.height) {
            return Ok(Some(id == block.id));
        }
        // A branch that grows slowly has recent slots at old heights, even later ones than `tip`.
        let is_lower = block.height < tip.height && !ids.contains(&block.id);
        let Some(lowest) = ids.last().filter(|_| is_lower) else {
            return Ok(None);
        };
        let lowest_slot = self.block(*lowest).await?.and_then(|it| it.slot);
        Ok(lowest_slot.filter(|it| *it <= slot).map(|_| false))
    }

    /// Whether the block `id` of `slot` is on the final chain; `None` if that does not reach the slot, or is pruned there.
    async fn has_final(
        &self,
        id: BlockId,
        slot: u64,
        tip: &BlockPosition,
    ) -> Result<Option<bool>, SourceError> {
        let mut to = slot;
        for range in RANGES {
            if Some(to) >= tip.slot {
                break;
            }
            // The block after it names it, also on old nodes, whose blocks have no ids.
            let from = slot.saturating_add(1);
            to = slot.saturating_add(range);
            let Some(next) = self.final_blocks(from, to).await?.into_iter().next() else {
                continue;
            };
            let parent = next.header.parent_block;
            if parent == id {
                return Ok(Some(true));
            }
            // Unless the parent is served, the blocks between may have been pruned.
            let parent_slot = self.block(parent).await?.and_then(|it| it.slot);
            return Ok(parent_slot.filter(|it| *it <= slot).map(|_| false));
        }
        Ok(None)
    }
}
