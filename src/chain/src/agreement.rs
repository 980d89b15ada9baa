//! Finds the highest block that several chains share.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    graph::{BlockRef, Graph},
    id::BlockId,
};

/// The highest block that at least `quorum` of the chains ending with `tips` have.
pub(crate) fn agreed(graph: &Graph, tips: &[BlockId], quorum: usize) -> Option<BlockRef> {
    // Most nodes have the same tip, and the work grows with the cube of the different ones.
    let mut known: BTreeMap<BlockRef, usize> = BTreeMap::new();
    for tip in tips.iter().filter_map(|tip| graph.block_ref(tip)) {
        *known.entry(tip).or_default() += 1;
    }
    // Along a chain, support changes only at tips and at forks.
    let forks = known.keys().enumerate().flat_map(|(n, one)| {
        let others = known.keys().skip(n + 1);
        others.filter_map(|other| graph.common_ancestor(&one.id, &other.id))
    });
    let candidates: BTreeSet<BlockRef> = known.keys().copied().chain(forks).collect();
    let has =
        |tip: &BlockRef, block: &BlockRef| graph.is_on_chain_of(&block.id, &tip.id) == Some(true);
    let support = |block: &BlockRef| -> usize {
        let supporting = known.iter().filter(|(tip, _)| has(tip, block));
        supporting.map(|(_, count)| count).sum()
    };
    candidates
        .into_iter()
        .rfind(|block| support(block) >= quorum)
}

/// More than half of `count`.
pub(crate) fn majority_of(count: usize) -> usize {
    count / 2 + 1
}

#[cfg(test)]
mod tests;
