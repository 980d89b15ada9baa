//! Invariants: phrases about values that must hold for some time, or until the scenario ends.
//!
//! Each node is polled five times a second at its own pace, and once more before a step takes a node down. A breach that involves several nodes is confirmed by asking them again. An invariant also fails if it cannot be checked for 5 seconds because a running node gives no usable answer. One about `the leader` is about the node that leads when its step begins, and fails if another node takes over.

use std::time::Duration;

use cucumber::{codegen::submit, given, then};
use futures::future::{BoxFuture, FutureExt as _, join_all, pending};
use tokio_util::sync::CancellationToken;
use trellis_apps::{Claim, Comparison, Guard, Quantifier, SILENCE_MAX};
use trellis_scenario::NodeValues;

use super::{
    comparisons,
    effects::{always_has, has, reads},
    parameters::{ConditionText, NodesRef, ValueText},
    watched::claim_with_role,
};
use crate::{
    Extension, NodeRef, Passed, StepArguments, StepError, StepResult, TrellisWorld, Verdict,
    Within,
    check::{Companions, Position},
    effects,
    roles::RoleRef,
};

/// The length of one wait for another holder of a role.
const TAKEOVER_WITHIN: Duration = Duration::from_hours(1);

submit!(Companions {
    file: file!(),
    needs: &[(
        "nodes may be silent",
        Position::Later,
        "from now on|for {duration}"
    )],
});

effects! {
    "nodes may be silent for {duration}" => |step| {
        if step.get::<Within>(0)?.is_zero() {
            return Err("every node is silent between two polls; allow more than 0 seconds".to_owned());
        }
        Ok(Vec::new())
    },
    "for {duration}, {nodes} has/have {condition}" => |step| definite(step, 1).and_then(|()| always_has(step)),
    "from now on, {nodes} has/have {condition}" => |step| definite(step, 0).and_then(|()| has(step)),
    "from now on, {value} never falls on any node" => reads,
}

/// The claims `from now on`.
#[derive(Default)]
struct Invariants {
    silence_max: Option<Duration>,
    /// Each with the text of its step.
    guards: Vec<(String, Guard, NodeValues)>,
    /// Ends the tasks that report breaches.
    end: CancellationToken,
}

impl Extension for Invariants {}

/// Sets how long the invariants of later steps may be unknown, for systems whose nodes stop answering during an election or without a quorum. For example `nodes may be silent for 20 seconds`.
#[given(expr = "nodes may be silent for {duration}")]
fn allow_silence(world: &mut TrellisWorld, duration: Within) {
    world.extension_mut::<Invariants>().silence_max = Some(*duration);
}

/// Polls for this long, and fails as soon as the condition is false. With `no node`, it must never be true. For example `for 5 seconds, no node has status/role = leader`.
#[then(expr = "for {duration}, {nodes} has/have {condition}")]
async fn has_always(
    world: &mut TrellisWorld,
    duration: Within,
    nodes: NodesRef,
    condition: ConditionText,
) -> Verdict {
    let (values, claim) = claim(world, &nodes, &condition).await?;
    let takeover = world.takeover(&nodes, &claim);
    let mut guard = values.watcher().guard_with(claim, world.silence_max());
    let held = async {
        // The time counts from the first answers.
        guard.hold(Duration::ZERO, false).await?;
        guard.prove(*duration).await
    };
    let evidence = tokio::select! {
        held = world.interruptible(held) => held??,
        problem = takeover => return Err(StepError::new(problem)),
    };
    world.passed(evidence)
}

/// Checks the condition from now on until after the last step. It must be seen to be true at least once. When it is false, the scenario fails, with the step that was running and the values of all nodes. For example `from now on, at most 1 node has status/role = leader`.
#[then(expr = "from now on, {nodes} has/have {condition}")]
async fn has_from_now_on(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    condition: ConditionText,
) -> Verdict {
    let (values, claim) = claim(world, &nodes, &condition).await?;
    let takeover = world.takeover(&nodes, &claim);
    world.keep_true(values, claim, takeover).await
}

/// Compares every poll with the highest value that each node had, until the scenario ends. A metric may reset when its node restarts, any other value may not. For example `from now on, status/height never falls on any node`.
#[then(expr = "from now on, {value} never falls on any node")]
async fn never_fall(world: &mut TrellisWorld, value: ValueText) -> Verdict {
    let (values, claim) = comparisons::claim(world, &value, Comparison::NeverFalls)?;
    world.keep_true(values, claim, pending().boxed()).await
}

/// A node that has a role of the file must keep it. The leader may step down while no other node leads.
async fn claim(
    world: &mut TrellisWorld,
    nodes: &NodesRef,
    condition: &ConditionText,
) -> StepResult<(NodeValues, Claim)> {
    let node = nodes.node();
    let role = node.as_ref().and_then(NodeRef::present_role);
    claim_with_role(world, nodes, &[condition.to_string()], role).await
}

/// Refuses `a replica node` at `position`: the invariant would follow one node, not any.
fn definite(step: &StepArguments, position: usize) -> Result<(), String> {
    let node = step.get::<NodesRef>(position)?.node();
    match node.filter(|node| node.role().is_some_and(|role| role.is_any())) {
        Some(node) => Err(format!(
            "an invariant cannot be about `{node}`; write `at least 1 node`, or name the node"
        )),
        None => Ok(()),
    }
}

impl TrellisWorld {
    /// Checks all claims `from now on` once more, because the last step may have breached one, and records their evidence.
    pub(crate) async fn finish_invariants(&mut self) {
        let invariants = self.extension_mut::<Invariants>();
        std::mem::take(&mut invariants.end).cancel();
        let guards = std::mem::take(&mut invariants.guards);
        let checks = guards.iter().map(|(_, it, _)| it.prove(Duration::ZERO));
        // After an interruption, the scenario has no result.
        let results = self.interruptible(join_all(checks)).await;
        for ((step, _, values), result) in guards.into_iter().zip(results.unwrap_or_default()) {
            values.take_invariant(&step);
            match result {
                Ok(evidence) => self.journal.passed(step, evidence),
                Err(unmet) => self.journal.violated(unmet.to_string()),
            }
        }
    }

    fn silence_max(&self) -> Duration {
        let invariants = self.extension::<Invariants>();
        invariants
            .and_then(|it| it.silence_max)
            .unwrap_or(SILENCE_MAX)
    }

    /// Ends with a problem if `claim` is about the leader and another node leads, since that node is not checked.
    fn takeover(&self, nodes: &NodesRef, claim: &Claim) -> BoxFuture<'static, String> {
        if let Some(takeover) = self.role_takeover(nodes, claim) {
            return takeover;
        }
        let leader = claim
            .node()
            .filter(|_| nodes.node() == Some(NodeRef::Leader));
        let (Some(leader), Ok(kv)) = (leader.cloned(), self.kv().cloned()) else {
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
    fn role_takeover(&self, nodes: &NodesRef, claim: &Claim) -> Option<BoxFuture<'static, String>> {
        let node = nodes.node()?;
        let role = node.role().filter(RoleRef::is_holder)?.word;
        let values = self.session::<NodeValues>(super::SUBJECT).ok()?.clone();
        let holder = claim.node()?.clone();
        let mut others =
            Claim::role(values.file(), role, Quantifier::AtLeast(1))?.without(holder.clone());
        let problem = format!(
            "the invariant checks {holder} as {node}, but another node has that role now; state it for `every node`, or for the node by its name"
        );
        let takeover = async move {
            while values
                .watcher()
                .wait_until(&mut others, TAKEOVER_WITHIN)
                .await
                .is_err()
            {}
            problem
        };
        Some(takeover.boxed())
    }

    /// Lets the scenario fail when `claim` is false from now on, or at a `takeover`.
    async fn keep_true(
        &mut self,
        values: NodeValues,
        claim: Claim,
        takeover: BoxFuture<'static, String>,
    ) -> Verdict {
        let (journal, step) = (self.journal.clone(), self.journal.step());
        let mut guard = values.add_invariant(step.clone(), claim, self.silence_max());
        self.interruptible(guard.hold(Duration::ZERO, false))
            .await??;
        let passed = Passed::pending(&guard);
        let invariants = self.extension_mut::<Invariants>();
        invariants
            .guards
            .push((step, guard.clone(), values.clone()));
        let end = invariants.end.clone();
        let name = format!("watching for {guard}");
        values.cluster().tasks().spawn(name, async move {
            tokio::select! {
                () = end.cancelled() => {}
                unmet = guard.breached() => journal.violated(unmet.to_string()),
                problem = takeover => journal.violated(problem),
            }
        });
        Ok(passed)
    }
}
