//! Fees: These steps test transactions that are only just valid, or only just invalid.

use std::{slice, time::Duration};

use trellis_chain::{ChainView, SourceError, SourceErrorKind, Submitted, Wallet};
use trellis_domain::{Evidence, NodeName, Operation};
use trellis_harness::{
    phrase::{
        Companion, Declaration,
        Effect::{Does, Recalls, Records, UsesWallet},
        NodeRef, Position, Recorded, Topic, Within, require,
    },
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    Absent, Needs, StepError, StepResult,
    chain::{ChainFeature, Defect, FeeTerms, Payload, Witnesses, funding_wallet},
};

use super::{build, record, submit_to};
use crate::phrases::chain::{
    records::{named_transaction, recorded_transaction, require_evidence},
    wallets::wallet,
};

const SELF_TRANSFER: Companion = Companion(&[
    "I submit an exactly funded self-transfer",
    "I submit a self-transfer",
]);
pub(super) const INVALID: Companion = Companion(&[
    "I submit a stateless-invalid transfer",
    "I submit invalid",
    "I try to submit",
    "I submit a self-transfer",
]);

const PHRASE: Declaration = Topic::Chains
    .phrase()
    .needs_chain(&[ChainFeature::Wallets, ChainFeature::ExactFees]);

/// Submits a transaction in which the wallet pays itself, with the lowest fee that the node accepts now.
/// The wallet pays that fee even if there is a sponsored fee account.
/// Later steps refer to the transaction by the given name.
///
/// ```gherkin
/// When I submit an exactly funded self-transfer from wallet "ALICE" via NODE_1 as "EXACT"
/// ```
#[phrase(
    counts_as(&[SELF_TRANSFER]),
    effect = Does(Operation::Submit, node),
    effect = UsesWallet(from),
    effect = Records(Recorded::Transaction, alias)
)]
#[when(
    expr = "I submit an exactly funded self-transfer from wallet {string} via {node} as {string}"
)]
async fn exact(world: &mut TrellisWorld, from: String, node: NodeRef, alias: String) -> StepResult {
    underfunded(world, 0, from, node, alias).await
}

/// Submits a transaction in which the wallet pays itself, with a fee that is too low by this amount.
/// The node may refuse it, or accept it and drop it later, and the event log notes the response.
/// The outputs that it would spend stay available to the wallet.
///
/// ```gherkin
/// When I submit a self-transfer underfunded by 1 LGO from wallet "ALICE" via NODE_1 as "CHEAP"
/// Then transaction "CHEAP" is not included for 3 blocks in 60 seconds
/// ```
#[phrase(
    counts_as(&[SELF_TRANSFER, INVALID]),
    check = require(shortfall > 0, "expected at least 1 LGO"),
    effect = Does(Operation::Submit, node),
    effect = UsesWallet(from),
    effect = Records(Recorded::Transaction, alias)
)]
#[when(
    expr = "I submit a self-transfer underfunded by {int} LGO from wallet {string} via {node} as {string}"
)]
async fn underfunded(
    world: &mut TrellisWorld,
    shortfall: u64,
    from: String,
    node: NodeRef,
    alias: String,
) -> StepResult {
    let node = world.resolve(&node).await?;
    let mut payer = wallet(world, &from).await?;
    payer.wallet.home = node.clone();
    let (chain, mut before) = (world.chain()?.clone(), None);
    let is_known = |view: &ChainView| {
        let held = payer.read(view, &chain.spent()).ok();
        before = held
            .filter(trellis_chain::Wallet::is_idle)
            .map(|it| it.balance());
        before.is_some()
    };
    let goal = format!("{from} to have no encumbered outputs");
    chain
        .wait_for(Needs::node(&node), &goal, chain.included_within(), is_known)
        .await
        .map_err(|error| Absent::PaymentsOf(slice::from_ref(&payer.owner)).blame(&chain, error))?;
    let mut terms = FeeTerms::default();
    (terms.shortfall, terms.is_unsponsored) = (shortfall, true);
    let mut built = build(world, terms, &payer, Payload::Payment(&[])).await?;
    record(world, alias.clone(), &built, None)?;
    named_transaction(world, &alias)?.debits = before.map(|before| (payer.owner, before));
    let answer = submit_to(world, &node, &alias).await?;
    if shortfall > 0 {
        chain.give_up(&built.effect.id);
        return note_answer(world, &node, &alias, answer);
    }
    answer.map_err(|error| {
        StepError::from(error).within(format!("{node} did not accept {alias:?}"))
    })?;
    // Only the fees of the sponsor are tracked.
    built.fee = 0;
    chain.record_sent(&from, &built);
    Ok(())
}

/// Waits until a self-transfer is included in the majority chain, and the wallet has lost exactly the fee of that transaction.
///
/// ```gherkin
/// When I submit an exactly funded self-transfer from wallet "ALICE" via NODE_1 as "EXACT"
/// Then wallet "ALICE" is debited exactly the fee of transaction "EXACT" in 60 seconds
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets]),
    companions(&[(Position::Earlier, SELF_TRANSFER)]),
    effect = UsesWallet(name),
    effect = Recalls(Recorded::Transaction, alias)
)]
#[then(expr = "wallet {string} is debited exactly the fee of transaction {string} in {duration}")]
async fn debited(world: &mut TrellisWorld, name: String, alias: String, within: Within) -> Verdict {
    let named = recorded_transaction(world, &alias)?;
    let payer = wallet(world, &name).await?;
    let debits = named.debits.filter(|(owner, _)| *owner == payer.owner);
    let (_, before) = debits
        .ok_or_else(|| StepError::mistake(format!("{alias:?} is not a self-transfer of {name}")))?;
    let (id, fee) = (named.built.effect.id, named.built.fee);
    let goal =
        format!("{alias:?} to be included, and {name} to have {before} LGO less its fee of {fee}");
    let is_debited = |view: &ChainView| {
        let has_paid = |held: Wallet| held.balance() + u128::from(fee) == before;
        payer
            .inclusion(view, &id)
            .is_some_and(|it| it.is_included())
            && payer.read(view, &Submitted::default()).is_ok_and(has_paid)
    };
    let chain = world.chain()?;
    let evidence = chain
        .confirm(Witnesses::Any, &goal, *within, is_debited)
        .await;
    world.passed(evidence.map_err(|error| {
        let seen = chain.describe_wallets(slice::from_ref(&payer));
        Absent::Transactions(&[id]).blame(chain, error.with_text(format!("{error}\n{seen}")))
    })?)
}

/// Asserts that the node reports the initial gas prices for its genesis block.
/// These are 1 for execution and 1 for storage, unless the application file sets `values.genesis_gas_prices`.
/// Write this step early, because a Logos node knows these prices only until a later block is final.
///
/// ```gherkin
/// Then gas prices on NODE_1 at the genesis block equal the genesis gas prices
/// ```
#[phrase(needs_chain(&[ChainFeature::GasPrices]))]
#[then(expr = "gas prices on {node} at the genesis block equal the genesis gas prices")]
async fn genesis_prices(world: &mut TrellisWorld, node: NodeRef) -> Verdict {
    let name = world.resolve(&node).await?;
    let (chain, node) = (world.chain()?, world.cluster()?.node(&name)?);
    world
        .interruptible(chain.deployment().confirm_genesis_prices(&node))
        .await??;
    world.passed(Evidence::new([name], 1, Duration::ZERO)?)
}

/// Submits a transfer without inputs, which is invalid on any chain, and keeps the response of the node.
/// Later steps refer to the transaction by the given name.
///
/// ```gherkin
/// When I submit a stateless-invalid transfer transaction "EMPTY" to NODE_1
/// ```
#[phrase(
    counts_as(&[INVALID]),
    effect = Records(Recorded::Transaction, alias),
    effect = Does(Operation::Submit, node)
)]
#[when(expr = "I submit a stateless-invalid transfer transaction {string} to {node}")]
async fn without_inputs(world: &mut TrellisWorld, alias: String, node: NodeRef) -> StepResult {
    let node = world.resolve(&node).await?;
    let own = wallet(world, &funding_wallet(&node).name).await?;
    let chain = world.chain()?;
    let (account, handle) = (&own.wallet.account, chain.cluster().node(&node)?);
    let built = chain
        .signer()?
        .defective(account, &handle, &[], &own.owner, Defect::NoInputs);
    let built = world.interruptible(built).await??;
    record(world, alias.clone(), &built, None)?;
    let answer = submit_to(world, &node, &alias).await?;
    note_answer(world, &node, &alias, answer)
}

/// Asserts that the node refused an invalid transaction when an earlier step submitted it.
/// An error from a gateway, or about the credentials, does not count as a refusal.
///
/// ```gherkin
/// When I submit a stateless-invalid transfer transaction "EMPTY" to NODE_1
/// Then transaction "EMPTY" is rejected during preverification
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Wallets]),
    companions(&[(Position::Earlier, INVALID)]),
    effect = Recalls(Recorded::Transaction, alias)
)]
#[then(expr = "transaction {string} is rejected during preverification")]
fn rejected(world: &mut TrellisWorld, alias: String) -> Verdict {
    let problem = match recorded_transaction(world, &alias)?.answer {
        Some((node, Err(error))) if is_refusal(&error) => {
            require_evidence(world, &alias)?;
            return world.passed(Evidence::new([node], 1, Duration::ZERO)?);
        }
        Some((node, Err(error))) => {
            StepError::inconclusive(format!("{node} did not refuse {alias:?}: {error}"))
        }
        Some((node, Ok(()))) => StepError::violation(format!("{node} accepted {alias:?}")),
        None => StepError::mistake(format!("{alias:?} was not submitted by the scenario")),
    };
    Err(problem)
}

/// Whether the node has examined the transaction, and refused it.
pub(super) fn is_refusal(error: &SourceError) -> bool {
    !is_misdirected(error)
        && matches!(error.kind, SourceErrorKind::Node { code, .. } if !matches!(code, 408 | 429 | 502..=504))
}

/// Whether the credentials, the route or the method are wrong, so that no transaction can reach the node.
pub(super) fn is_misdirected(error: &SourceError) -> bool {
    matches!(
        error.kind,
        SourceErrorKind::Unauthorised { .. }
            | SourceErrorKind::Unsupported
            | SourceErrorKind::Node {
                code: 404 | 405 | -32601,
                ..
            }
    )
}

/// Notes the answer to an invalid transaction; fails unless the node has accepted or refused it.
pub(super) fn note_answer(
    world: &TrellisWorld,
    node: &NodeName,
    alias: &str,
    answer: Result<(), SourceError>,
) -> StepResult {
    let text = match answer {
        Ok(()) => format!("{node} accepted the invalid transaction {alias:?}"),
        Err(error) if is_refusal(&error) => format!("{node} refused {alias:?}: {error}"),
        Err(error) => return Err(error.into()),
    };
    // Only the reader can tell whether the reason is the intended defect.
    world.attempt.progress.note(&text);
    world.note(text);
    Ok(())
}
