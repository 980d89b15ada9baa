//! The ids of the newest pruned blocks, with which a head below the graph can be placed.

use std::collections::VecDeque;

use crate::{graph::Entry, id::BlockId};

const IDS_MAX: usize = 8_192;

/// A chain that ends right below the graph.
#[derive(Debug, Default)]
pub(super) struct PrunedChain {
    /// Newest first.
    ids: VecDeque<BlockId>,
}

impl PrunedChain {
    /// Adds the next block; one of another branch begins a new chain.
    pub(super) fn push(&mut self, entry: &Entry) {
        let continues = entry.block.parent.as_ref() == self.ids.front();
        self.ids.truncate(if continues { IDS_MAX - 1 } else { 0 });
        self.ids.push_front(entry.block.id);
    }

    /// The ancestor of `lowest` at `height`, if `lowest` continues this chain.
    pub(super) fn below(&self, lowest: &Entry, height: u64) -> Option<BlockId> {
        let depth = lowest.height.checked_sub(height)?.checked_sub(1)?;
        let id = self.ids.get(usize::try_from(depth).ok()?)?;
        (lowest.block.parent.as_ref() == self.ids.front()).then_some(*id)
    }
}
