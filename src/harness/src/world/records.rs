//! Records: the heights, blocks and transactions to which steps gave a name, and the starts that they began.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use tokio::sync::oneshot;
use trellis_chain::{BlockRef, Owner, SourceError, Transaction, TxId};
use trellis_domain::NodeName;
use trellis_macros::async_trait;
use trellis_sessions::{
    Reception, Sought, StepError, StepResult,
    chain::{BuiltTransaction, ChainSession},
    fail_in_background,
};

use crate::{
    phrase::CHAIN,
    world::{Ending, Extension, TrellisWorld, names::known_names},
};

/// Values by name. They belong to one cluster.
#[derive(Default)]
pub struct ChainRecords {
    /// The recorded heights, by name.
    pub heights: BTreeMap<String, u64>,
    /// The recorded blocks, by name.
    pub blocks: BTreeMap<String, BlockRef>,
    /// The transactions that steps have named.
    pub transactions: BTreeMap<String, NamedTransaction>,
    /// The starts in the background that no step has waited for. A channel closes without a message if its start fails.
    pub starts: Vec<(NodeName, oneshot::Receiver<()>)>,
    /// The names of the transactions that steps have claimed to be absent or refused, with their chain.
    absent: Option<(ChainSession, BTreeSet<String>)>,
}

#[async_trait]
impl Extension for ChainRecords {
    async fn finish(&mut self, ending: &Ending) {
        // A step may replace a cluster whose nodes are all down.
        let is_due = ending.steps_passed || ending.cluster.running().is_empty();
        let Some((chain, names)) = self.absent.take().filter(|_| is_due) else {
            return;
        };
        for name in names {
            let named = &self.transactions[&name];
            let sought = Sought::new(&chain, named.built.effect.id);
            if let Err(error) = Box::pin(sought.confirm_tested(named.reception)).await {
                let error =
                    error.within(format!("too little evidence for the claim about {name:?}"));
                return fail_in_background(ending.cluster.journal(), &error);
            }
        }
    }
}

/// The records of a cluster before its first one.
static NONE: LazyLock<ChainRecords> = LazyLock::new(ChainRecords::default);

/// A transaction with a name.
#[derive(Debug, Clone)]
pub struct NamedTransaction {
    /// The transaction.
    pub built: BuiltTransaction,
    /// Its id as the node spelt it.
    pub(crate) text: String,
    /// The name of the wallet that built it; `None` if submitting it does not count for a wallet.
    pub wallet: Option<String>,
    /// The node to which it was submitted last, and its answer.
    pub answer: Option<(NodeName, Result<(), SourceError>)>,
    /// The most that any node has made of it.
    pub reception: Reception,
    /// The step that submitted it last, and the nodes that listed it in their mempools then.
    pub listed: (u64, BTreeSet<NodeName>),
    /// For a self-transfer: the owner, and its balance before.
    pub debits: Option<(Owner, u128)>,
}

impl TrellisWorld {
    /// Names a transaction that other code has sent, for steps such as `transaction {string} is included on {node} in {duration}`. It may be in a block already.
    ///
    /// Declare [`Effect::Records`](crate::phrase::Effect::Records) for the step, or the check refuses the name in later steps.
    ///
    /// # Errors
    /// No chain yet, or a name that is taken.
    pub fn name_transaction(&mut self, name: &str, id: TxId) -> StepResult {
        self.name_transaction_as(name, id, id.to_string())
    }

    /// The same for an id that a node has spelt as `text`.
    #[doc(hidden)]
    pub fn name_transaction_as(&mut self, name: &str, id: TxId, text: String) -> StepResult {
        record_as(self, name.to_owned(), &known_by_id(id), None, text)?;
        Sought::new(self.chain()?, id).begin_search();
        self.attempt.has_other_senders = true;
        self.journal().note(format!("transaction {name:?} is {id}"));
        Ok(())
    }

    /// The id of the transaction with this name, whichever step has named it.
    ///
    /// # Errors
    /// An unknown name, with the known ones.
    pub fn transaction_id(&self, name: &str) -> StepResult<TxId> {
        Ok(recorded_transaction(self, name)?.built.effect.id)
    }

    /// The signed bytes, inputs, outputs and fee of a transaction that a shipped step has built, such as `I prepare transfer transaction`.
    ///
    /// # Errors
    /// An unknown name, or a transaction that is known only by its id.
    pub fn built_transaction(&self, name: &str) -> StepResult<BuiltTransaction> {
        let built = recorded_transaction(self, name)?.built;
        if built.signed.is_empty() {
            let text = format!("{name:?} was not built by Trellis, which knows only its id");
            return Err(StepError::mistake(text));
        }
        Ok(built)
    }
}

/// Stands for a transaction that a node or another program has built.
pub fn known_by_id(id: TxId) -> BuiltTransaction {
    BuiltTransaction {
        signed: String::new(),
        effect: Transaction {
            id,
            inputs: Vec::new(),
            outputs: Vec::new(),
        },
        fee: 0,
    }
}

/// Gives a transaction its name.
pub fn record_transaction(
    world: &mut TrellisWorld,
    alias: String,
    built: &BuiltTransaction,
    wallet: Option<String>,
) -> StepResult {
    record_as(world, alias, built, wallet, built.effect.id.to_string())
}

fn record_as(
    world: &mut TrellisWorld,
    alias: String,
    built: &BuiltTransaction,
    wallet: Option<String>,
    text: String,
) -> StepResult {
    let known = &mut chain_records(world)?.transactions;
    if known.contains_key(&alias) {
        let text = format!("{alias:?} is already the name of a transaction");
        return Err(StepError::mistake(text));
    }
    let named = NamedTransaction {
        built: built.clone(),
        text: text.clone(),
        wallet,
        answer: None,
        reception: Reception::Unsent,
        listed: (0, BTreeSet::new()),
        debits: None,
    };
    known.insert(alias.clone(), named);
    world.value_state().record_id(alias, text);
    Ok(())
}

/// Notes a claim that would also hold for a wrong id, or for a driver that cannot sign.
///
/// The evidence against that is due at the end of the scenario, since a later step may give it.
pub fn require_evidence(world: &mut TrellisWorld, alias: &str) -> StepResult {
    named_transaction(world, alias)?;
    let chain = world.chain()?.clone();
    let absent = &mut chain_records(world)?.absent;
    let (_, names) = absent.get_or_insert((chain, BTreeSet::new()));
    names.insert(alias.to_owned());
    Ok(())
}

/// The records about the chain of the current cluster.
pub fn chain_records(world: &mut TrellisWorld) -> StepResult<&mut ChainRecords> {
    world.chain()?;
    if world.session::<ChainRecords>(CHAIN).is_err() {
        world.add_session(ChainRecords::default());
    }
    world.session_mut(CHAIN)
}

fn known(world: &TrellisWorld) -> StepResult<&ChainRecords> {
    world.chain()?;
    Ok(world.session(CHAIN).unwrap_or(&NONE))
}

/// The transaction called `label`, to change its record.
pub fn named_transaction<'a>(
    world: &'a mut TrellisWorld,
    label: &str,
) -> StepResult<&'a mut NamedTransaction> {
    let named = chain_records(world)?.transactions.get_mut(label);
    named.ok_or_else(|| StepError::mistake(format!("no transaction is called {label:?}")))
}

/// The height that was recorded as `label`.
pub fn recorded_height(world: &TrellisWorld, label: &str) -> StepResult<u64> {
    recorded(&known(world)?.heights, "height", label)
}

/// The block that was recorded as `label`.
pub fn recorded_block(world: &TrellisWorld, label: &str) -> StepResult<BlockRef> {
    recorded(&known(world)?.blocks, "block", label)
}

/// The transaction called `label`.
pub fn recorded_transaction(world: &TrellisWorld, label: &str) -> StepResult<NamedTransaction> {
    recorded(&known(world)?.transactions, "transaction", label)
}

/// The value called `label`.
///
/// # Errors
/// An unknown name, with the known ones.
fn recorded<T: Clone>(known: &BTreeMap<String, T>, kind: &str, label: &str) -> StepResult<T> {
    known.get(label).cloned().ok_or_else(|| {
        let known = known_names(known.keys());
        StepError::mistake(format!(
            "no {kind} is called {label:?}; known names: {known}"
        ))
    })
}
