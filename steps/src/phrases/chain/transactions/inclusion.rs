//! Inclusion: These steps check whether a named transaction is in a mempool or in a block.

use std::collections::BTreeSet;

use cucumber::gherkin::Step;
use trellis_chain::{ChainView, Inclusion, NodeView, TxId};
use trellis_domain::{Evidence, NodeName, VerdictKind};
use trellis_harness::{
    phrase::{
        Declaration,
        Effect::{Mentions, ReadsAnswer, Recalls, RecallsPrefix, Records},
        NodeRef, Recorded, Topic, ValueText, Within,
    },
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{
    Absent, Sought, StepError, StepResult,
    chain::{ChainFeature, Witnesses},
    transaction_in,
};

use super::node_names;
use crate::phrases::{
    chain::{
        chain_for_invariant,
        records::{chain_records, recorded_transaction, require_evidence},
    },
    values::{invariants::INVARIANT, required_value},
};

const PHRASE: Declaration = Topic::Chains.phrase();

/// Names a transaction by the id, or hash, in the last response or in the output of the last command.
/// The id can have any notation. The name is also a recorded value, so later steps get the id as `{{ payment }}`.
/// Write `/` if the id is the whole response.
/// See [transactions that your own tools send](../how-to/chains.md#transactions-that-your-own-tools-send).
///
/// ```gherkin
/// When I run "./pay {{ node.http.address }}" on NODE_1
/// And I record /hash of the answer as transaction "payment"
/// Then transaction "payment" is included on NODE_1 in 30 seconds
/// ```
#[phrase(passive, effect = ReadsAnswer, effect = Records(Recorded::Transaction, alias))]
#[when(expr = "I record {value} of the answer as transaction {string}")]
async fn record_id(world: &mut TrellisWorld, value: ValueText, alias: String) -> StepResult {
    let found = required_value(world, &value, false).await?;
    let (id, text) = transaction_in(&found)
        .map_err(|why| StepError::mistake(format!("{value} of the answer {why}")))?;
    world.name_transaction_as(&alias, id, text.to_owned())
}

/// Waits until the transaction is in a block on the chain of the node.
/// It is not enough for the transaction to be in a mempool, or in a block of another branch.
///
/// ```gherkin
/// When I submit funded transfer transaction "TX_1" of 100 LGO from wallet "ALICE" to wallet "BOB"
/// Then transaction "TX_1" is included on NODE_2 in 60 seconds
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Transactions]),
    effect = Recalls(Recorded::Transaction, alias)
)]
#[then(expr = "transaction {string} is included on {node} in {duration}")]
async fn included(
    world: &mut TrellisWorld,
    alias: String,
    node: NodeRef,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let id = world.transaction_id(&alias)?;
    let goal = format!("{alias:?} to be in a block on the chain of {name}");
    let is_included = |view: &ChainView| is_included(view, &id, name.as_str());
    let chain = world.chain()?;
    let waited = chain.confirm(Witnesses::node(&name), &goal, *within, is_included);
    verdict(world, &alias, id, Claim::OnChainOf(&name), waited.await).await
}

/// Waits until the transaction is in a final block of the node.
///
/// ```gherkin
/// When I submit funded transfer transaction "rent" of 10 LGO from wallet "ALICE" to wallet "BOB"
/// Then transaction "rent" is finalized on NODE_1 in 60 seconds
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Transactions, ChainFeature::Finality]),
    effect = Recalls(Recorded::Transaction, alias)
)]
#[then(expr = "transaction {string} is finalized on {node} in {duration}")]
async fn one_finalized(
    world: &mut TrellisWorld,
    alias: String,
    node: NodeRef,
    within: Within,
) -> Verdict {
    let name = world.resolve(&node).await?;
    let id = world.transaction_id(&alias)?;
    let goal = format!("{alias:?} to be final on {name}");
    let is_final = |view: &ChainView| is_final(view, &id, name.as_str());
    let waited = world
        .chain()?
        .confirm(Witnesses::node(&name), &goal, *within, is_final);
    verdict(world, &alias, id, Claim::OnChainOf(&name), waited.await).await
}

/// Waits until all transactions whose names begin with this text are in final blocks of the node.
/// The step fails if two of the names refer to the same transaction.
///
/// ```gherkin
/// When I submit funded transfer transaction "TX_1" of 100 LGO from wallet "ALICE" to wallet "BOB"
/// Then all transactions with prefix "TX" are finalized on NODE_2 in 2 minutes
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Transactions, ChainFeature::Finality]),
    effect = RecallsPrefix(prefix)
)]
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
        Some((alias, id)) => verdict(world, alias, *id, Claim::OnChainOf(&name), waited).await,
        None => world.passed(waited?),
    }
}

/// Asserts for this long that no running node has the transaction in a block of its chain.
/// As with any [invariant](../explanation/evidence.md#invariants), a node may be silent for 10 seconds, or for the time that `nodes may be silent for` allows.
/// If Trellis could not read some blocks, or no node ever knew the transaction, the result is [inconclusive](../how-to/chains.md#claim-that-a-transaction-is-absent).
///
/// ```gherkin
/// When I submit invalid transfer transaction "FORGED" to NODE_1
/// Then transaction "FORGED" is not included in 10 seconds
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Transactions]),
    counts_as(&[INVARIANT]),
    effect = Recalls(Recorded::Transaction, alias)
)]
#[then(expr = "transaction {string} is not included in {duration}")]
async fn not_included(world: &mut TrellisWorld, alias: String, within: Within) -> Verdict {
    let id = world.transaction_id(&alias)?;
    require_evidence(world, &alias)?;
    let what = format!("{alias:?} staying out of all chains");
    let breach = |view: &ChainView| included_anywhere(view, &id);
    let chain = chain_for_invariant(world)?;
    let sought = Sought::new(&chain, id);
    sought.await_search().await?;
    let is_known = |view: &ChainView| sought.is_search_complete(view);
    let checked = chain.confirm_never(&what, *within, is_known, breach);
    note_earlier_finality(world, &alias, &id)?;
    verdict(world, &alias, id, Claim::Absent, checked.await).await
}

/// Asserts that no running node has the transaction on its chain while the best chain grows by this many blocks.
/// The blocks must arrive within the timeout.
/// If Trellis could not read some blocks, or no node ever knew the transaction, the result is [inconclusive](../how-to/chains.md#claim-that-a-transaction-is-absent).
///
/// ```gherkin
/// When I submit invalid transfer transaction "FORGED" to NODE_1
/// Then transaction "FORGED" is not included for 3 blocks in 60 seconds
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Transactions]),
    counts_as(&[INVARIANT]),
    effect = Recalls(Recorded::Transaction, alias)
)]
#[then(expr = "transaction {string} is not included for {int} blocks in {duration}")]
async fn not_included_for(
    world: &mut TrellisWorld,
    alias: String,
    blocks: u64,
    within: Within,
) -> Verdict {
    let id = world.transaction_id(&alias)?;
    require_evidence(world, &alias)?;
    let what = format!("{alias:?} staying out of all chains");
    let breach = |view: &ChainView| included_anywhere(view, &id);
    let chain = chain_for_invariant(world)?;
    let sought = Sought::new(&chain, id);
    sought.await_search().await?;
    let is_known = |view: &ChainView| sought.is_search_complete(view);
    let checked = chain.confirm_never_for_blocks(&what, blocks, *within, is_known, breach);
    note_earlier_finality(world, &alias, &id)?;
    verdict(world, &alias, id, Claim::Absent, checked.await).await
}

/// A claim of absence is about the running nodes, which is easy to overlook if another one has the transaction.
fn note_earlier_finality(world: &TrellisWorld, alias: &str, id: &TxId) -> StepResult {
    let chain = world.chain()?;
    let is_hidden = |view: &ChainView| view.was_final(id) && !included_anywhere(view, id);
    if let Some(seen) = chain.chain().latest()
        && is_hidden(&seen.snapshot)
    {
        let text = format!(
            "note: {alias:?} has been final on a node; this step judges only the running nodes"
        );
        chain.cluster().progress().note(&text);
    }
    Ok(())
}

/// Waits until all nodes in the table have the transaction in their mempools at the same time.
/// A block can take it out quickly, so if the previous step submitted the transaction, the mempool that a node listed right after that counts too.
/// The step fails as soon as the transaction is final. It is inconclusive if a block may have taken the transaction between two looks.
///
/// ```gherkin
/// When I submit funded transfer transaction "TX_1" of 100 LGO from wallet "ALICE" to wallet "BOB"
/// Then transaction "TX_1" is pending in mempool of nodes in 10 seconds:
///   | node_name |
///   | NODE_1    |
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Mempool]),
    effect = Recalls(Recorded::Transaction, alias),
    effect = node_names(step)?.into_iter().map(NodeRef::Named).map(Mentions).collect::<Vec<_>>()
)]
#[then(expr = "transaction {string} is pending in mempool of nodes in {duration}:")]
async fn pending(world: &mut TrellisWorld, alias: String, within: Within, step: &Step) -> Verdict {
    let nodes = node_names(step).map_err(StepError::mistake)?;
    let id = world.transaction_id(&alias)?;
    let goal = format!("{alias:?} to be in the mempools");
    let (submitted_in, mut listed) = recorded_transaction(world, &alias)?.listed;
    let is_just_submitted = submitted_in + 1 == world.attempt.steps.begun;
    listed.retain(|_| is_just_submitted);
    let is_pending = |view: &ChainView| {
        let mut open = nodes.iter().filter(|node| !listed.contains(*node));
        open.all(|node| {
            view.node(node.as_str())
                .is_some_and(|it| it.has_pending(&id))
        })
    };
    let is_over = |view: &ChainView| {
        let mut open = nodes.iter().filter(|node| !listed.contains(*node));
        let node = open.find(|node| is_final(view, &id, node.as_str()))?;
        Some(format!("it is in a final block of {node}"))
    };
    let each = Witnesses::Each(nodes.clone());
    let chain = world.chain()?;
    let is_open = |node: &NodeName| nodes.contains(node) && !listed.contains(node);
    let open_in_blocks = || {
        let seen = chain.chain().latest();
        let has_it = |node: &&NodeName| {
            seen.as_ref()
                .is_some_and(|it| is_included(&it.snapshot, &id, node.as_str()))
        };
        nodes.iter().filter(|it| is_open(it)).filter(has_it).count()
    };
    let was_over = !is_just_submitted && open_in_blocks() > 0;
    let waited = chain
        .confirm_unless(is_over, each, &goal, *within, is_pending)
        .await;
    let waited = waited.map_err(|error| {
        if was_over || open_in_blocks() == 0 || error.kind() != Some(VerdictKind::Violation) {
            return error;
        }
        StepError::inconclusive(format!(
            "a block took {alias:?} before Trellis saw it in each mempool; let the chain make blocks more slowly\n{error}"
        ))
    });
    let waited = require_mempools(world, waited, is_open, |node| !node.has_pending(&id)).await;
    verdict(world, &alias, id, Claim::Pending, waited).await
}

/// Waits until no running node has the transaction in its mempool.
///
/// ```gherkin
/// When I submit funded transfer transaction "TX_1" of 100 LGO from wallet "ALICE" to wallet "BOB"
/// Then transaction "TX_1" is not pending in mempool of all nodes in 60 seconds
/// ```
#[phrase(needs_chain(&[ChainFeature::Mempool]), effect = Recalls(Recorded::Transaction, alias))]
#[then(expr = "transaction {string} is not pending in mempool of all nodes in {duration}")]
async fn not_pending(world: &mut TrellisWorld, alias: String, within: Within) -> Verdict {
    let id = world.transaction_id(&alias)?;
    require_evidence(world, &alias)?;
    let goal = format!("{alias:?} to be in no mempool");
    let is_gone = |view: &ChainView| all_mempools_known(view) && !pending_anywhere(view, &id);
    let chain = world.chain()?;
    let waited = chain.confirm(Witnesses::All, &goal, *within, is_gone).await;
    let waited = require_mempools(world, waited, |_| true, |node| node.has_pending(&id)).await;
    // A node may keep a transaction that no block can take.
    let waited = waited.map_err(|error| Absent::Transactions(&[id]).blame(chain, error));
    verdict(world, &alias, id, Claim::Absent, waited).await
}

/// Asserts that no running node has the transaction in its mempool while the best chain grows by this many blocks.
/// The blocks must arrive within the timeout.
///
/// ```gherkin
/// When I submit invalid transfer transaction "FORGED" to NODE_1
/// Then transaction "FORGED" remains not pending in mempool of all nodes for 3 blocks in 60 seconds
/// ```
#[phrase(
    needs_chain(&[ChainFeature::Mempool]),
    counts_as(&[INVARIANT]),
    effect = Recalls(Recorded::Transaction, alias)
)]
#[then(
    expr = "transaction {string} remains not pending in mempool of all nodes for {int} blocks in {duration}"
)]
async fn remains_not_pending(
    world: &mut TrellisWorld,
    alias: String,
    blocks: u64,
    within: Within,
) -> Verdict {
    let id = world.transaction_id(&alias)?;
    require_evidence(world, &alias)?;
    let what = format!("{alias:?} staying out of all mempools");
    let breach = |view: &ChainView| pending_anywhere(view, &id);
    let chain = chain_for_invariant(world)?;
    let checked =
        chain.confirm_never_for_blocks(&what, blocks, *within, all_mempools_known, breach);
    verdict(world, &alias, id, Claim::Absent, checked.await).await
}

/// Makes a failed wait inconclusive if the mempool of a node that it `concerns` is unknown, and no known one `refutes` the claim.
async fn require_mempools(
    world: &TrellisWorld,
    waited: StepResult<Evidence>,
    concerns: impl Fn(&NodeName) -> bool,
    refutes: impl Fn(&NodeView) -> bool,
) -> StepResult<Evidence> {
    let chain = world.chain()?;
    let (Err(error), Some(seen)) = (&waited, chain.chain().latest()) else {
        return waited;
    };
    let mut unread = None;
    for node in chain.running() {
        let view = seen.snapshot.node(node.name().as_str());
        match view.filter(|_| concerns(node.name())) {
            Some(view) if view.mempool.is_none() => unread = Some(node),
            Some(view) if refutes(view) => return waited,
            _ => {}
        }
    }
    let Some(node) = unread.filter(|_| error.kind() == Some(VerdictKind::Violation)) else {
        return waited;
    };
    // The observer does not keep the reason.
    let why = match world.interruptible(chain.source(&node)?.mempool()).await? {
        Ok(_) => format!("{} did not list it in the last poll", node.name()),
        Err(cause) => cause.to_string(),
    };
    Err(StepError::inconclusive(format!(
        "cannot read the mempool: {why}\n{error}"
    )))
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
    view.running().any(|node| is_included(view, id, &node.name))
}

fn pending_anywhere(view: &ChainView, id: &TxId) -> bool {
    view.running().any(|node| node.has_pending(id))
}

fn all_mempools_known(view: &ChainView) -> bool {
    view.running().all(|node| node.mempool.is_some())
}

/// What a step says about a transaction.
#[derive(Clone, Copy)]
enum Claim<'a> {
    OnChainOf(&'a NodeName),
    Pending,
    Absent,
}

/// The verdict for `result`. It is inconclusive if it rests on an absence, and Trellis may have missed the transaction.
async fn verdict(
    world: &TrellisWorld,
    alias: &str,
    id: TxId,
    claim: Claim<'_>,
    mut result: StepResult<Evidence>,
) -> Verdict {
    let chain = world.chain()?;
    let Some(seen) = chain.chain().latest() else {
        return world.passed(result?);
    };
    let view = &seen.snapshot;
    let sought = Sought::new(chain, id);
    let gap = |node: &NodeView| {
        sought
            .gap(view, node)
            .filter(|_| !is_included(view, &id, &node.name))
    };
    let rests_on_absence = match claim {
        Claim::Absent => result.is_ok(),
        _ => matches!(&result, Err(error) if error.kind() == Some(VerdictKind::Violation)),
    };
    if rests_on_absence {
        let unread = match claim {
            Claim::OnChainOf(name) => view.node(name.as_str()).and_then(gap),
            _ => None,
        };
        let doubt = match unread {
            None => world.interruptible(Box::pin(sought.doubt(view))).await?,
            unread => unread,
        };
        if let Some(doubt) = doubt {
            let unmet = result.err().map_or_default(|it| format!("\n{it}"));
            result = Err(StepError::inconclusive(format!(
                "cannot tell where {alias:?} is: {doubt}{unmet}"
            )));
        }
        result = result.map_err(|error| Absent::Transactions(&[id]).blame(chain, error));
    }
    let evidence = result.map_err(|error| {
        let lines = view.running().map(|node| {
            let state = match (view.inclusion(&id, &[&*node.name]), gap(node)) {
                (Some(Inclusion::Unseen), Some(gap)) => format!("unknown, since {gap}"),
                (Some(Inclusion::Unseen), None) if node.mempool.is_none() => {
                    "in no block".to_owned()
                }
                (Some(inclusion), _) => inclusion.to_string(),
                (None, _) => "unknown".to_owned(),
            };
            format!("\n  on {}: {state}", node.name)
        });
        let lines: String = lines.collect();
        error.with_text(format!("{error}\n{alias:?} ({id}):{lines}"))
    })?;
    world.passed(evidence)
}
