//! Inclusion: the blocks that have a transaction.
//!
//! A transaction is included only if one of these blocks is on the given chain. Mempools and
//! transaction states that nodes report prove nothing.

use std::{fmt, sync::Arc};

use crate::{
    graph::{BlockRef, Entry, Graph},
    id::{BlockId, IdMap, TxId},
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
                let blocks = readable::joined(blocks, ", ");
                write!(f, "only on other branches, in block {blocks}")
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
    /// The transactions of blocks that came into the graph without them.
    fetched_later: IdMap<BlockId, Vec<TxId>>,
    /// The highest block below the graph whose transactions are unknown. Those of its ancestors may be unknown too.
    pub(crate) unread: Option<BlockRef>,
    /// Why the search for transactions made no progress in the last cycle.
    pub(crate) search_failure: Option<Arc<str>>,
}

impl Inclusions {
    pub(crate) fn add(&mut self, entry: &Entry) {
        for transaction in entry.block.transactions.iter().flatten() {
            self.insert(transaction.id, entry.block_ref());
        }
    }

    /// Adds the transactions of a block that came into the graph without them.
    pub(crate) fn add_later(&mut self, block: BlockRef, transactions: Vec<TxId>) {
        for transaction in &transactions {
            self.insert(*transaction, block);
        }
        self.fetched_later.insert_mut(block.id, transactions);
    }

    /// Adds the transactions of a block below the graph.
    pub(crate) fn add_settled(&mut self, block: BlockRef, transactions: &[TxId]) {
        for transaction in transactions {
            self.insert(*transaction, block);
        }
        self.settled += transactions.len();
        self.floor = self.floor.max(block.height.saturating_add(1));
    }

    /// Notes that the ancestors of `entry` have not been read.
    pub(crate) fn set_unread_below(&mut self, entry: &Entry) {
        let height = entry.height.saturating_sub(1);
        self.unread = entry.block.parent.map(|id| BlockRef { height, id });
    }

    /// Whether the transactions of this block of the graph are known.
    pub(crate) fn has_read(&self, entry: &Entry) -> bool {
        entry.block.transactions.is_some() || self.fetched_later.contains_key(&entry.block.id)
    }

    /// Whether this block of the graph may have transactions that are unknown.
    pub(crate) fn is_unread(&self, entry: &Entry) -> bool {
        entry.height > 0 && !self.has_read(entry)
    }

    /// The transactions of this block of the graph, if they are known.
    pub(crate) fn transactions_of(&self, entry: &Entry) -> Option<Vec<TxId>> {
        let later = || self.fetched_later.get(&entry.block.id).cloned();
        entry.block.transaction_ids().or_else(later)
    }

    /// Whether a block on any branch has the transaction.
    pub(crate) fn has_seen(&self, transaction: &TxId) -> bool {
        self.blocks.contains_key(transaction)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Whether it has no room for more settled transactions.
    pub(crate) fn is_full(&self) -> bool {
        self.settled >= SETTLED_MAX
    }

    /// Settles or removes a block that was pruned from the graph. Lower blocks come first.
    pub(crate) fn prune(&mut self, entry: &Entry, is_final: bool) {
        if self.is_full() && self.floor <= entry.height {
            self.forget_settled();
            self.set_unread_below(entry);
        }
        self.floor = entry.height.saturating_add(1);
        let transactions = self.transactions_of(entry);
        self.fetched_later.remove_mut(&entry.block.id);
        if is_final {
            match transactions {
                Some(transactions) => self.settled += transactions.len(),
                None if entry.height > 0 => self.unread = Some(entry.block_ref()),
                None => {}
            }
            return;
        }
        for transaction in transactions.into_iter().flatten() {
            let mut blocks = self.all_with(&transaction).to_vec();
            blocks.retain(|block| *block != entry.block_ref());
            self.set(transaction, blocks);
        }
    }

    fn insert(&mut self, transaction: TxId, block: BlockRef) {
        let blocks = [self.all_with(&transaction), &[block]].concat();
        self.blocks.insert_mut(transaction, blocks);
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
