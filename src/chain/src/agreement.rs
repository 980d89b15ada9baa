//! Finds the highest block that several chains share.

use crate::{
    graph::{BlockRef, Graph},
    id::BlockId,
};

/// The highest block that at least `quorum` of the chains ending with `tips` have.
pub(crate) fn agreed(graph: &Graph, tips: &[BlockId], quorum: usize) -> Option<BlockRef> {
    let known: Vec<BlockRef> = tips.iter().filter_map(|tip| graph.block_ref(tip)).collect();
    // Along a chain, support changes only at tips and at forks.
    let forks = known.iter().enumerate().flat_map(|(n, one)| {
        let others = known[n + 1..].iter();
        others.filter_map(|other| graph.common_ancestor(&one.id, &other.id))
    });
    let candidates = known.iter().copied().chain(forks);
    let has =
        |tip: &BlockRef, block: &BlockRef| graph.is_on_chain_of(&block.id, &tip.id) == Some(true);
    let support = |block: &BlockRef| known.iter().filter(|tip| has(tip, block)).count();
    candidates.filter(|block| support(block) >= quorum).max()
}

/// More than half of `count`.
pub(crate) fn majority_of(count: usize) -> usize {
    count / 2 + 1
}

#[cfg(test)]
mod tests;
