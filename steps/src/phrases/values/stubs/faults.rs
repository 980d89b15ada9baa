//! A rule of a stub with an error or a delay is a fault. Like any other, it must have had an effect.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use trellis_apps::{NodeClient, STEP_HEADER, StubClient, UnmetRule};
use trellis_domain::{NodeName, VerdictKind};
use trellis_harness::world::{Ending, Extension, TrellisWorld};
use trellis_macros::async_trait;
use trellis_requests::Request;
use trellis_scenario::NodeValues;
use trellis_sessions::StepResult;

/// The request that sets a rule.
pub(super) const SET_RULE: &str = "PUT /_stub/responses";

/// The stubs on which steps have set a rule.
#[derive(Default)]
struct ToldStubs {
    stubs: BTreeMap<NodeName, NodeValues>,
    /// The stubs and the patterns for which a step has shown that no request has come.
    unused: BTreeSet<(NodeName, String)>,
    /// The numbers of the consecutive steps that have set the last rules, unless those are in a background.
    group: Option<RangeInclusive<u64>>,
}

#[async_trait]
impl Extension for ToldStubs {
    async fn finish(&mut self, ending: &Ending) {
        for (name, values) in std::mem::take(&mut self.stubs) {
            // A stub that is down has an outage of its own.
            let client = values.client(&name).ok();
            let running = client.filter(|it| ending.steps_passed && it.node().state.is_running());
            let Some(stub) = running.as_ref().and_then(StubClient::of) else {
                continue;
            };
            let is_unexpected =
                |it: &&UnmetRule| !self.unused.contains(&(name.clone(), it.rule.like.clone()));
            let problems = match stub.unmet_rules().await {
                Ok(unmet) => unmet
                    .iter()
                    .filter(is_unexpected)
                    .map(|it| describe(&name, it))
                    .collect(),
                Err(error) => vec![format!(
                    "cannot ask {name} whether its errors and delays have met a request: {}",
                    readable::in_one_line(&error)
                )],
            };
            for problem in problems {
                (ending.cluster.journal()).failed(VerdictKind::Inconclusive, problem);
            }
        }
    }
}

/// If `request` sets a rule on a stub, returns its form that makes the stub watch the effect of that rule.
pub(in crate::phrases::values) fn as_rule_of_step(
    world: &mut TrellisWorld,
    client: &NodeClient,
    request: &Request,
) -> StepResult<Option<Request>> {
    if request.text() != SET_RULE || StubClient::of(client).is_none() {
        return Ok(None);
    }
    let name = client.node().name();
    let values = world.values()?.of_node(name).clone();
    let step = world.attempt.steps.begun;
    let is_in_background = step <= world.attempt.plan.background_steps;
    let told = world.extension_mut::<ToldStubs>();
    told.stubs.insert(name.clone(), values);
    let continued = told.group.take().filter(|it| step <= it.end() + 1);
    let first = continued.map_or(step, |it| *it.start());
    told.group = (!is_in_background).then_some(first..=step);
    let group = told.group.as_ref().map_or(0, |it| *it.start());
    let header = (STEP_HEADER.to_owned(), group.to_string());
    Ok(Some(request.clone().with_headers([header].into())))
}

/// Notes the claim that `stub` has received no request `like` this, so that a rule for those needs no effect.
pub(super) fn expect_no_request(world: &mut TrellisWorld, stub: &NodeName, like: &str) {
    let told = world.extension_mut::<ToldStubs>();
    told.unused.insert((stub.clone(), like.to_owned()));
}

fn describe(stub: &NodeName, UnmetRule { rule, missed }: &UnmetRule) -> String {
    let having = rule.having.as_ref().map(|it| format!(" having {it}"));
    let requests = rule.like.clone() + &having.unwrap_or_default();
    let fault = match rule.status {
        400.. => format!("status {}", rule.status),
        _ => "delay".to_owned(),
    };
    format!(
        "the {fault} of {stub} for {requests} has met no request, so it has had no effect\nmeanwhile, it has received {}\ncorrect the step or remove it; if you expect no such request, claim `{stub} has received exactly 0 requests for {}`",
        missed.join(", "),
        rule.like
    )
}
