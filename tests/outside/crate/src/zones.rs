//! Steps that use the SDK of the team together with the shipped steps.

use std::{collections::BTreeMap, time::Duration};

use trellis::{
    Extension, NodeRef, StepError, StepResult, TrellisWorld, Verdict, Within,
    chain::TxId,
    domain::VerdictKind,
    effects, expands,
    gherkin::Step,
    given,
    scenario::chain::{ChainSession, WalletView},
    steps::{Effect, Recorded, rows_of},
    then, when,
};

use crate::sdk::{Block, FEE, Sequencer};

/// The zones of a scenario, by name.
#[derive(Default)]
struct Zones(BTreeMap<String, Zone>);

impl Extension for Zones {}

#[derive(Clone)]
struct Zone {
    sequencer: Sequencer,
    wallet: WalletView,
}

fn zone(world: &mut TrellisWorld, name: &str) -> StepResult<Zone> {
    let zone = world.extension_mut::<Zones>().0.get(name).cloned();
    zone.ok_or_else(|| StepError::mistake(format!("no zone is called {name:?}")))
}

/// An error of the SDK does not show whether the node is at fault.
fn sdk_error(error: impl std::fmt::Display) -> StepError {
    StepError::inconclusive(format!("the SDK failed: {error}"))
}

impl Zone {
    async fn publish(&self, chain: &ChainSession, message: &str) -> StepResult<TxId> {
        let reserved = chain.reserve_coins(&self.wallet, FEE).await?;
        let id = self.sequencer.publish(message, &reserved.coins).await;
        Ok(id.map_err(sdk_error)?.parse()?)
    }
}

const COLUMNS: [&str; 5] = ["node", "account", "wallet", "peers", "zone"];

expands! {
    "I start nodes with zones:" => {
        columns: COLUMNS,
        steps: [
            "the genesis block has the following wallet resources:
              | account_index | token_count | token_amount |
              | {account}     | 3           | 1000         |",
            "I start nodes with wallet resources:
              | node_name | account_index | wallet_name | connected_to |
              | {node}    | {account}     | {wallet}    | {peers}      |",
        ],
    },
}

effects! {
    "I start nodes with zones:" => |step| {
        let rows = rows_of(step, COLUMNS)?.into_iter();
        Ok(rows.map(|[.., zone]| Effect::Records(Recorded::Transaction, zone)).collect())
    },
}

/// Opens a zone on each node, with a transaction that has the name of the zone.
#[given(expr = "I start nodes with zones:")]
async fn start_zones(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let rows = rows_of(step, COLUMNS).map_err(StepError::mistake)?;
    for [node, account, wallet, _, name] in rows {
        let node = world.cluster()?.node(&node.parse()?)?;
        let url = node.required_endpoint("http")?.url().expose();
        let sequencer = Sequencer::connect(url.as_str(), account.parse()?, &name).await;
        let zone = Zone {
            sequencer: sequencer.map_err(sdk_error)?,
            wallet: world.chain()?.wallet(&wallet).await?,
        };
        let id = zone.publish(world.chain()?, "open").await?;
        world.name_transaction(&name, id)?;
        world.extension_mut::<Zones>().0.insert(name, zone);
    }
    Ok(())
}

effects! {
    "zone {string} publishes {string}" => |step| {
        Ok(vec![Effect::Records(Recorded::Transaction, step.get(1)?)])
    },
}

/// Publishes a message, which is also the name of its transaction.
#[when(expr = "zone {string} publishes {string}")]
async fn publishes(world: &mut TrellisWorld, name: String, message: String) -> StepResult {
    let zone = zone(world, &name)?;
    let id = zone.publish(world.chain()?, &message).await?;
    world.name_transaction(&message, id)
}

expands! {
    "zone {zone:string} relays {int} LGO from {from:string} to {to:string} as {name:string}" => {
        steps: ["I prepare transfer transaction {name} of {int} LGO from wallet {from} to wallet {to}"],
    },
}

/// Submits a payment through the SDK that Trellis has built and signed.
#[when(expr = "zone {string} relays {int} LGO from {string} to {string} as {string}")]
async fn relays(
    world: &mut TrellisWorld,
    name: String,
    value: u64,
    from: String,
    to: String,
    transaction: String,
) -> StepResult {
    let signed = world.built_transaction(&transaction)?.signed;
    let sent = zone(world, &name)?.sequencer.submit(signed).await;
    sent.map_err(|error| sdk_error(error).within(format!("{value} LGO from {from} to {to}")))
}

/// Publishes a message after each such period, until the scenario ends.
#[when(expr = "zone {string} publishes a heartbeat every {duration}")]
fn heartbeats(world: &mut TrellisWorld, name: String, period: Within) -> StepResult {
    let zone = zone(world, &name)?;
    let chain = world.chain()?.clone();
    let journal = world.journal().clone();
    let period: Duration = *period;
    world.cluster()?.tasks().spawn(name, async move {
        let error = loop {
            tokio::time::sleep(period).await;
            if let Err(error) = zone.publish(&chain, "heartbeat").await {
                break error;
            }
        };
        journal.failed(VerdictKind::Inconclusive, format!("no heartbeat: {error}"));
    });
    Ok(())
}

/// Waits until a block on the chain of the node has the message.
#[then(expr = "{node} has the message {string} of zone {string} within {duration}")]
async fn has_message(
    world: &mut TrellisWorld,
    node: NodeRef,
    message: String,
    name: String,
    within: Within,
) -> Verdict {
    let node = world.resolve(&node).await?;
    let sequencer = zone(world, &name)?.sequencer;
    let goal = format!("{node} to have the message {message:?}");
    let has_message = |blocks: &[Block]| sequencer.messages(blocks).contains(&message);
    let chain = world.chain()?;
    let evidence = chain.confirm_blocks(&node, &goal, *within, has_message);
    world.passed(evidence.await?)
}
