//! Wallets: the outputs of an owner, and which of them pending transactions spend.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    graph::BlockRef,
    id::{OutputId, TxId},
    ledger::Outputs,
    model::Transaction,
};

/// Submitted transactions. They are kept here because mempools list only ids, not the outputs that
/// are spent.
#[derive(Clone, Debug, Default)]
pub struct Submitted {
    transactions: BTreeMap<TxId, Transaction>,
}

impl Submitted {
    /// Adds a transaction.
    pub fn add(&mut self, transaction: Transaction) {
        self.transactions.insert(transaction.id, transaction);
    }

    /// Removes a transaction: its inputs can be spent again.
    pub fn give_up(&mut self, id: &TxId) {
        self.transactions.remove(id);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Transaction> {
        self.transactions.values()
    }
}

/// The wallet of an owner after a block.
#[derive(Clone, Debug)]
pub struct Wallet {
    /// The block.
    pub at: BlockRef,
    outputs: Outputs,
    /// The outputs that a pending transaction spends.
    pub encumbered: BTreeSet<OutputId>,
}

impl Wallet {
    /// `pending` are the submitted transactions that are not on the chain yet.
    pub(crate) fn new<'a>(
        at: BlockRef,
        outputs: Outputs,
        pending: impl Iterator<Item = &'a Transaction>,
    ) -> Self {
        let spent = pending.flat_map(|transaction| &transaction.inputs);
        let encumbered = spent.filter(|input| outputs.contains_key(*input)).cloned();
        Self {
            at,
            encumbered: encumbered.collect(),
            outputs,
        }
    }

    /// The number of outputs on the chain.
    pub fn outputs_count(&self) -> usize {
        self.outputs.size()
    }

    /// The value of all outputs on the chain.
    pub fn balance(&self) -> u128 {
        self.outputs.values().map(|value| u128::from(*value)).sum()
    }

    /// The outputs that no pending transaction spends, and their values.
    pub fn available(&self) -> impl Iterator<Item = (&OutputId, u64)> {
        let outputs = self.outputs.iter().map(|(id, value)| (id, *value));
        outputs.filter(|(id, _)| !self.encumbered.contains(*id))
    }

    /// The value of the outputs that no pending transaction spends.
    pub fn available_balance(&self) -> u128 {
        self.available().map(|(_, value)| u128::from(value)).sum()
    }
}
