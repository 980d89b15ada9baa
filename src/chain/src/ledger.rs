//! Ledger: the unspent outputs of each owner after each block, on all branches.
//!
//! The state after a block shares its structure with the state after the parent, so a block needs
//! memory only for its own changes.

use std::sync::Arc;

use rpds::HashTrieMapSync;
use thiserror::Error;

use crate::{
    graph::{BlockRef, Entry},
    id::{BlockId, OutputId, Owner},
    model::{Block, Output, Transaction},
};

/// The data that a ledger needs to follow a chain.
#[derive(Clone, Debug, Default)]
pub struct LedgerConfig {
    /// The outputs of the genesis block.
    pub genesis: Vec<Output>,
    /// Computes the id of a transaction's output, for nodes that do not report it.
    pub output_id: Option<fn(&Transaction, usize) -> Option<OutputId>>,
}

/// The unspent outputs of one owner.
pub(crate) type Outputs = HashTrieMapSync<OutputId, u64>;

/// The outputs of an owner are unknown after a block.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error("unknown since block {since}: {reason}")]
pub struct Gap {
    /// The first block after which they are unknown.
    pub since: BlockRef,
    /// The reason.
    pub reason: GapReason,
}

/// Why the outputs of an owner are unknown.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum GapReason {
    /// The graph begins above the genesis block.
    #[error("the observation began there")]
    BeganLater,
    /// An output without an id, so the ledger cannot see when it is spent.
    #[error("the block has an output without an id")]
    OutputWithoutId,
    /// The owner received value that the block does not list.
    #[error("the block does not list all its payments")]
    Unlisted,
    /// The transactions of the block are unknown.
    #[error("no node serves the block")]
    BlockUnavailable,
}

/// The outputs of all owners after each block of the graph.
#[derive(Clone, Debug)]
pub(crate) struct Ledger {
    config: Arc<LedgerConfig>,
    states: HashTrieMapSync<BlockId, State>,
}

/// The outputs of all owners after one block.
#[derive(Clone, Debug, Default)]
struct State {
    owners: HashTrieMapSync<OutputId, Owner>,
    outputs: HashTrieMapSync<Owner, Outputs>,
    /// Owners whose outputs are unknown.
    gaps: HashTrieMapSync<Owner, Gap>,
    /// Set if the outputs of all owners are unknown.
    gap: Option<Gap>,
}

impl Ledger {
    pub(crate) fn new(config: LedgerConfig) -> Self {
        Self {
            config: Arc::new(config),
            states: HashTrieMapSync::default(),
        }
    }

    /// Adds the state after a block that was added to the graph.
    pub(crate) fn add(&mut self, entry: &Entry) {
        let (block, at) = (&entry.block, entry.block_ref());
        let parent = block.parent.and_then(|parent| self.states.get(&parent));
        let mut state = parent.cloned().unwrap_or_default();
        // A chain may begin above height 0. A bare header only seems to have no parent.
        if at.height == 0 || block.parent.is_none() && block.transactions.is_some() {
            for output in &self.config.genesis {
                state.create(output, output.id.clone(), at);
            }
            let repeats_config = at.height == 0 && !self.config.genesis.is_empty();
            if block.transactions.is_some() && !repeats_config {
                state.apply(block, at, &self.config);
            }
        } else if parent.is_none() {
            state.gap = Some(gap(at, GapReason::BeganLater));
        } else {
            state.apply(block, at, &self.config);
        }
        self.states.insert_mut(block.id, state);
    }

    pub(crate) fn prune(&mut self, block: &BlockId) {
        self.states.remove_mut(block);
    }

    /// The outputs of `owner` after the block `at`.
    pub(crate) fn outputs(&self, owner: &Owner, at: &BlockRef) -> Result<Outputs, Gap> {
        let state = self.states.get(&at.id);
        let state = state.ok_or_else(|| gap(*at, GapReason::BlockUnavailable))?;
        match state.gap.or(state.gaps.get(owner).copied()) {
            Some(gap) => Err(gap),
            None => Ok(state.outputs.get(owner).cloned().unwrap_or_default()),
        }
    }
}

fn gap(since: BlockRef, reason: GapReason) -> Gap {
    Gap { since, reason }
}

impl State {
    fn apply(&mut self, block: &Block, at: BlockRef, config: &LedgerConfig) {
        let Some(transactions) = &block.transactions else {
            self.gap.get_or_insert(gap(at, GapReason::BlockUnavailable));
            return;
        };
        for transaction in transactions {
            for input in &transaction.inputs {
                self.spend(input);
            }
            for (index, output) in transaction.outputs.iter().enumerate() {
                let calculated = || config.output_id?(transaction, index);
                self.create(output, output.id.clone().or_else(calculated), at);
            }
        }
        for owner in &block.unlisted {
            self.mark_unknown(owner, gap(at, GapReason::Unlisted));
        }
    }

    fn create(&mut self, output: &Output, id: Option<OutputId>, at: BlockRef) {
        let Some(id) = id else {
            self.mark_unknown(&output.owner, gap(at, GapReason::OutputWithoutId));
            return;
        };
        self.owners.insert_mut(id.clone(), output.owner.clone());
        let mut outputs = self.outputs.get(&output.owner).cloned().unwrap_or_default();
        outputs.insert_mut(id, output.value);
        self.outputs.insert_mut(output.owner.clone(), outputs);
    }

    fn spend(&mut self, id: &OutputId) {
        let Some(owner) = self.owners.get(id).cloned() else {
            return;
        };
        self.owners.remove_mut(id);
        if let Some(outputs) = self.outputs.get_mut(&owner) {
            outputs.remove_mut(id);
        }
    }

    fn mark_unknown(&mut self, owner: &Owner, gap: Gap) {
        if !self.gaps.contains_key(owner) {
            self.gaps.insert_mut(owner.clone(), gap);
        }
    }
}

#[cfg(test)]
mod tests;
