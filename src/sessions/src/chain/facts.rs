//! Facts about the observed chain, for the record of the run.

use trellis_chain::{BlockRef, ChainEvent, ChainView, NodeView, Reorg};
use trellis_observation::Backlog;
use trellis_report::{ChainFact, Fact, ReorgFact};

/// The chain of each node, and the reorgs since the last poll.
pub(super) fn facts(view: &ChainView, events: &Backlog<ChainEvent>) -> Vec<Fact> {
    let chains = view.nodes.values().map(|node| chain(view, node));
    chains
        .chain(events.events().filter_map(ChainEvent::reorg).map(reorg))
        .collect()
}

/// The chain of one node.
fn chain(view: &ChainView, node: &NodeView) -> Fact {
    let height = node.head.map(|head| head.height);
    let best = view.best_head().filter(|_| node.is_running());
    let fact = ChainFact {
        height,
        block: node.head.map(|head| head.id.to_string()),
        final_height: node.finalised.map(|block| block.height),
        lag: best.zip(height).map(|(best, height)| best.height - height),
        mode: node.mode().map(ToString::to_string),
        error: node.failing.as_deref().map(str::to_owned),
    };
    Fact::new("chain", Some(&node.name), fact)
}

/// A switch of a node to another branch.
fn reorg(reorg: &Reorg) -> Fact {
    let block = |block: BlockRef| (block.height, block.id.to_string());
    let fact = ReorgFact {
        depth: reorg.depth(),
        from: block(reorg.from),
        to: block(reorg.to),
        common_ancestor: block(reorg.common_ancestor),
    };
    Fact::new("reorg", Some(&reorg.node), fact)
}
