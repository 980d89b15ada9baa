//! The transactions that any node has ever reported as final. A node that restarts without them does not make them forgotten.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    fmt,
    sync::Arc,
};

use crate::{
    graph::{BlockRef, Entry, Graph},
    id::{BlockId, IdMap, TxId},
    inclusion::Inclusions,
    view::{ChainView, NodeView},
};

/// A transaction that was final.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    /// With wallets, the transactions that spend count. Otherwise, those that steps and loads have named do.
    has_wallets: bool,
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
    pub(crate) fn new(has_wallets: bool) -> Self {
        Self {
            has_wallets,
            ..Self::default()
        }
    }

    /// Adds what has become final for `node`, on a chain with wallets.
    pub(crate) fn update(&mut self, node: &NodeView, graph: &Graph) {
        self.advance(node, graph, |entry| Some(spending(entry).collect()));
    }

    /// The same for the transactions that loads have `sent`, on a chain without wallets.
    pub(crate) fn update_sent(
        &mut self,
        sent: &HashSet<TxId>,
        node: &NodeView,
        graph: &Graph,
        inclusions: &Inclusions,
    ) {
        if self.has_wallets {
            return;
        }
        self.advance(node, graph, |entry| {
            let listed = inclusions.transactions_of(entry);
            let mut ids = listed.or_else(|| (entry.height == 0).then(Vec::new))?;
            ids.retain(|it| sent.contains(it));
            Some(ids)
        });
    }

    /// Goes through the new final blocks of `node`, from the oldest up to one whose transactions are not read yet.
    fn advance(
        &mut self,
        node: &NodeView,
        graph: &Graph,
        transactions_of: impl Fn(&Entry) -> Option<Vec<TxId>>,
    ) {
        let Some(now) = node.current_final() else {
            return;
        };
        let before = self.last.get(&node.name).copied();
        if before == Some(now.id) {
            return;
        }
        let known = before.and_then(|it| graph.common_ancestor(&it, &now.id));
        let chain = graph.chain(&now.id);
        let new: Vec<_> = chain
            .take_while(|it| Some(it.block_ref()) != known)
            .collect();
        let mut last = known;
        for entry in new.into_iter().rev() {
            let Some(ids) = transactions_of(entry) else {
                break;
            };
            for id in ids {
                self.record(id, entry.block_ref(), node, true);
            }
            last = Some(entry.block_ref());
        }
        if let Some(last) = last {
            Arc::make_mut(&mut self.last).insert(Arc::clone(&node.name), last.id);
        }
    }

    /// Adds the `named` transactions that are final for `node`. A step may name one long after its block became final.
    pub(crate) fn update_named(
        &mut self,
        named: &BTreeSet<TxId>,
        node: &NodeView,
        graph: &Graph,
        inclusions: &Inclusions,
    ) {
        let Some(last) = node.current_final() else {
            return;
        };
        for id in named {
            let block = inclusions.on_chain(id, graph, &last);
            if let Some(block) = block.filter(|it| graph.contains(&it.id)) {
                self.record(*id, block, node, !self.has_wallets);
            }
        }
    }

    fn record(&mut self, id: TxId, block: BlockRef, node: &NodeView, is_counted: bool) {
        let known = self.transactions.get(&id).cloned();
        if known.is_none() && is_counted {
            self.count += 1;
            self.height = self.height.max(Some(block.height));
        }
        let mut record = known.unwrap_or(FinalTransaction {
            id,
            block,
            nodes: Vec::new(),
        });
        if !record.nodes.contains(&node.name) {
            record.nodes.push(Arc::clone(&node.name));
            self.transactions.insert_mut(id, record);
        }
    }

    /// Forgets the transactions of a final block that was pruned from the graph.
    pub(crate) fn settle(&mut self, entry: &Entry, inclusions: &Inclusions) {
        for id in inclusions.transactions_of(entry).into_iter().flatten() {
            self.transactions.remove_mut(&id);
        }
    }
}

#[doc(hidden)]
impl ChainView {
    /// The number of transactions that were ever final for a node. On a chain without wallets, only named ones count.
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

    /// Those that are not on the chain of `node`, the oldest first; `None` if that chain is unknown.
    pub fn missing_finals(&self, node: &NodeView) -> Option<Vec<&FinalTransaction>> {
        let entries: Vec<&Entry> = match self.other_genesis(node) {
            Some(_) => Vec::new(),
            None => self.graph.chain(&node.current_head()?.id).collect(),
        };
        let chain: HashSet<BlockId> = entries.iter().map(|it| it.block.id).collect();
        let is_missing = |it: &&FinalTransaction| {
            let blocks = self.inclusions.blocks_with(&it.id);
            !blocks.iter().any(|block| chain.contains(&block.id))
        };
        let all = self.finals.transactions.values();
        let mut missing: Vec<_> = all.filter(is_missing).collect();
        missing.sort_by_key(|it| (it.block, it.id));
        // Without wallets, a block may come without its transactions, and may have a lost one again.
        let is_unread = |it: &&Entry| self.inclusions.is_unread(it);
        let is_by_id = !self.finals.has_wallets || self.finals.count == 0;
        let is_unknown = is_by_id && !missing.is_empty() && entries.iter().any(is_unread);
        (!is_unknown).then_some(missing)
    }
}

fn spending(entry: &Entry) -> impl Iterator<Item = TxId> {
    let transactions = entry.block.transactions.iter().flatten();
    transactions
        .filter(|it| !it.inputs.is_empty())
        .map(|it| it.id)
}

/// A final block that is no longer on the chain of the node that reported it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplacedFinal {
    /// The node.
    pub node: Arc<str>,
    /// The highest block that it had reported as final.
    pub block: BlockRef,
    /// The block at that height on its new chain, if it is known.
    pub replacement: Option<BlockId>,
    /// The head of its new chain.
    pub head: BlockRef,
}

impl fmt::Display for ReplacedFinal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, block, head) = (&self.node, self.block, self.head);
        write!(
            f,
            "a final block was replaced: {node} reported {block} as final, but its head {head} is on another branch"
        )?;
        match self.replacement {
            Some(id) => write!(f, ", which has {} at height {}", id.short(), block.height),
            None => Ok(()),
        }
    }
}
