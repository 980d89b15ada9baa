//! Fetches the blocks between the heads of nodes and the graph.
//!
//! Each chain is fetched from the node that reported it. Blocks are added one by one, so that fetching can stop at
//! any moment and continue in the next cycle.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt as _, future::select_ok, stream};
use tokio::time::timeout;
use trellis_observation::ObservedSource;

use super::{config::StartAt, state::ChainState};
use crate::{
    error::SourceError,
    graph::{Entry, Graph},
    id::BlockId,
    model::Block,
    source::ChainSource,
    view::NodeView,
};

/// The deadline for one answer; then the next node is tried.
const SERVE_WITHIN: Duration = Duration::from_secs(1);
/// The number of concurrent block requests to a node.
const CONCURRENT_BLOCKS_MAX: usize = 16;

pub(super) type Source = ObservedSource<Arc<dyn ChainSource>>;

/// Fetches the heads of all running nodes and their ancestors, as far as the deadline allows.
pub(super) async fn new_blocks(start: StartAt, sources: &[Source], state: &mut ChainState) {
    let running = |node: &&Source| {
        let view = state.nodes.get(node.name.as_str());
        view.is_some_and(NodeView::is_running)
    };
    let mut nodes: Vec<&Source> = sources.iter().filter(running).collect();
    if state.graph.is_empty() && !nodes.is_empty() {
        let Some(graph) = first_block(start, &nodes, state).await else {
            return;
        };
        state.begin(graph);
    }
    nodes.sort_by_key(|node| state.slow.contains(node.name.as_str()));
    for node in nodes {
        // Usually another node's chain already contained the head.
        let Some(tip) = state.missing_tip(&node.name) else {
            continue;
        };
        if chain_up_to(tip, node, state).await.is_some() {
            state.slow.remove(node.name.as_str());
        } else {
            state.slow.insert(node.name.as_str().into());
        }
    }
}

/// A graph with the first block of the observation.
async fn first_block(start: StartAt, nodes: &[&Source], state: &ChainState) -> Option<Graph> {
    if start == StartAt::Genesis {
        // All nodes of a cluster have the same genesis block, which is checked when it starts.
        let identities = nodes.iter().map(|node| node.source.identity());
        let (identity, _) = select_ok(identities).await.ok()?;
        if let Some(genesis) = identity.genesis {
            return Some(Graph::beginning_with(Block::header(genesis, None), 0));
        }
    }
    // The node with the median height: of three nodes, one with a false height is not chosen.
    let height = |node: &&&Source| state.nodes.get(node.name.as_str())?.height();
    let mut nodes: Vec<_> = nodes.iter().collect();
    nodes.sort_by_key(height);
    let node = nodes.get(nodes.len() / 2)?;
    let head = state.nodes.get(node.name.as_str())?.reported.as_ref()?;
    let lowest = node.source.lowest_block(head).await;
    let lowest = lowest.inspect_err(|error| tracing::debug!(%error, "cannot fetch blocks"));
    let Entry { block, height } = lowest.ok()??;
    Some(Graph::beginning_with(block, height))
}

/// Fetches the chain of a node up to its `tip`. `None` if the node fails or is too slow.
async fn chain_up_to(tip: BlockId, node: &Source, state: &mut ChainState) -> Option<()> {
    let last = state
        .nodes
        .get(node.name.as_str())?
        .head
        .map(|head| head.id);
    if branch(tip, last, node, state).await? {
        return Some(());
    }
    final_blocks(node, state).await?;
    if !state.graph.contains(&tip) && !branch(tip, last, node, state).await? && last.is_none() {
        // A node without batches lists more ancestors if it knows where they end.
        let lowest = state.graph.lowest()?.block.id;
        branch(tip, Some(lowest), node, state).await?;
    }
    Some(())
}

/// Fetches the blocks between `tip` and the graph, one by one. `false` if there are more than the
/// node lists. `last` is a block of the graph that is probably among them.
async fn branch(
    tip: BlockId,
    last: Option<BlockId>,
    node: &Source,
    state: &mut ChainState,
) -> Option<bool> {
    let ids = served(node.source.ancestors(tip, last)).await?;
    let Some(known) = ids.iter().position(|id| state.graph.contains(id)) else {
        return Some(false);
    };
    // Oldest first, so that the parent of each block is already in the graph.
    let new = ids[..=known]
        .windows(2)
        .rev()
        .map(|pair| (pair[0], pair[1]));
    let blocks = new.map(|(id, parent)| async move {
        let block = served(node.source.block(id)).await?;
        let block = block.unwrap_or_else(|| Block::header(id, Some(parent)));
        (block.parent == Some(parent)).then_some(block)
    });
    let mut blocks = stream::iter(blocks.collect::<Vec<_>>()).buffered(CONCURRENT_BLOCKS_MAX);
    while let Some(block) = blocks.next().await {
        state.insert(block?);
    }
    Some(true)
}

/// Fetches blocks in batches, for a node that is far ahead of the graph.
async fn final_blocks(node: &Source, state: &mut ChainState) -> Option<()> {
    for start in state.resume_points(&node.name) {
        let mut last = Arc::clone(&start);
        loop {
            let blocks = served(node.source.blocks_after(&last)).await?;
            let newest = blocks.last().map(|block| block.id);
            for block in blocks {
                state.insert(block);
            }
            // Blocks of another branch have no parent in the graph.
            let entry = newest.and_then(|newest| state.graph.entry(&newest));
            let Some(entry) = entry.filter(|entry| entry.height > last.height) else {
                break;
            };
            last = Arc::clone(entry);
            state.last_batch = newest;
        }
        if last.height > start.height {
            break;
        }
    }
    Some(())
}

/// The answer of a node; `None` if it fails or is too slow.
async fn served<T>(call: impl Future<Output = Result<T, SourceError>>) -> Option<T> {
    match timeout(SERVE_WITHIN, call).await {
        Ok(Ok(answer)) => Some(answer),
        Ok(Err(error)) => {
            tracing::debug!(%error, "cannot fetch blocks");
            None
        }
        Err(_elapsed) => None,
    }
}
