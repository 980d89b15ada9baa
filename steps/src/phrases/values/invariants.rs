//! Invariants: An *invariant* is a condition that must stay true for some time, or until the scenario ends.
//!
//! Trellis polls each node five times a second, and once more before it takes a node down.
//! If a breach involves several nodes, Trellis asks them again to confirm it.
//! An invariant also fails if a running node gives no usable response for 5 seconds, unless a fault explains that.
//! An invariant about `the leader` follows the node that leads when the step begins, and fails if another node takes over.

use std::time::Duration;

use futures::future::{BoxFuture, FutureExt as _, join_all, pending};
use tokio_util::sync::CancellationToken;
use trellis_apps::{Call, Section};
use trellis_domain::{Evidence, VerdictKind};
use trellis_harness::{
    phrase::{
        Companion, ConditionText, Declaration, Effect, NodeRef, NodesRef, Position, RequestText,
        RoleRef, Topic, ValueText, Within, require,
    },
    world::{Ending, Extension, Passed, TrellisWorld, Verdict, names::condition_of},
};
use trellis_macros::{async_trait, phrase};
use trellis_scenario::NodeValues;
use trellis_sessions::{StepError, StepResult};
use trellis_watch::{Claim, Comparison, Guard, Quantifier, SILENCE_MAX};

use super::{
    comparisons,
    effects::check_of_answer,
    outgoing::request_of,
    streams::{scope_of, streams_of},
    waits::{keep_last_exchanges, polls, skips_answer},
    watched::claim_with_role,
};

/// The length of one wait for another holder of a role.
const TAKEOVER_WITHIN: Duration = Duration::from_hours(1);

/// The phrases that `nodes may be silent for` applies to.
pub(crate) const INVARIANT: Companion = Companion(&["from now on", "for {duration}"]);

const PHRASE: Declaration = Topic::Values.phrase();

/// The claims `from now on`.
#[derive(Default)]
struct Invariants {
    /// Each with the text of its step.
    guards: Vec<(String, Guard, NodeValues)>,
    /// Ends the tasks that report breaches.
    end: CancellationToken,
}

#[async_trait]
impl Extension for Invariants {
    /// Checks all claims once more, because the last step may have breached one, and records their evidence.
    async fn finish(&mut self, ending: &Ending) {
        std::mem::take(&mut self.end).cancel();
        let guards = std::mem::take(&mut self.guards);
        let results = join_all(guards.iter().map(|(_, it, _)| it.prove(Duration::ZERO))).await;
        let journal = ending.cluster.journal();
        for ((step, _, values), result) in guards.into_iter().zip(results) {
            values.take_invariant(&step);
            match result {
                Ok(evidence) => journal.passed(step, evidence),
                Err(unmet) => journal.failed(unmet.verdict_kind(), unmet.to_string()),
            }
        }
    }
}

/// Sets how long later invariants tolerate nodes that do not respond.
/// Use it if your nodes stop responding during an election, or while they have no quorum.
/// It also applies to invariants about a chain.
///
/// ```gherkin
/// When nodes may be silent for 20 seconds
/// Then from now on, at most 1 node has status/role = leader
/// ```
#[phrase(
    companions(&[(Position::Later, INVARIANT)]),
    ends_windows,
    check = require(!duration.is_zero(), "every node is silent between two polls; allow more than 0 seconds")
)]
#[given(expr = "nodes may be silent for {duration}")]
fn allow_silence(world: &mut TrellisWorld, duration: Within) {
    world.attempt.steps.silence_max = Some(*duration);
}

/// Polls the nodes for this long, and fails as soon as the claim is false.
/// With `no node`, the condition must never be true on any node.
///
/// ```gherkin
/// When I stop a majority of the nodes
/// Then for 5 seconds, no node has status/role = leader
/// ```
#[phrase(counts_as(&[INVARIANT]), check = definite(&nodes), effect = condition.watched()?)]
#[then(expr = "for {duration}, {nodes} has/have {condition}")]
async fn has_always(
    world: &mut TrellisWorld,
    duration: Within,
    nodes: NodesRef,
    condition: ConditionText,
) -> Verdict {
    let (values, claim) = claim(world, &nodes, &condition).await?;
    let evidence = hold(world, &values, &nodes, claim, *duration).await?;
    world.passed(evidence)
}

/// Repeats a request for this long, and fails as soon as a response does not meet the condition.
/// A [stream](streams.md) must be opened before the action whose messages the condition is about, and must stay open for the whole time.
///
/// ```gherkin
/// Then for 2 seconds, NODE_1 answers GET /orders/7 with /status = placed
/// ```
#[phrase(
    counts_as(&[INVARIANT]),
    check = definite(&nodes),
    check = check_of_answer(&condition),
    effect = polls(&request),
    effect = skips_answer(&nodes),
    effect = denies_messages(&nodes, &condition)?.then(|| Effect::DeniesMessages(request.to_string()))
)]
#[then(expr = "for {duration}, {nodes} answer(s) {request} with {condition}")]
async fn answers_always(
    world: &mut TrellisWorld,
    duration: Within,
    nodes: NodesRef,
    request: RequestText,
    condition: ConditionText,
) -> Verdict {
    let quantifier = nodes.resolve(world).await?;
    let values = world.values()?;
    let request = request_of(world, &request, None).await?;
    let is_negative = denies_messages(&nodes, &condition).map_err(StepError::mistake)?;
    let condition = condition_of(world, &condition.of_response())?;
    let (claim, expectation) =
        Claim::of_lasting_responses(quantifier, request.clone(), condition, values.size());
    expectation.set_scope(scope_of(world));
    let streams = streams_of(world);
    let mut asked = values.cluster().all_nodes();
    asked.retain(|it| claim.node().is_none_or(|only| only == it.name()));
    asked.retain(|it| nodes.kind().is_none() || nodes.kind() == it.kind);
    let gap = || {
        let mut clients = asked.iter().filter_map(|it| values.client(it.name()).ok());
        clients.find_map(|it| Call::doubt_of_stream(&it, &request, &streams))
    };
    if let Some(gap) = gap() {
        return Err(StepError::inconclusive(gap));
    }
    let held = tokio::select! {
        held = hold(world, &values, &nodes, claim.among(nodes.kind()), *duration) => held,
        // A stream that has ended can never show the rest of the period.
        end = expectation.stream_ends() => Err(StepError::inconclusive(end)),
    };
    let late = if is_negative {
        expectation.doubt_of_opening()
    } else {
        None
    };
    // A fault excuses the silence of a node, but not the messages that its stream has missed.
    let mut verdict = match (held, gap().or(expectation.end_of_stream()).or(late)) {
        (Ok(_), Some(end)) => Err(StepError::inconclusive(end)),
        (held, _) => held.and_then(|evidence| world.passed(evidence)),
    };
    keep_last_exchanges(world, &expectation, &mut verdict);
    verdict
}

/// Whether a message that a stream has missed could make the assertion false.
fn denies_messages(nodes: &NodesRef, condition: &ConditionText) -> Result<bool, String> {
    let condition = condition.of_response().sample()?;
    let reads_body = Section::of(&condition.value) == Some(Section::Body);
    Ok(reads_body && (nodes.may_be_none() || condition.needs_all_messages()))
}

async fn hold(
    world: &TrellisWorld,
    values: &NodeValues,
    nodes: &NodesRef,
    claim: Claim,
    duration: Duration,
) -> StepResult<Evidence> {
    let takeover = takeover_of(world, nodes, &claim);
    let mut guard = values.watcher().guard(claim, silence_max(world));
    let held = async {
        // The time counts from the first answers.
        guard.hold(Duration::ZERO, false).await?;
        guard.prove(duration).await
    };
    tokio::select! {
        held = world.interruptible(held) => Ok(held??),
        problem = takeover => Err(StepError::inconclusive(problem)),
    }
}

/// Keeps checking the claim in the background until the scenario ends.
/// Trellis must see it to be true at least once, and checks it once more after the last step.
/// If the claim becomes false, the scenario fails and shows the step that was running and the values of all nodes.
///
/// ```gherkin
/// Then from now on, at most 1 node has status/role = leader
/// When I restart all nodes one after the other
/// ```
#[phrase(counts_as(&[INVARIANT]), check = definite(&nodes), effect = condition.watched()?)]
#[then(expr = "from now on, {nodes} has/have {condition}")]
async fn has_from_now_on(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    condition: ConditionText,
) -> Verdict {
    let (values, claim) = claim(world, &nodes, &condition).await?;
    let takeover = takeover_of(world, &nodes, &claim);
    keep_true(world, values, claim, takeover).await
}

/// Asserts until the scenario ends that no node reports a lower value than it has reported before.
/// A metric may reset when its node restarts, but other values may not.
///
/// ```gherkin
/// Then from now on, status/height never falls on any node
/// When I restart NODE_2
/// ```
#[phrase(counts_as(&[INVARIANT]), effect = value.watched()?)]
#[then(expr = "from now on, {value} never falls on any node")]
async fn never_fall(world: &mut TrellisWorld, value: ValueText) -> Verdict {
    let (values, claim) = comparisons::claim(world, &value, Comparison::NeverFalls)?;
    keep_true(world, values, claim, pending().boxed()).await
}

/// A node that has a role of the file must keep it. The leader may step down while no other node leads.
async fn claim(
    world: &mut TrellisWorld,
    nodes: &NodesRef,
    condition: &ConditionText,
) -> StepResult<(NodeValues, Claim)> {
    let node = nodes.node();
    let role = node.as_ref().and_then(NodeRef::present_role);
    claim_with_role(world, nodes, std::slice::from_ref(condition), role).await
}

/// Refuses `a replica node` as `nodes`: the invariant would follow one node, not any.
fn definite(nodes: &NodesRef) -> Result<(), String> {
    match nodes.node() {
        Some(node) if node.role().is_some_and(|role| role.is_any()) => Err(format!(
            "an invariant cannot be about `{node}`; write `at least 1 node`, or name the node"
        )),
        _ => Ok(()),
    }
}

fn silence_max(world: &TrellisWorld) -> Duration {
    world.attempt.steps.silence_max.unwrap_or(SILENCE_MAX)
}

/// Ends with a problem if `claim` is about the leader and another node leads, since that node is not checked.
fn takeover_of(
    world: &TrellisWorld,
    nodes: &NodesRef,
    claim: &Claim,
) -> BoxFuture<'static, String> {
    if let Some(takeover) = role_takeover(world, nodes, claim) {
        return takeover;
    }
    let leader = claim
        .node()
        .filter(|_| nodes.node() == Some(NodeRef::Leader));
    let (Some(leader), Ok(kv)) = (leader.cloned(), world.kv().cloned()) else {
        return pending().boxed();
    };
    async move {
        let successor = kv.successor_of(&leader).await;
        format!(
            "the invariant checks {leader} as the leader, but {successor} has taken over; state it for `every node`, or for the node by its name"
        )
    }
    .boxed()
}

/// The same for `the primary node` and other roles of the file.
fn role_takeover(
    world: &TrellisWorld,
    nodes: &NodesRef,
    claim: &Claim,
) -> Option<BoxFuture<'static, String>> {
    let node = nodes.node()?;
    let role = node.role().filter(RoleRef::is_holder)?.word;
    let values = world.values().ok()?;
    let holder = claim.node()?.clone();
    let mut others =
        Claim::role(values.file(), role, Quantifier::AtLeast(1))?.without(holder.clone());
    let problem = format!(
        "the invariant checks {holder} as {node}, but another node has that role now; state it for `every node`, or for the node by its name"
    );
    let takeover = async move {
        let watcher = values.watcher();
        while let Err(_not_yet) = watcher.wait_until(&mut others, TAKEOVER_WITHIN).await {}
        problem
    };
    Some(takeover.boxed())
}

/// Lets the scenario fail when `claim` is false from now on, or at a `takeover`.
async fn keep_true(
    world: &mut TrellisWorld,
    values: NodeValues,
    claim: Claim,
    takeover: BoxFuture<'static, String>,
) -> Verdict {
    let (journal, step) = (world.attempt.journal.clone(), world.attempt.journal.step());
    let mut guard = values.add_invariant(step.clone(), claim, silence_max(world));
    world
        .interruptible(guard.hold(Duration::ZERO, false))
        .await??;
    let invariants = world.extension_mut::<Invariants>();
    invariants
        .guards
        .push((step, guard.clone(), values.clone()));
    let end = invariants.end.clone();
    let name = format!("watching for {guard}");
    values.cluster().tasks().spawn(name, async move {
        tokio::select! {
            () = end.cancelled() => {}
            unmet = guard.breached() => journal.failed(unmet.verdict_kind(), unmet.to_string()),
            problem = takeover => journal.failed(VerdictKind::Inconclusive, problem),
        }
    });
    Ok(Passed::pending())
}
