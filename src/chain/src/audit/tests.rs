//! The audit is compared with a replay of each branch.

use proptest::prelude::*;

use super::*;
use crate::{
    model::{Block, Output},
    testing::{Tree, id, owner},
};

/// Block `n` has one transaction, which spends these outputs and makes the output `n` with this value.
fn block(tree: &Tree, number: usize, (inputs, value): &(Vec<usize>, u64)) -> Block {
    let transaction = Transaction {
        id: TxId::from_bytes(*id(number).as_bytes()),
        inputs: inputs.iter().map(|it| it.to_string().into()).collect(),
        outputs: vec![Output {
            id: Some(number.to_string().into()),
            owner: owner(0),
            value: *value,
            operation: 0,
        }],
    };
    tree.block(number, vec![transaction])
}

/// Whether the audit refuses each block. After each block, those below `floor` of it are pruned.
fn refused(tree: &Tree, moves: &[(Vec<usize>, u64)], floor: fn(usize) -> u64) -> Vec<bool> {
    let mut graph = Graph::beginning_with(block(tree, 0, &moves[0]), 0);
    let mut audit = Audit::new(LedgerConfig::default());
    let audited = (0..tree.len()).map(|number| {
        graph.insert(block(tree, number, &moves[number]));
        audit.add(graph.entry(&id(number)).unwrap(), &graph);
        for entry in graph.prune_below(floor(number)) {
            let mut chain = tree.chain(number).into_iter();
            audit.prune(&entry, chain.any(|it| id(it) == entry.block.id));
        }
        !std::mem::take(&mut audit.violations).is_empty()
    });
    audited.collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn exactly_the_blocks_that_a_replay_refuses_are_violations(
        tree in Tree::any(),
        moves in prop::collection::vec((prop::collection::vec(0..60_usize, 0..3), 1..20_u64), 100),
    ) {
        let is_invalid = |number: usize| {
            let (inputs, paid) = &moves[number];
            let spent: Vec<usize> = tree.chain(number).iter().flat_map(|it| moves[*it].0.clone()).collect();
            let is_double = inputs.iter().any(|input| spent.iter().filter(|it| *it == input).count() > 1);
            let is_known = !inputs.is_empty() && inputs.iter().all(|it| *it < number);
            is_double || is_known && inputs.iter().map(|it| moves[*it].1).sum::<u64>() < *paid
        };
        let expected: Vec<bool> = (0..tree.len()).map(is_invalid).collect();
        prop_assert_eq!(refused(&tree, &moves, |_| 0), expected);
    }
}

#[test]
fn a_pruned_spend_counts_only_for_the_chain_that_had_it() {
    // The branches are 1, 4, 5 and 2, 3, 6. The first is final when 1 and 2 are pruned.
    let tree = Tree::of_parents(&[0, 0, 2, 1, 4, 3]);
    let moves = |spenders: &[usize]| -> Vec<_> {
        let inputs = |number| Vec::from_iter(spenders.contains(&number).then_some(0));
        (0..7).map(|number| (inputs(number), 1)).collect()
    };
    let floor = |number| if number == 4 { 2 } else { 0 };
    assert_eq!(refused(&tree, &moves(&[1, 5]), floor)[5..], [true, false]);
    assert_eq!(refused(&tree, &moves(&[1, 6]), floor)[5..], [false, false]);
    assert_eq!(refused(&tree, &moves(&[2, 5]), floor)[5..], [false, false]);
}
