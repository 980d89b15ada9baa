//! The transactions that any node has ever reported as final. A node that restarts without them does not make them forgotten.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use crate::{
    graph::{BlockRef, Entry, Graph},
    id::{BlockId, IdMap, TxId},
    view::{ChainView, NodeView},
};

/// A transaction that was final.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FinalTransaction {
    /// Its id.
    pub id: TxId,
    /// The first block in which it was final.
    pub block: BlockRef,
    /// The nodes for which it was.
    pub nodes: Vec<Arc<str>>,
}

/// Cheap to clone. Transactions that only mint belong to their block, and are left out.
#[derive(Clone, Debug, Default)]
pub(crate) struct Finals {
    /// Without those of pruned blocks that were final for all.
    transactions: IdMap<TxId, FinalTransaction>,
    /// With them.
    count: u64,
    /// The height of the highest block with one.
    height: Option<u64>,
    /// The last final block of each node.
    last: Arc<BTreeMap<Arc<str>, BlockId>>,
}

impl Finals {
    /// Adds what has become final for `node`.
    pub(crate) fn update(&mut self, node: &NodeView, graph: &Graph) {
        let Some(now) = node.current_final() else {
            return;
        };
        let before = self.last.get(&node.name).copied();
        if before == Some(now.id) {
            return;
        }
        Arc::make_mut(&mut self.last).insert(Arc::clone(&node.name), now.id);
        let known = before.and_then(|it| graph.common_ancestor(&it, &now.id));
        let chain = graph.chain(&now.id);
        for entry in chain.take_while(|it| Some(it.block_ref()) != known) {
            for id in spending(entry) {
                let mut record = self.transactions.get(&id).cloned().unwrap_or_else(|| {
                    self.count += 1;
                    self.height = self.height.max(Some(entry.block_ref().height));
                    let (block, nodes) = (entry.block_ref(), Vec::new());
                    FinalTransaction { id, block, nodes }
                });
                if !record.nodes.contains(&node.name) {
                    record.nodes.push(Arc::clone(&node.name));
                    self.transactions.insert_mut(id, record);
                }
            }
        }
    }

    /// Forgets the transactions of a final block that was pruned from the graph.
    pub(crate) fn settle(&mut self, entry: &Entry) {
        for id in spending(entry) {
            self.transactions.remove_mut(&id);
        }
    }
}

#[doc(hidden)]
impl ChainView {
    /// The number of transactions that were ever final for a node, on a chain with wallets.
    pub fn final_transactions(&self) -> u64 {
        self.finals.count
    }

    /// The height of the highest block with such a transaction.
    pub fn final_transactions_height(&self) -> Option<u64> {
        self.finals.height
    }

    /// Whether `transaction` was ever final for a node, unless its block was pruned as part of the common chain.
    pub fn was_final(&self, transaction: &TxId) -> bool {
        self.finals.transactions.contains_key(transaction)
    }

    /// Those that are not on the chain of `node`, the oldest first; `None` if its head is unknown.
    pub fn missing_finals(&self, node: &NodeView) -> Option<Vec<&FinalTransaction>> {
        let head = node.current_head()?.id;
        let chain: HashSet<BlockId> = self.graph.chain(&head).map(|it| it.block.id).collect();
        let is_missing = |it: &&FinalTransaction| {
            let blocks = self.inclusions.blocks_with(&it.id);
            !blocks.iter().any(|block| chain.contains(&block.id))
        };
        let mut missing: Vec<_> = self
            .finals
            .transactions
            .values()
            .filter(is_missing)
            .collect();
        missing.sort_by_key(|it| (it.block, it.id));
        Some(missing)
    }
}

fn spending(entry: &Entry) -> impl Iterator<Item = TxId> {
    let transactions = entry.block.transactions.iter().flatten();
    transactions
        .filter(|it| !it.inputs.is_empty())
        .map(|it| it.id)
}
