//! Comparisons: These steps compare a watched value between nodes, or over time.

use trellis_clock::{Instant, sleep_until};
use trellis_harness::{
    phrase::{
        Count, Declaration, Effect, EffectClaim, KindRef, NodesRef, Rise, Topic, ValueText, Within,
        require,
    },
    world::{Marks, TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_scenario::NodeValues;
use trellis_sessions::{StepError, StepResult};
use trellis_watch::{Claim, Comparison, Mark, Quantifier};

use super::{
    await_claim,
    effects::{check_wait, takes_time},
};

const PHRASE: Declaration = Topic::Values.phrase();

fn claims_rise(value: &ValueText, nodes: &NodesRef) -> Effect {
    let rise = rise_of(value, nodes);
    Effect::Claims(if nodes.is_zero() {
        EffectClaim::NeverRises(rise)
    } else {
        EffectClaim::Rises(rise)
    })
}

fn rise_of(value: &ValueText, nodes: &NodesRef) -> Rise {
    Rise {
        value: value.to_string(),
        nodes: nodes.to_string(),
        cluster: None,
    }
}

pub(super) fn claim(
    world: &mut TrellisWorld,
    value: &ValueText,
    comparison: Comparison,
) -> StepResult<(NodeValues, Claim)> {
    let values = world.values()?;
    let value = world.value_state().value(value)?;
    let claim = Claim::compares(values.file(), &value, comparison, values.size());
    Ok((values, claim.map_err(StepError::mistake)?))
}

async fn wait(
    world: &mut TrellisWorld,
    value: &ValueText,
    comparison: Comparison,
    within: Within,
) -> Verdict {
    let (values, claim) = claim(world, value, comparison)?;
    await_claim(world, &values, claim, *within).await
}

/// Waits until all running nodes have the same value at the same time.
/// Nodes that all report `null` do not count as agreeing.
///
/// ```gherkin
/// Then the nodes agree on status/leader within 10 seconds
/// ```
#[phrase(effect = value.watched()?)]
#[then(expr = "the nodes agree on {value} within {duration}")]
async fn agree(world: &mut TrellisWorld, value: ValueText, within: Within) -> Verdict {
    wait(world, &value, Comparison::Same, within).await
}

/// Waits until all running nodes of one kind have the same value at the same time.
///
/// ```gherkin
/// Given a cluster of 2 data and 3 sentinel nodes
/// Then the sentinel nodes agree on master/port within 10 seconds
/// ```
#[phrase(effect = value.watched()?)]
#[then(expr = "the {node_kind} nodes agree on {value} within {duration}")]
async fn agree_in_kind(
    world: &mut TrellisWorld,
    kind: KindRef,
    value: ValueText,
    within: Within,
) -> Verdict {
    let (values, claim) = claim(world, &value, Comparison::Same)?;
    let claim = claim.among(Some(kind.0));
    await_claim(world, &values, claim, *within).await
}

/// Waits until no two running nodes have the same value.
///
/// ```gherkin
/// Then every node has a different status/id within 10 seconds
/// ```
#[phrase(effect = value.watched()?)]
#[then(expr = "every node has a different {value} within {duration}")]
async fn differ(world: &mut TrellisWorld, value: ValueText, within: Within) -> Verdict {
    wait(world, &value, Comparison::Different, within).await
}

/// Waits until the highest and the lowest value among the nodes differ by at most this much.
///
/// ```gherkin
/// Then status/height differs by at most 2 between nodes within 30 seconds
/// ```
#[phrase(effect = value.watched()?)]
#[then(expr = "{value} differs by at most {count} between nodes within {duration}")]
async fn spread(
    world: &mut TrellisWorld,
    value: ValueText,
    count: Count,
    within: Within,
) -> Verdict {
    wait(world, &value, Comparison::Within(*count), within).await
}

/// Waits until the sum of the values of all running nodes equals this number.
///
/// ```gherkin
/// Then metric connections adds up to 3 over all nodes within 10 seconds
/// ```
#[phrase(effect = value.watched()?)]
#[then(expr = "{value} adds up to {count} over all nodes within {duration}")]
async fn sum(world: &mut TrellisWorld, value: ValueText, count: Count, within: Within) -> Verdict {
    wait(world, &value, Comparison::AddsUpTo(*count), within).await
}

/// Waits until the value is at least this much higher than it was [before the preceding `When` and its `And` steps](../explanation/effects.md).
/// A counter that did not exist before counts from 0.
///
/// With a number of nodes, as in `on exactly 2 nodes`, Trellis watches for the whole time, because the value could still rise on another node.
/// That is not necessary if the number covers all nodes.
/// If another step has waited since the `When`, a claim `on exactly 0 nodes` counts only from its own beginning.
///
/// ```gherkin
/// When I send POST /orders to NODE_1
/// Then metric orders_total rises by 1 on NODE_1 within 5 seconds
/// ```
#[phrase(
    check = check_wait(&nodes, within),
    effect = value.watched()?,
    effect = claims_rise(&value, &nodes)
)]
#[then(expr = "{value} rises by {count} on {nodes} within {duration}")]
async fn rise(
    world: &mut TrellisWorld,
    value: ValueText,
    count: Count,
    nodes: NodesRef,
    within: Within,
) -> Verdict {
    await_rise(world, &value, (*count, false), &nodes, within).await
}

/// Asserts that the value rises by this much and no more, counted from [before the preceding `When` and its `And` steps](../explanation/effects.md).
/// Trellis watches for the whole time, because the value could still rise further.
///
/// ```gherkin
/// When I send POST /orders to NODE_1
/// Then metric orders_total rises by exactly 1 on NODE_1 within 5 seconds
/// ```
#[phrase(
    check = takes_time(within),
    check = check_wait(&nodes, within),
    check = require(*count > 0, "expect at least 1; for a value that must not rise, record it before the action, and compare it afterwards"),
    effect = value.watched()?,
    effect = claims_rise(&value, &nodes)
)]
#[then(expr = "{value} rises by exactly {count} on {nodes} within {duration}")]
async fn exact_rise(
    world: &mut TrellisWorld,
    value: ValueText,
    count: Count,
    nodes: NodesRef,
    within: Within,
) -> Verdict {
    await_rise(world, &value, (*count, true), &nodes, within).await
}

/// If the rise `is_limit`, the value must not rise further.
async fn await_rise(
    world: &mut TrellisWorld,
    value: &ValueText,
    (by, is_limit): (usize, bool),
    nodes: &NodesRef,
    within: Within,
) -> Verdict {
    let rise = Rise {
        cluster: world.cluster()?.name().cloned(),
        ..rise_of(value, nodes)
    };
    let (kind, nodes) = (nodes.kind(), nodes.resolve(world).await?);
    let comparison = Comparison::RisesBy {
        by,
        is_limit,
        nodes: nodes.clone(),
    };
    let (values, claim) = claim(world, value, comparison)?;
    let size = match &kind {
        Some(kind) => world.nodes_of_kind(kind)?.len(),
        None => values.size(),
    };
    let mut claim = claim.among(kind);
    let marks = Marks::of_window(world).filter_map(|it| it.values.get(&rise));
    Mark::apply(marks, &mut claim);
    if !is_limit && !matches!(nodes, Quantifier::Exactly(wanted) if wanted < size) {
        return await_claim(world, &values, claim, *within).await;
    }
    Marks::note_window(world);
    // The value may rise further, or on other nodes, so the number is final only when the time is over.
    let (watcher, end) = (values.watcher(), Instant::now() + *within);
    let proof = async {
        watcher.prove_within(&mut claim, *within).await?;
        sleep_until(end).await;
        watcher.prove(&mut claim).await
    };
    world.passed(world.interruptible(proof).await??.evidence)
}
