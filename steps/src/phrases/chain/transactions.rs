//! Transactions: These steps build, sign and submit transactions from the wallets of the scenario.

mod fees;
mod funding;
mod inclusion;
mod named;

use cucumber::gherkin::Step;
use trellis_chain::SourceError;
use trellis_domain::{NodeName, Operation};
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{Does, Recalls, Records, UsesWallet},
        NodeRef, Recorded, Topic, cell, does_to_each, rows_of,
    },
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_sessions::{
    Needs, StepError, StepResult,
    chain::{
        BuiltTransaction, ChainFeature, ChainSession, Defect, FeeTerms, Payload, WalletView,
        funding_wallet,
    },
};

use self::{
    fees::INVALID,
    named::{record, submit, submit_to},
};
use super::{
    records::recorded_transaction,
    wallets::{Wallets, wallet},
};

/// How many bytes a KiB has.
const KIB: usize = 1024;

const PHRASE: Declaration = Topic::Chains.phrase().needs_chain(&[ChainFeature::Wallets]);

/// The nodes of a table of nodes.
pub(super) fn node_names(step: &Step) -> Result<Vec<NodeName>, String> {
    let rows = rows_of(step, ["node_name"])?;
    rows.iter().map(|[node]| cell("node_name", node)).collect()
}

/// Submits this many payments, one after the other.
/// If a payment needs the change of an earlier one, it waits for up to 60 seconds or 14 block times.
///
/// ```gherkin
/// When I send 3 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
/// ```
#[phrase(effect = UsesWallet(from), effect = UsesWallet(to))]
#[when(
    expr = "I send {int} transactions of {int} LGO each from wallet {string} to wallet {string}"
)]
async fn send(
    world: &mut TrellisWorld,
    count: usize,
    value: u64,
    from: String,
    to: String,
) -> StepResult {
    let (from, to) = (wallet(world, &from).await?, wallet(world, &to).await?);
    for number in 1..=count {
        let sent = pay(world, FeeTerms::default(), &from, &to, 1, value).await;
        sent.map_err(|error| error.within(format!("transaction {number} of {count}")))?;
    }
    Ok(())
}

/// Submits one transaction that pays several outputs of the same value to a wallet.
///
/// ```gherkin
/// When I send one transaction with 5 outputs of 100 LGO each from wallet "ALICE" to wallet "BOB"
/// ```
#[phrase(effect = UsesWallet(from), effect = UsesWallet(to))]
#[when(
    expr = "I send one transaction with {int} outputs of {int} LGO each from wallet {string} to wallet {string}"
)]
async fn send_outputs(
    world: &mut TrellisWorld,
    outputs: usize,
    value: u64,
    from: String,
    to: String,
) -> StepResult {
    let (from, to) = (wallet(world, &from).await?, wallet(world, &to).await?);
    pay(world, FeeTerms::default(), &from, &to, outputs, value).await
}

/// Submits one transaction in which a wallet pays several outputs of the same value to itself.
///
/// ```gherkin
/// When I do a coin split for "ALICE" of 5 UTXOs valued at 100 LGO tokens each
/// ```
#[phrase(effect = UsesWallet(name))]
#[when(expr = "I do a coin split for {string} of {int} UTXOs valued at {int} LGO tokens each")]
async fn split(world: &mut TrellisWorld, name: String, outputs: usize, value: u64) -> StepResult {
    let wallet = wallet(world, &name).await?;
    pay(world, FeeTerms::default(), &wallet, &wallet, outputs, value).await
}

/// Submits this many coin splits for every user wallet.
/// In each split, the wallet pays the given outputs to itself.
///
/// ```gherkin
/// When I perform 2 coin split transactions for each user wallet with 5 outputs of 100 LGO each
/// ```
#[phrase]
#[when(
    expr = "I perform {int} coin split transactions for each user wallet with {int} outputs of {int} LGO each"
)]
async fn split_all(
    world: &mut TrellisWorld,
    count: usize,
    outputs: usize,
    value: u64,
) -> StepResult {
    let wallets = Wallets::User.open(world).await?;
    for _ in 0..count {
        for wallet in &wallets {
            pay(world, FeeTerms::default(), wallet, wallet, outputs, value).await?;
        }
    }
    Ok(())
}

/// Submits a transaction that writes this much data into the chain.
/// The wallet pays for it, unless there is a sponsored fee account.
/// Later steps refer to the transaction by the given name, and the data begins with that name.
///
/// ```gherkin
/// When I submit inscription transaction "NOTE" of 1 KiB from wallet "ALICE"
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets, ChainFeature::Inscriptions]),
    effect = UsesWallet(from),
    effect = Records(Recorded::Transaction, alias)
)]
#[when(expr = "I submit inscription transaction {string} of {int} KiB from wallet {string}")]
async fn inscribe(world: &mut TrellisWorld, alias: String, kib: usize, from: String) -> StepResult {
    let wallet = wallet(world, &from).await?;
    let bytes: Vec<u8> = alias.bytes().cycle().take(kib * KIB).collect();
    let payload = Payload::Inscription(&bytes);
    let built = build(world, FeeTerms::default(), &wallet, payload).await?;
    record(world, alias.clone(), &built, Some(from))?;
    submit(world, &wallet, &built, &alias).await
}

/// Submits a payment, and gives it a name for later steps.
///
/// ```gherkin
/// When I submit funded transfer transaction "TX_1" of 100 LGO from wallet "ALICE" to wallet "BOB"
/// ```
#[phrase(
    effect = UsesWallet(from),
    effect = UsesWallet(to),
    effect = Records(Recorded::Transaction, alias)
)]
#[when(
    expr = "I submit funded transfer transaction {string} of {int} LGO from wallet {string} to wallet {string}"
)]
async fn submit_named(
    world: &mut TrellisWorld,
    alias: String,
    value: u64,
    from: String,
    to: String,
) -> StepResult {
    let (wallet, built) = prepared(world, alias.clone(), value, from, &to).await?;
    submit(world, &wallet, &built, &alias).await
}

/// Builds and signs a payment without submitting it, and gives it a name for later steps.
/// Other transactions of the scenario will not spend the same outputs.
///
/// ```gherkin
/// When I prepare transfer transaction "TX_1" of 100 LGO from wallet "ALICE" to wallet "BOB"
/// ```
#[phrase(
    effect = UsesWallet(from),
    effect = UsesWallet(to),
    effect = Records(Recorded::Transaction, alias)
)]
#[when(
    expr = "I prepare transfer transaction {string} of {int} LGO from wallet {string} to wallet {string}"
)]
async fn prepare(
    world: &mut TrellisWorld,
    alias: String,
    value: u64,
    from: String,
    to: String,
) -> StepResult {
    prepared(world, alias, value, from, &to).await.map(drop)
}

/// Submits the same signed transaction to each node in the table.
/// The step fails if a node does not accept it.
///
/// ```gherkin
/// When I prepare transfer transaction "TX_1" of 100 LGO from wallet "ALICE" to wallet "BOB"
/// And I submit prepared transaction "TX_1" to nodes:
///   | node_name |
///   | NODE_1    |
///   | NODE_2    |
/// ```
#[phrase(
    effect = Recalls(Recorded::Transaction, alias),
    effect = does_to_each(Operation::Submit, node_names(step)?.into_iter().map(NodeRef::Named))
)]
#[when(expr = "I submit prepared transaction {string} to nodes:")]
async fn submit_prepared(world: &mut TrellisWorld, alias: String, step: &Step) -> StepResult {
    let nodes = node_names(step).map_err(StepError::mistake)?;
    let named = recorded_transaction(world, &alias)?;
    for (position, node) in nodes.iter().enumerate() {
        let submitted = submit_to(world, node, &alias).await?;
        submitted.map_err(|error| {
            StepError::from(error).within(format!("{node} did not accept {alias:?}"))
        })?;
        if let (0, Some(wallet)) = (position, &named.wallet) {
            world.chain()?.record_sent(wallet, &named.built);
        }
    }
    Ok(())
}

/// Submits a payment that is signed with the wrong key.
/// The node may refuse it, or accept it and drop it later, and the event log notes the response.
/// The step fails if the node does not respond.
///
/// ```gherkin
/// When I submit invalid transfer transaction "FORGED" to NODE_1
/// ```
#[phrase(
    counts_as(&[INVALID]),
    effect = Records(Recorded::Transaction, alias),
    effect = Does(Operation::Submit, node)
)]
#[when(expr = "I submit invalid transfer transaction {string} to {node}")]
async fn submit_invalid(world: &mut TrellisWorld, alias: String, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    let answer = try_invalid(world, &alias, &name).await?;
    fees::note_answer(world, &name, &alias, answer)
}

/// Submits a payment that is signed with the wrong key, and passes even if the node does not respond.
/// If a transaction already has this name, that transaction is submitted again instead.
///
/// ```gherkin
/// When I try to submit invalid transaction "FORGED" to NODE_1
/// ```
#[phrase(
    counts_as(&[INVALID]),
    effect = Records(Recorded::Transaction, alias),
    effect = Does(Operation::Submit, node)
)]
#[when(expr = "I try to submit invalid transaction {string} to {node}")]
async fn try_submit_invalid(world: &mut TrellisWorld, alias: String, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    match try_invalid(world, &alias, &name).await? {
        Err(error) if !fees::is_misdirected(&error) => {
            let text = format!("{name} did not accept the invalid transaction {alias:?}: {error}");
            world.note(text);
            Ok(())
        }
        answer => fees::note_answer(world, &name, &alias, answer),
    }
}

async fn try_invalid(
    world: &mut TrellisWorld,
    alias: &str,
    node: &NodeName,
) -> StepResult<Result<(), SourceError>> {
    if recorded_transaction(world, alias).is_err() {
        let built = world.interruptible(invalid(world.chain()?, node)).await??;
        record(world, alias.to_owned(), &built, None)?;
    }
    submit_to(world, node, alias).await
}

/// A payment of a coin of a wallet to the funding wallet of the node, with the signature of another key.
async fn invalid(chain: &ChainSession, node: &NodeName) -> StepResult<BuiltTransaction> {
    let to = chain.wallet(&funding_wallet(node).name).await?;
    let mut named = chain.wallets(true, false).await?.into_iter();
    let from = named.next().unwrap_or_else(|| to.clone());
    let held = from.read(&chain.now().await?, &chain.spent());
    let coin = held.ok().and_then(|held| {
        let coin = held.available().next();
        coin.map(|(id, value)| (id.clone(), value))
    });
    let defect = match coin {
        Some(_) => Defect::BadSignature,
        None => Defect::UnknownInput,
    };
    let coins: Vec<_> = coin.into_iter().collect();
    let (account, gateway) = (&from.wallet.account, chain.gateway(&from)?);
    let signer = chain.signer()?;
    signer
        .defective(account, &gateway, &coins, &to.owner, defect)
        .await
}

/// Submits one transaction with `outputs` outputs of `value` each.
pub(super) async fn pay(
    world: &TrellisWorld,
    terms: FeeTerms,
    from: &WalletView,
    to: &WalletView,
    outputs: usize,
    value: u64,
) -> StepResult {
    let outputs = vec![(to.owner.clone(), value); outputs];
    let built = build(world, terms, from, Payload::Payment(&outputs)).await?;
    let submitted = world.chain()?.submit(from, &built);
    world.interruptible(submitted).await?
}

async fn build(
    world: &TrellisWorld,
    terms: FeeTerms,
    wallet: &WalletView,
    payload: Payload<'_>,
) -> StepResult<BuiltTransaction> {
    let chain = world.chain()?;
    let build = chain.build_on(terms, wallet, payload, chain.included_within());
    let goal = format!("coins of {}", wallet.wallet.name);
    let seen = || chain.describe_wallet(wallet);
    world
        .waiter()
        .supervised(Needs::AnyNode, &goal, chain.included_within(), seen, build)
        .await?
}

async fn prepared(
    world: &mut TrellisWorld,
    alias: String,
    value: u64,
    from: String,
    to: &str,
) -> StepResult<(WalletView, BuiltTransaction)> {
    let (wallet, to) = (wallet(world, &from).await?, wallet(world, to).await?);
    let payload = Payload::Payment(&[(to.owner, value)]);
    let built = build(world, FeeTerms::default(), &wallet, payload).await?;
    record(world, alias, &built, Some(from))?;
    Ok((wallet, built))
}
