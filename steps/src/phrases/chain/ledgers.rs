//! Ledgers: These steps keep transactions coming during faults, and check that [no final transaction is lost](../how-to/ledgers.md).

use cucumber::gherkin::Step;
use trellis_harness::{
    phrase::{
        Count, Declaration,
        Effect::{CountsTransactions, NamesTransactions},
        NodesRef, RequestText, Topic, ValueText, Within, require,
    },
    world::{TrellisWorld, Verdict, run_in_background},
};
use trellis_macros::phrase;
use trellis_scenario::Transfers;
use trellis_sessions::{StepError, StepResult, chain::ChainFeature};

use super::wallets::Wallets;
use crate::phrases::values::{
    load::{self, LOAD, Responses::Name, SENDING, check_aim, checked_rate},
    outgoing::body,
};

const FINAL_TRANSACTIONS: &[ChainFeature] = &[ChainFeature::Transactions, ChainFeature::Finality];

const PHRASE: Declaration = Topic::Chains.phrase().needs_chain(FINAL_TRANSACTIONS);

fn transfers(rate: Count, value: u64) -> Result<Transfers, String> {
    if *rate == 0 || value == 0 {
        return Err("expected at least 1 transfer of at least 1 LGO".to_owned());
    }
    let transfers = Transfers::per_second(checked_rate(rate)?);
    Ok(transfers.paying(value).with_conflicts(true))
}

/// Makes the user wallets pay each other until the scenario ends, so you need at least two wallets.
/// The last wallet by name attempts double spends instead.
/// Each second, it sends every node a different payment from the same coin, so that both sides of a partition get one.
///
/// The scenario fails at its end if more than half of the transfers failed without a fault, or if no transfer is accepted after the last fault.
///
/// ```gherkin
/// When the wallets keep sending 4 transfers of 1 LGO a second
/// ```
#[phrase(needs_chain(&[ChainFeature::Wallets]), counts_as(&[LOAD]), check = transfers(rate, value))]
#[when(expr = "the wallets keep sending {count} transfer(s) of {int} LGO a second")]
async fn keep_transferring(world: &mut TrellisWorld, rate: Count, value: u64) -> StepResult {
    let wallets = Wallets::User.open(world).await?;
    if wallets.len() < 2 {
        return Err(StepError::mistake(
            "transfers need two named wallets with funds",
        ));
    }
    let transfers = transfers(rate, value).map_err(StepError::mistake)?;
    let transfers = transfers.between(wallets.len() as u64);
    run_in_background(world, transfers.to_string(), |context| async move {
        transfers.run_between(&context, &wallets).await
    })
}

/// Starts [load](steps-values.md#load) whose responses have the ids of transactions, so that the checks of final transactions work without wallets.
/// A response without an id counts as a failed request.
/// The step does not claim that each transaction gets into a block, because a node may drop a pending one.
///
/// ```gherkin
/// When I keep sending POST /pay 2 times a second, and record /hash of each answer as a transaction
/// Then 5 more transactions are final within 60 seconds
/// ```
#[phrase(
    counts_as(&[LOAD, SENDING]),
    check = checked_rate(rate),
    effect = NamesTransactions
)]
#[when(
    expr = "I keep sending {request} {count} times a second, and record {value} of each answer as a transaction"
)]
async fn keep_naming(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    value: ValueText,
) -> StepResult {
    load::start(world, &request, rate, None, None, Name(value)).await
}

/// Starts load with a body, whose responses have the ids of transactions.
///
/// ```gherkin
/// When I keep sending POST /pay 2 times a second, and record /hash of each answer as a transaction:
///   """
///   {"from": "alice", "to": "bob", "note": "{{ sequence }}"}
///   """
/// ```
#[phrase(
    counts_as(&[LOAD, SENDING]),
    check = checked_rate(rate),
    effect = body(step)?,
    effect = NamesTransactions
)]
#[when(
    expr = "I keep sending {request} {count} times a second, and record {value} of each answer as a transaction:"
)]
async fn keep_naming_with_body(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    value: ValueText,
    step: &Step,
) -> StepResult {
    load::start(world, &request, rate, None, Some(step), Name(value)).await
}

/// Starts load on a single node or on one kind, whose responses have the ids of transactions.
///
/// ```gherkin
/// When I keep sending POST /pay 2 times a second to NODE_1, and record /hash of each answer as a transaction
/// ```
#[phrase(
    counts_as(&[LOAD, SENDING]),
    check = checked_rate(rate),
    check = check_aim(&nodes),
    effect = NamesTransactions
)]
#[when(
    expr = "I keep sending {request} {count} times a second to {nodes}, and record {value} of each answer as a transaction"
)]
async fn keep_naming_on(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    nodes: NodesRef,
    value: ValueText,
) -> StepResult {
    load::start(world, &request, rate, Some(nodes), None, Name(value)).await
}

/// Starts load with a body on a single node or on one kind, whose responses have the ids of transactions.
///
/// ```gherkin
/// When I keep sending POST /pay 2 times a second to NODE_1, and record /hash of each answer as a transaction:
///   """
///   {"from": "alice", "to": "bob", "note": "{{ sequence }}"}
///   """
/// ```
#[phrase(
    counts_as(&[LOAD, SENDING]),
    check = checked_rate(rate),
    check = check_aim(&nodes),
    effect = body(step)?,
    effect = NamesTransactions
)]
#[when(
    expr = "I keep sending {request} {count} times a second to {nodes}, and record {value} of each answer as a transaction:"
)]
async fn keep_naming_with_body_on(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    nodes: NodesRef,
    value: ValueText,
    step: &Step,
) -> StepResult {
    load::start(world, &request, rate, Some(nodes), Some(step), Name(value)).await
}

/// Waits until this many transactions have become final on some node during this step.
/// Transactions that only mint coins do not count. On a chain without wallets, only those that a load or a step has named do.
///
/// ```gherkin
/// When the wallets keep sending 4 transfers of 1 LGO a second
/// Then 10 more transactions are final within 60 seconds
/// ```
#[phrase(check = require(*count > 0, "expected at least 1 transaction"), effect = CountsTransactions)]
#[then(expr = "{count} more transaction(s) is/are final within {duration}")]
async fn more_are_final(world: &mut TrellisWorld, count: Count, within: Within) -> Verdict {
    let confirmed = world.chain()?.confirm_more_finals(*count as u64, *within);
    world.passed(confirmed.await?)
}

/// Waits until every transaction that was ever final on some node is on the chain of every running node.
/// The final blocks of all nodes must also be on one chain.
/// Trellis does not submit any transaction again, and does not wait for those that a load keeps adding during the step.
/// On a chain without wallets, the claim covers the transactions that a load or a step has named.
///
/// To pass, at least one transaction must have become final.
/// If there were faults, one must have been final before a fault, and another must be in a block that was made after the last fault.
///
/// ```gherkin
/// When the wallets keep sending 4 transfers of 1 LGO a second
/// Then 10 more transactions are final within 60 seconds
/// When I restart all nodes
/// Then 10 more transactions are final within 60 seconds
/// And every node has every final transaction within 60 seconds
/// ```
#[phrase(effect = CountsTransactions)]
#[then(expr = "every node has every final transaction within {duration}")]
async fn finals_are_everywhere(world: &mut TrellisWorld, within: Within) -> Verdict {
    let evidence = world.chain()?.confirm_finals_everywhere(*within).await?;
    world.passed(evidence)
}
