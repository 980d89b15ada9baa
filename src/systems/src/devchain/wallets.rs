//! The wallets and the ledger of devchain, for the port of Logos nodes.

use std::{collections::BTreeMap, sync::Arc};

use devchain::{
    Account, FEE, Genesis, Id, NoteId, Wallet,
    transaction::{Note, Op, Payload, note_id},
};
use serde_json::json;
use trellis_apps::ChainProgram;
use trellis_chain::{LedgerConfig, Output, OutputId, Owner, Transaction};
use trellis_domain::{NodeHandle, NodeName};
use trellis_macros::async_trait;
use trellis_sessions::{
    Accounts, ChainDriver, DriverWallets, Input, ProgramDriver, StepResult, Unsigned,
    chain::{AccountRef, BuiltTransaction, ChainOptions, Defect, FeeByInputs},
    genesis_funds,
};

/// The account of the sponsor. Features use small account numbers.
const SPONSOR: u64 = 1 << 48;
/// The first account of the funding wallets of nodes.
const FUNDING: u64 = 1 << 49;

/// The accounts in the genesis block.
pub(crate) fn accounts(options: &ChainOptions) -> Vec<Account> {
    let accounts = genesis_funds(options).map(|(account, tokens, token_amount)| Account {
        account_index: index_of(&account),
        token_count: usize::try_from(tokens).unwrap_or(usize::MAX),
        token_amount,
    });
    accounts.collect()
}

fn index_of(account: &AccountRef) -> u64 {
    match account {
        AccountRef::Index(index) => *index,
        AccountRef::Node(node) => funding_account(node),
        AccountRef::Sponsor => SPONSOR,
    }
}

/// The account of a node's funding wallet, derived from the name of the node.
fn funding_account(node: &NodeName) -> u64 {
    let bytes = node.as_str().bytes();
    let number = bytes.fold(0u64, |sum, byte| {
        (sum.wrapping_mul(131).wrapping_add(u64::from(byte))) % FUNDING
    });
    FUNDING + number
}

/// The configuration for an observer that follows all notes from genesis.
pub(crate) fn ledger(genesis: &Genesis) -> LedgerConfig {
    let notes = genesis.notes().into_iter();
    LedgerConfig {
        genesis: notes.map(|(id, note)| output(0, id, note)).collect(),
        output_id: Some(|transaction: &Transaction, index| {
            let operation = transaction.outputs.get(index)?.operation;
            let position = transaction.position_in_operation(index)?;
            let id = transaction.id.to_string().parse().ok()?;
            Some(output_id(note_id(id, operation, position)))
        }),
    }
}

fn output(operation: usize, id: NoteId, note: Note) -> Output {
    Output {
        id: Some(output_id(id)),
        owner: Owner::from(note.pk.to_string()),
        value: note.value,
        operation,
    }
}

fn output_id(id: NoteId) -> OutputId {
    OutputId::from(id.to_string())
}

/// The wallets of one chain.
pub(crate) struct DevchainWallets(pub(crate) Genesis);

impl DevchainWallets {
    /// The accounts with the built-in format, or with `program` in its place.
    pub(crate) fn signed_by(self, program: Option<ChainProgram>) -> DriverWallets {
        let wallets = Arc::new(self);
        let accounts = Arc::clone(&wallets);
        let Some(program) = program else {
            return DriverWallets {
                accounts,
                driver: wallets,
            };
        };
        let driver = ProgramDriver::new(program, move |_, _, inputs| {
            let keys = inputs.iter().filter_map(|input| {
                let wallet = wallets.wallet(input.account.as_ref()?);
                Some((input.owner.as_str(), wallet.secret_key()))
            });
            Ok(json!({"keys": keys.collect::<BTreeMap<_, _>>()}))
        });
        DriverWallets {
            accounts,
            driver: Arc::new(driver),
        }
    }

    fn wallet(&self, account: &AccountRef) -> Wallet {
        Wallet::new(&self.0, index_of(account))
    }

    /// The wallet that signs for `inputs`; without an account, one that owns nothing.
    fn signer(&self, inputs: &[Input]) -> Wallet {
        match inputs.first().and_then(|it| it.account.as_ref()) {
            Some(account) => self.wallet(account),
            None => Wallet::new(&self.0, u64::MAX),
        }
    }
}

fn note((owner, value): &(Owner, u64)) -> StepResult<Note> {
    let pk = owner.to_string().parse()?;
    Ok(Note { value: *value, pk })
}

#[async_trait]
impl Accounts for DevchainWallets {
    async fn owner_of(&self, account: &AccountRef, _: &NodeHandle) -> StepResult<Owner> {
        let key = self.wallet(account).public_key();
        Ok(Owner::from(key.to_string()))
    }
}

#[async_trait]
impl ChainDriver for DevchainWallets {
    async fn fee(
        &self,
        _: &NodeHandle,
        _: usize,
        _: Option<usize>,
        _: u32,
    ) -> StepResult<FeeByInputs> {
        Ok(Box::new(|_| FEE))
    }

    async fn sign(&self, _: &NodeHandle, unsigned: Unsigned) -> StepResult<BuiltTransaction> {
        let mut ops: Vec<(Op, Wallet)> = Vec::new();
        if let Some((bytes, author)) = unsigned.inscription.zip(unsigned.author) {
            let wallet = self.wallet(&author);
            let inscription = Payload::Inscription {
                channel_id: wallet.public_key(),
                inscription: hex::encode(bytes),
            };
            ops.push((inscription.into(), wallet));
        }
        let mut parts: Vec<_> = unsigned
            .inputs
            .chunk_by(|one, other| one.owner == other.owner)
            .collect();
        parts.resize(parts.len().max(1), &[]);
        // The first transfer has all outputs: a transaction is balanced as a whole.
        let notes = unsigned.outputs.iter().map(note);
        let mut outputs: Vec<Note> = notes.collect::<StepResult<_>>()?;
        for part in parts {
            let inputs = part.iter().map(|it| it.id.as_str().parse());
            let transfer = Payload::Transfer {
                inputs: inputs.collect::<Result<_, _>>()?,
                outputs: std::mem::take(&mut outputs),
            };
            ops.push((transfer.into(), self.signer(part)));
        }
        let (ops, signers): (Vec<_>, Vec<_>) = ops.into_iter().unzip();
        let signed = Wallet::sign(ops.into_iter().zip(&signers).collect());
        let outputs = signed.outputs().into_iter();
        let effect = Transaction {
            id: signed.id().to_string().parse()?,
            inputs: signed.inputs().into_iter().map(output_id).collect(),
            outputs: outputs.map(|(op, id, note)| output(op, id, note)).collect(),
        };
        Ok(BuiltTransaction {
            signed: serde_json::to_string(&signed)?,
            effect,
            fee: unsigned.fee,
        })
    }

    async fn forge(
        &self,
        node: &NodeHandle,
        mut unsigned: Unsigned,
        defect: Defect,
    ) -> StepResult<BuiltTransaction> {
        match (defect, unsigned.inputs.first_mut()) {
            (Defect::BadSignature, Some(input)) => input.account = None,
            (Defect::UnknownInput, _) => unsigned.inputs.push(Input {
                id: output_id(Id::ZERO),
                value: 0,
                owner: "".into(),
                account: None,
            }),
            _ => {}
        }
        self.sign(node, unsigned).await
    }

    fn fee_max(&self) -> u64 {
        FEE
    }
}
