//! The graph is compared with a model that follows the parents, on generated forks.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::testing::{Tree, id};

/// Compares all answers about two blocks, in a graph without the blocks below `floor`.
fn check_pair(tree: &Tree, graph: &Graph, one: usize, other: usize, floor: u64) {
    let chain = tree.chain(other);
    let common = tree
        .chain(one)
        .into_iter()
        .find(|block| chain.contains(block))
        .unwrap();
    let place = Some(tree.block_ref(common)).filter(|place| place.height >= floor);
    assert_eq!(graph.common_ancestor(&id(one), &id(other)), place);
    let on_chain = graph.is_on_chain_of(&id(one), &id(other));
    assert_eq!(on_chain, Some(common == one));
    if let Some(place) = place {
        let above = chain.iter().take_while(|block| **block != common);
        let above: Vec<BlockId> = above.map(|block| id(*block)).collect();
        let path: Vec<BlockId> = graph.path(&place, &id(other)).into_iter().rev().collect();
        assert_eq!(path, above);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn ancestry_matches_a_walk_along_the_parents(
        (tree, floor) in (Tree::any(), 0..40_u64)
    ) {
        let mut graph = tree.graph();
        let before = graph.clone();
        let pruned: BTreeSet<BlockId> =
            graph.prune_below(floor).iter().map(|entry| entry.block.id).collect();
        prop_assert_eq!(before.len(), tree.len(), "a clone keeps its blocks");
        let (low, high): (Vec<_>, Vec<_>) =
            (0..tree.len()).partition(|block| tree.block_ref(*block).height < floor);
        prop_assert_eq!(pruned, low.into_iter().map(id).collect());
        for one in high.iter().step_by(3) {
            prop_assert_eq!(graph.block_ref(&id(*one)), Some(tree.block_ref(*one)));
            for other in high.iter().step_by(5) {
                check_pair(&tree, &graph, *one, *other, floor);
            }
        }
    }
}

#[test]
fn blocks_without_a_known_parent_are_not_added() {
    let tree = Tree::of_parents(&[0, 1, 2]);
    let mut graph = Graph::beginning_with(tree.block(1, Vec::new()), 7);

    assert!(graph.insert(tree.block(3, Vec::new())).is_none());
    assert_eq!(graph.insert(tree.block(2, Vec::new())).unwrap().height, 8);
    assert!(graph.insert(tree.block(2, Vec::new())).is_none());
    assert_eq!(graph.len(), 2);
}
