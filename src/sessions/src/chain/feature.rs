//! The optional parts of a chain application.

/// Something that steps need, and that not every chain application has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChainFeature {
    /// Accounts that sign transactions.
    Wallets,
    /// Transactions that write bytes into the chain.
    Inscriptions,
    /// Transactions that the wallet of a node funds and signs by itself.
    NodeFunding,
    /// Transactions with a chosen fee, or without inputs.
    ExactFees,
    /// Fees that can rise.
    RisingFees,
    /// The list of pending transactions.
    Mempool,
    /// A last irreversible block.
    Finality,
    /// The number of peers of a node.
    Peers,
    /// Connecting a running node to a peer.
    Dialing,
    /// Making a running node refuse peers.
    RefusingPeers,
    /// Mining on request.
    Mining,
    /// The prices of gas at a block.
    GasPrices,
    /// Blocks that list the ids of their transactions. A chain with wallets always has them.
    Transactions,
    /// The current slot of a node.
    Slots,
    /// The current epoch of a node.
    Epochs,
}
