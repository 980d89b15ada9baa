//! A small SDK, which writes the messages of a zone into a devchain. It stands for a team's own crate.

use std::{error::Error, time::Duration};

use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use trellis::http::client;

/// The price of a message.
pub(crate) const FEE: u64 = 10;
const TRANSFER: u8 = 0;
const INSCRIPTION: u8 = 17;
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) type SdkError = Box<dyn Error + Send + Sync>;

/// Signs the messages of one zone, and sends them to one node.
#[derive(Clone)]
pub(crate) struct Sequencer {
    url: String,
    secret: String,
    channel: String,
}

#[derive(Deserialize)]
pub(crate) struct Block {
    transactions: Vec<SignedTransaction>,
}

#[derive(Deserialize)]
struct SignedTransaction {
    mantle_tx: Transaction,
}

#[derive(Deserialize)]
struct Transaction {
    ops: Vec<Operation>,
}

#[derive(Serialize, Deserialize)]
struct Operation {
    opcode: u8,
    payload: Payload,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Payload {
    Transfer {
        inputs: Vec<String>,
        outputs: Vec<Note>,
    },
    Inscription {
        channel_id: String,
        inscription: String,
    },
}

#[derive(Serialize, Deserialize)]
struct Note {
    value: u64,
    pk: String,
}

impl Sequencer {
    /// The sequencer of `zone`, which pays with the genesis account of this number.
    pub(crate) async fn connect(url: &str, account: u64, zone: &str) -> Result<Self, SdkError> {
        let url = url.trim_end_matches('/').to_owned();
        let response = client()
            .get(format!("{url}/chain/id"))
            .timeout(TIMEOUT)
            .send()
            .await?;
        let chain: serde_json::Value = response.error_for_status()?.json().await?;
        Ok(Self {
            url,
            secret: hash(&(&chain["chain_id"], account)),
            channel: hash(&zone),
        })
    }

    /// Publishes `message`, pays for it with `coins`, and returns the id of the transaction.
    pub(crate) async fn publish(
        &self,
        message: &str,
        coins: &[(impl ToString, u64)],
    ) -> Result<String, SdkError> {
        let worth: u64 = coins.iter().map(|(_, value)| value).sum();
        let change = Note {
            value: worth
                .checked_sub(FEE)
                .ok_or("the coins do not cover the fee")?,
            pk: hash(&self.secret),
        };
        let payment = Payload::Transfer {
            inputs: coins.iter().map(|(id, _)| id.to_string()).collect(),
            outputs: vec![change],
        };
        let inscription = Payload::Inscription {
            channel_id: self.channel.clone(),
            inscription: hex::encode(message),
        };
        let ops = [(TRANSFER, payment), (INSCRIPTION, inscription)]
            .map(|(opcode, payload)| Operation { opcode, payload });
        let id = hash(&ops);
        let signature = format!("{}{}", self.secret, hash(&(&self.secret, &id)));
        let proof = json!({ "Ed25519Sig": signature });
        let signed = json!({"mantle_tx": {"hash": id, "ops": ops}, "ops_proofs": [proof, proof]});
        self.submit(signed.to_string()).await?;
        Ok(id)
    }

    /// Sends a signed transaction to the node.
    pub(crate) async fn submit(&self, signed: String) -> Result<(), SdkError> {
        let request = client().post(format!("{}/mempool/add/tx", self.url));
        request
            .body(signed)
            .timeout(TIMEOUT)
            .send()
            .await?
            .error_for_status()?;
        Ok(())
    }

    /// The messages of its zone in these blocks.
    pub(crate) fn messages(&self, blocks: &[Block]) -> Vec<String> {
        let message = |operation: &Operation| match &operation.payload {
            Payload::Inscription {
                channel_id,
                inscription,
            } if *channel_id == self.channel => {
                String::from_utf8(hex::decode(inscription).ok()?).ok()
            }
            _ => None,
        };
        let transactions = blocks.iter().flat_map(|it| &it.transactions);
        transactions
            .flat_map(|it| &it.mantle_tx.ops)
            .filter_map(message)
            .collect()
    }
}

fn hash(value: &impl Serialize) -> String {
    let json = serde_json::to_vec(value).expect("strings and numbers are JSON");
    hex::encode(Sha256::digest(json))
}
