//! The wallets and the ledger of devchain, for the port of Logos nodes.

use std::{collections::BTreeMap, sync::Arc};

use devchain::{
    Account, FEE, Genesis, Id, NoteId, Notes, Wallet,
    transaction::{Note, Payload, SignedTransaction, note_id},
};
use quick_async_trait::async_trait;
use serde_json::json;
use trellis_apps::__private::ChainProgram;
use trellis_chain::{LedgerConfig, Output, OutputId, Owner, Transaction};
use trellis_domain::{NodeHandle, NodeName};
use trellis_sessions::{
    __private::{Accounts, DriverWallets, FUNDS_OF_NODE, ProgramDriver},
    StepResult,
    chain::{self, AccountRef, BuiltTransaction, ChainOptions, ChainWallets, Defect},
};

/// The account of the sponsor. Features use small account numbers.
const SPONSOR: u64 = 1 << 48;
/// The first account of the funding wallets of nodes.
const FUNDING: u64 = 1 << 49;

/// The accounts in the genesis block.
pub(crate) fn accounts(options: &ChainOptions) -> Vec<Account> {
    let account = |account_index, tokens: u64, token_amount| Account {
        account_index,
        token_count: usize::try_from(tokens).unwrap_or(usize::MAX),
        token_amount,
    };
    let resources = options.resources.iter();
    let resources = resources.map(|r| account(r.account_index, r.token_count, r.token_amount));
    let sponsor = options.sponsor.iter();
    let sponsor = sponsor.map(|sponsor| account(SPONSOR, sponsor.tokens, sponsor.value));
    let nodes = options.nodes.iter();
    let nodes = nodes.map(|node| account(funding_account(node), 1, FUNDS_OF_NODE));
    resources.chain(sponsor).chain(nodes).collect()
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
    /// The same accounts, with `program` in place of the built-in format.
    pub(crate) fn signed_by(self, program: ChainProgram) -> DriverWallets {
        let wallets = Arc::new(self);
        let accounts = Arc::clone(&wallets);
        let driver = ProgramDriver::new(program, move |_, _, inputs| {
            let keys = inputs.iter().filter_map(|input| {
                let wallet = wallets.wallet(input.account.as_ref()?);
                Some((
                    input.owner.as_str(),
                    devchain::__private::secret_key(&wallet),
                ))
            });
            Ok(json!({"keys": keys.collect::<BTreeMap<_, _>>()}))
        });
        DriverWallets {
            accounts,
            driver: Arc::new(driver),
        }
    }

    fn wallet(&self, account: &AccountRef) -> Wallet {
        let index = match account {
            AccountRef::Index(index) => *index,
            AccountRef::Node(node) => funding_account(node),
            AccountRef::Sponsor => SPONSOR,
        };
        Wallet::new(&self.0, index)
    }
}

fn built(signed: &SignedTransaction, fee: u64) -> StepResult<BuiltTransaction> {
    let outputs = signed.outputs().into_iter();
    let effect = Transaction {
        id: signed.id().to_string().parse()?,
        inputs: signed.inputs().into_iter().map(output_id).collect(),
        outputs: outputs.map(|(op, id, note)| output(op, id, note)).collect(),
    };
    Ok(BuiltTransaction {
        signed: serde_json::to_string(signed)?,
        effect,
        fee,
    })
}

fn notes(coins: &[(OutputId, u64)]) -> StepResult<Notes> {
    let note = |(id, value): &(OutputId, u64)| Ok((id.to_string().parse()?, *value));
    coins.iter().map(note).collect()
}

fn note(owner: &Owner, value: u64) -> StepResult<Note> {
    let pk = owner.to_string().parse()?;
    Ok(Note { value, pk })
}

#[async_trait]
impl Accounts for DevchainWallets {
    async fn owner_of(&self, account: &AccountRef, node: &NodeHandle) -> StepResult<Owner> {
        self.owner(account, node).await
    }
}

#[async_trait]
impl ChainWallets for DevchainWallets {
    async fn owner(&self, account: &AccountRef, _: &NodeHandle) -> StepResult<Owner> {
        let key = self.wallet(account).public_key();
        Ok(Owner::from(key.to_string()))
    }

    async fn pay(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        outputs: &[(Owner, u64)],
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        let payment = chain::Payload::Payment(outputs);
        self.sign(from, node, coins, payment, sponsor, FEE).await
    }

    async fn inscribe(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        bytes: Vec<u8>,
        sponsor: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        let inscription = chain::Payload::Inscription(&bytes);
        self.sign(from, node, coins, inscription, sponsor, FEE)
            .await
    }

    async fn sign(
        &self,
        from: &AccountRef,
        _: &NodeHandle,
        coins: &[(OutputId, u64)],
        payload: chain::Payload<'_>,
        sponsor: &[(OutputId, u64)],
        fee: u64,
    ) -> StepResult<BuiltTransaction> {
        let (wallet, sponsor_wallet) = (self.wallet(from), self.wallet(&AccountRef::Sponsor));
        let (mut ops, mut paid) = (Vec::new(), Vec::new());
        match payload {
            chain::Payload::Payment(outputs) => {
                let outputs = outputs.iter().map(|(owner, value)| note(owner, *value));
                paid = outputs.collect::<StepResult<_>>()?;
            }
            chain::Payload::Inscription(bytes) => {
                let inscription = Payload::Inscription {
                    channel_id: wallet.public_key(),
                    inscription: hex::encode(bytes),
                };
                ops.push((inscription.into(), &wallet));
            }
        }
        if !coins.is_empty() {
            let own_fee = if sponsor.is_empty() { fee } else { 0 };
            ops.push((wallet.transfer(&notes(coins)?, paid, own_fee)?, &wallet));
        }
        if !sponsor.is_empty() {
            let pay = sponsor_wallet.transfer(&notes(sponsor)?, Vec::new(), fee)?;
            ops.push((pay, &sponsor_wallet));
        }
        built(&Wallet::sign(ops), fee)
    }

    async fn defective(
        &self,
        from: &AccountRef,
        _: &NodeHandle,
        coins: &[(OutputId, u64)],
        to: &Owner,
        defect: Defect,
    ) -> StepResult<BuiltTransaction> {
        let (input, value) = match (defect, coins.first()) {
            (Defect::UnknownInput, _) | (_, None) => (Id::ZERO, FEE),
            (_, Some((id, value))) => (id.to_string().parse()?, *value),
        };
        let paid = match defect {
            Defect::Unbalanced => value * 2,
            _ => value.saturating_sub(FEE).max(1),
        };
        let signer = match defect {
            Defect::BadSignature => Wallet::new(&self.0, u64::MAX),
            _ => self.wallet(from),
        };
        let inputs = Vec::from_iter((defect != Defect::NoInputs).then_some(input));
        let outputs = vec![note(to, paid)?];
        let transfer = Payload::Transfer { inputs, outputs };
        built(&Wallet::sign(vec![(transfer.into(), &signer)]), FEE)
    }

    fn fee_max(&self, _: usize, _: usize) -> u64 {
        FEE
    }
}
