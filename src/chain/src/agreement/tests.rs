//! The result is compared with a plain count, on generated forks.

use proptest::prelude::*;

use super::*;
use crate::testing::{Tree, id};

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn the_agreed_block_is_the_highest_that_enough_chains_have(
        (tree, tips) in Tree::any().prop_flat_map(|tree| {
            let count = tree.len();
            (Just(tree), prop::collection::vec(0..count, 0..8))
        }),
        quorum in 1..8_usize
    ) {
        let chains: Vec<_> = tips.iter().map(|tip| tree.chain(*tip)).collect();
        let support = |block: &usize| chains.iter().filter(|it| it.contains(block)).count();
        let highest = (0..tree.len()).filter(|block| support(block) >= quorum);
        let highest = highest.map(|block| tree.block_ref(block)).max();

        let ids: Vec<BlockId> = tips.into_iter().map(id).collect();
        prop_assert_eq!(agreed(&tree.graph(), &ids, quorum), highest);
    }
}
