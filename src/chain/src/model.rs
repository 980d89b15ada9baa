//! Blocks, transactions and node states, independent of the kind of node.

use std::fmt;

use crate::id::{BlockId, OutputId, Owner, TxId};

/// A block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// Its id.
    pub id: BlockId,
    /// The block before it; `None` for the genesis block.
    pub parent: Option<BlockId>,
    /// Its slot, on chains that have slots.
    pub slot: Option<u64>,
    /// Its transactions in order; `None` if no node serves them.
    pub transactions: Option<Vec<Transaction>>,
    /// Owners who receive value that the block does not list, such as rewards.
    pub unlisted: Vec<Owner>,
}

impl Block {
    /// A block with only an id and a parent.
    pub fn header(id: BlockId, parent: Option<BlockId>) -> Self {
        Self {
            id,
            parent,
            slot: None,
            transactions: None,
            unlisted: Vec::new(),
        }
    }

    /// The ids of its transactions, if those are known.
    pub fn transaction_ids(&self) -> Option<Vec<TxId>> {
        Some(self.transactions.as_ref()?.iter().map(|it| it.id).collect())
    }
}

/// The value that a transaction moves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// Its id.
    pub id: TxId,
    /// The outputs that it spends.
    pub inputs: Vec<OutputId>,
    /// The outputs that it creates, in order.
    pub outputs: Vec<Output>,
}

/// Value that can be spent once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// The id with which a later transaction spends it, if nodes report it.
    pub id: Option<OutputId>,
    /// The owner, who can spend it.
    pub owner: Owner,
    /// Its value in the smallest unit.
    pub value: u64,
    /// The index of the operation that creates it, where a transaction has several.
    pub operation: usize,
}

impl Transaction {
    /// The position of output `index` among those of its operation.
    pub fn position_in_operation(&self, index: usize) -> Option<usize> {
        let operation = self.outputs.get(index)?.operation;
        let before = self.outputs[..index].iter();
        Some(before.filter(|it| it.operation == operation).count())
    }
}

/// The chain of a node at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The last block of the chain.
    pub tip: BlockId,
    /// The height of `tip`.
    pub height: u64,
    /// The last irreversible block (LIB), or [`Head::NOTHING_FINAL`].
    pub finalised: BlockId,
    /// The reported mode.
    pub mode: Mode,
}

/// Stands for the tip of a node that has no block yet, at height 0. No block has this id.
pub const NO_BLOCK: BlockId = BlockId::from_bytes([0xfe; 32]);

impl Head {
    /// Stands for the LIB of a node without a final block. No block has this id.
    pub const NOTHING_FINAL: BlockId = BlockId::from_bytes([0xff; 32]);
}

/// The reported mode of a node. A node can be online at height 0.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Mode {
    /// It takes part in the chain.
    Online,
    /// It downloads the chain.
    Bootstrapping,
    /// It waits for the genesis time.
    Waiting,
    /// Another mode, as the node names it.
    Other(String),
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Online => "online",
            Self::Bootstrapping => "bootstrapping",
            Self::Waiting => "waiting",
            Self::Other(mode) => mode,
        })
    }
}

/// The chain and the peer id of a node; fields that its kind does not have are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChainIdentity {
    /// The name of the chain; several chains can share it.
    pub chain_id: Option<String>,
    /// The first block, which identifies the chain.
    pub genesis: Option<BlockId>,
    /// The version of the protocol.
    pub protocol: Option<String>,
    /// The id of the node among its peers.
    pub peer_id: Option<String>,
}

/// The peers that a node is connected to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peers {
    /// The number of peers.
    pub count: usize,
    /// Their peer ids or addresses, where the node lists them.
    pub ids: Vec<String>,
}
