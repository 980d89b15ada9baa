//! The ledger is compared with a replay of each branch; and cases in which wallets are unknown.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::{
    graph::Graph,
    id::TxId,
    testing::{Tree, UtxoTree, id, owner},
};

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn outputs_match_a_replay_of_each_branch(model in UtxoTree::any()) {
        let genesis = model.blocks[0].transactions.iter().flatten();
        let mut ledger = Ledger::new(LedgerConfig {
            genesis: genesis.flat_map(|it| it.outputs.clone()).collect(),
            output_id: None,
        });
        for (number, block) in model.blocks.iter().enumerate() {
            let (height, block) = (model.tree.block_ref(number).height, block.clone());
            ledger.add(&Entry { height, block });
        }
        for number in 0..model.tree.len() {
            for owner in (0..4).map(owner) {
                let place = model.tree.block_ref(number);
                let outputs = ledger.outputs(&owner, &place).unwrap();
                let outputs: BTreeMap<_, _> = outputs.iter().map(|(id, it)| (id, *it)).collect();
                let own = model.unspent[number].iter().filter(|(_, (account, _))| *account == owner);
                prop_assert_eq!(outputs, own.map(|(id, (_, value))| (id, *value)).collect());
            }
        }
    }
}

fn pays(output: Option<&str>, account: usize, value: u64) -> Transaction {
    Transaction {
        id: TxId::from_bytes([7; 32]),
        inputs: Vec::new(),
        outputs: vec![Output {
            id: output.map(Into::into),
            owner: owner(account),
            value,
            operation: 0,
        }],
    }
}

/// The ledger after an empty first block at `height` and `block` on top of it.
fn after(config: LedgerConfig, height: u64, block: Block) -> (Ledger, BlockRef) {
    let tree = Tree::of_parents(&[0]);
    let mut first = tree.block(0, Vec::new());
    // Without a parent, it would be the genesis block at any height.
    first.parent = (height > 0).then(|| id(9));
    let mut graph = Graph::beginning_with(first, height);
    let mut ledger = Ledger::new(config);
    ledger.add(graph.entry(&id(0)).unwrap());
    let entry = graph.insert(block).unwrap();
    ledger.add(&entry);
    (ledger, entry.block_ref())
}

fn balance(ledger: &Ledger, account: usize, at: BlockRef) -> Result<u64, GapReason> {
    let outputs = ledger.outputs(&owner(account), &at);
    outputs
        .map(|it| it.values().sum())
        .map_err(|gap| gap.reason)
}

#[test]
fn an_output_without_an_id_makes_its_wallet_unknown() {
    let tree = Tree::of_parents(&[0]);
    let block = || tree.block(1, vec![pays(None, 1, 7), pays(Some("b"), 2, 3)]);
    let (ledger, at) = after(LedgerConfig::default(), 0, block());
    assert_eq!(balance(&ledger, 1, at), Err(GapReason::OutputWithoutId));
    assert_eq!(balance(&ledger, 2, at), Ok(3));

    let config = LedgerConfig {
        output_id: Some(|transaction, index| Some(format!("{}:{index}", transaction.id).into())),
        ..LedgerConfig::default()
    };
    let (ledger, at) = after(config, 0, block());
    assert_eq!(balance(&ledger, 1, at), Ok(7));
}

#[test]
fn wallets_are_unknown_if_blocks_are_incomplete() {
    let tree = Tree::of_parents(&[0]);
    let mut rewarded = tree.block(1, vec![pays(Some("a"), 1, 5)]);
    rewarded.unlisted = vec![owner(1)];
    let missing = Block::header(id(1), Some(id(0)));
    let later = tree.block(1, Vec::new());
    for (height, block, reason) in [
        (0, rewarded, GapReason::Unlisted),
        (0, missing, GapReason::BlockUnavailable),
        (5, later, GapReason::BeganLater),
    ] {
        let (ledger, at) = after(LedgerConfig::default(), height, block);
        assert_eq!(balance(&ledger, 1, at), Err(reason));
    }
}
