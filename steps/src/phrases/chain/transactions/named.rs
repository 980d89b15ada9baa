//! Named transactions: their records, and the answers of the nodes to which they are submitted.

use std::collections::BTreeSet;

use trellis_chain::SourceError;
use trellis_domain::NodeName;
use trellis_harness::world::{TrellisWorld, records::named_transaction};
use trellis_sessions::{
    Reception, StepResult,
    chain::{BuiltTransaction, WalletView},
    until_admitted,
};

use super::fees::is_refusal;
pub(super) use trellis_harness::world::records::record_transaction as record;

/// Submits the transaction `alias` to `node`, and keeps the answer.
pub(super) async fn submit_to(
    world: &mut TrellisWorld,
    node: &NodeName,
    alias: &str,
) -> StepResult<Result<(), SourceError>> {
    let signed = world.built_transaction(alias)?.signed;
    let chain = world.chain()?;
    let source = chain.source(&chain.cluster().node(node)?)?;
    let answer = world
        .interruptible(until_admitted(|| source.submit(&signed)))
        .await?;
    keep_answer(world, node, alias, answer.clone()).await?;
    Ok(answer)
}

/// Also reads the mempool of a node that has accepted the transaction, which may be in a block before the next poll.
async fn keep_answer(
    world: &mut TrellisWorld,
    node: &NodeName,
    alias: &str,
    answer: Result<(), SourceError>,
) -> StepResult {
    let chain = world.chain()?;
    let source = chain.source(&chain.cluster().node(node)?)?;
    let pending = match answer {
        Ok(()) => world.interruptible(source.mempool()).await?.ok(),
        Err(_) => None,
    };
    let step = world.attempt.steps.begun;
    let named = named_transaction(world, alias)?;
    if named.listed.0 != step {
        named.listed = (step, BTreeSet::new());
    }
    if pending.is_some_and(|ids| ids.contains(&named.built.effect.id)) {
        named.listed.1.insert(node.clone());
    }
    named.reception = named.reception.max(match &answer {
        Ok(()) => Reception::Accepted,
        Err(error) if is_refusal(error) => Reception::Refused,
        Err(_) => Reception::Unanswered,
    });
    named.answer = Some((node.clone(), answer));
    Ok(())
}

/// Submits the transaction `alias` through the node of its wallet.
pub(super) async fn submit(
    world: &mut TrellisWorld,
    from: &WalletView,
    built: &BuiltTransaction,
    alias: &str,
) -> StepResult {
    let chain = world.chain()?;
    let gateway = chain.gateway(from)?;
    world.interruptible(chain.submit(from, built)).await??;
    keep_answer(world, gateway.name(), alias, Ok(())).await
}
