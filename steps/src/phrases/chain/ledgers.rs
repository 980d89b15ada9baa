//! Ledgers: These steps keep wallets paying during faults, and check that [no final transaction is lost](../how-to/ledgers.md).

use cucumber::{then, when};
use trellis_scenario::Transfers;
use trellis_sessions::{StepError, StepResult, chain::ChainFeature};

use super::wallets::Wallets;
use crate::{
    phrase::{Count, Declaration, Topic, Within, phrase, require},
    phrases::values::load::{LOAD, checked_rate, run_in_background},
    world::{TrellisWorld, Verdict},
};

const FINAL_PAYMENTS: &[ChainFeature] = &[ChainFeature::Wallets, ChainFeature::Finality];

const PHRASE: Declaration = Topic::Chains.phrase().needs_chain(FINAL_PAYMENTS);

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

/// Waits until this many transactions have become final on some node during this step.
/// Transactions that only mint coins do not count.
///
/// ```gherkin
/// When the wallets keep sending 4 transfers of 1 LGO a second
/// Then 10 more transactions are final within 60 seconds
/// ```
#[phrase(check = require(*count > 0, "expected at least 1 transaction"))]
#[then(expr = "{count} more transaction(s) is/are final within {duration}")]
async fn more_are_final(world: &mut TrellisWorld, count: Count, within: Within) -> Verdict {
    let confirmed = world.chain()?.confirm_more_finals(*count as u64, *within);
    world.passed(confirmed.await?)
}

/// Waits until every transaction that was ever final on some node is on the chain of every running node.
/// The final blocks of all nodes must also be on one chain.
/// Trellis does not submit any transaction again.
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
#[phrase]
#[then(expr = "every node has every final transaction within {duration}")]
async fn finals_are_everywhere(world: &mut TrellisWorld, within: Within) -> Verdict {
    let evidence = world.chain()?.confirm_finals_everywhere(*within).await?;
    world.passed(evidence)
}
