//! Changes that the observer reports, in their order.

use std::{fmt, sync::Arc};

use crate::{graph::BlockRef, id::BlockId, model::Mode};

/// A change at one node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChainEvent {
    /// The node has another head.
    HeadMoved {
        /// The node.
        node: Arc<str>,
        /// The head before; `None` the first time.
        from: Option<BlockRef>,
        /// The head now.
        to: BlockRef,
    },
    /// The node switched to another branch. Follows its `HeadMoved`.
    Reorg(Reorg),
    /// More blocks are final for the node.
    Finalised {
        /// The node.
        node: Arc<str>,
        /// The last final block before.
        from: Option<BlockRef>,
        /// The last final block now.
        to: BlockRef,
    },
    /// The node reports another mode.
    ModeChanged {
        /// The node.
        node: Arc<str>,
        /// The mode before.
        from: Option<Mode>,
        /// The mode now.
        to: Mode,
    },
    /// The node stopped answering.
    Lost {
        /// The node.
        node: Arc<str>,
        /// The error.
        why: Arc<str>,
    },
    /// The node answers again.
    Found {
        /// The node.
        node: Arc<str>,
    },
}

/// A switch of a node to another branch.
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
    /// The new blocks, oldest first.
    pub blocks_in: Vec<BlockId>,
}

impl Reorg {
    /// The number of removed blocks.
    pub fn depth(&self) -> u64 {
        self.from.height - self.common_ancestor.height
    }
}

impl fmt::Display for ChainEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HeadMoved { node, to, .. } => write!(f, "{node} is at {to}"),
            Self::Reorg(reorg) => {
                let (node, common) = (&reorg.node, &reorg.common_ancestor);
                write!(f, "{node} left {} blocks above {common}", reorg.depth())
            }
            Self::Finalised { node, to, .. } => write!(f, "{node} finalised {to}"),
            Self::ModeChanged { node, to, .. } => write!(f, "{node} is {to}"),
            Self::Lost { node, why } => write!(f, "{node} does not answer: {why}"),
            Self::Found { node } => write!(f, "{node} answers again"),
        }
    }
}
