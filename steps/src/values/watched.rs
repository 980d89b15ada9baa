//! Values: phrases about the values that the application file watches.

use std::time::Duration;

use cucumber::{gherkin::Step, then, when};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use trellis_apps::{Claim, Condition};
use trellis_scenario::NodeValues;

use super::{
    ValueState,
    effects::{always_has, has, has_all_within, has_within, reads, records, rows},
    masked,
    parameters::{ConditionText, NodesRef, ValueText},
};
use crate::{
    Extension, NodeRef, StepError, StepResult, TrellisWorld, Within, effect::Effect, effects,
};

effects! {
    "{nodes} has/have {condition}" => has,
    "{nodes} has/have {condition} within {duration}" => has_within,
    "{nodes} has/have all of these within {duration}:" => has_all_within,
    "for {duration}, {nodes} has/have {condition}" => always_has,
    "from now on, {nodes} has/have {condition}" => has,
    "I record {value} of {node} as {string}" => |step| {
        let mentions = vec![Effect::Mentions(step.get(1)?)];
        Ok([reads(step)?, mentions, records(step, 2)?].concat())
    },
}

/// The claim that a phrase makes.
async fn claim(
    world: &mut TrellisWorld,
    nodes: &NodesRef,
    conditions: &[String],
) -> StepResult<(NodeValues, Claim)> {
    let nodes = nodes.resolve(world).await?;
    let values = world.values()?;
    let state = world.extension_mut::<ValueState>();
    let mut parsed = Vec::new();
    for text in conditions {
        let condition = state.fill_condition(text)?.parse::<Condition>();
        parsed.push(condition.map_err(StepError::new)?);
    }
    let claim = Claim::has(values.file(), nodes, parsed, values.size());
    Ok((values, claim.map_err(StepError::new)?))
}

/// Polls all running nodes once. For example `exactly 1 node has status/role = leader`.
#[then(expr = "{nodes} has/have {condition}")]
async fn has_now(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    condition: ConditionText,
) -> StepResult {
    let (values, mut claim) = claim(world, &nodes, &[condition.to_string()]).await?;
    let view = values.watcher().check(&mut claim);
    let view = world.interruptible(view).await?;
    world.mask_error(view)?;
    Ok(())
}

/// Waits until the condition holds in one poll of all running nodes. `no node` and `at most` would pass at once, and are refused before the run. For example `every node has status/height >= 10 within 30 seconds`.
#[then(expr = "{nodes} has/have {condition} within {duration}")]
async fn has_in_time(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    condition: ConditionText,
    within: Within,
) -> StepResult {
    let (values, claim) = claim(world, &nodes, &[condition.to_string()]).await?;
    world.await_claim(&values, claim, *within).await?;
    Ok(())
}

/// The same for all conditions in the table, one in each row, in one poll.
#[then(expr = "{nodes} has/have all of these within {duration}:")]
async fn has_all_in_time(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    within: Within,
    step: &Step,
) -> StepResult {
    let conditions = rows(step).map_err(StepError::new)?;
    let (values, claim) = claim(world, &nodes, &conditions).await?;
    world.await_claim(&values, claim, *within).await?;
    Ok(())
}

/// Polls for this long, and fails as soon as the condition is false. With `no node`, it must never be true. For example `for 5 seconds, no node has status/role = leader`.
#[then(expr = "for {duration}, {nodes} has/have {condition}")]
async fn has_always(
    world: &mut TrellisWorld,
    duration: Within,
    nodes: NodesRef,
    condition: ConditionText,
) -> StepResult {
    let (values, claim) = claim(world, &nodes, &[condition.to_string()]).await?;
    let mut guard = values.watcher().guard(claim);
    let held = world.interruptible(guard.hold(*duration, true)).await?;
    world.mask_error(held)
}

/// Checks every poll from now on until after the last step. It must be seen to be true at least once. When it is false, the scenario fails, with the step that was running and the values of all nodes. For example `from now on, at most 1 node has status/role = leader`.
#[then(expr = "from now on, {nodes} has/have {condition}")]
async fn has_from_now_on(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    condition: ConditionText,
) -> StepResult {
    let (values, claim) = claim(world, &nodes, &[condition.to_string()]).await?;
    world.guard(&values, claim).await
}

/// The tasks that watch claims `from now on`.
#[derive(Default)]
struct Invariants {
    end: CancellationToken,
    running: TaskTracker,
}

impl Extension for Invariants {}

impl TrellisWorld {
    /// Evaluates all claims `from now on` once more, because the last step may have breached one.
    pub(crate) async fn finish_invariants(&mut self) {
        let Invariants { end, running } = std::mem::take(self.extension_mut());
        end.cancel();
        running.close();
        running.wait().await;
    }

    /// Lets the scenario fail when `claim` is false from now on.
    pub(super) async fn guard(&mut self, values: &NodeValues, claim: Claim) -> StepResult {
        let mut guard = values.watcher().guard(claim);
        let first = guard.hold(Duration::ZERO, false);
        let first = self.interruptible(first).await?;
        self.mask_error(first)?;
        let secrets = self.extension_mut::<ValueState>().secrets.clone();
        let journal = self.journal().clone();
        let name = self.masked(&format!("watching for {guard}"));
        let Invariants { end, running } = self.extension_mut();
        let end = end.clone();
        let watch = async move {
            let unmet = match end.run_until_cancelled(guard.breached()).await {
                Some(breach) => Some(breach),
                None => guard.hold(Duration::ZERO, true).await.err(),
            };
            if let Some(unmet) = unmet {
                journal.violated(masked(&unmet.to_string(), &secrets));
            }
        };
        values
            .cluster()
            .tasks()
            .spawn(name, running.track_future(watch));
        Ok(())
    }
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
        .fill(&value.to_string())?;
    let nodes = trellis_apps::Quantifier::Node(node.clone());
    let conditions = vec![text.parse::<Condition>().map_err(StepError::new)?];
    let mut claim =
        Claim::has(values.file(), nodes, conditions, values.size()).map_err(StepError::new)?;
    let view = values.watcher().check(&mut claim);
    let view = world.interruptible(view).await?;
    let view = world.mask_error(view)?;
    let found = claim.value_of(&node, &view);
    let found = found.ok_or_else(|| StepError::new(format!("{node} has no {text}")))?;
    world
        .extension_mut::<ValueState>()
        .recorded
        .insert(name, found);
    Ok(())
}
