//! Generated chains with forks, and a simple model to compare with.

use std::collections::BTreeMap;

use proptest::prelude::*;

use crate::{
    graph::{BlockRef, Graph},
    id::{BlockId, OutputId, Owner, TxId},
    model::{Block, Output, Transaction},
};

/// A tree of blocks: block `n + 1` is a child of block `parents[n]`, and block 0 is the genesis.
#[derive(Clone, Debug)]
pub(crate) struct Tree {
    parents: Vec<usize>,
}

impl Tree {
    /// Mostly long chains, because most blocks extend a recent one.
    pub(crate) fn any() -> impl Strategy<Value = Self> {
        let back = prop_oneof![6 => Just(0_usize), 2 => 0..4_usize, 1 => 0..60_usize];
        prop::collection::vec(back, 1..100).prop_map(|back| Self {
            parents: (0..)
                .zip(back)
                .map(|(n, back): (usize, _)| n.saturating_sub(back))
                .collect(),
        })
    }

    pub(crate) fn of_parents(parents: &[usize]) -> Self {
        let parents = parents.to_vec();
        Self { parents }
    }

    pub(crate) fn len(&self) -> usize {
        self.parents.len() + 1
    }

    pub(crate) fn parent(&self, block: usize) -> Option<usize> {
        Some(self.parents[block.checked_sub(1)?])
    }

    /// From the block down to the genesis.
    pub(crate) fn chain(&self, block: usize) -> Vec<usize> {
        std::iter::successors(Some(block), |block| self.parent(*block)).collect()
    }

    pub(crate) fn block_ref(&self, block: usize) -> BlockRef {
        BlockRef {
            height: self.chain(block).len() as u64 - 1,
            id: id(block),
        }
    }

    pub(crate) fn block(&self, block: usize, transactions: Vec<Transaction>) -> Block {
        Block {
            transactions: Some(transactions),
            ..Block::header(id(block), self.parent(block).map(id))
        }
    }

    pub(crate) fn graph(&self) -> Graph {
        let mut graph = Graph::beginning_with(self.block(0, Vec::new()), 0);
        for block in 1..self.len() {
            graph
                .insert(self.block(block, Vec::new()))
                .expect("parents come first");
        }
        graph
    }
}

pub(crate) fn id(block: usize) -> BlockId {
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&(block as u64 + 1).to_be_bytes());
    BlockId::from_bytes(bytes)
}

pub(crate) fn owner(number: usize) -> Owner {
    format!("owner-{number}").into()
}

/// The outputs that exist after a block.
type Unspent = BTreeMap<OutputId, (Owner, u64)>;

/// Which outputs a transaction spends, and the owners and values of those that it creates.
type Moves = (Vec<usize>, Vec<(usize, u64)>);

/// A tree whose blocks have one transaction each, which spends outputs of its own chain.
#[derive(Clone, Debug)]
pub(crate) struct UtxoTree {
    pub(crate) tree: Tree,
    pub(crate) blocks: Vec<Block>,
    pub(crate) unspent: Vec<Unspent>,
}

impl UtxoTree {
    pub(crate) fn any() -> impl Strategy<Value = Self> {
        let spent = prop::collection::vec(0..9_usize, 0..3);
        let made = prop::collection::vec((0..4_usize, 1..100_u64), 0..4);
        Tree::any().prop_flat_map(move |tree| {
            let moves = prop::collection::vec((spent.clone(), made.clone()), tree.len());
            (Just(tree), moves).prop_map(|(tree, moves)| Self::new(tree, moves))
        })
    }

    fn new(tree: Tree, moves: Vec<Moves>) -> Self {
        let (mut blocks, mut all): (Vec<Block>, Vec<Unspent>) = (Vec::new(), Vec::new());
        for (block, (spent, made)) in moves.into_iter().enumerate() {
            let mut unspent = tree.parent(block).map_or_default(|it| all[it].clone());
            let ids: Vec<OutputId> = unspent.keys().cloned().collect();
            let mut inputs: Vec<_> = spent.iter().filter_map(|n| ids.get(*n).cloned()).collect();
            inputs.sort();
            inputs.dedup();
            unspent.retain(|id, _| !inputs.contains(id));
            let outputs = made
                .into_iter()
                .enumerate()
                .map(|(n, (account, value))| Output {
                    id: Some(format!("{block}.{n}").into()),
                    owner: owner(account),
                    value,
                    operation: 0,
                });
            let outputs: Vec<Output> = outputs.collect();
            for output in &outputs {
                let output = output.clone();
                unspent.extend(output.id.map(|id| (id, (output.owner, output.value))));
            }
            let id = TxId::from_bytes(*id(block).as_bytes());
            let transaction = Transaction {
                id,
                inputs,
                outputs,
            };
            blocks.push(tree.block(block, vec![transaction]));
            all.push(unspent);
        }
        Self {
            tree,
            blocks,
            unspent: all,
        }
    }
}
