//! The search for transactions that Trellis knows only by their ids.
//!
//! Such a transaction may be older than the observation, and some nodes list transactions only in a second request.
//! Both cost requests, so nothing is read until a step has named an id.

use std::{
    collections::{BTreeSet, HashSet},
    mem,
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use parking_lot::Mutex;
use trellis_clock::{Instant, timeout};

use super::{ChainObserverConfig, ChainState};
use crate::{
    BlockRef, ChainSource, ChainView, Entry, NodeView, SourceError, TxId, observer::Source,
};

/// After this time, a cycle begins no further request. The next cycle continues.
const SEARCH_FOR: Duration = Duration::from_millis(500);
/// The deadline for one response.
const SERVE_WITHIN: Duration = Duration::from_secs(3);
/// The number of concurrent requests to a node.
const CONCURRENT_MAX: usize = 4;
/// The most blocks below the graph that are read.
const OLD_BLOCKS_MAX: usize = 20_000;

/// The transactions that an observer searches for. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct TransactionSearch(Arc<Mutex<Ids>>);

#[derive(Debug, Default)]
struct Ids {
    wanted: BTreeSet<TxId>,
    /// Those that a block or a mempool has had. They outlast a reorg and an eviction.
    found: BTreeSet<TxId>,
    /// Those that loads have sent since the last cycle.
    just_sent: BTreeSet<TxId>,
    /// The first one that a load has sent.
    first_sent: Option<TxId>,
    /// Whether a block has had one that a load has sent.
    has_found_sent: bool,
}

#[derive(Debug, Default)]
pub(super) struct Progress {
    cycles: usize,
    old_blocks: usize,
    /// The transactions of loads.
    sent: HashSet<TxId>,
}

impl TransactionSearch {
    /// A new search, which the observer with this configuration carries out.
    pub fn add_to(config: &mut ChainObserverConfig) -> Self {
        config.search = Self::default();
        config.search.clone()
    }

    /// Searches for this transaction from the next cycle on.
    pub fn add(&self, transaction: TxId) {
        self.0.lock().wanted.insert(transaction);
    }

    /// Follows a transaction that was just sent, and so is in no old block. A cycle costs no more for many of these.
    pub fn add_sent(&self, transaction: TxId) {
        let mut ids = self.0.lock();
        ids.first_sent.get_or_insert(transaction);
        ids.just_sent.insert(transaction);
    }

    /// A transaction of a load, if no block has had any of them.
    pub fn unconfirmed_sample(&self) -> Option<TxId> {
        let ids = self.0.lock();
        ids.first_sent.filter(|_| !ids.has_found_sent)
    }

    /// Why the transactions on the chain of a running node are not all known.
    pub fn unread(view: &ChainView) -> Option<String> {
        let block = view.running().find_map(|it| unread_in_graph(view, it))?;
        Some(not_read(view, block))
    }

    /// Whether the transaction was added.
    pub fn contains(&self, transaction: &TxId) -> bool {
        self.0.lock().wanted.contains(transaction)
    }

    /// Whether a block or a mempool has had the transaction since it was added.
    pub fn has_found(&self, transaction: &TxId) -> bool {
        self.0.lock().found.contains(transaction)
    }

    /// Whether any block in `view` has listed a transaction, which shows that their list can be read.
    pub fn has_listed_any(view: &ChainView) -> bool {
        !view.inclusions.is_empty()
    }

    /// Why `transaction` may be on the chain of `node` even if `view` does not show it there.
    pub fn gap(&self, view: &ChainView, node: &NodeView, transaction: &TxId) -> Option<String> {
        if node.current_head().is_none() {
            return Some(format!("the chain of {} is unknown", node.name));
        }
        // A transaction that Trellis has built is younger than the observation.
        if !self.contains(transaction) && view.has_all_transactions(node) {
            return None;
        }
        next_unread(view, node, transaction).map(|block| not_read(view, block))
    }

    /// Whether the next cycle will read more blocks that may have `transaction`.
    pub fn is_under_way(&self, view: &ChainView, transaction: &TxId) -> bool {
        self.contains(transaction)
            && view.inclusions.search_failure.is_none()
            && view
                .running()
                .any(|node| next_unread(view, node, transaction).is_some())
    }

    pub(super) async fn advance(&self, sources: &[Source], state: &mut ChainState) {
        let wanted = self.0.lock().wanted.clone();
        let mut named = mem::take(&mut self.0.lock().just_sent);
        state.search.sent.extend(&named);
        if wanted.is_empty() && state.search.sent.is_empty() {
            return;
        }
        // The response with an id may arrive after its block has become final.
        named.extend(&wanted);
        let view = state.view();
        let until = Instant::now() + SEARCH_FOR;
        state.inclusions.search_failure = None;
        // Nodes take turns to be first, so that one that hangs cannot use up the time of every cycle.
        state.search.cycles += 1;
        let first = state.search.cycles % sources.len().max(1);
        for node in sources[first..].iter().chain(&sources[..first]) {
            let chain = view.blocks_of(&node.name);
            if chain.is_empty() {
                continue;
            }
            let reader = Reader {
                source: &*node.source,
                until,
            };
            let mut read = reader.read_observed(&chain, state).await;
            if read.is_ok() {
                read = reader.read_old(&wanted, state).await;
            }
            if let Err(why) = read {
                state.inclusions.search_failure = Some(why.into());
            }
        }
        let (graph, inclusions) = (&state.graph, &state.inclusions);
        let sent = &state.search.sent;
        for node in view.running() {
            state.finals.update_named(&named, node, graph, inclusions);
            state.finals.update_sent(sent, node, graph, inclusions);
        }
        if self.unconfirmed_sample().is_some() && sent.iter().any(|it| inclusions.has_seen(it)) {
            self.0.lock().has_found_sent = true;
        }
        let is_shown =
            |id: &TxId| inclusions.has_seen(id) || view.running().any(|node| node.has_pending(id));
        let shown = wanted.into_iter().filter(is_shown);
        self.0.lock().found.extend(shown);
    }
}

/// The highest unread block of `node` that may have `transaction`.
fn next_unread(view: &ChainView, node: &NodeView, transaction: &TxId) -> Option<BlockRef> {
    let index = &view.inclusions;
    node.current_head()?;
    // All branches share the old blocks, so a transaction of any branch is not in those.
    let old = index.unread.filter(|_| !index.has_seen(transaction));
    unread_in_graph(view, node).or(old)
}

fn unread_in_graph(view: &ChainView, node: &NodeView) -> Option<BlockRef> {
    let head = node.current_head()?;
    let mut chain = view.graph.chain(&head.id);
    let unread = chain.find(|it| view.inclusions.is_unread(it));
    unread.map(Entry::block_ref)
}

fn not_read(view: &ChainView, block: BlockRef) -> String {
    let why = view.inclusions.search_failure.as_ref();
    let why = why.map_or_default(|it| format!(": {it}"));
    format!("the transactions of block {block} have not been read{why}")
}

/// Reads transactions from one node during one cycle.
struct Reader<'a> {
    source: &'a dyn ChainSource,
    until: Instant,
}

impl Reader<'_> {
    /// Reads the blocks of `chain` that came without their transactions.
    async fn read_observed(&self, chain: &[&Entry], state: &mut ChainState) -> Result<(), String> {
        let unread = chain.iter().filter(|it| state.inclusions.is_unread(it));
        let unread: Vec<BlockRef> = unread.map(|it| it.block_ref()).collect();
        for blocks in unread.chunks(CONCURRENT_MAX) {
            if Instant::now() >= self.until {
                break;
            }
            let lists = blocks
                .iter()
                .map(|it| self.ask(self.source.transaction_ids(it.id)));
            for (block, list) in blocks.iter().zip(join_all(lists).await) {
                state.inclusions.add_later(*block, list?);
            }
        }
        Ok(())
    }

    /// Reads the blocks below the graph, from the highest one down, until all `wanted` transactions are found.
    async fn read_old(
        &self,
        wanted: &BTreeSet<TxId>,
        state: &mut ChainState,
    ) -> Result<(), String> {
        let index = &mut state.inclusions;
        while let Some(next) = index.unread
            && Instant::now() < self.until
            && !wanted.iter().all(|it| index.has_seen(it))
        {
            let count = state.search.old_blocks;
            if count >= OLD_BLOCKS_MAX || index.is_full() {
                return Err(format!(
                    "the search has reached its limit after {count} old blocks"
                ));
            }
            let block = match self.ask(self.source.block(next.id)).await {
                // Some nodes do not serve their genesis block, and nobody has sent its transactions.
                Err(_) if next.height == 0 => {
                    index.unread = None;
                    break;
                }
                block => block?,
            };
            let transactions = match block.transaction_ids() {
                Some(listed) => listed,
                None if next.height == 0 => Vec::new(),
                None => self.ask(self.source.transaction_ids(next.id)).await?,
            };
            index.add_settled(next, &transactions);
            index.set_unread_below(&Entry {
                height: next.height,
                block,
            });
            state.search.old_blocks += 1;
        }
        Ok(())
    }

    async fn ask<T>(
        &self,
        call: impl Future<Output = Result<Option<T>, SourceError>>,
    ) -> Result<T, String> {
        let node = self.source.name();
        match timeout(SERVE_WITHIN, call).await {
            Ok(Ok(Some(served))) => Ok(served),
            Ok(Ok(None)) => Err(format!("{node} does not serve them")),
            Ok(Err(error)) => Err(readable::in_one_line(&error)),
            Err(_elapsed) => Err(format!("{node} did not send them within {SERVE_WITHIN:?}")),
        }
    }
}
