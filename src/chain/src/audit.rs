//! The audit of transactions: no input is spent twice on one branch, and none pays out more than it takes in.
//!
//! The observer has only blocks that were on the chain of a node, so a node has accepted each.

use std::{collections::HashMap, fmt, sync::Arc};

use crate::{
    graph::{BlockRef, Entry, Graph},
    id::{BlockId, OutputId, TxId},
    ledger::LedgerConfig,
    model::Transaction,
};

/// The number of spent inputs, and of values, at which old ones are forgotten.
const ENTRIES_MAX: usize = 2_000_000;
/// The number of violations that are kept; the first ones explain the later ones.
const VIOLATIONS_MAX: usize = 10;

/// A transaction that no node should have accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerViolation {
    /// The block that has it.
    pub block: BlockRef,
    transaction: TxId,
    defect: Defect,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Defect {
    /// The input, and its earlier spend.
    SpendsAgain(OutputId, Spend),
    /// The values of its inputs and of its outputs.
    PaysTooMuch(u128, u128),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Spend {
    transaction: TxId,
    block: BlockRef,
}

#[derive(Debug)]
pub(crate) struct Audit {
    config: LedgerConfig,
    /// The spends of each output, on all branches.
    spends: HashMap<OutputId, Vec<Spend>>,
    /// The value of an output is the same on each branch that has it.
    values: HashMap<OutputId, u64>,
    /// The last final block that was pruned from the graph.
    settled: Option<BlockId>,
    pub(crate) violations: Arc<Vec<LedgerViolation>>,
}

impl Audit {
    pub(crate) fn new(config: LedgerConfig) -> Self {
        let genesis = config.genesis.iter();
        let values = genesis.filter_map(|it| Some((it.id.clone()?, it.value)));
        Self {
            values: values.collect(),
            config,
            spends: HashMap::new(),
            settled: None,
            violations: Arc::default(),
        }
    }

    /// Learns the value of an output, where blocks do not name their outputs.
    pub(crate) fn learn(&mut self, output: &OutputId, value: u64) {
        if !self.values.contains_key(output) {
            self.values.insert(output.clone(), value);
        }
    }

    /// Checks a block that was added to `graph`.
    pub(crate) fn add(&mut self, entry: &Entry, graph: &Graph) {
        let block = entry.block_ref();
        for transaction in entry.block.transactions.iter().flatten() {
            let mut defect = self.overpayment(transaction);
            for input in &transaction.inputs {
                let mut earlier = self.spends.get(input).into_iter().flatten();
                if let Some(spend) = earlier.find(|it| self.precedes(it.block, block, graph)) {
                    defect = Some(Defect::SpendsAgain(input.clone(), *spend));
                }
                let transaction = transaction.id;
                let spends = self.spends.entry(input.clone()).or_default();
                spends.push(Spend { transaction, block });
            }
            for (index, output) in transaction.outputs.iter().enumerate() {
                let calculated = || self.config.output_id?(transaction, index);
                let id = output.id.clone().or_else(calculated);
                self.values.extend(id.map(|id| (id, output.value)));
            }
            if let Some(defect) = defect.filter(|_| self.violations.len() < VIOLATIONS_MAX) {
                Arc::make_mut(&mut self.violations).push(LedgerViolation {
                    block,
                    transaction: transaction.id,
                    defect,
                });
            }
        }
    }

    /// Forgets what a block that was pruned from the graph makes needless. Lower blocks come first.
    pub(crate) fn prune(&mut self, entry: &Entry, is_final: bool) {
        let (block, transactions) = (entry.block_ref(), entry.block.transactions.iter());
        for input in transactions.flatten().flat_map(|it| &it.inputs) {
            if is_final {
                self.values.remove(input);
            } else if let Some(spends) = self.spends.get_mut(input) {
                spends.retain(|it| it.block != block);
            }
        }
        self.settled = is_final.then_some(block.id).or(self.settled);
        if self.spends.len().max(self.values.len()) > ENTRIES_MAX {
            let is_recent = |spend: &Spend| spend.block.height > block.height;
            self.spends.retain(|_, spends| spends.iter().any(is_recent));
            self.values.clear();
        }
    }

    /// Whether `earlier` is `block`, or on its chain.
    fn precedes(&self, earlier: BlockRef, block: BlockRef, graph: &Graph) -> bool {
        if graph.contains(&earlier.id) {
            return graph.is_on_chain_of(&earlier.id, &block.id) == Some(true);
        }
        let lowest = graph.chain(&block.id).last();
        lowest.is_some_and(|it| self.settled.is_some() && it.block.parent == self.settled)
    }

    /// A transaction without inputs mints. One with an unknown input cannot be judged.
    fn overpayment(&self, transaction: &Transaction) -> Option<Defect> {
        let inputs = transaction.inputs.iter();
        let taken: Option<u128> = inputs
            .map(|it| self.values.get(it).map(|value| u128::from(*value)))
            .sum();
        let outputs = transaction.outputs.iter();
        let paid = outputs.map(|it| u128::from(it.value)).sum();
        let taken = taken.filter(|taken| !transaction.inputs.is_empty() && *taken < paid)?;
        Some(Defect::PaysTooMuch(taken, paid))
    }
}

impl fmt::Display for LedgerViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (transaction, block) = (self.transaction.short(), self.block);
        match &self.defect {
            Defect::SpendsAgain(input, first) => write!(
                f,
                "an input was spent twice: transaction {} in block {} spends {input}, and so does transaction {transaction} in block {block} of the same branch",
                first.transaction.short(),
                first.block
            ),
            Defect::PaysTooMuch(taken, paid) => write!(
                f,
                "a transaction pays out more than it takes in: {transaction} in block {block} spends {taken} and pays {paid}"
            ),
        }
    }
}

#[cfg(test)]
mod tests;
