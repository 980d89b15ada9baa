//! Mantle, the transaction format of Logos: its encoding, its hash and its fees.

use std::fmt;

use serde::Serialize;
use serde_json::{Value, json};
use trellis_bootstrap::{Address, Transport};
use trellis_sessions::{StepError, StepResult};

use super::{costs::Costs, multiaddress, poseidon};

/// The most inputs of a transfer: one signature covers this many keys.
pub(super) const INPUTS_MAX: usize = 32;
/// The most outputs of a transfer.
pub(super) const OUTPUTS_MAX: usize = 255;

/// A key, or the id of a note or a transaction.
pub(super) type Bytes32 = [u8; 32];

/// A value with its owner.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Note {
    pub(super) value: u64,
    pub(super) pk: String,
}

/// An operation of a transaction.
pub(super) enum Op {
    Transfer {
        inputs: Vec<String>,
        outputs: Vec<Note>,
    },
    /// The first one of its channel.
    Inscription {
        channel: Bytes32,
        content: Vec<u8>,
        signer: Bytes32,
    },
    /// Of a provider of the Blend service.
    Declaration {
        locator: Address,
        provider: Bytes32,
        zk_id: Bytes32,
        locked_note: Bytes32,
        /// The name of that field in this release. The hash does not cover it.
        note_field: String,
    },
}

/// The prices of a unit of execution gas, and of a stored byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
pub(super) struct Prices {
    execution_base_gas_price: u64,
    storage_gas_price: u64,
    /// From the deployment file, since a node does not report them.
    #[serde(skip)]
    costs: Costs,
}

impl Op {
    pub(super) fn to_json(&self) -> Value {
        match self {
            Self::Transfer { inputs, outputs } => {
                json!({"opcode": 0, "payload": {"inputs": inputs, "outputs": outputs}})
            }
            Self::Inscription {
                channel,
                content,
                signer,
            } => json!({"opcode": 0x11, "payload": {
                "channel_id": hex::encode(channel),
                "inscription": hex::encode(content),
                "parent": hex::encode([0; 32]),
                "signer": hex::encode(signer),
            }}),
            Self::Declaration {
                locator,
                provider,
                zk_id,
                locked_note,
                note_field,
            } => json!({"opcode": 0x20, "payload": {
                "service_type": "BN",
                "locators": [multiaddress::text(locator, Transport::Udp)],
                "provider_id": hex::encode(provider),
                "zk_id": hex::encode(zk_id),
                note_field: hex::encode(locked_note),
            }}),
        }
    }

    fn encode(&self, bytes: &mut Vec<u8>) -> StepResult {
        match self {
            Self::Transfer { inputs, outputs } => {
                bytes.extend([0, count(inputs.len(), "inputs")?]);
                for input in inputs {
                    bytes.extend(decode(input)?);
                }
                bytes.push(count(outputs.len(), "outputs, with the change")?);
                for note in outputs {
                    bytes.extend(note.value.to_le_bytes());
                    bytes.extend(decode(&note.pk)?);
                }
            }
            Self::Inscription {
                channel,
                content,
                signer,
            } => {
                bytes.push(0x11);
                bytes.extend(channel);
                bytes.extend(u32::try_from(content.len())?.to_le_bytes());
                bytes.extend(content);
                bytes.extend([0; 32].iter().chain(signer));
            }
            Self::Declaration {
                locator,
                provider,
                zk_id,
                locked_note,
                ..
            } => {
                let locator = multiaddress::bytes(locator).ok_or_else(|| {
                    StepError::mistake(format!("the address {locator} is too long"))
                })?;
                // The code, the service, and the number of locators.
                bytes.extend([0x20, 0, 1]);
                bytes.extend(u16::try_from(locator.len())?.to_le_bytes());
                bytes.extend([&locator[..], provider, zk_id, locked_note].concat());
            }
        }
        Ok(())
    }
}

/// The id of the transaction of `ops`, which signatures cover.
pub(super) fn transaction_hash(ops: &[Op]) -> StepResult<Bytes32> {
    let mut bytes = vec![count(ops.len(), "operations")?];
    ops.iter().try_for_each(|op| op.encode(&mut bytes))?;
    Ok(hash(&[b"MANTLE_TXHASH_V1", &bytes]))
}

/// The id of `note`, which is the output of `transfer` with this `index`.
pub(super) fn note_id(transfer: &Op, index: usize, note: &Note) -> StepResult<Bytes32> {
    let mut bytes = Vec::new();
    transfer.encode(&mut bytes)?;
    let operation = hash(&[b"OPERATION_ID_V1", &bytes[1..]]);
    Ok(poseidon::digest(&[
        b"NOTE_ID_V1",
        &operation,
        &index.to_le_bytes(),
        &note.value.to_le_bytes(),
        &decode(&note.pk)?,
    ]))
}

/// BLAKE2b-256 of `parts`.
pub(super) fn hash(parts: &[&[u8]]) -> Bytes32 {
    let hash = blake2b_simd::Params::new()
        .hash_length(32)
        .hash(&parts.concat());
    hash.as_bytes().try_into().expect("it has 32 bytes")
}

fn count(count: usize, items: &str) -> StepResult<u8> {
    u8::try_from(count).map_err(|_| {
        StepError::mistake(format!(
            "a Logos transaction has at most 255 {items}; this one has {count}"
        ))
    })
}

pub(super) fn decode(digits: &str) -> StepResult<Bytes32> {
    let mut bytes = [0; 32];
    let decoded = hex::decode_to_slice(digits.trim_start_matches("0x"), &mut bytes);
    decoded.map_err(|_| StepError::mistake(format!("{digits:?} is not 64 hexadecimal digits")))?;
    Ok(bytes)
}

/// Those of a genesis block.
impl Default for Prices {
    fn default() -> Self {
        Self {
            execution_base_gas_price: 1,
            storage_gas_price: 1,
            costs: Costs::default(),
        }
    }
}

impl fmt::Display for Prices {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} for execution and {} for storage",
            self.execution_base_gas_price, self.storage_gas_price
        )
    }
}

impl Prices {
    /// The value with those of a genesis block, for a release that has others.
    pub(super) const OF_GENESIS: &str = "genesis_gas_prices";

    pub(super) fn with_costs(self, costs: Costs) -> Self {
        Self { costs, ..self }
    }

    /// The highest prices after this many epochs, in each of which storage can get dearer.
    pub(super) fn after(mut self, epochs: u32) -> Self {
        for _ in 0..epochs {
            let price = self.storage_gas_price;
            self.storage_gas_price = price.saturating_add(self.costs.rise(price));
        }
        self
    }

    /// The lowest fee of a transaction, whose inputs are spread over as few transfers as possible.
    pub(super) fn fee(self, inputs: usize, outputs: usize, inscribed: Option<usize>) -> u64 {
        let transfers = inputs.div_ceil(INPUTS_MAX);
        // An operation has its code, its counts or ids, and its signature.
        let size = 1
            + transfers * (3 + 128)
            + 32 * inputs
            + 40 * outputs
            + inscribed.map_or(0, |bytes| 101 + bytes + 64);
        let gas = self.costs.transfer_gas.saturating_mul(transfers as u64);
        let gas = gas.saturating_add(inscribed.map_or(0, |_| self.costs.inscription_gas));
        let execution = self.execution_base_gas_price.saturating_mul(gas);
        execution.saturating_add(self.storage_gas_price.saturating_mul(size as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fee_pays_for_gas_and_for_the_signed_size() {
        let prices = Prices {
            execution_base_gas_price: 2,
            ..Prices::default()
        };
        assert_eq!(prices.fee(1, 2, None), 2 * 590 + 244);
        assert_eq!(prices.fee(33, 0, None), 4 * 590 + 263 + 33 * 32);
        assert_eq!(prices.after(3).fee(1, 2, None), 2 * 590 + 4 * 244);
    }

    #[test]
    #[ignore = "set TRELLIS_TEST_LOGOS_RECORDED to a folder with the recording of a Logos node, and pass --ignored"]
    fn keys_note_ids_and_declarations_match_recorded_vectors() {
        let folder = std::env::var("TRELLIS_TEST_LOGOS_RECORDED").unwrap();
        let all: Value = serde_json::from_slice(
            &std::fs::read(std::path::Path::new(&folder).join("vectors.json")).unwrap(),
        )
        .unwrap();
        let (list, text) = (
            |it: &Value| it.as_array().unwrap().clone(),
            |it: &Value| it.as_str().unwrap().to_owned(),
        );
        let id = |it: &Value| decode(&text(it)).unwrap();
        for key in list(&all["keys"]) {
            assert_eq!(
                poseidon::key_pair(&id(&key["secret"])),
                [id(&key["secret"]), id(&key["public"])]
            );
        }
        for it in list(&all["notes"]) {
            let note = |it: &Value| Note {
                value: it["value"].as_u64().unwrap(),
                pk: text(&it["pk"]),
            };
            let outputs: Vec<Note> = list(&it["transfer"]["outputs"]).iter().map(note).collect();
            let transfer = Op::Transfer {
                inputs: list(&it["transfer"]["inputs"]).iter().map(text).collect(),
                outputs: outputs.clone(),
            };
            let index = it["output"].to_string().parse().unwrap();
            assert_eq!(
                note_id(&transfer, index, &outputs[index]).unwrap(),
                id(&it["note_id"])
            );
        }
        let it = &all["declaration"]["op"]["payload"];
        let locator = text(&it["locators"][0]);
        let parts: Vec<&str> = locator.split('/').collect();
        let locator = Address {
            host: parts[2].to_owned(),
            port: parts[4].parse().unwrap(),
            scheme: "".into(),
        };
        let op = Op::Declaration {
            locator,
            provider: id(&it["provider_id"]),
            zk_id: id(&it["zk_id"]),
            locked_note: id(&it["locked_note_id"]),
            note_field: "locked_note_id".to_owned(),
        };
        let mut bytes = Vec::new();
        op.encode(&mut bytes).unwrap();
        assert_eq!(
            json!({"op": op.to_json(), "bytes": hex::encode(bytes)}),
            all["declaration"]
        );
    }
}
