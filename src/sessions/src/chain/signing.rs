//! Signing: the port that makes transactions of the accounts of a chain.

use async_trait::async_trait;
use trellis_chain::{OutputId, Owner, Transaction};
use trellis_domain::{NodeHandle, NodeName};

use crate::StepResult;

/// An account of a chain.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AccountRef {
    /// An account by its number in the genesis block.
    Index(u64),
    /// The funding account of a node.
    Node(NodeName),
    /// The account that pays the fees of others.
    Sponsor,
}

/// The defect of an invalid transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Defect {
    /// Its outputs are worth more than its inputs.
    Unbalanced,
    /// Another key signed it.
    BadSignature,
    /// It spends an output that does not exist.
    UnknownInput,
}

/// A signed transaction that was not submitted yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuiltTransaction {
    /// The signed bytes, in the form that nodes take.
    pub signed: String,
    /// Its id, inputs and outputs.
    pub effect: Transaction,
    /// Its fee.
    pub fee: u64,
}

/// The accounts of a chain and their keys.
///
/// The caller chooses the outputs to spend: it knows the branches and the pending transactions.
#[async_trait]
pub trait ChainWallets: Send + Sync + 'static {
    /// The owner of the outputs of `account`. `node` is the home of the wallet, which may keep its keys.
    async fn owner(&self, account: &AccountRef, node: &NodeHandle) -> StepResult<Owner>;

    /// Signs a payment of `outputs` out of `coins`. The change, less the fee, returns to the account.
    ///
    /// `sponsor` are outputs of [`AccountRef::Sponsor`], which pay the fee unless there are none.
    ///
    /// # Errors
    /// Coins that are worth too little.
    async fn pay(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        outputs: &[(Owner, u64)],
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction>;

    /// Signs an inscription of `bytes`, whose fee is paid as for [`ChainWallets::pay`].
    ///
    /// # Errors
    /// Coins that are worth too little, or a chain without inscriptions.
    async fn inscribe(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        bytes: Vec<u8>,
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction>;

    /// An invalid payment.
    ///
    /// # Errors
    /// A defect that transactions of this chain cannot have.
    async fn defective(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        to: &Owner,
        defect: Defect,
    ) -> StepResult<BuiltTransaction>;

    /// The highest fee of a transaction with this many outputs and inscribed bytes.
    fn fee_max(&self, outputs: usize, bytes: usize) -> u64;
}
