//! Inclusion: phrases about whether a named transaction is in a mempool or in a block.

use std::collections::BTreeSet;

use cucumber::{gherkin::Step, then};
use trellis_chain::{ChainView, Inclusion, TxId};
use trellis_domain::{Evidence, NodeName};
use trellis_sessions::{
    StepError, StepResult,
    chain::{ChainFeature, Witnesses},
};

use super::{NODE_NAMES, node_names, recalls};
use crate::{
    phrase::{Effect, NodeRef, OwnEffect, Topic, Within, declare},
    phrases::{
        chain::{
            chain_for_invariant,
            records::{chain_records, recorded_transaction},
        },
        values::invariants::INVARIANT,
    },
    world::{TrellisWorld, Verdict},
};

declare! {
    Topic::Chains.phrase();
    "transaction {string} is included on {node} in {duration}" =>
        needs_chain(&[ChainFeature::Wallets])
        .effects(|step| {
            Ok([recalls(step)?, vec![Effect::Mentions(step.get(1)?)]].concat())
        }),
    "all transactions with prefix {string} are finalized on {node} in {duration}" =>
        needs_chain(&[ChainFeature::Wallets, ChainFeature::Finality])
        .effects(|step| {
            Ok(vec![Effect::Mentions(step.get(1)?)])
        })
        .also(|step| step.get(0).map(OwnEffect::RecallsPrefix)),
    "transaction {string} is not included in {duration}" => needs_chain(&[ChainFeature::Wallets]).counts_as(&[INVARIANT]).effects(recalls),
    "transaction {string} is not included for {int} blocks in {duration}" =>
        needs_chain(&[ChainFeature::Wallets]).counts_as(&[INVARIANT])
        .effects(recalls),
    "transaction {string} is pending in mempool of nodes in {duration}:" =>
        needs_chain(&[ChainFeature::Wallets, ChainFeature::Mempool])
        .effects(|step| {
            let nodes = node_names(step)?;
            let mentions = |node| Effect::Mentions(NodeRef::Named(node));
            Ok([recalls(step)?, nodes.into_iter().map(mentions).collect()].concat())
        })
        .example(NODE_NAMES),
    "transaction {string} is not pending in mempool of all nodes in {duration}" =>
        needs_chain(&[ChainFeature::Wallets, ChainFeature::Mempool])
        .effects(recalls),
    "transaction {string} remains not pending in mempool of all nodes for {int} blocks in {duration}" =>
        needs_chain(&[ChainFeature::Wallets, ChainFeature::Mempool]).counts_as(&[INVARIANT])
        .effects(recalls),
}

/// Waits until the transaction is in a block on the chain of the node. A mempool, or a block of another branch, does not count.
#[then(expr = "transaction {string} is included on {node} in {duration}")]
async fn included(
    world: &mut TrellisWorld,
    alias: String,
    node: NodeRef,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let id = id_of(world, &alias)?;
    let goal = format!("{alias:?} to be in a block on the chain of {name}");
    let is_included = |view: &ChainView| is_included(view, &id, name.as_str());
    let chain = world.chain()?;
    let waited = chain.confirm(Witnesses::node(&name), &goal, *within, is_included);
    with_inclusion(world, &alias, &id, waited.await)
}

/// Waits until all transactions whose names begin with this text are in final blocks of the node. Two names for one transaction fail the step.
#[then(expr = "all transactions with prefix {string} are finalized on {node} in {duration}")]
async fn finalized(
    world: &mut TrellisWorld,
    prefix: String,
    node: NodeRef,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let all = chain_records(world)?.transactions.iter();
    let named = all.filter(|(alias, _)| alias.starts_with(&prefix));
    let mut open: Vec<_> = named
        .map(|(alias, it)| (alias.clone(), it.built.effect.id))
        .collect();
    let mut ids = BTreeSet::new();
    if let Some((alias, id)) = open.iter().find(|(_, id)| !ids.insert(*id)) {
        let text = format!("{alias:?} is the same transaction as an earlier one: {id}");
        return Err(StepError::mistake(text));
    }
    if open.is_empty() {
        let text = format!("the name of no transaction begins with {prefix:?}");
        return Err(StepError::mistake(text));
    }
    let goal = format!("{} transactions to be final on {name}", open.len());
    let are_final = |view: &ChainView| {
        open.retain(|(_, id)| !is_final(view, id, name.as_str()));
        open.is_empty()
    };
    let chain = world.chain()?;
    let waited = chain
        .confirm(Witnesses::node(&name), &goal, *within, are_final)
        .await;
    match open.first() {
        Some((alias, id)) => with_inclusion(world, alias, id, waited),
        None => world.passed(waited?),
    }
}

/// Checks for this long that the transaction is in no block on the chain of any running node. It is an [invariant](../explanation/evidence.md#invariants): a node may be silent for 10 seconds, or as `nodes may be silent for` says.
#[then(expr = "transaction {string} is not included in {duration}")]
async fn not_included(world: &mut TrellisWorld, alias: String, within: Within) -> Verdict {
    let id = id_of(world, &alias)?;
    let what = format!("{alias:?} staying out of all chains");
    let breach = |view: &ChainView| included_anywhere(view, &id);
    let chain = chain_for_invariant(world)?;
    let checked = chain.confirm_never(&what, *within, all_blocks_known, breach);
    with_inclusion(world, &alias, &id, checked.await)
}

/// Checks, until the best chain is this many blocks higher, that the transaction is in no block on the chain of any running node. The blocks must come within the time.
#[then(expr = "transaction {string} is not included for {int} blocks in {duration}")]
async fn not_included_for(
    world: &mut TrellisWorld,
    alias: String,
    blocks: u64,
    within: Within,
) -> Verdict {
    let id = id_of(world, &alias)?;
    let what = format!("{alias:?} staying out of all chains");
    let breach = |view: &ChainView| included_anywhere(view, &id);
    let chain = chain_for_invariant(world)?;
    let checked = chain.confirm_never_for_blocks(&what, blocks, *within, all_blocks_known, breach);
    with_inclusion(world, &alias, &id, checked.await)
}

/// Waits until the transaction is in the mempools of all nodes in a table with the column `node_name`, at the same time. If the step before submitted it, the mempool that a node listed right after that counts too. Fails as soon as the transaction is final.
#[then(expr = "transaction {string} is pending in mempool of nodes in {duration}:")]
async fn pending(world: &mut TrellisWorld, alias: String, within: Within, step: &Step) -> Verdict {
    let nodes = node_names(step).map_err(StepError::mistake)?;
    let id = id_of(world, &alias)?;
    let goal = format!("{alias:?} to be in the mempools");
    let (submitted_in, mut listed) = recorded_transaction(world, &alias)?.listed;
    listed.retain(|_| submitted_in + 1 == world.attempt.steps.begun);
    let is_pending = |view: &ChainView| {
        let has = |node: &NodeName| {
            listed.contains(node)
                || view
                    .node(node.as_str())
                    .is_some_and(|it| it.has_pending(&id))
        };
        nodes.iter().all(has)
    };
    let is_over = |view: &ChainView| {
        let mut open = nodes.iter().filter(|node| !listed.contains(*node));
        let node = open.find(|node| is_final(view, &id, node.as_str()))?;
        Some(format!("it is in a final block of {node}"))
    };
    let each = Witnesses::Each(nodes.clone());
    let chain = world.chain()?;
    let waited = chain
        .confirm_unless(is_over, each, &goal, *within, is_pending)
        .await;
    with_inclusion(world, &alias, &id, waited)
}

/// Waits until the transaction is in the mempool of no running node.
#[then(expr = "transaction {string} is not pending in mempool of all nodes in {duration}")]
async fn not_pending(world: &mut TrellisWorld, alias: String, within: Within) -> Verdict {
    let id = id_of(world, &alias)?;
    let goal = format!("{alias:?} to be in no mempool");
    let is_gone = |view: &ChainView| all_mempools_known(view) && !pending_anywhere(view, &id);
    let chain = world.chain()?;
    let waited = chain.confirm(Witnesses::All, &goal, *within, is_gone).await;
    with_inclusion(world, &alias, &id, waited)
}

/// Checks, until the best chain is this many blocks higher, that the transaction is in the mempool of no running node. The blocks must come within the time.
#[then(
    expr = "transaction {string} remains not pending in mempool of all nodes for {int} blocks in {duration}"
)]
async fn remains_not_pending(
    world: &mut TrellisWorld,
    alias: String,
    blocks: u64,
    within: Within,
) -> Verdict {
    let id = id_of(world, &alias)?;
    let what = format!("{alias:?} staying out of all mempools");
    let breach = |view: &ChainView| pending_anywhere(view, &id);
    let chain = chain_for_invariant(world)?;
    let checked =
        chain.confirm_never_for_blocks(&what, blocks, *within, all_mempools_known, breach);
    with_inclusion(world, &alias, &id, checked.await)
}

fn id_of(world: &TrellisWorld, alias: &str) -> StepResult<TxId> {
    Ok(recorded_transaction(world, alias)?.built.effect.id)
}

fn is_included(view: &ChainView, id: &TxId, node: &str) -> bool {
    let inclusion = view.inclusion(id, &[node]);
    inclusion.is_some_and(|inclusion| inclusion.is_included())
}

fn is_final(view: &ChainView, id: &TxId, node: &str) -> bool {
    match (view.inclusion(id, &[node]), view.node(node)) {
        (Some(Inclusion::Included { block } | Inclusion::Finalised { block }), Some(node)) => {
            view.is_final_for(&block, node)
        }
        _ => false,
    }
}

fn included_anywhere(view: &ChainView, id: &TxId) -> bool {
    let mut running = view.running();
    running.any(|node| is_included(view, id, &node.name))
}

fn all_blocks_known(view: &ChainView) -> bool {
    let mut running = view.running();
    running.all(|node| view.has_all_transactions(node))
}

fn pending_anywhere(view: &ChainView, id: &TxId) -> bool {
    let mut running = view.running();
    running.any(|node| node.has_pending(id))
}

fn all_mempools_known(view: &ChainView) -> bool {
    let mut running = view.running();
    running.all(|node| node.mempool.is_some())
}

/// The verdict for `result`; an error gets the state of the transaction on each node.
fn with_inclusion(
    world: &TrellisWorld,
    alias: &str,
    id: &TxId,
    result: StepResult<Evidence>,
) -> Verdict {
    let evidence = result.map_err(|error| {
        let seen = world.chain().ok().and_then(|chain| chain.chain().latest());
        let Some(seen) = seen else { return error };
        let view = &seen.snapshot;
        let lines = view.running().map(|node| {
            let inclusion = view.inclusion(id, &[&*node.name]);
            let inclusion = inclusion.map_or_else(|| "unknown".to_owned(), |it| it.to_string());
            format!("\n  on {}: {inclusion}", node.name)
        });
        let lines: String = lines.collect();
        error.with_text(format!("{error}\n{alias:?} ({id}):{lines}"))
    })?;
    world.passed(evidence)
}
