//! Detects that a node has replaced a block that it had reported as final.
//!
//! The graph usually decides. If it has pruned the final block, or lacks the head, the node is asked.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use futures::future::join_all;
use trellis_clock::timeout;

use super::{
    config::ChainObserverConfig, fetch::ancestors, pruned::PrunedChain, state::ChainState,
};
use crate::{
    finals::ReplacedFinal,
    graph::{BlockRef, Entry, Graph},
    id::BlockId,
    model::{Block, Head, NO_BLOCK},
    observer::Source,
    source::ChainSource,
};

/// The deadline for the questions to one node in a cycle.
const ASK_WITHIN: Duration = Duration::from_secs(1);
/// The number of replacements that are kept; the first ones explain the later ones.
const REPLACED_MAX: usize = 100;

/// The final blocks of all nodes.
#[derive(Debug, Default)]
pub(super) struct Finality {
    nodes: BTreeMap<Arc<str>, Promise>,
    pub(super) replaced: Arc<Vec<ReplacedFinal>>,
}

/// What one node has reported as final.
#[derive(Debug, Default)]
struct Promise {
    /// The highest such block.
    block: Option<Arc<Entry>>,
    /// The last tip and final block that were judged.
    judged: Option<(BlockId, BlockId)>,
    /// The client of the node, which changes when the node starts again.
    source: Option<Weak<dyn ChainSource>>,
    /// The last replacement of its data.
    restored: Option<Duration>,
    /// The number of its starts, if that is known.
    starts: Option<u32>,
    /// Whether it was away since its last answer.
    was_away: bool,
    /// Whether its last answer could not be compared with the block.
    is_open: bool,
}

/// Where a head is, relative to a final block.
enum Position {
    /// The block is on its chain.
    Above,
    /// It is lower, and not known to be on another branch.
    Below,
    /// It is on another branch, which has this block at the height of the final one.
    Beside(Option<BlockId>),
}

impl Finality {
    /// Whether a node has a final block that it could replace.
    pub(super) fn has_promises(&self) -> bool {
        self.nodes.values().any(|node| node.block.is_some())
    }

    /// Whether the last answer of a node is not compared with its final block yet.
    pub(super) fn is_open(&self) -> bool {
        self.nodes.values().any(|node| node.is_open)
    }

    /// The nodes with a final block that gave no head in the last cycle, or one that cannot be compared while `fetch_fails`.
    pub(super) fn unchecked(&self, fetch_fails: impl Fn(&str) -> bool) -> Vec<Arc<str>> {
        let unchecked = self.nodes.iter().filter(|(name, node)| {
            node.block.is_some() && (node.was_away || node.is_open && fetch_fails(name))
        });
        unchecked.map(|(name, _)| Arc::clone(name)).collect()
    }
}

/// Compares the answers of this cycle with the final blocks of earlier ones.
pub(super) async fn check(
    config: &ChainObserverConfig,
    sources: &[Source],
    state: &mut ChainState,
) {
    let Finality { nodes, replaced } = &mut state.finality;
    for name in state.nodes.keys() {
        nodes.entry(Arc::clone(name)).or_default().is_open = false;
    }
    let sources: BTreeMap<&str, _> = sources.iter().map(|it| (&*it.name, &it.source)).collect();
    let mut checks = Vec::new();
    for (name, promise) in nodes {
        let view = state.nodes.get(name).filter(|view| view.is_running());
        let head = view.and_then(|view| view.reported.as_ref());
        let Some((head, source)) = head.zip(sources.get(&**name).copied()) else {
            promise.was_away = true;
            continue;
        };
        promise.resume(config, name, source, head);
        if promise.judged != Some((head.tip, head.finalised)) {
            // A node that did not serve its blocks would delay each cycle once more.
            let source = (!state.slow.contains(name)).then_some(&**source);
            let within = state.paces.extend(ASK_WITHIN, name);
            checks.push(promise.judge(name, head, &state.graph, &state.pruned, source, within));
        }
    }
    for found in join_all(checks).await.into_iter().flatten() {
        if replaced.len() < REPLACED_MAX {
            Arc::make_mut(replaced).push(found);
        }
    }
}

impl Promise {
    /// Releases a node from its promise if it comes back with other data: restored, or without the block.
    fn resume(
        &mut self,
        config: &ChainObserverConfig,
        name: &str,
        source: &Arc<dyn ChainSource>,
        head: &Head,
    ) {
        let source = Arc::downgrade(source);
        let is_new = !self.source.as_ref().is_some_and(|it| it.ptr_eq(&source));
        if !std::mem::take(&mut self.was_away) && !is_new {
            return;
        }
        let history = config.restores.as_ref().map(|it| (it.0)(name));
        let (starts, restored) = history.unwrap_or_default();
        // A node that only did not answer has lost nothing.
        let may_be_wiped =
            std::mem::replace(&mut self.starts, starts) != starts || starts.is_none();
        let is_restored = restored.is_some() && restored != self.restored;
        (self.source, self.restored) = (Some(source), restored.or(self.restored));
        let is_lost = |block: &Arc<Entry>| may_be_wiped && head.height < block.height;
        if is_restored || self.block.as_ref().is_some_and(is_lost) {
            (self.block, self.judged) = (None, None);
        }
    }

    async fn judge(
        &mut self,
        name: &Arc<str>,
        head: &Head,
        graph: &Graph,
        pruned: &PrunedChain,
        source: Option<&dyn ChainSource>,
        within: Duration,
    ) -> Option<ReplacedFinal> {
        let mut found = None;
        self.is_open = true;
        let work = async {
            if let Some(block) = self.block.clone() {
                let position = match position_in(graph, pruned, &block, head) {
                    Some(position) => position,
                    None => position_on(source?, &block, head).await?,
                };
                if let Position::Beside(replacement) = position {
                    found = Some(ReplacedFinal {
                        node: Arc::clone(name),
                        block: block.block_ref(),
                        replacement,
                        head: tip_of(graph, head),
                    });
                    self.block = None;
                }
            }
            self.is_open = false;
            let height = self.block.as_ref().map_or(0, |block| block.height);
            let is_same = |block: &Arc<Entry>| block.block.id == head.finalised;
            if head.finalised != Head::NOTHING_FINAL && !self.block.as_ref().is_some_and(is_same) {
                let last = last_final(graph, head, source).await?;
                self.block = Some(last)
                    .filter(|it| it.height > height)
                    .or(self.block.take());
            }
            self.judged = Some((head.tip, head.finalised));
            Some(())
        };
        // The next cycle continues.
        let _ = timeout(within, work).await;
        found
    }
}

/// The tip of `head`, with the height that the graph has counted, or else with the reported one.
fn tip_of(graph: &Graph, head: &Head) -> BlockRef {
    let (height, id) = (head.height, head.tip);
    graph.block_ref(&id).unwrap_or(BlockRef { height, id })
}

/// The final block of `head`, if it is on the chain of its tip: a reorg may have come between two requests.
async fn last_final(
    graph: &Graph,
    head: &Head,
    source: Option<&dyn ChainSource>,
) -> Option<Arc<Entry>> {
    if let Some(is_on_chain) = graph.is_on_chain_of(&head.finalised, &head.tip) {
        return graph
            .entry(&head.finalised)
            .filter(|_| is_on_chain)
            .cloned();
    }
    let ids = source?
        .ancestors(head.tip, Some(head.finalised))
        .await
        .ok()?;
    let depth = ids.iter().position(|id| *id == head.finalised)?;
    Some(Arc::new(Entry {
        height: tip_of(graph, head).height.checked_sub(depth as u64)?,
        block: Block::header(head.finalised, None),
    }))
}

/// The position of `head`, as far as the graph shows it.
fn position_in(
    graph: &Graph,
    pruned: &PrunedChain,
    block: &Entry,
    head: &Head,
) -> Option<Position> {
    let id = block.block.id;
    let at = |tip: &BlockId, height: u64| {
        let mut chain = graph.chain(tip).skip_while(|it| it.height > height);
        Some(chain.next().filter(|it| it.height == height)?.block.id)
    };
    let height = tip_of(graph, head).height;
    if height < block.height {
        let kept = at(&id, height).or_else(|| pruned.below(graph.chain(&id).last()?, height));
        let is_beside = head.tip != NO_BLOCK && kept.is_some_and(|theirs| theirs != head.tip);
        return Some(if is_beside {
            Position::Beside(None)
        } else {
            Position::Below
        });
    }
    // A block that the graph lacks may have a height that a node made up.
    let found = graph.contains(&id).then(|| at(&head.tip, block.height))??;
    Some(Position::of(found, id))
}

/// The position of `head`, which is at least as high as `block`, by the answers of its node.
async fn position_on(source: &dyn ChainSource, block: &Entry, head: &Head) -> Option<Position> {
    let id = block.block.id;
    let ids = ancestors(source, head.tip, Some(id)).await;
    let ids = ids.unwrap_or_default();
    if ids.contains(&id) {
        return Some(Position::Above);
    }
    let depth = usize::try_from(head.height.checked_sub(block.height)?).ok()?;
    if let Some(found) = ids.get(depth) {
        return Some(Position::Beside(Some(*found)));
    }
    let next = source.blocks_after(block).await.ok()?.into_iter().next()?;
    match (next.slot, block.block.slot) {
        (None, _) => Some(Position::of(next.parent?, id)),
        _ if next.parent == Some(id) => Some(Position::Above),
        // The parent of the block in the next slot may have any height.
        (Some(_), Some(_)) => Some(Position::Beside(None)),
        (Some(_), None) => None,
    }
}

impl Position {
    /// The position of a chain that has `found` at the height of the final block `id`.
    fn of(found: BlockId, id: BlockId) -> Self {
        if found == id {
            Self::Above
        } else {
            Self::Beside(Some(found))
        }
    }
}
