//! The result is compared with a search along the chain, on generated forks.

use proptest::prelude::*;

use super::*;
use crate::{
    model::{Block, Transaction},
    testing::{Tree, id},
};

fn transaction(number: usize) -> Transaction {
    Transaction {
        id: TxId::from_bytes(*id(number).as_bytes()),
        inputs: Vec::new(),
        outputs: Vec::new(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn a_transaction_is_included_if_its_block_is_on_the_chain(
        (tree, head, floor) in Tree::any().prop_flat_map(|tree| {
            let count = tree.len();
            (Just(tree), 0..count, 0..20_u64)
        })
    ) {
        // Block n has transaction n modulo 7, so that several branches have the same one.
        let (mut graph, mut inclusions) = (tree.graph(), Inclusions::default());
        for block in 0..tree.len() {
            let entry = Entry {
                height: tree.block_ref(block).height,
                block: tree.block(block, vec![transaction(block % 7)]),
            };
            inclusions.add(&entry);
        }
        let (chain, head) = (tree.chain(head), tree.block_ref(head));
        let has = |number: usize| chain.iter().any(|block| block % 7 == number);
        let is_included = |inclusions: &Inclusions, graph: &Graph, number: usize| {
            inclusions.on_chain(&transaction(number).id, graph, &head).is_some()
        };
        for number in 0..7 {
            prop_assert_eq!(is_included(&inclusions, &graph, number), has(number));
        }
        // Pruning final blocks must not change the result.
        if head.height < floor {
            return Ok(());
        }
        for entry in graph.prune_below(floor) {
            let block = (0..tree.len()).find(|block| id(*block) == entry.block.id).unwrap();
            let block = tree.block(block, vec![transaction(block % 7)]);
            let (height, is_final) = (entry.height, chain.iter().any(|it| id(*it) == block.id));
            inclusions.prune(&Entry { height, block }, is_final);
        }
        for number in 0..7 {
            prop_assert_eq!(is_included(&inclusions, &graph, number), has(number));
        }
    }
}

#[test]
fn settled_transactions_are_forgotten_at_the_limit() {
    let entry = |height: usize| {
        let mut block = Block::header(id(height), None);
        block.transactions = Some(vec![transaction(height)]);
        let height = height as u64;
        Entry { height, block }
    };
    let (graph, head) = (Graph::default(), entry(9).block_ref());
    let mut inclusions = Inclusions::default();
    (1..=3).for_each(|height| inclusions.add(&entry(height)));
    let is_settled = |inclusions: &Inclusions, number| {
        let block = inclusions.on_chain(&transaction(number).id, &graph, &head);
        block.is_some()
    };

    inclusions.prune(&entry(1), true);
    assert!(is_settled(&inclusions, 1));
    assert_eq!(inclusions.blocks_with(&transaction(1).id), []);
    inclusions.settled = SETTLED_MAX;
    inclusions.prune(&entry(2), true);

    assert_eq!(
        [1, 2, 3].map(|it| is_settled(&inclusions, it)),
        [false, true, false]
    );
    assert_eq!(
        inclusions.blocks_with(&transaction(3).id),
        [entry(3).block_ref()]
    );
}
