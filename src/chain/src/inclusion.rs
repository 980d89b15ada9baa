//! Inclusion: the blocks that have a transaction.
//!
//! A transaction is included only if one of these blocks is on the given chain. Mempools and
//! transaction states that nodes report prove nothing.

use std::fmt;

use rpds::HashTrieMapSync;

use crate::{
    graph::{BlockRef, Entry, Graph},
    id::TxId,
};

/// The maximum number of final transactions that are kept after their blocks were pruned.
const SETTLED_MAX: usize = 1_000_000;

/// The state of a transaction on one chain.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Inclusion {
    /// In no block and no mempool.
    Unseen,
    /// In a mempool and not on the chain.
    Pending,
    /// In a block of the chain.
    Included {
        /// The block.
        block: BlockRef,
    },
    /// In a block that is final for all running nodes.
    Finalised {
        /// The block.
        block: BlockRef,
    },
    /// Only in blocks of other branches.
    OtherBranch {
        /// These blocks.
        blocks: Vec<BlockRef>,
    },
}

impl Inclusion {
    /// Whether it is on the chain, final or not.
    pub fn is_included(&self) -> bool {
        matches!(self, Self::Included { .. } | Self::Finalised { .. })
    }
}

impl fmt::Display for Inclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unseen => f.write_str("in no block and no mempool"),
            Self::Pending => f.write_str("pending"),
            Self::Included { block } => write!(f, "in block {block}"),
            Self::Finalised { block } => write!(f, "final in block {block}"),
            Self::OtherBranch { blocks } => {
                let blocks: Vec<String> = blocks.iter().map(BlockRef::to_string).collect();
                write!(f, "only on other branches, in block {}", blocks.join(", "))
            }
        }
    }
}

/// The blocks of each transaction.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inclusions {
    blocks: HashTrieMapSync<TxId, Vec<BlockRef>>,
    /// Transactions whose block was final when it was pruned.
    settled: HashTrieMapSync<TxId, BlockRef>,
}

impl Inclusions {
    pub(crate) fn add(&mut self, entry: &Entry) {
        for transaction in entry.block.transactions.iter().flatten() {
            let mut blocks = self.blocks_with(&transaction.id).to_vec();
            blocks.push(entry.block_ref());
            self.blocks.insert_mut(transaction.id, blocks);
        }
    }

    /// Removes a block that was pruned from the graph.
    pub(crate) fn prune(&mut self, entry: &Entry, is_final: bool) {
        for transaction in entry.block.transactions.iter().flatten() {
            let mut blocks = self.blocks_with(&transaction.id).to_vec();
            blocks.retain(|block| *block != entry.block_ref());
            if blocks.is_empty() {
                self.blocks.remove_mut(&transaction.id);
            } else {
                self.blocks.insert_mut(transaction.id, blocks);
            }
            if is_final {
                if self.settled.size() >= SETTLED_MAX {
                    self.settled = HashTrieMapSync::default();
                }
                self.settled.insert_mut(transaction.id, entry.block_ref());
            }
        }
    }

    /// The blocks of the graph that have the transaction, on all branches.
    pub(crate) fn blocks_with(&self, transaction: &TxId) -> &[BlockRef] {
        self.blocks.get(transaction).map_or(&[], Vec::as_slice)
    }

    /// The block that has the transaction on the chain that ends with `head`.
    pub(crate) fn on_chain(
        &self,
        transaction: &TxId,
        graph: &Graph,
        head: &BlockRef,
    ) -> Option<BlockRef> {
        let is_on_chain =
            |block: &&BlockRef| graph.is_on_chain_of(&block.id, &head.id) == Some(true);
        let found = self.blocks_with(transaction).iter().find(is_on_chain);
        // Every chain that reaches the height of a settled block contains it.
        let settled = self.settled.get(transaction);
        found
            .or(settled.filter(|block| block.height <= head.height))
            .copied()
    }
}

#[cfg(test)]
mod tests;
