//! A rule of a stub with an error or a delay is a fault. Like any other, it must have had an effect.
//!
//! The stub knows which of its rules it has served, so it is asked at the end of the scenario.

use std::collections::BTreeMap;

use trellis_apps::{AssertedAbsence, NodeClient, StubClient, StubSelection, UnmetRule};
use trellis_domain::{NodeName, NodeState, VerdictKind};
use trellis_harness::world::{Ending, Extension, TrellisWorld};
use trellis_macros::async_trait;
use trellis_requests::Request;
use trellis_scenario::NodeValues;
use trellis_sessions::StepResult;

/// The stubs on which steps may have set a fault.
#[derive(Default)]
struct WatchedStubs(BTreeMap<NodeName, WatchedStub>);

struct WatchedStub {
    values: NodeValues,
    /// Whether a step of the scenario itself may have set a fault, rather than a background.
    has_own_fault: bool,
    absences: Vec<AssertedAbsence>,
}

#[async_trait]
impl Extension for WatchedStubs {
    async fn finish(&mut self, ending: &Ending) {
        if !ending.steps_passed {
            return;
        }
        for (name, stub) in std::mem::take(&mut self.0) {
            let problems = match stub.unmet_rules(&name).await {
                Ok(unmet) => unmet.iter().map(|it| describe(&name, it)).collect(),
                Err(error) => vec![format!(
                    "cannot ask {name} whether it has served its errors and delays: {error}"
                )],
            };
            for problem in problems {
                (ending.cluster.journal()).failed(VerdictKind::Inconclusive, problem);
            }
        }
    }
}

impl WatchedStub {
    async fn unmet_rules(&self, name: &NodeName) -> StepResult<Vec<UnmetRule>> {
        let state = self.values.client(name)?.node().state.clone();
        // The record outlasts an outage, but only a running stub can report it.
        let cluster = self.values.cluster();
        match state {
            NodeState::Stopped if self.has_own_fault => drop(cluster.start(name).await?),
            NodeState::Paused if self.has_own_fault => cluster.resume(name).await?,
            _ if !state.is_running() && !self.has_own_fault => return Ok(Vec::new()),
            _ => {}
        }
        match StubClient::of(&self.values.client(name)?) {
            Some(stub) => Ok(stub.unmet_rules(&self.absences).await?),
            None => Ok(Vec::new()),
        }
    }
}

/// Notes that the current step sets a rule on `stub`. Returns the step number for that rule, which
/// is 0 in a background.
pub(super) fn watch_rules(
    world: &mut TrellisWorld,
    stub: &NodeName,
    may_be_fault: bool,
) -> StepResult<u64> {
    let step = step_number(world);
    if may_be_fault {
        let values = world.values()?.of_node(stub).clone();
        let stubs = &mut world.extension_mut::<WatchedStubs>().0;
        let watched = stubs.entry(stub.clone()).or_insert_with(|| WatchedStub {
            values,
            has_own_fault: false,
            absences: Vec::new(),
        });
        watched.has_own_fault |= step > 0;
    }
    Ok(step)
}

/// If `request` may set a rule on a stub, returns its form that makes the stub watch the effect of
/// that rule.
pub(in crate::phrases::values) fn as_rule_of_step(
    world: &mut TrellisWorld,
    client: &NodeClient,
    request: &Request,
) -> StepResult<Option<Request>> {
    let marked = StubClient::of(client)
        .and_then(|stub| stub.mark_control_request(request, step_number(world)));
    if marked.is_some() {
        watch_rules(world, client.node().name(), true)?;
    }
    Ok(marked)
}

/// Notes the assertion that `stub` has received none of the requests in `selection`, so that an
/// earlier fault for those requests need not be served.
pub(super) fn expect_no_request(
    world: &mut TrellisWorld,
    stub: &NodeName,
    selection: StubSelection,
) {
    let step = step_number(world);
    if let Some(watched) = world.extension_mut::<WatchedStubs>().0.get_mut(stub) {
        watched.absences.push(AssertedAbsence { selection, step });
    }
}

fn step_number(world: &TrellisWorld) -> u64 {
    let step = world.attempt.steps.begun;
    if step <= world.attempt.plan.background_steps {
        return 0;
    }
    step
}

fn describe(stub: &NodeName, unmet: &UnmetRule) -> String {
    let requests = unmet.rule.selection();
    let fault = match unmet.rule.status {
        status @ 400.. => format!("status {status}"),
        _ => "delay".to_owned(),
    };
    let problem = format!(
        "{stub} never served the {fault} for {requests}, so the scenario has not tested it"
    );
    if let Some(other) = &unmet.hidden_by {
        return format!(
            "{problem}\na request matched it, but got the response for {other}\nthe last matching step applies, so an exception must come after the general response; if the scenario does not need this step, move it to the Background"
        );
    }
    let received = match &unmet.missed[..] {
        [] => "no request".to_owned(),
        missed => missed.join(", "),
    };
    format!(
        "{problem}\nafter that step, {stub} received {received}\ncorrect the step, or move it to the Background; if you expect no such request, assert `{stub} has received exactly 0 requests for {requests} within 1 second`"
    )
}
