//! Inclusion: the blocks that have a transaction.
//!
//! A transaction is included only if one of these blocks is on the given chain. Mempools and
//! transaction states that nodes report prove nothing.

use std::fmt;

use crate::{
    graph::{BlockRef, Entry, Graph},
    id::{IdMap, TxId},
};

/// The number of final transactions of pruned blocks at which they are forgotten.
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
    blocks: IdMap<TxId, Vec<BlockRef>>,
    /// Blocks below this height are settled: they were final when they were pruned.
    floor: u64,
    /// The number of transactions in settled blocks.
    settled: usize,
}

impl Inclusions {
    pub(crate) fn add(&mut self, entry: &Entry) {
        let block = entry.block_ref();
        for transaction in entry.block.transactions.iter().flatten() {
            let blocks = [self.all_with(&transaction.id), &[block]].concat();
            self.blocks.insert_mut(transaction.id, blocks);
        }
    }

    /// Settles or removes a block that was pruned from the graph. Lower blocks come first.
    pub(crate) fn prune(&mut self, entry: &Entry, is_final: bool) {
        if self.settled >= SETTLED_MAX && self.floor <= entry.height {
            self.forget_settled();
        }
        self.floor = entry.height.saturating_add(1);
        let transactions = entry.block.transactions.as_deref().unwrap_or_default();
        if is_final {
            self.settled += transactions.len();
            return;
        }
        for transaction in transactions {
            let mut blocks = self.all_with(&transaction.id).to_vec();
            blocks.retain(|block| *block != entry.block_ref());
            self.set(transaction.id, blocks);
        }
    }

    fn forget_settled(&mut self) {
        let (all, floor) = (std::mem::take(&mut self.blocks), self.floor);
        for (id, blocks) in &all {
            let kept = blocks.iter().filter(|block| block.height >= floor);
            self.set(*id, kept.copied().collect());
        }
        self.settled = 0;
    }

    fn set(&mut self, transaction: TxId, blocks: Vec<BlockRef>) {
        if blocks.is_empty() {
            self.blocks.remove_mut(&transaction);
        } else {
            self.blocks.insert_mut(transaction, blocks);
        }
    }

    fn all_with(&self, transaction: &TxId) -> &[BlockRef] {
        self.blocks.get(transaction).map_or(&[], Vec::as_slice)
    }

    /// The blocks of the graph that have the transaction, on all branches.
    pub(crate) fn blocks_with(&self, transaction: &TxId) -> Vec<BlockRef> {
        let blocks = self.all_with(transaction).iter().copied();
        blocks.filter(|block| block.height >= self.floor).collect()
    }

    /// The block that has the transaction on the chain that ends with `head`.
    pub(crate) fn on_chain(
        &self,
        transaction: &TxId,
        graph: &Graph,
        head: &BlockRef,
    ) -> Option<BlockRef> {
        let blocks = self.all_with(transaction).iter();
        let is_on_chain =
            |block: &&BlockRef| graph.is_on_chain_of(&block.id, &head.id) == Some(true);
        // Every chain that reaches the height of a settled block contains it.
        let is_settled = |it: &&BlockRef| it.height < self.floor && it.height <= head.height;
        let found = blocks.clone().find(is_on_chain);
        found.or_else(|| blocks.clone().rfind(is_settled)).copied()
    }
}

#[cfg(test)]
mod tests;
