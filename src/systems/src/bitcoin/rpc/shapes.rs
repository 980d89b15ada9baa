//! The JSON formats of nodes, and their conversion to blocks and transactions.

use serde::{Deserialize, Deserializer, de::Error as _};
use serde_json::value::RawValue;
use trellis_chain::{Block, BlockId, Output, OutputId, Owner, Transaction, TxId};

/// `getblockchaininfo`.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct BlockchainInfo {
    /// `main`, `test` or `regtest`, the same for all coins.
    pub chain: String,
    /// The height of the tip.
    pub blocks: u64,
    /// The height of the best header.
    pub headers: u64,
    /// The tip.
    pub bestblockhash: BlockId,
}

/// `getnetworkinfo`.
#[derive(Deserialize)]
pub(super) struct NetworkInfo {
    pub(super) protocolversion: u64,
    pub(super) subversion: String,
}

/// A peer in `getpeerinfo`.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct PeerInfo {
    /// The number of the connection.
    pub id: u64,
    /// The address of the peer; its port is useless if `inbound`.
    pub addr: String,
    /// Whether the peer opened the connection.
    pub inbound: bool,
}

/// `getblockheader`.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct BlockHeader {
    /// In seconds since 1970.
    pub(super) time: Option<u64>,
    /// `-1` for a block that is not on the best chain.
    pub(super) confirmations: i64,
    pub(super) height: u64,
    pub(super) previousblockhash: Option<BlockId>,
    #[serde(rename = "nTx", default)]
    pub(super) transactions: u64,
}

/// `getblock` with decoded transactions.
#[derive(Deserialize)]
pub(super) struct RawBlock {
    hash: BlockId,
    previousblockhash: Option<BlockId>,
    tx: Vec<RawTransaction>,
}

/// A decoded transaction.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct RawTransaction {
    txid: TxId,
    vin: Vec<Input>,
    vout: Vec<RawOutput>,
}

/// A coinbase has neither key, and neither have the extension blocks of Litecoin.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
struct Input {
    txid: Option<TxId>,
    vout: Option<u32>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
struct RawOutput {
    #[serde(default, deserialize_with = "units")]
    value: Option<u64>,
    #[serde(rename = "scriptPubKey", default)]
    script: Option<Script>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
struct Script {
    hex: String,
    /// From version 22 on.
    address: Option<String>,
    /// Before version 22.
    #[serde(default)]
    addresses: Vec<String>,
}

/// Coins as a decimal number, in the smallest unit. Floating point numbers would lose digits.
fn units<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    let coins = Box::<RawValue>::deserialize(deserializer)?;
    let (whole, fraction) = coins.get().split_once('.').unwrap_or((coins.get(), ""));
    let units = format!("{whole}{fraction:0<8}").parse().ok();
    let units = units.filter(|_| fraction.len() <= 8);
    let invalid = || D::Error::custom(format!("{coins} is not an amount of coins"));
    units.map(Some).ok_or_else(invalid)
}

impl From<RawBlock> for Block {
    fn from(raw: RawBlock) -> Self {
        let transactions = raw.tx.iter().map(Transaction::from);
        Self {
            transactions: Some(transactions.collect()),
            ..Self::header(raw.hash, raw.previousblockhash)
        }
    }
}

impl From<&RawTransaction> for Transaction {
    fn from(raw: &RawTransaction) -> Self {
        let id = |txid: TxId, index: u32| OutputId::from(format!("{txid}:{index}"));
        let inputs = raw.vin.iter();
        let outputs = raw.vout.iter().zip(0..).filter_map(|(output, index)| {
            Some(Output {
                id: Some(id(raw.txid, index)),
                owner: output.script.as_ref()?.owner(),
                value: output.value?,
                operation: 0,
            })
        });
        Self {
            id: raw.txid,
            inputs: inputs
                .filter_map(|input| Some(id(input.txid?, input.vout?)))
                .collect(),
            outputs: outputs.collect(),
        }
    }
}

impl Script {
    /// The address if there is one, else `script:` and the script in hexadecimal digits.
    fn owner(&self) -> Owner {
        match (&self.address, self.addresses.as_slice()) {
            (Some(address), _) | (None, [address]) => address.as_str().into(),
            (None, _) => format!("script:{}", self.hex).into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(coins: &str) -> Option<u64> {
        let json = format!(r#"{{"value":{coins}}}"#);
        serde_json::from_str::<RawOutput>(&json).ok()?.value
    }

    #[test]
    fn coins_are_read_to_the_last_digit() {
        // As a float this is 20999999.97690000 or 20999999.976899999.
        assert_eq!(value("20999999.97690001"), Some(2_099_999_997_690_001));
        assert_eq!(value("0.00000001"), Some(1));
        assert_eq!(value("10"), Some(1_000_000_000));
        assert_eq!(value("184467440737.09551615"), Some(u64::MAX));
        for invalid in ["0.000000001", "-1", "184467440737.09551616", "\"ten\""] {
            assert_eq!(value(invalid), None, "{invalid}");
        }
    }
}
