//! Values: These steps check the values that Trellis polls from each node, which the application file lists in `watch`.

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
    "{nodes} has/have all of these within {duration}:" => effects(has_all_within),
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

/// Asks the running nodes now, and asserts that they meet the condition.
///
/// ```gherkin
/// Then exactly 1 node has status/role = leader
/// ```
#[then(expr = "{nodes} has/have {condition}")]
async fn has_now(world: &mut TrellisWorld, nodes: NodesRef, condition: ConditionText) -> Verdict {
    let (values, mut claim) = claim(world, &nodes, &[condition.to_string()]).await?;
    let proof = values.watcher().prove(&mut claim);
    world.passed(world.interruptible(proof).await??.evidence)
}

/// Waits until the given nodes meet the condition at the same time.
/// The check refuses `no node` and `at most` here, because the step would pass at once.
///
/// ```gherkin
/// Then every node has status/height >= 10 within 30 seconds
/// ```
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

/// Waits until the given nodes meet all conditions in the table at the same time.
/// The table has one condition in each row.
///
/// ```gherkin
/// Then NODE_2 has all of these within 30 seconds:
///   | status/role = follower |
///   | status/term >= 2       |
/// ```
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

/// Saves a value of a node under a name.
/// Later steps, tables and bodies refer to the value as `{{ name }}`.
///
/// ```gherkin
/// When I record status/term of the leader as "term"
/// And I kill the leader
/// Then every node has status/term > {{ term }} within 10 seconds
/// ```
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
