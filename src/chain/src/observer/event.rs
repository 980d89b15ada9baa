//! Events of the chain observer.

use std::sync::Arc;

use crate::{graph::BlockRef, id::BlockId};

/// A change between two cycles.
#[derive(Debug, Clone)]
pub enum ChainEvent {
    /// Newly discovered blocks of any branch, parents first.
    Blocks(Vec<BlockRef>),
    /// A node switched to another branch.
    Reorg(Reorg),
}

impl ChainEvent {
    /// The reorg, if it is one.
    pub fn reorg(&self) -> Option<&Reorg> {
        match self {
            Self::Reorg(reorg) => Some(reorg),
            Self::Blocks(_) => None,
        }
    }
}

/// A switch of a node to another branch.
///
/// A node that removes its blocks in several steps has one for each step that was seen, all with the same `from`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reorg {
    /// The node.
    pub node: Arc<str>,
    /// Its head before.
    pub from: BlockRef,
    /// Its head now.
    pub to: BlockRef,
    /// The last common block.
    pub common_ancestor: BlockRef,
    /// The removed blocks, oldest first.
    pub blocks_out: Vec<BlockId>,
}

impl Reorg {
    /// Whether the node has other blocks in place of the removed ones, and has not merely fallen back.
    pub fn is_to_other_branch(&self) -> bool {
        self.to != self.common_ancestor
    }

    /// The number of removed blocks.
    pub fn depth(&self) -> u64 {
        self.from.height - self.common_ancestor.height
    }
}
