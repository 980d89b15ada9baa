//! The state of the observer between cycles.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::Arc,
};

use super::{
    config::ChainObserverConfig, event::Reorg, finality::Finality, pace::Paces,
    pruned::PrunedChain, reorgs::Retreats,
};
use crate::{
    agreement::agreed,
    audit::Audit,
    finals::Finals,
    graph::{BlockRef, Entry, Graph},
    id::{BlockId, TxId},
    inclusion::Inclusions,
    ledger::Ledger,
    model::{Block, Head},
    view::{ChainView, NodeView},
};

/// The number of heights below the common final block that are kept.
const BELOW_FINAL: u64 = 256;
/// The number of heights below the median head that are kept, if a node is far behind.
const BELOW_HEAD: u64 = 20_000;

/// The state of a chain observer.
#[derive(Debug, Default)]
pub struct ChainState {
    pub(super) graph: Graph,
    pub(super) nodes: BTreeMap<Arc<str>, NodeView>,
    /// Nodes that did not serve their blocks in the last cycle.
    pub(super) slow: BTreeSet<Arc<str>>,
    /// Why the heads of nodes could not be fetched.
    fetch_failures: BTreeMap<Arc<str>, Arc<str>>,
    /// For each node that was seen on another network than the graph: its tip at that time, and its genesis block.
    pub(super) foreign_tips: BTreeMap<Arc<str>, (BlockId, BlockId)>,
    pub(super) paces: Paces,
    /// The newest block that was fetched in a batch.
    pub(super) last_batch: Option<BlockId>,
    /// New blocks that no event has reported yet.
    pub(super) discovered: Vec<BlockRef>,
    pub(super) finality: Finality,
    pub(super) pruned: PrunedChain,
    retreats: Retreats,
    common_final: Option<BlockRef>,
    ledger: Option<Ledger>,
    /// On a chain with wallets.
    pub(super) audit: Option<Audit>,
    pub(super) finals: Finals,
    pub(super) inclusions: Inclusions,
    pub(super) search: super::search::Progress,
    pub(super) reports: Option<Arc<super::Reports>>,
}

impl ChainState {
    pub(super) fn new(config: &ChainObserverConfig) -> Self {
        let ledger = config.ledger.clone();
        let has_wallets = ledger.is_some() || config.reported.is_some();
        Self {
            audit: has_wallets.then(|| Audit::new(ledger.clone().unwrap_or_default())),
            finals: Finals::new(has_wallets),
            ledger: ledger.map(Ledger::new),
            ..Self::default()
        }
    }

    pub(super) fn view(&self) -> ChainView {
        let violations = self.audit.as_ref().map(|it| Arc::clone(&it.violations));
        ChainView {
            graph: self.graph.clone(),
            nodes: Arc::new(self.nodes.clone()),
            common_final: self.common_final,
            fetch_failures: Arc::new(self.fetch_failures.clone()),
            foreign_tips: Arc::new(self.foreign_tips.clone()),
            replaced_finals: Arc::clone(&self.finality.replaced),
            has_promises: self.finality.has_promises(),
            is_finality_open: self.finality.is_open(),
            unchecked_finals: self
                .finality
                .unchecked(|node| self.fetch_failures.contains_key(node)),
            ledger: self.ledger.clone(),
            inclusions: self.inclusions.clone(),
            ledger_violations: violations.unwrap_or_default(),
            finals: self.finals.clone(),
            reports: self.reports.clone(),
        }
    }

    /// Sets the observed nodes.
    pub(super) fn observe_only<'a>(&mut self, names: impl Iterator<Item = &'a str>) {
        self.nodes
            .values_mut()
            .for_each(|node| node.observed = false);
        for name in names {
            let name: Arc<str> = name.into();
            let node = self.nodes.entry(Arc::clone(&name));
            node.or_insert_with(|| NodeView::new(name)).observed = true;
        }
    }

    pub(super) fn answered(&mut self, name: &str, head: Head, mempool: Option<Vec<TxId>>) {
        let Some(node) = self.nodes.get_mut(name) else {
            return;
        };
        node.failing = None;
        node.reported = Some(head);
        node.mempool = mempool.map(|ids| Arc::new(ids.into_iter().collect()));
    }

    pub(super) fn failed(&mut self, name: &str, error: Arc<str>) {
        if let Some(node) = self.nodes.get_mut(name) {
            node.failing = Some(error);
        }
    }

    pub(super) fn served(&mut self, name: &str) {
        self.slow.remove(name);
        self.fetch_failures.remove(name);
    }

    pub(super) fn not_served(&mut self, name: &str, why: Arc<str>) {
        tracing::debug!(node = %name, %why, "cannot fetch blocks");
        self.fetch_failures.insert(name.into(), why);
    }

    /// Whether the chains of all nodes are so short that none of their blocks would be pruned.
    pub(super) fn is_young(&self) -> bool {
        let mut heads = self.nodes.values().filter_map(|it| it.reported.as_ref());
        heads.all(|head| head.height <= BELOW_FINAL)
    }

    /// The head of a node, if the graph lacks it and can reach it.
    pub(super) fn missing_tip(&self, name: &str) -> Option<BlockId> {
        let head = self.nodes.get(name)?.reported.as_ref()?;
        let is_above = head.height >= self.graph.lowest()?.height;
        (is_above && !self.graph.contains(&head.tip)).then_some(head.tip)
    }

    /// Blocks in the graph from which the chain of a node may continue, highest first.
    pub(super) fn resume_points(&self, name: &str) -> Vec<Arc<Entry>> {
        let node = self.nodes.get(name);
        let head = node.and_then(|node| Some(node.head?.id));
        let finalised = node.and_then(|node| Some(node.finalised?.id));
        let ids = [self.last_batch, head, finalised];
        let known = ids.iter().flatten().filter_map(|id| self.graph.entry(id));
        let mut resume_points: Vec<_> = known.chain(self.graph.lowest()).cloned().collect();
        resume_points.sort_by_key(|entry| std::cmp::Reverse(entry.height));
        resume_points
    }

    pub(super) fn begin(&mut self, graph: Graph) {
        self.graph = graph;
        if let Some(first) = self.graph.lowest().cloned() {
            self.added(&first);
            self.inclusions.set_unread_below(&first);
        }
    }

    pub(super) fn insert(&mut self, block: Block) {
        if let Some(entry) = self.graph.insert(block) {
            self.added(&entry);
        }
    }

    fn added(&mut self, entry: &Entry) {
        self.discovered
            .extend(self.graph.block_ref(&entry.block.id));
        self.inclusions.add(entry);
        if let Some(ledger) = &mut self.ledger {
            ledger.add(entry);
        }
        if let Some(audit) = &mut self.audit {
            audit.add(entry, &self.graph);
        }
    }

    /// Updates heads and final blocks to the reported ones, if the graph contains them.
    pub(super) fn update_nodes(&mut self) -> Vec<Reorg> {
        let mut reorgs = Vec::new();
        for node in self.nodes.values_mut().filter(|node| node.is_running()) {
            let Some(reported) = &node.reported else {
                continue;
            };
            let head = self.graph.block_ref(&reported.tip);
            let finalised = self.graph.block_ref(&reported.finalised);
            if let Some((from, to)) = node.head.zip(head) {
                reorgs.extend(self.retreats.moved(&self.graph, &node.name, from, to));
            }
            if head.is_some() {
                self.fetch_failures.remove(&node.name);
            }
            node.head = head.or(node.head);
            node.finalised = finalised.or(node.finalised);
            if self.audit.is_some() {
                self.finals.update(node, &self.graph);
            }
        }
        let running = self.nodes.values().filter(|node| node.is_running());
        let finals: Option<Vec<_>> = running.map(|node| Some(node.finalised?.id)).collect();
        let finals = finals.filter(|finals| !finals.is_empty());
        self.common_final = finals.and_then(|ids| agreed(&self.graph, &ids, ids.len()));
        reorgs
    }

    /// Removes old blocks to limit memory.
    pub(super) fn prune(&mut self) {
        let Some(top) = self.median_head() else {
            return;
        };
        let below_final = self
            .common_final
            .map(|last| last.height.saturating_sub(BELOW_FINAL));
        let floor = top
            .height
            .saturating_sub(BELOW_HEAD)
            .max(below_final.unwrap_or(0));
        if self.graph.lowest().is_none_or(|it| it.height >= floor) {
            return;
        }
        // This far below the head, blocks of the median chain are final and others are not.
        let chain = self
            .graph
            .chain(&top.id)
            .skip_while(|entry| entry.height >= floor);
        let chain: HashSet<BlockId> = chain.map(|entry| entry.block.id).collect();
        for entry in self.graph.prune_below(floor) {
            let id = entry.block.id;
            let is_final = chain.contains(&id);
            if is_final {
                self.pruned.push(&entry);
                self.finals.settle(&entry, &self.inclusions);
            }
            if let Some(audit) = &mut self.audit {
                audit.prune(&entry, is_final);
            }
            self.inclusions.prune(&entry, is_final);
            if let Some(ledger) = &mut self.ledger {
                ledger.prune(&id);
            }
        }
    }

    /// The head with the median height; before any is known, the newest block of the last batch.
    fn median_head(&self) -> Option<BlockRef> {
        let running = self.nodes.values().filter(|node| node.is_running());
        let mut heads: Vec<BlockRef> = running.filter_map(|node| node.head).collect();
        heads.sort_unstable();
        let median = heads.get(heads.len() / 2).copied();
        median.or_else(|| self.graph.block_ref(&self.last_batch?))
    }
}
