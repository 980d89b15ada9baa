//! Funding: These steps move the funds of nodes, and let a node build transactions with its own funding wallet.

use std::time::Duration;

use cucumber::gherkin::Step;
use futures::future::join_all;
use trellis_chain::{ChainView, Owner, SourceError, TxId, Wallet};
use trellis_clock::{Instant, timeout};
use trellis_domain::{NodeName, Operation};
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{self, Does, Records, UsesWallet},
        NodeRef, Recorded, Topic, cell, require, rows_of,
    },
    world::{TrellisWorld, records::known_by_id},
};
use trellis_macros::phrase;
use trellis_sessions::{
    Needs, StepError, StepResult,
    chain::{ChainFeature, FeeTerms, Payload, WalletView, funding_wallet},
    until_admitted_once,
};
use trellis_settings::Dialect;

use super::{build, record, submit};
use crate::phrases::chain::wallets::{Wallets, wallet};

const TRANSFERS: [&str; 5] = [
    "amount",
    "funding_wallets",
    "recipient_wallet",
    "node",
    "alias",
];
/// The most transactions, or outputs, of one step.
const COUNT_MAX: usize = 10_000;

const PHRASE: Declaration = Topic::Chains.phrase();

/// A payment that the wallet of a node funds.
struct Transfer {
    value: u64,
    funding: Vec<String>,
    to: String,
    node: NodeName,
    alias: String,
}

impl Transfer {
    fn of_node(node: NodeName, value: u64, to: String, alias: String) -> Self {
        Self {
            funding: vec![funding_wallet(&node).name],
            value,
            to,
            node,
            alias,
        }
    }

    fn effects(self) -> Vec<Effect> {
        let wallets = self.funding.into_iter().chain([self.to]);
        let submits = Effect::Does(Operation::Submit, NodeRef::Named(self.node));
        let wallets = wallets.map(Effect::UsesWallet);
        wallets.chain([submits, named(self.alias)]).collect()
    }

    /// The inner error is that of the node.
    async fn request(&self, world: &TrellisWorld) -> StepResult<Result<TxId, SourceError>> {
        let mut funding: Vec<Owner> = Vec::new();
        for name in &self.funding {
            funding.push(wallet(world, name).await?.owner);
        }
        let (to, chain) = (wallet(world, &self.to).await?.owner, world.chain()?);
        let source = chain.source(&chain.cluster().node(&self.node)?)?;
        let request = until_admitted_once(|| source.transfer(&funding, &to, self.value));
        let answer = world.interruptible(request).await?;
        if let Ok(id) = answer {
            chain.update_spent(|it| it.add_funded_by(id, funding));
        }
        Ok(answer)
    }

    /// Names the transaction that the node has submitted. Only the node knows its inputs and its fee.
    fn record(self, world: &mut TrellisWorld, answer: Result<TxId, SourceError>) -> StepResult {
        let id = answer.map_err(|error| {
            StepError::from(error).within(format!("{} did not fund {:?}", self.node, self.alias))
        })?;
        let built = known_by_id(id);
        world.chain()?.record_sent(&self.funding[0], &built);
        record(world, self.alias, &built, None)
    }
}

fn named(alias: String) -> Effect {
    Effect::Records(Recorded::Transaction, alias)
}

fn check_count(count: usize) -> Result<(), String> {
    let problem = format!("expected a number from 1 to {COUNT_MAX}");
    require((1..=COUNT_MAX).contains(&count), &problem)
}

fn numbered(prefix: &str, count: usize) -> Vec<String> {
    (1..=count).map(|it| format!("{prefix}_{it}")).collect()
}

fn transfers(step: &Step) -> Result<Vec<Transfer>, String> {
    let transfer = |[amount, funding, to, node, alias]: [String; 5]| {
        Ok(Transfer {
            value: cell(TRANSFERS[0], &amount)?,
            funding: funding.split(',').map(|it| it.trim().to_owned()).collect(),
            node: cell(TRANSFERS[3], &node)?,
            to,
            alias,
        })
    };
    let rows = rows_of(step, TRANSFERS)?;
    rows.into_iter().map(transfer).collect()
}

/// Submits one transaction that pays several outputs of the same value to the funding wallet of the node.
/// Later steps refer to the transaction by the given name.
///
/// ```gherkin
/// When wallet "ALICE" sends 5 notes of 100 LGO to NODE_1 funding wallet as "TOP_UP"
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets]),
    check = check_count(notes),
    effect = UsesWallet(from),
    effect = Records(Recorded::Transaction, alias)
)]
#[when(
    expr = "wallet {string} sends {int} notes of {int} LGO to {node} funding wallet as {string}"
)]
async fn top_up(
    world: &mut TrellisWorld,
    from: String,
    notes: usize,
    value: u64,
    node: NodeRef,
    alias: String,
) -> StepResult {
    let to = funding_wallet(&world.resolve(&node).await?).name;
    let (payer, to) = (wallet(world, &from).await?, wallet(world, &to).await?);
    let outputs = vec![(to.owner, value); notes];
    let payload = Payload::Payment(&outputs);
    let built = build(world, FeeTerms::default(), &payer, payload).await?;
    record(world, alias.clone(), &built, Some(from))?;
    submit(world, &payer, &built, &alias).await
}

/// Asks the node to choose outputs from its funding wallet, and to sign and submit a payment.
/// The funding wallet also pays the fee.
/// Later steps refer to the transaction by the given name.
///
/// ```gherkin
/// When I fund a transaction paying 100 LGO from NODE_1 wallet to wallet "BOB" as "TX_1"
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets, ChainFeature::NodeFunding]),
    effect = Does(Operation::Submit, node),
    effect = UsesWallet(to),
    effect = Records(Recorded::Transaction, alias)
)]
#[when(
    expr = "I fund a transaction paying {int} LGO from {node} wallet to wallet {string} as {string}"
)]
async fn fund(
    world: &mut TrellisWorld,
    value: u64,
    node: NodeRef,
    to: String,
    alias: String,
) -> StepResult {
    let transfer = Transfer::of_node(world.resolve(&node).await?, value, to, alias);
    let answer = transfer.request(world).await?;
    transfer.record(world, answer)
}

/// Asks the node to make several payments from its funding wallet, which get the names `PREFIX_1`, `PREFIX_2` and so on.
/// If the node refuses a payment, Trellis asks again after the next block or the given interval, whichever comes first.
/// The timeout applies to each payment separately.
///
/// ```gherkin
/// When I fund 3 transactions paying 100 LGO from NODE_1 wallet to wallet "BOB" retrying every 2 seconds for 60 seconds each as prefix "TX"
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets, ChainFeature::NodeFunding]),
    check = require(every > 0, "expected at least 1 second between attempts"),
    check = check_count(count),
    effect = Does(Operation::Submit, node),
    effect = UsesWallet(to),
    effect = numbered(&prefix, count).into_iter().map(named).collect::<Vec<_>>()
)]
#[when(
    expr = "I fund {int} transactions paying {int} LGO from {node} wallet to wallet {string} retrying every {int} seconds for {int} seconds each as prefix {string}"
)]
#[expect(clippy::too_many_arguments, reason = "the phrase has them")]
async fn fund_many(
    world: &mut TrellisWorld,
    count: usize,
    value: u64,
    node: NodeRef,
    to: String,
    every: u32,
    seconds: u32,
    prefix: String,
) -> StepResult {
    let node = world.resolve(&node).await?;
    let [every, within] = [every, seconds].map(|it| Duration::from_secs(it.into()));
    for alias in numbered(&prefix, count) {
        let transfer = Transfer::of_node(node.clone(), value, to.clone(), alias);
        let begun = Instant::now();
        let mut answer = transfer.request(world).await?;
        // Without an answer the node may have paid.
        while answer.as_ref().is_err_and(SourceError::is_answer) && begun.elapsed() < within {
            let (chain, mut first) = (world.chain()?, None);
            let has_grown =
                |view: &ChainView| *first.get_or_insert(view.best_head()) != view.best_head();
            let block = chain.wait_for(Needs::node(&node), "a new block", Duration::MAX, has_grown);
            timeout(every, block).await.unwrap_or(Ok(()))?;
            answer = transfer.request(world).await?;
        }
        transfer.record(world, answer)?;
    }
    Ok(())
}

/// Asks nodes to fund, sign and submit all payments in the table at the same time.
/// `funding_wallets` may list several wallets separated by commas, of which the first gets the change.
/// `alias` is the name of the transaction in later steps.
///
/// ```gherkin
/// When I concurrently fund the following transfers:
///   | amount | funding_wallets | recipient_wallet | node   | alias |
///   | 100    | ALICE           | BOB              | NODE_1 | TX_1  |
///   | 50     | BOB             | ALICE            | NODE_2 | TX_2  |
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets, ChainFeature::NodeFunding]),
    effect = transfers(step)?.into_iter().flat_map(Transfer::effects).collect::<Vec<_>>()
)]
#[when(expr = "I concurrently fund the following transfers:")]
async fn fund_concurrently(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let transfers = transfers(step).map_err(StepError::mistake)?;
    let answers = join_all(transfers.iter().map(|it| it.request(world))).await;
    for (transfer, answer) in transfers.into_iter().zip(answers) {
        transfer.record(world, answer?)?;
    }
    Ok(())
}

/// Moves all funds of the first wallet to the second wallet, minus the fees.
/// The step first waits up to 60 seconds or 14 block times for pending transactions of the first wallet.
/// With the dialect `logos-qa`, it also waits until its own transactions are in blocks.
/// Outputs that are too small to pay their fee stay behind, and Trellis notes that.
///
/// ```gherkin
/// When I drain wallet "ALICE" into "BOB"
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets]),
    check = require(from != to, "a wallet cannot be drained into itself"),
    effect = UsesWallet(from),
    effect = UsesWallet(to)
)]
#[when(expr = "I drain wallet {string} into {string}")]
async fn drain(world: &mut TrellisWorld, from: String, to: String) -> StepResult {
    drain_all(world, vec![wallet(world, &from).await?], &to).await
}

/// Drains all wallets of the node, including its funding wallet, into another wallet.
/// With the dialect `logos-qa`, it drains only the funding wallet.
///
/// ```gherkin
/// When I drain all NODE_1 wallets into "BOB"
/// ```
#[phrase(needs_chain(&[ChainFeature::Wallets]), effect = UsesWallet(to))]
#[when(expr = "I drain all {node} wallets into {string}")]
async fn drain_node(world: &mut TrellisWorld, node: NodeRef, to: String) -> StepResult {
    let node = world.resolve(&node).await?;
    let mut wallets = Wallets::All.open(world).await?;
    let spares_users = world.suite.settings.dialect() == Dialect::LogosQa;
    wallets.retain(|it| {
        it.wallet.home == node && (!spares_users || it.wallet == funding_wallet(&node))
    });
    drain_all(world, wallets, &to).await
}

async fn drain_all(world: &TrellisWorld, mut wallets: Vec<WalletView>, to: &str) -> StepResult {
    let (chain, to) = (world.chain()?, wallet(world, to).await?.owner);
    wallets.retain(|it| it.owner != to);
    let mut moved = 0;
    for wallet in &wallets {
        let drained = chain.drain(wallet, &to, chain.included_within());
        moved += world.interruptible(drained).await??;
    }
    if moved == 0 {
        let seen = chain.describe_wallets(&wallets);
        let why = format!("there are no outputs that can pay their fee; {seen}");
        world.no_effect("draining", &why);
    } else if world.suite.settings.dialect() == Dialect::LogosQa {
        let goal = "the transactions of the drain to be in blocks";
        let within = chain.included_within();
        let idle = chain.wait_for_wallets(|_| None, goal, within, &wallets, Wallet::is_idle);
        idle.await?;
    }
    Ok(())
}
