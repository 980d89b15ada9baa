//! Values: These steps check the values that Trellis polls from each node, which the application file lists in `watch`.

use cucumber::gherkin::Step;
use trellis_harness::{
    phrase::{
        ConditionText, Declaration, Effect, NodeRef, NodesRef, Template, Topic, ValueText, Within,
    },
    world::{LEADER, TrellisWorld, Verdict, names::condition_of},
};
use trellis_macros::phrase;
use trellis_requests::Condition;
use trellis_scenario::NodeValues;
use trellis_sessions::{StepError, StepResult};
use trellis_watch::{Claim, Quantifier};

use super::{
    await_claim,
    effects::{conditions, records},
};

const PHRASE: Declaration = Topic::Values.phrase();

fn watched_in_table(step: &Step) -> Result<Vec<(Template, Effect)>, String> {
    let effects = |it: &ConditionText| Ok((it.template()?, it.watched()?));
    conditions(step)?.iter().map(effects).collect()
}

/// The claim that a phrase makes. A node that it names by a role must have that role at the same time.
async fn claim(
    world: &mut TrellisWorld,
    nodes: &NodesRef,
    conditions: &[ConditionText],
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
    conditions: &[ConditionText],
    role: Option<&str>,
) -> StepResult<(NodeValues, Claim)> {
    let (kind, nodes) = (nodes.kind(), nodes.resolve(world).await?);
    let values = world.values()?;
    let parsed = conditions.iter().map(|it| condition_of(world, it));
    let mut parsed = parsed.collect::<StepResult<Vec<_>>>()?;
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
#[phrase(effect = condition.watched()?)]
#[then(expr = "{nodes} has/have {condition}")]
async fn has_now(world: &mut TrellisWorld, nodes: NodesRef, condition: ConditionText) -> Verdict {
    let (values, mut claim) = claim(world, &nodes, &[condition]).await?;
    let proof = values.watcher().prove(&mut claim);
    world.passed(world.interruptible(proof).await??.evidence)
}

/// Waits until the given nodes meet the condition at the same time.
/// The check refuses `no node` and `at most` here, because the step would pass at once.
///
/// ```gherkin
/// Then every node has status/height >= 10 within 30 seconds
/// ```
#[phrase(check = nodes.check_awaitable(), effect = condition.watched()?)]
#[then(expr = "{nodes} has/have {condition} within {duration}")]
async fn has_in_time(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    condition: ConditionText,
    within: Within,
) -> Verdict {
    let (values, claim) = claim(world, &nodes, &[condition]).await?;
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
#[phrase(
    check = nodes.check_awaitable(),
    effect = watched_in_table(step)?
)]
#[then(expr = "{nodes} has/have all of these within {duration}:")]
async fn has_all_in_time(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    within: Within,
    step: &Step,
) -> Verdict {
    let conditions = conditions(step).map_err(StepError::mistake)?;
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
#[phrase(passive, effect = value.watched()?, effect = records(name)?)]
#[when(expr = "I record {value} of {node} as {string}")]
async fn record(
    world: &mut TrellisWorld,
    value: ValueText,
    node: NodeRef,
    name: String,
) -> StepResult {
    let node = world.resolve(&node).await?;
    let values = world.values()?;
    let value = world.value_state().value(&value)?;
    let nodes = Quantifier::Node(node.clone());
    let conditions = vec![Condition::existence_of(value.clone())];
    let mut claim =
        Claim::has(values.file(), nodes, conditions, values.size()).map_err(StepError::mistake)?;
    let view = values.watcher().check(&mut claim);
    let view = world.interruptible(view).await??;
    let found = claim.value_of(&node, &view);
    let found = found.ok_or_else(|| StepError::violation(format!("{node} has no {value}")))?;
    world.value_state().recorded.insert(name, found);
    Ok(())
}
