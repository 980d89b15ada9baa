//! Sync: These steps check that the nodes are synced to the public chain, and that they stay so.

use std::{sync::Arc, time::Duration};

use tokio::sync::watch;
use trellis_chain::sync::{self, Conclusion, LocalState, SYNCED_WITHIN, SyncProgress};
use trellis_domain::{Evidence, VerdictKind};
use trellis_harness::{
    phrase::Within,
    world::{Passed, TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_sessions::{Needs, StepError, StepResult, chain::ChainSession};

use super::{PHRASE, Proxies};
use crate::phrases::{chain::chain_for_invariant, values::invariants::INVARIANT};

const NOT_ASKED: &str = "no node was queried yet";

/// Waits up to 5 minutes until all running nodes are [synced](../how-to/sync-check.md#verdicts) to the public peers.
/// A public node that your nodes have joined does not count as one of them.
/// The step fails at once if a node is on another network.
/// It cannot pass while too few peers are reachable.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And a cluster of 1 node
/// Then I wait for all nodes to be synced to the chain
/// ```
#[phrase]
#[then(expr = "I wait for all nodes to be synced to the chain")]
async fn synced(world: &mut TrellisWorld) -> Verdict {
    await_synced(world, SYNCED_WITHIN).await
}

/// Waits up to the given time until all running nodes are synced to the public peers.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And a cluster of 1 node
/// Then I wait for all nodes to be synced to the chain in 20 minutes
/// ```
#[phrase]
#[then(expr = "I wait for all nodes to be synced to the chain in {duration}")]
async fn synced_in(world: &mut TrellisWorld, within: Within) -> Verdict {
    await_synced(world, *within).await
}

/// Asserts until the scenario ends that all running nodes [stay synced](../how-to/sync-check.md#stay-synced) to the public peers.
/// It fails if a node lacks a block of the peers for more than 5 seconds, stops finalizing, or stays on another branch.
/// A node that a step stops, pauses or cuts off is excused until it has had time to catch up.
///
/// ```gherkin
/// Given a local public chain of 3 nodes with 20 blocks
/// And a cluster of 2 nodes
/// And I wait for all nodes to be synced to the chain
/// Then from now on, all nodes stay synced to the public chain
/// When I restart NODE_2
/// ```
#[phrase(counts_as(&[INVARIANT]))]
#[then(expr = "from now on, all nodes stay synced to the public chain")]
async fn stay_synced(world: &mut TrellisWorld) -> Verdict {
    let chain = chain_for_invariant(world)?;
    let mut invariant = chain.sync_invariant()?;
    check_followers(&chain)?;
    let (sender, latest) = watch::channel(NOT_ASKED.to_owned());
    let confirmed = invariant.confirm(|it| drop(sender.send_replace(it.to_string())));
    let goal = "the public peers to confirm all nodes";
    let seen = || latest.borrow().clone();
    let confirmed = world.watched(Needs::AnyNode, goal, SYNCED_WITHIN, seen, confirmed);
    let compared = confirmed.await?.map_err(StepError::of_lapse)?;
    compared.inspect(|text| world.report(text));
    chain.keep_synced(invariant);
    Ok(Passed::pending())
}

fn check_followers(chain: &ChainSession) -> StepResult {
    if chain.followers().is_empty() {
        return Err(StepError::inconclusive(
            "no node is running that could be synced",
        ));
    }
    Ok(())
}

async fn await_synced(world: &TrellisWorld, within: Duration) -> Verdict {
    let chain = world.chain()?;
    let comparison = chain.sync()?;
    check_followers(chain)?;
    let (sender, latest) = watch::channel(NOT_ASKED.to_owned());
    let concluded = comparison.conclude(within, |it| drop(sender.send_replace(it.to_string())));
    let goal = "all nodes to be synced to the public chain";
    let seen = || latest.borrow().clone();
    let concluded = world.watched(Needs::AnyNode, goal, within, seen, concluded);
    let Conclusion {
        report,
        text,
        left_out,
    } = concluded.await?.map_err(StepError::of_lapse)?;
    if let Some(Proxies(Some(rough))) = world.extension() {
        world.report(&rough.requests());
    }
    let verdict = &report.progress.verdict;
    if verdict.is_synced() {
        world.report(&text);
        let evidence = evidence(&report.progress, &left_out)?;
        return world.passed(chain.cluster().with_left_out(evidence));
    }
    let text = if report.timed_out {
        format!("waited {within:?} for {goal}; last seen:\n{text}")
    } else {
        text
    };
    let is_refuted = match verdict.verdict {
        sync::Verdict::Forked | sync::Verdict::OtherNetwork { .. } => true,
        sync::Verdict::NotYet => verdict.locals.iter().any(|it| {
            matches!(
                it.state,
                LocalState::Behind { .. } | LocalState::NotFinal { .. } | LocalState::Forked { .. }
            )
        }),
        sync::Verdict::Synced | sync::Verdict::NoTarget(_) => false,
    };
    Err(StepError::of(VerdictKind::of_unmet(is_refuted), text))
}

/// The nodes, and the peers that confirm them.
fn evidence(last: &SyncProgress, left_out: &[(Arc<str>, String)]) -> StepResult<Evidence> {
    let locals = last.verdict.locals.iter().map(|it| &it.name);
    let peers = last.verdict.peers.iter().map(|it| &it.name);
    let peers = peers.filter(|name| left_out.iter().all(|it| it.0 != **name));
    let evidence = Evidence::of_answers(locals.chain(peers).map(|it| (it, 1)), last.elapsed)?;
    Ok(left_out.iter().fold(evidence, |all, (peer, reason)| {
        all.leaving_out(peer, reason)
    }))
}
