//! Wallets: the outputs of an owner, and which of them pending transactions spend.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    graph::BlockRef,
    id::{OutputId, Owner, TxId},
    ledger::Outputs,
    model::Transaction,
};

/// Submitted transactions. They are kept here because mempools list only ids, not the outputs that
/// are spent.
#[derive(Clone, Debug, Default)]
pub struct Submitted {
    transactions: BTreeMap<TxId, Transaction>,
    /// Those that a node has built, with the owners whose outputs it could choose.
    pub(crate) of_nodes: BTreeMap<TxId, Vec<Owner>>,
    pub(crate) completes_genesis: bool,
}

impl Submitted {
    /// Adds a transaction.
    pub fn add(&mut self, transaction: Transaction) {
        self.transactions.insert(transaction.id, transaction);
    }

    /// Adds a transaction whose inputs are unknown outputs of these `owners`.
    pub fn add_funded_by(&mut self, id: TxId, owners: Vec<Owner>) {
        self.of_nodes.insert(id, owners);
    }

    /// Notes that transactions have paid a part of the first funds, so that no wallet is read at the genesis block.
    pub fn complete_genesis(&mut self) {
        self.completes_genesis = true;
    }

    /// Removes a transaction: its inputs can be spent again.
    pub fn give_up(&mut self, id: &TxId) {
        self.transactions.remove(id);
        self.of_nodes.remove(id);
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
    has_unknown_spends: bool,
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
            has_unknown_spends: false,
            outputs,
        }
    }

    /// Adds a pending transaction that may spend any available outputs, and some if it `is_only_payer`.
    pub(crate) fn add_unknown_spend(&mut self, is_only_payer: bool) {
        let available: Vec<_> = self.available().take(2).map(|it| it.0.clone()).collect();
        match available.len() {
            0 => {}
            1 if is_only_payer => self.encumbered.extend(available),
            _ => self.has_unknown_spends = true,
        }
    }

    /// Whether further outputs may be encumbered, by a pending transaction whose inputs only a node knows.
    pub fn has_unknown_spends(&self) -> bool {
        self.has_unknown_spends
    }

    /// Whether no pending transaction spends any of its outputs.
    pub fn is_idle(&self) -> bool {
        self.encumbered.is_empty() && !self.has_unknown_spends
    }

    /// The number of outputs on the chain.
    pub fn outputs_count(&self) -> usize {
        self.outputs.size()
    }

    /// The value of all outputs on the chain.
    pub fn balance(&self) -> u128 {
        self.outputs.values().map(|value| u128::from(*value)).sum()
    }

    /// The outputs that no pending transaction may spend, and their values.
    pub fn available(&self) -> impl Iterator<Item = (&OutputId, u64)> {
        let outputs = self.outputs.iter().map(|(id, value)| (id, *value));
        outputs.filter(|(id, _)| !self.has_unknown_spends && !self.encumbered.contains(*id))
    }

    /// The value of the outputs that no pending transaction spends.
    pub fn available_balance(&self) -> u128 {
        self.available().map(|(_, value)| u128::from(value)).sum()
    }
}
