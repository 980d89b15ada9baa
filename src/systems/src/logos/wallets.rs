//! The wallets of Logos nodes. The nodes have the keys, and sign through their HTTP interface.

mod funding;

use std::sync::Arc;

use quick_async_trait::async_trait;
use serde::Deserialize;
use serde_json::{Value, json};
use trellis_chain::{
    Output, OutputId, Owner, ReportedWallets, SourceError, SourceErrorKind, Transaction, TxId,
};
use trellis_domain::NodeHandle;
use trellis_sessions::{
    StepError, StepResult,
    chain::{AccountRef, BuiltTransaction, ChainWallets, Defect, FeeByInputs, Payload},
};

use super::{
    LogosApp,
    generated::Generated,
    keys::{self, Holder},
    mantle::{INPUTS_MAX, Note, Op, transaction_hash},
    prices,
};

type Coins<'a> = &'a [(OutputId, u64)];

/// The wallets of one chain.
pub(super) struct LogosWallets {
    pub(super) app: LogosApp,
    pub(super) generated: Arc<Generated>,
    pub(super) reported: ReportedWallets,
}

/// A transaction before its signatures.
#[derive(Default)]
struct Unsigned {
    inscription: Option<Vec<u8>>,
    /// Each with the key that signs for it.
    inputs: Vec<(OutputId, String)>,
    outputs: Vec<Note>,
    fee: u64,
}

#[derive(Deserialize)]
struct Signed {
    sig: Value,
}

/// Whether `error` is the answer to a request for the balance of a key without notes. An unknown key gets the same.
pub(super) fn has_no_notes(error: &SourceError) -> bool {
    matches!(&error.kind, SourceErrorKind::Node { code: 404, message }
        if message.contains("could not be found in the wallet"))
}

impl Unsigned {
    /// Spends `coins` of `key`, and returns to it what `spent` leaves.
    fn spend(&mut self, key: &str, coins: Coins<'_>, spent: u128) -> StepResult {
        let worth: u128 = coins.iter().map(|(_, value)| u128::from(*value)).sum();
        let change = worth.checked_sub(spent).ok_or_else(|| {
            StepError::mistake(format!(
                "the notes are worth {worth}, but {spent} are needed"
            ))
        })?;
        let inputs = coins.iter().map(|(id, _)| (id.clone(), key.to_owned()));
        self.inputs.extend(inputs);
        if change > 0 {
            let (value, pk) = (change.try_into()?, key.to_owned());
            self.outputs.push(Note { value, pk });
        }
        Ok(())
    }
}

impl LogosWallets {
    fn key(&self, account: &AccountRef) -> StepResult<String> {
        self.generated.keys.public(&Holder::of(account))
    }

    /// Signs `payload` with the lowest fee.
    async fn sign_cheapest(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: Coins<'_>,
        payload: Payload<'_>,
        sponsor: Coins<'_>,
    ) -> StepResult<BuiltTransaction> {
        let changes = usize::from(!coins.is_empty()) + usize::from(!sponsor.is_empty());
        let fee = self.fee(node, payload, changes, 0).await?;
        let fee = fee(coins.len() + sponsor.len());
        self.sign(from, node, coins, payload, sponsor, fee).await
    }

    /// Has `node` sign each operation.
    async fn complete(&self, node: &NodeHandle, it: Unsigned) -> StepResult<BuiltTransaction> {
        let signer = self.generated.node_key(node.name()).public;
        let inscription = it.inscription.map(|content| Op::Inscription {
            channel: keys::random(),
            content,
            signer,
        });
        let mut ops: Vec<Op> = inscription.into_iter().collect();
        let mut keys = vec![("ed25519", "pk", json!(hex::encode(signer))); ops.len()];
        let mut parts: Vec<_> = it.inputs.chunks(INPUTS_MAX).collect();
        parts.resize(parts.len().max(1), &[]);
        // The first transfer has all outputs: a transaction is balanced as a whole.
        let (mut outputs, operation) = (it.outputs.clone(), ops.len());
        for part in parts {
            let (inputs, pks): (_, Vec<_>) =
                part.iter().map(|(id, key)| (id.to_string(), key)).unzip();
            let outputs = std::mem::take(&mut outputs);
            ops.push(Op::Transfer { inputs, outputs });
            // A node signs with at least one key.
            let pks = if pks.is_empty() {
                json!([it.outputs.first().map(|it| &it.pk)])
            } else {
                json!(pks)
            };
            keys.push(("zk", "pks", pks));
        }
        let id = TxId::from_bytes(transaction_hash(&ops)?);
        let (source, mut proofs) = (self.app.source(node)?, Vec::new());
        for (scheme, field, key) in keys {
            let request = json!({"tx_hash": id.to_string(), field: key});
            let path = format!("/wallet/sign/{scheme}");
            let Signed { sig } = source.post(&path, &request).await?;
            let tag = if scheme == "zk" {
                "ZkSig"
            } else {
                "Ed25519Sig"
            };
            proofs.push(json!({ tag: sig }));
        }
        let ops: Vec<Value> = ops.iter().map(Op::to_json).collect();
        let outputs = it.outputs.into_iter().map(|note| Output {
            id: None,
            owner: note.pk.into(),
            value: note.value,
            operation,
        });
        Ok(BuiltTransaction {
            signed: json!({"mantle_tx": {"ops": ops}, "ops_proofs": proofs}).to_string(),
            effect: Transaction {
                id,
                inputs: it.inputs.into_iter().map(|(id, _)| id).collect(),
                outputs: outputs.collect(),
            },
            fee: it.fee,
        })
    }
}

#[async_trait]
impl ChainWallets for LogosWallets {
    async fn owner(&self, account: &AccountRef, _: &NodeHandle) -> StepResult<Owner> {
        let owner = Owner::from(self.key(account)?);
        self.reported.watch(owner.clone());
        Ok(owner)
    }

    async fn pay(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        outputs: &[(Owner, u64)],
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        let payment = Payload::Payment(outputs);
        self.sign_cheapest(from, node, coins, payment, sponsor)
            .await
    }

    async fn inscribe(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        bytes: Vec<u8>,
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        let inscription = Payload::Inscription(&bytes);
        self.sign_cheapest(from, node, coins, inscription, sponsor)
            .await
    }

    async fn defective(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        to: &Owner,
        defect: Defect,
    ) -> StepResult<BuiltTransaction> {
        let (input, value) = match (defect, coins.first()) {
            (Defect::UnknownInput, _) | (_, None) => (format!("01{:062}", 0).into(), 1),
            (Defect::Unbalanced, Some((id, value))) => (id.clone(), value.saturating_mul(2)),
            (_, Some((id, _))) => (id.clone(), 1),
        };
        let mut key = self.key(from)?;
        if defect == Defect::BadSignature {
            let mut keys = self.generated.keys.of_node(node.name()).into_iter();
            let other = keys.find(|other| other.public != key);
            key = other
                .ok_or_else(|| StepError::mistake("the node has only one key"))?
                .public;
        }
        let pk = to.to_string();
        let unsigned = Unsigned {
            inputs: (defect != Defect::NoInputs)
                .then_some((input, key))
                .into_iter()
                .collect(),
            outputs: vec![Note { value, pk }],
            ..Unsigned::default()
        };
        self.complete(node, unsigned).await
    }

    /// Prices have no upper limit.
    fn fee_max(&self, _: usize, _: usize) -> u64 {
        u64::MAX
    }

    async fn fee(
        &self,
        node: &NodeHandle,
        payload: Payload<'_>,
        changes: usize,
        epochs: u32,
    ) -> StepResult<FeeByInputs> {
        let prices = prices::highest(&self.app, node, epochs).await?;
        let (outputs, inscribed) = match payload {
            Payload::Payment(outputs) => (outputs.len() + changes, None),
            Payload::Inscription(bytes) => (changes, Some(bytes.len())),
        };
        Ok(Box::new(move |inputs| {
            prices.fee(inputs, outputs, inscribed)
        }))
    }

    async fn sign(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        payload: Payload<'_>,
        sponsor: &[(OutputId, u64)],
        fee: u64,
    ) -> StepResult<BuiltTransaction> {
        let mut unsigned = Unsigned {
            fee,
            ..Unsigned::default()
        };
        match payload {
            Payload::Inscription(bytes) => unsigned.inscription = Some(bytes.to_vec()),
            Payload::Payment(outputs) => {
                unsigned
                    .outputs
                    .extend(outputs.iter().map(|(owner, value)| Note {
                        value: *value,
                        pk: owner.to_string(),
                    }));
            }
        }
        let paid: u128 = unsigned.outputs.iter().map(|it| u128::from(it.value)).sum();
        if sponsor.is_empty() {
            unsigned.spend(&self.key(from)?, coins, paid + u128::from(fee))?;
        } else {
            unsigned.spend(&self.key(from)?, coins, paid)?;
            unsigned.spend(&self.key(&AccountRef::Sponsor)?, sponsor, fee.into())?;
        }
        self.complete(node, unsigned).await
    }
}
