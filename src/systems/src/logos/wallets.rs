//! The accounts of a Logos chain, and its built-in driver. The nodes have the keys, and sign through their HTTP interface.

mod funding;

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};
use trellis_chain::{Owner, ReportedWallets, SourceError, SourceErrorKind, TxId};
use trellis_domain::NodeHandle;
use trellis_macros::async_trait;
use trellis_sessions::{
    Accounts, ChainDriver, Input, SigningAudit, StepError, StepResult, Unsigned,
    chain::{AccountRef, BuiltTransaction, ChainSession, Defect, FeeByInputs},
};

use super::{
    LogosApp,
    generated::Generated,
    keys::{self, Holder},
    mantle::{INPUTS_MAX, Note, Op, transaction_hash},
    prices,
};

/// The wallets of one chain.
pub(super) struct LogosWallets {
    pub(super) app: LogosApp,
    pub(super) generated: Arc<Generated>,
    pub(super) reported: ReportedWallets,
    /// A newer release may be unable to read what this driver signs.
    pub(super) audit: Arc<SigningAudit>,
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

#[async_trait]
impl Accounts for LogosWallets {
    async fn owner_of(&self, account: &AccountRef, _: &NodeHandle) -> StepResult<Owner> {
        let owner = Owner::from(self.generated.keys.public(&Holder::of(account))?);
        self.reported.watch(owner.clone());
        Ok(owner)
    }
}

#[async_trait]
impl ChainDriver for LogosWallets {
    async fn fee(
        &self,
        node: &NodeHandle,
        outputs: usize,
        inscribed: Option<usize>,
        epochs: u32,
    ) -> StepResult<FeeByInputs> {
        let prices = prices::highest(&self.app, node, epochs).await?;
        Ok(Box::new(move |inputs| {
            prices.fee(inputs, outputs, inscribed)
        }))
    }

    async fn sign(&self, node: &NodeHandle, transaction: Unsigned) -> StepResult<BuiltTransaction> {
        let payers = transaction.payers();
        let built = self.build(node, transaction).await?;
        self.audit.add_payment(&built, payers)?;
        Ok(built)
    }

    async fn forge(
        &self,
        node: &NodeHandle,
        mut transaction: Unsigned,
        defect: Defect,
    ) -> StepResult<BuiltTransaction> {
        let rightful = transaction.inputs.first().map(|it| it.owner.as_str());
        let mut keys = self.generated.keys.of_node(node.name()).into_iter();
        let other = keys.find(|key| Some(key.public.as_str()) != rightful);
        let other = other.ok_or_else(|| StepError::mistake("the node has only one key"))?;
        let owner = Owner::from(other.public);
        match (defect, transaction.inputs.first_mut()) {
            (Defect::BadSignature, Some(input)) => input.owner = owner,
            (Defect::UnknownInput, _) => transaction.inputs.push(Input {
                id: format!("01{:062}", 0).into(),
                value: 0,
                owner,
                account: None,
            }),
            _ => {}
        }
        let forged = self.build(node, transaction).await?;
        self.audit.add(&forged)?;
        Ok(forged)
    }

    fn attach(&self, session: &ChainSession) {
        self.audit.attach(session);
    }
}

impl LogosWallets {
    /// Has `node` sign each operation.
    async fn build(&self, node: &NodeHandle, mut it: Unsigned) -> StepResult<BuiltTransaction> {
        let signer = self.generated.node_key(node.name()).public;
        let inscription = it.inscription.take().map(|content| Op::Inscription {
            channel: keys::random(),
            content,
            signer,
        });
        let mut ops: Vec<Op> = inscription.into_iter().collect();
        let mut keys = vec![("ed25519", "Ed25519Sig", "pk", json!(hex::encode(signer))); ops.len()];
        let mut parts: Vec<_> = it.inputs.chunks(INPUTS_MAX).collect();
        parts.resize(parts.len().max(1), &[]);
        // The first transfer has all outputs: a transaction is balanced as a whole.
        let operation = ops.len();
        let notes = it.outputs.iter().map(|(owner, value)| Note {
            value: *value,
            pk: owner.to_string(),
        });
        let mut outputs: Vec<Note> = notes.collect();
        for part in parts {
            let (inputs, pks): (_, Vec<_>) = part
                .iter()
                .map(|input| (input.id.to_string(), input.owner.as_str()))
                .unzip();
            let outputs = std::mem::take(&mut outputs);
            ops.push(Op::Transfer { inputs, outputs });
            // A node signs with at least one key.
            let pks = if pks.is_empty() {
                json!([it.outputs.first().map(|(owner, _)| owner.as_str())])
            } else {
                json!(pks)
            };
            keys.push(("zk", "ZkSig", "pks", pks));
        }
        let id = TxId::from_bytes(transaction_hash(&ops)?);
        let (source, mut proofs) = (self.app.source(node)?, Vec::new());
        for (scheme, tag, field, key) in keys {
            let request = json!({"tx_hash": id.to_string(), field: key});
            let path = format!("/wallet/sign/{scheme}");
            let Signed { sig } = source.post(&path, &request).await?;
            proofs.push(json!({ tag: sig }));
        }
        let ops: Vec<Value> = ops.iter().map(Op::to_json).collect();
        let transaction = json!({"mantle_tx": {"ops": ops}, "ops_proofs": proofs});
        Ok(it.into_built(id, transaction.to_string(), operation))
    }
}
