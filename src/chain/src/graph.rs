//! Graph: the blocks of all branches, each with its height.
//!
//! It begins with one block and accepts only blocks whose parent it has, so it counts heights
//! itself. A clone shares its structure with the original, so a snapshot is cheap.

use std::{fmt, sync::Arc};

use rpds::RedBlackTreeMapSync;

use crate::{
    id::{BlockId, IdMap},
    model::Block,
};

/// A block and its height.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BlockRef {
    /// The height.
    pub height: u64,
    /// The block.
    pub id: BlockId,
}

impl fmt::Display for BlockRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { height, id } = self;
        write!(f, "{} (height {height})", id.short())
    }
}

/// A block in the graph.
#[derive(Debug)]
pub struct Entry {
    /// The height, counted by the graph.
    pub height: u64,
    /// The block.
    pub block: Block,
}

impl Entry {
    /// The id and the height.
    pub fn block_ref(&self) -> BlockRef {
        BlockRef {
            height: self.height,
            id: self.block.id,
        }
    }
}

/// Blocks of all branches.
#[derive(Clone, Debug, Default)]
pub struct Graph {
    entries: IdMap<BlockId, Arc<Entry>>,
    by_height: RedBlackTreeMapSync<u64, Vec<BlockId>>,
}

impl Graph {
    /// A graph that begins with `block`.
    pub(crate) fn beginning_with(block: Block, height: u64) -> Self {
        let mut graph = Self::default();
        graph.add(block, height);
        graph
    }

    /// Adds a block, unless it is known or its parent is unknown.
    pub(crate) fn insert(&mut self, block: Block) -> Option<Arc<Entry>> {
        let parent = self.entry(&block.parent?)?;
        let height = parent.height.saturating_add(1);
        (!self.contains(&block.id)).then(|| self.add(block, height))
    }

    fn add(&mut self, block: Block, height: u64) -> Arc<Entry> {
        let mut level = self.by_height.get(&height).cloned().unwrap_or_default();
        level.push(block.id);
        self.by_height.insert_mut(height, level);
        let entry = Arc::new(Entry { height, block });
        self.entries.insert_mut(entry.block.id, Arc::clone(&entry));
        entry
    }

    /// Removes all blocks below `height` and returns them, lowest first.
    pub(crate) fn prune_below(&mut self, height: u64) -> Vec<Arc<Entry>> {
        let mut pruned = Vec::new();
        while let Some((&lowest, level)) = self.by_height.first()
            && lowest < height
        {
            for id in level.clone() {
                pruned.extend(self.entries.get(&id).cloned());
                self.entries.remove_mut(&id);
            }
            self.by_height.remove_mut(&lowest);
        }
        pruned
    }

    /// Whether the graph has this block.
    pub fn contains(&self, id: &BlockId) -> bool {
        self.entries.contains_key(id)
    }

    /// The block with this id.
    pub fn entry(&self, id: &BlockId) -> Option<&Arc<Entry>> {
        self.entries.get(id)
    }

    /// The height of this block.
    pub fn block_ref(&self, id: &BlockId) -> Option<BlockRef> {
        self.entry(id).map(|entry| entry.block_ref())
    }

    /// How many blocks there are.
    pub fn len(&self) -> usize {
        self.entries.size()
    }

    /// Whether there is no block.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// A block at the lowest height.
    pub(crate) fn lowest(&self) -> Option<&Arc<Entry>> {
        let (_, level) = self.by_height.first()?;
        self.entry(level.first()?)
    }

    /// The chain that ends with `tip`, newest first, down to the lowest block of the graph.
    pub(crate) fn chain(&self, tip: &BlockId) -> impl Iterator<Item = &Entry> {
        let first = self.entry(tip);
        std::iter::successors(first, |entry| self.entry(&entry.block.parent?)).map(AsRef::as_ref)
    }

    /// Whether `ancestor` is `tip` or an ancestor of it. `None` if the graph does not contain
    /// enough blocks to decide.
    pub fn is_on_chain_of(&self, ancestor: &BlockId, tip: &BlockId) -> Option<bool> {
        let height = self.entry(ancestor)?.height;
        if self.entry(tip)?.height < height {
            return Some(false);
        }
        let same_height = self.chain(tip).find(|entry| entry.height == height)?;
        Some(same_height.block.id == *ancestor)
    }

    /// The last common block; `None` if the graph does not reach low enough.
    pub fn common_ancestor(&self, one: &BlockId, other: &BlockId) -> Option<BlockRef> {
        let (mut one, mut other) = (self.entry(one)?, self.entry(other)?);
        while one.block.id != other.block.id {
            if one.height >= other.height {
                one = self.entry(&one.block.parent?)?;
            } else {
                other = self.entry(&other.block.parent?)?;
            }
        }
        Some(one.block_ref())
    }

    /// The blocks above `ancestor` up to `tip`, oldest first.
    pub(crate) fn path(&self, ancestor: &BlockRef, tip: &BlockId) -> Vec<BlockId> {
        let above = self
            .chain(tip)
            .take_while(|entry| entry.height > ancestor.height);
        let mut path: Vec<BlockId> = above.map(|entry| entry.block.id).collect();
        path.reverse();
        path
    }
}

#[cfg(test)]
mod tests;
