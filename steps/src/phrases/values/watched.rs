//! Values: phrases about the values that the application file watches.

use cucumber::{gherkin::Step, then, when};
use trellis_apps::{__private::existence_of, Claim, Condition, Quantifier};
use trellis_scenario::NodeValues;
use trellis_sessions::{StepError, StepResult};

use super::{
    ValueState, await_claim,
    effects::{has, has_all_within, has_within, reads, records, rows},
};
use crate::{
    phrase::{ConditionText, Effect, NodeRef, NodesRef, Topic, ValueText, Within, declare},
    world::{LEADER, TrellisWorld, Verdict},
};

declare! {
    Topic::Values.phrase();
    "{nodes} has/have {condition}" => effects(has),
    "{nodes} has/have {condition} within {duration}" => effects(has_within),
    "{nodes} has/have all of these within {duration}:" => effects(has_all_within).example("| status/term >= 1 |"),
    "I record {value} of {node} as {string}" => passive().effects(|step| {
        let mentions = vec![Effect::Mentions(step.get(1)?)];
        Ok([reads(step)?, mentions, records(step, 2)?].concat())
    }),
}

/// The claim that a phrase makes. A node that it names by a role must have that role at the same time.
async fn claim(
    world: &mut TrellisWorld,
    nodes: &NodesRef,
    conditions: &[String],
) -> StepResult<(NodeValues, Claim)> {
    let node = nodes.node();
    let role = match &node {
        Some(NodeRef::Leader) => Some(LEADER),
        node => node.as_ref().and_then(NodeRef::present_role),
    };
    claim_with_role(world, nodes, conditions, role).await
}

pub(super) async fn claim_with_role(
    world: &mut TrellisWorld,
    nodes: &NodesRef,
    conditions: &[String],
    role: Option<&str>,
) -> StepResult<(NodeValues, Claim)> {
    let (kind, nodes) = (nodes.kind(), nodes.resolve(world).await?);
    let values = world.values()?;
    let state = world.extension_mut::<ValueState>();
    let mut parsed = Vec::new();
    for text in conditions {
        let condition = state.fill_condition(text)?.parse::<Condition>();
        parsed.push(condition.map_err(StepError::mistake)?);
    }
    if let (Some(role), Quantifier::Node(node)) = (role, &nodes) {
        parsed.extend(values.file().role_condition(role, node));
    }
    let claim = Claim::has(values.file(), nodes, parsed, values.size());
    Ok((values, claim.map_err(StepError::mistake)?.among(kind)))
}

/// Asks the running nodes now. For example `exactly 1 node has status/role = leader`.
#[then(expr = "{nodes} has/have {condition}")]
async fn has_now(world: &mut TrellisWorld, nodes: NodesRef, condition: ConditionText) -> Verdict {
    let (values, mut claim) = claim(world, &nodes, &[condition.to_string()]).await?;
    let proof = values.watcher().prove(&mut claim);
    world.passed(world.interruptible(proof).await??.evidence)
}

/// Waits until the condition holds on this many nodes at the same time. `no node` and `at most` would pass at once, and are refused before the run. For example `every node has status/height >= 10 within 30 seconds`.
#[then(expr = "{nodes} has/have {condition} within {duration}")]
async fn has_in_time(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    condition: ConditionText,
    within: Within,
) -> Verdict {
    let (values, claim) = claim(world, &nodes, &[condition.to_string()]).await?;
    await_claim(world, &values, claim, *within).await
}

/// The same for all conditions in the table, one in each row.
#[then(expr = "{nodes} has/have all of these within {duration}:")]
async fn has_all_in_time(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    within: Within,
    step: &Step,
) -> Verdict {
    let conditions = rows(step).map_err(StepError::mistake)?;
    let (values, claim) = claim(world, &nodes, &conditions).await?;
    await_claim(world, &values, claim, *within).await
}

/// Records a value of a node. Later steps, tables and bodies refer to it as `{{ name }}`. For example `I record status/term of the leader as "term"`.
#[when(expr = "I record {value} of {node} as {string}")]
async fn record(
    world: &mut TrellisWorld,
    value: ValueText,
    node: NodeRef,
    name: String,
) -> StepResult {
    let node = world.resolve(&node).await?;
    let values = world.values()?;
    let text = world
        .extension_mut::<ValueState>()
        .fill_condition(&value.to_string())?;
    let nodes = Quantifier::Node(node.clone());
    let conditions = vec![existence_of(text.parse().map_err(StepError::mistake)?)];
    let mut claim =
        Claim::has(values.file(), nodes, conditions, values.size()).map_err(StepError::mistake)?;
    let view = values.watcher().check(&mut claim);
    let view = world.interruptible(view).await??;
    let found = claim.value_of(&node, &view);
    let found = found.ok_or_else(|| StepError::violation(format!("{node} has no {text}")))?;
    world
        .extension_mut::<ValueState>()
        .recorded
        .insert(name, found);
    Ok(())
}
