//! Load: These steps send requests at a constant rate in the background, and check their latency and errors.

use std::{sync::Arc, time::Duration};

use cucumber::gherkin::Step;
use serde_json::json;
use trellis_apps::Response;
use trellis_clock::timeout;
use trellis_harness::{
    phrase::{
        Companion, Count, Declaration, Effect, NodesRef, Percent, Position, RequestText,
        StatusCode, Topic, ValueText, Within,
    },
    world::{RunningSender, TrellisWorld, Verdict, current_load},
};
use trellis_macros::phrase;
use trellis_scenario::{Aim, Latency, LoadOutcome, NoFailedRequest, Requests};
use trellis_sessions::{Needs, StepError, StepResult};
use trellis_settings::Limit;

use self::Responses::{Have, Succeed};
use super::{
    last_answer::keep_answer,
    outgoing::{body, repeated_request_of},
};

/// How long the first successful answer may take.
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);
pub(crate) const LOAD: Companion = Companion(&["I keep sending", "I keep writing"]);
pub(crate) const SENDING: Companion = Companion(&["I keep sending"]);

const PHRASE: Declaration = Topic::Values.phrase().of_load();

pub(crate) fn check_aim(nodes: &NodesRef) -> Result<(), String> {
    match nodes.node() {
        Some(_) => Ok(()),
        None => nodes.to_string().parse::<Aim>().map(drop),
    }
}

pub(crate) fn checked_rate(rate: Count) -> Result<u32, String> {
    let rate = Limit::RATE
        .check(*rate)
        .map_err(|error| error.to_string())?;
    let rate = u32::try_from(rate).ok().filter(|rate| *rate > 0);
    rate.ok_or_else(|| "expected at least 1 request a second".to_owned())
}

/// Sends the request at a constant rate until the scenario ends, or until `I stop sending`.
/// Requests go in turn to the running nodes that have the port, and do not wait for earlier responses. A command [waits for the previous one](load.md#skipped-requests) to its node.
/// The step itself waits for the first success, for 10 seconds or a longer `answer_within`, so start the load before any fault.
/// A node that goes down [stays down until the next request is due](load.md#load-during-an-outage).
/// Write `{{ sequence }}` or `{{ uuid() }}` for a value that is different in each request.
///
/// The scenario fails at its end if more than half of the requests failed or could not be sent.
/// An assertion about a latency percentile below 50 % lowers the required share of successes to that percentile.
/// Failures that [a fault excuses](../explanation/excuses.md) do not count.
/// The scenario also fails if Trellis could not keep up the rate.
///
/// After the last step, one more request must succeed within [the time of one failover](../explanation/excuses.md).
/// If there was a fault, that applies to each healthy node.
/// Trellis names any node on which no request succeeded, even if the scenario passes.
///
/// ```gherkin
/// When I keep sending GET /products 20 times a second
/// And the cluster runs for 30 seconds
/// ```
#[phrase(counts_as(&[LOAD, SENDING]), check = checked_rate(rate))]
#[when(expr = "I keep sending {request} {count} times a second")]
async fn keep_sending(world: &mut TrellisWorld, request: RequestText, rate: Count) -> StepResult {
    start(world, &request, rate, None, None, Succeed).await
}

/// Sends a request with a body at a constant rate, until the scenario ends.
///
/// ```gherkin
/// When I keep sending POST /orders 20 times a second:
///   """
///   {"cart": "cart-{{ sequence }}", "product": "tea"}
///   """
/// ```
#[phrase(counts_as(&[LOAD, SENDING]), check = checked_rate(rate), effect = body(step)?)]
#[when(expr = "I keep sending {request} {count} times a second:")]
async fn keep_sending_body(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    step: &Step,
) -> StepResult {
    start(world, &request, rate, None, Some(step), Succeed).await
}

/// Sends the request at a constant rate, and counts only this status as a success.
///
/// ```gherkin
/// When I keep sending GET /missing 20 times a second, expecting 404
/// ```
#[phrase(counts_as(&[LOAD, SENDING]), check = checked_rate(rate))]
#[when(expr = "I keep sending {request} {count} times a second, expecting {status_code}")]
async fn keep_expecting(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    status: StatusCode,
) -> StepResult {
    start(world, &request, rate, None, None, Have(status)).await
}

/// Sends a request with a body at a constant rate, and counts only this status as a success.
///
/// ```gherkin
/// When I keep sending POST /products 20 times a second, expecting 400:
///   """
///   {"name": "tea", "price": -1}
///   """
/// ```
#[phrase(counts_as(&[LOAD, SENDING]), check = checked_rate(rate), effect = body(step)?)]
#[when(expr = "I keep sending {request} {count} times a second, expecting {status_code}:")]
async fn keep_sending_body_expecting(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    status: StatusCode,
    step: &Step,
) -> StepResult {
    start(world, &request, rate, None, Some(step), Have(status)).await
}

/// Sends the request at a constant rate to a single node, or to every node of one kind.
/// A node keeps receiving the load when it is upgraded to another kind, or loses its role.
///
/// ```gherkin
/// Given a cluster of 2 api and 1 proxy nodes
/// When I keep sending GET /products 20 times a second to the proxy node
/// ```
#[phrase(counts_as(&[LOAD, SENDING]), check = checked_rate(rate), check = check_aim(&nodes))]
#[when(expr = "I keep sending {request} {count} times a second to {nodes}")]
async fn keep_sending_to(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    nodes: NodesRef,
) -> StepResult {
    start(world, &request, rate, Some(nodes), None, Succeed).await
}

/// Sends a request with a body at a constant rate to a single node, or to every node of one kind.
///
/// ```gherkin
/// When I keep sending POST /orders 20 times a second to NODE_1:
///   """
///   {"cart": "cart-{{ sequence }}", "product": "tea"}
///   """
/// ```
#[phrase(
    counts_as(&[LOAD, SENDING]),
    check = checked_rate(rate),
    check = check_aim(&nodes),
    effect = body(step)?
)]
#[when(expr = "I keep sending {request} {count} times a second to {nodes}:")]
async fn keep_sending_body_to(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    nodes: NodesRef,
    step: &Step,
) -> StepResult {
    start(world, &request, rate, Some(nodes), Some(step), Succeed).await
}

/// Sends the request at a constant rate to these nodes, and counts only this status as a success.
///
/// ```gherkin
/// When I keep sending GET /admin 20 times a second to NODE_1, expecting 401
/// ```
#[phrase(counts_as(&[LOAD, SENDING]), check = checked_rate(rate), check = check_aim(&nodes))]
#[when(
    expr = "I keep sending {request} {count} times a second to {nodes}, expecting {status_code}"
)]
async fn keep_expecting_of(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    nodes: NodesRef,
    status: StatusCode,
) -> StepResult {
    start(world, &request, rate, Some(nodes), None, Have(status)).await
}

/// Sends a request with a body at a constant rate to these nodes, and counts only this status as a success.
///
/// ```gherkin
/// When I keep sending POST /orders 20 times a second to NODE_1, expecting 201:
///   """
///   {"cart": "cart-{{ sequence }}", "product": "tea"}
///   """
/// ```
#[phrase(
    counts_as(&[LOAD, SENDING]),
    check = checked_rate(rate),
    check = check_aim(&nodes),
    effect = body(step)?
)]
#[when(
    expr = "I keep sending {request} {count} times a second to {nodes}, expecting {status_code}:"
)]
async fn keep_sending_body_expecting_of(
    world: &mut TrellisWorld,
    request: RequestText,
    rate: Count,
    nodes: NodesRef,
    status: StatusCode,
    step: &Step,
) -> StepResult {
    start(world, &request, rate, Some(nodes), Some(step), Have(status)).await
}

/// What the responses of `I keep sending` must be.
pub(crate) enum Responses {
    Succeed,
    /// Only this status counts as a success.
    Have(StatusCode),
    /// They succeed, and this value of each is the id of a transaction.
    Name(ValueText),
}

/// Starts the load, and waits for its first success.
pub(crate) async fn start(
    world: &mut TrellisWorld,
    request: &RequestText,
    rate: Count,
    nodes: Option<NodesRef>,
    body: Option<&Step>,
    responses: Responses,
) -> StepResult {
    let load = current_load(world)?;
    let context = &load.context;
    let mut prepared = repeated_request_of(world, request, body)?;
    let status = match responses {
        Have(status) => Some(status.of(&prepared)?),
        _ => None,
    };
    let state = world.value_state();
    if let Some(jar) = &state.cookies {
        prepared = prepared.with_cookies(&Arc::new(jar.snapshot()));
    }
    let rate = checked_rate(rate).map_err(StepError::mistake)?;
    let own_limit = prepared.longest_limit();
    let requests = Requests::per_second(rate, state.template(request)?);
    let mut requests = requests.with_prepared(prepared);
    if let Responses::Name(value) = &responses {
        requests = requests.naming_transactions(state.value(value)?);
    }
    if let Some(status) = status {
        requests = requests.expecting(status);
    }
    if let Some(nodes) = nodes {
        requests = requests.to(match nodes.node() {
            Some(node) => world.resolve(&node).await?.to_string(),
            None => nodes.to_string(),
        });
    }
    let goal = format!("a success for {requests}");
    load.send(requests.clone());
    let stated = own_limit.max(world.values()?.file().stated_answer_within());
    let within = ANSWERED_WITHIN.max(stated.unwrap_or_default());
    let latencies = context.latencies();
    let seen = || latencies.last_error().unwrap_or("no answer".to_owned());
    let answered = timeout(within, requests.answered());
    let waiter = world.waiter();
    let answered = waiter.supervised(Needs::AnyNode, &goal, within, seen, answered);
    let answered = answered.await?.map_err(|_| {
        let text = format!("waited {within:?} for {goal}; last seen: {}", seen());
        requests.failure_without_success(text)
    });
    load.report(answered)
}

/// Ends all load of `I keep sending`, waits for its open requests, and judges it as the end of a scenario does.
/// Afterwards, `the answer` has the counts `/sent`, `/succeeded` and `/failed` since the load began.
/// Its `/answers` is the list of the responses that succeeded, after the filter of a named request.
/// A request that no node could take has failed without being sent.
/// A failed request may still have had its effect, so counts can hide a loss: compare the items.
/// A later step can begin load again, for example with a new token.
///
/// ```gherkin
/// When I keep sending POST /orders 20 times a second
/// And the cluster runs for 5 seconds
/// And I stop sending
/// And I record `.answers | map(.id)` of the answer as "placed"
/// And I send GET /orders to NODE_1
/// Then the answer has `{{ placed }} - map(.id)` = []
/// ```
#[phrase(passive, companions(&[(Position::Earlier, SENDING)]), effect = Effect::GetsAnswer)]
#[when(expr = "I stop sending")]
async fn stop_sending(world: &mut TrellisWorld) -> StepResult {
    let load = current_load(world)?;
    let timeline = load.context.cluster.timeline();
    world
        .interruptible(timeline.await_load_in_outages())
        .await?;
    let senders = std::mem::take(&mut *load.senders());
    if senders.is_empty() {
        return Err(StepError::mistake(
            "no load is running; write `I keep sending` before",
        ));
    }
    for sender in &senders {
        sender.stop.cancel();
    }
    let mut outcome = LoadOutcome::default();
    for RunningSender {
        requests, verdict, ..
    } in senders
    {
        // Load that has failed before is an incident already.
        let verdict = world.interruptible(verdict).await?.unwrap_or(Ok(()));
        load.report(verdict.map_err(|error| error.within(&requests)))?;
        requests.add_to(&mut outcome);
    }
    let counts =
        json!({ "sent": outcome.sent, "succeeded": outcome.succeeded, "failed": outcome.failed });
    world.note(format!("the load has ended: {counts}"));
    let nodes = world.inventory()?;
    let node = nodes.nodes().next().expect("a cluster has a node");
    let client = world.values()?.client(node.name())?;
    let response = Response::of_value(client, "I stop sending", counts.into()).without_text(
        "the text of this answer has only the counts of the load; to search its responses, write the answer has `.answers | tojson | contains(\"TEXT\")` = false",
    );
    let responses = async move { outcome.responses() };
    keep_answer(world, response.with_list("answers", responses)).await;
    Ok(())
}

/// Declares that the cluster is not expected to recover, for example after it has lost its quorum.
/// `I keep sending` and `I keep writing` then need no successful request at the end.
/// A fault also excuses failed requests on all nodes for as long as it lasts.
///
/// ```gherkin
/// When I keep sending GET /products 20 times a second
/// And requests may keep failing
/// And I stop a majority of the nodes
/// ```
#[phrase(companions(&[(Position::Earlier, LOAD)]))]
#[when(expr = "requests may keep failing")]
fn may_keep_failing(world: &mut TrellisWorld) -> StepResult {
    if let Some(kv) = world.observations()?.kv() {
        kv.allow_lasting_failure();
    }
    let context = current_load(world)?.context;
    context.latencies().allow_lasting_failure();
    Ok(())
}

/// Waits for this long, while load and other background work continue.
///
/// ```gherkin
/// When I keep sending GET /products 20 times a second
/// And the cluster runs for 30 seconds
/// ```
#[phrase(passive)]
#[when(expr = "the cluster runs for {duration}")]
async fn runs_for(world: &mut TrellisWorld, duration: Within) -> StepResult {
    let context = current_load(world)?.context;
    let seen = || context.latencies().summary().to_string();
    let goal = format!("the end of {:?}", *duration);
    let pause = context.pause(*duration);
    let paused = world.watched(Needs::Nothing, &goal, *duration, seen, pause);
    paused.await.map(drop)
}

/// Asserts a latency percentile over all requests of `I keep sending` that are due by now.
/// A request counts as too slow if it failed, could not be sent or is overdue.
/// Trellis waits for an open request if it can still be in time and the result depends on it.
/// The limit may be at most 10 seconds, which is the timeout of a request.
///
/// The percentile needs enough requests to be meaningful: 100 for 99 %, 1,000 for 99.9 %, and never fewer than 10.
/// Every running node that the load is meant for must have received a request.
/// A failure names the slow nodes, or says that Trellis itself was too late to know the result.
///
/// ```gherkin
/// When I keep sending GET /products 20 times a second
/// And the cluster runs for 30 seconds
/// Then the slowest of 99 % of answers took less than 200 ms
/// ```
#[phrase]
#[then(expr = "the slowest of {percent} of answers took less than {duration}")]
async fn slowest(world: &mut TrellisWorld, percent: Percent, within: Within) -> Verdict {
    let load = current_load(world)?;
    let latency = Latency::of(percent.0, *within);
    let checked = world.interruptible(latency.check(&load.context)).await?;
    world.passed(load.report(checked)?)
}

/// Asserts that no request of `I keep sending` has failed, timed out, or found no running node.
/// The step waits for the requests that are still open.
/// Faults do not excuse failures here, so aim the load at a node that stays up, such as a proxy.
/// Every running node that the load is meant for must have received a request.
///
/// ```gherkin
/// When I keep sending GET /products 20 times a second to NODE_1
/// And I restart NODE_2
/// Then no request has failed
/// ```
#[phrase(companions(&[(Position::Earlier, SENDING)]))]
#[then(expr = "no request has failed")]
async fn none_failed(world: &mut TrellisWorld) -> Verdict {
    let load = current_load(world)?;
    let claim = NoFailedRequest::default();
    let checked = world.interruptible(claim.check(&load.context)).await?;
    world.passed(load.report(checked)?)
}
