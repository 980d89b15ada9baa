//! Blocks and transactions in the formats of all releases.
//!
//! Up to 0.2.0 a transaction moves value by its `ledger_tx`, later by operations. Opcodes are read
//! only in the second case, because old releases gave other meanings to the same numbers.

use serde::Deserialize;
use serde_json::value::RawValue;
use trellis_chain::{
    Block, BlockId, Output, OutputId, Owner, SourceErrorKind, Transaction, TxId, http::decode,
};

/// A transfer; and a deposit, a withdrawal and a transfer of a channel.
const MOVES: [u64; 4] = [0, 18, 19, 20];
/// Without outputs, a withdrawal spends nothing: its notes leave the channel, and keep their ids.
const WITHDRAWAL: u64 = 19;
/// The claims of leaders and miners, who receive value that the block does not list.
const CLAIMS: [u64; 2] = [48, 64];

#[derive(Deserialize)]
pub(super) struct RawBlock {
    pub(super) header: Header,
    transactions: Vec<RawTransaction>,
}

#[derive(Deserialize)]
pub(super) struct Header {
    /// Old nodes leave it out.
    pub(super) id: Option<BlockId>,
    pub(super) parent_block: BlockId,
    slot: u64,
}

#[derive(Deserialize)]
struct RawTransaction {
    mantle_tx: MantleTx,
}

#[derive(Deserialize)]
struct MantleTx {
    /// The oldest nodes leave it out.
    hash: Option<TxId>,
    #[serde(default)]
    ops: Vec<Op>,
    ledger_tx: Option<Moves>,
}

#[derive(Deserialize)]
struct Op {
    opcode: u64,
    payload: Box<RawValue>,
}

#[derive(Deserialize)]
struct Moves {
    #[serde(default)]
    inputs: Vec<OutputId>,
    #[serde(default)]
    outputs: Vec<Note>,
}

#[derive(Deserialize)]
struct Note {
    value: u64,
    pk: Owner,
}

#[derive(Deserialize)]
struct Claim {
    #[serde(alias = "public_key")]
    pk: Owner,
}

impl RawBlock {
    /// The block with this id. Its transactions are unknown if one of them has no id.
    pub(super) fn read(self, id: BlockId) -> Result<Block, SourceErrorKind> {
        // The parent of the genesis block is zero.
        let parent = self.header.parent_block;
        let parent = (parent != BlockId::from_bytes([0; 32])).then_some(parent);
        let mut block = Block {
            slot: Some(self.header.slot),
            ..Block::header(id, parent)
        };
        let transactions = self.transactions.into_iter();
        let transactions = transactions.map(|raw| raw.mantle_tx.read(&mut block.unlisted));
        block.transactions = transactions.collect::<Result<_, _>>()?;
        Ok(block)
    }
}

impl MantleTx {
    fn read(self, unlisted: &mut Vec<Owner>) -> Result<Option<Transaction>, SourceErrorKind> {
        let Some(id) = self.hash else {
            return Ok(None);
        };
        let (mut inputs, mut outputs) = (Vec::new(), Vec::new());
        let mut add = |operation: usize, moves: Moves| {
            inputs.extend(moves.inputs);
            outputs.extend(moves.outputs.into_iter().map(|note| Output {
                id: None,
                owner: note.pk,
                value: note.value,
                operation,
            }));
        };
        if let Some(moves) = self.ledger_tx {
            add(0, moves);
        } else {
            for (index, op) in self.ops.iter().enumerate() {
                let payload = op.payload.get().as_bytes();
                if MOVES.contains(&op.opcode) {
                    let moves: Moves = decode(payload)?;
                    if op.opcode != WITHDRAWAL || !moves.outputs.is_empty() {
                        add(index, moves);
                    }
                } else if CLAIMS.contains(&op.opcode) {
                    unlisted.push(decode::<Claim>(payload)?.pk);
                }
            }
        }
        Ok(Some(Transaction {
            id,
            inputs,
            outputs,
        }))
    }
}
