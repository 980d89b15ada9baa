//! Stubs: These steps control a [stand-in for an outside service](../how-to/stubs.md), also called a mock, such as a payment provider or the receiver of a webhook.
//!
//! A stub responds with 200 and `{}` until a step says otherwise.
//! A `*` stands for any text within one segment of the path, or within a parameter, and `**` for any number of segments.
//! A query matches if it has the parameters that you name.

pub(super) mod faults;

use std::time::Duration;

use cucumber::gherkin::Step;
use trellis_apps::{CountQuestion, NodeClient, StubClient, StubCount, StubRule, StubSelection};
use trellis_clock::Instant;
use trellis_domain::{Evidence, NodeName};
use trellis_harness::{
    phrase::{
        Amount, Declaration, Denies, Effect, NodeRef, StubRequests, Template, Topic, Within,
        lacks_stub, media_type_of, require,
    },
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_requests::{RequestError, Text};
use trellis_sessions::{StepError, StepResult};
use trellis_watch::Trace;

use self::faults::{expect_no_request, watch_rules};
use super::{
    effects::doc_string,
    exchanges::{keep_received, unanswered},
    last_answer::keep_answer,
};

/// A wait for requests counts them about so many times, for the chart of its failure.
const COUNTS: u32 = 20;
const JSON: &str = "application/json";

const PHRASE: Declaration = Topic::Values.phrase();

fn check_status(status: i32) -> Result<(), String> {
    require(
        (200..600).contains(&status),
        "expected a status from 200 to 599",
    )
}

fn body(step: &Step) -> Result<Template, String> {
    doc_string(step).map(Template::plain)
}

/// Makes the stub respond to such requests with this status from now on.
/// If several of these steps match a request, those with `the next` apply first and in their order, and then the last of the others.
///
/// An error or a delay that a scenario sets in its own steps must be served to a request, or the scenario is `inconclusive`.
/// A `Background` may set responses that a scenario does not need.
///
/// ```gherkin
/// Given PAYMENTS responds to POST /charges with 201
/// And PAYMENTS responds to the next 2 POST /charges with 503
/// And PAYMENTS responds to POST /charges having /body/amount > 100 with 402
/// ```
#[phrase(check = check_status(status), effect = Effect::NeedsStub)]
#[given(expr = "{node} responds to {requests} with {int}")]
async fn responds(
    world: &mut TrellisWorld,
    node: NodeRef,
    requests: StubRequests,
    status: i32,
) -> StepResult {
    add_rule(world, &node, &requests, status, Duration::ZERO, None).await
}

/// Makes the stub respond with this status, and with the doc string as the body.
/// The body has the type JSON, unless the doc string names another media type.
///
/// ```gherkin
/// Given PAYMENTS responds to POST /charges with 201:
///   """
///   {"id": "charge-1"}
///   """
/// ```
#[phrase(check = check_status(status), effect = body(step)?, effect = Effect::NeedsStub)]
#[given(expr = "{node} responds to {requests} with {int}:")]
async fn responds_with_body(
    world: &mut TrellisWorld,
    node: NodeRef,
    requests: StubRequests,
    status: i32,
    step: &Step,
) -> StepResult {
    add_rule(world, &node, &requests, status, Duration::ZERO, Some(step)).await
}

/// Makes the stub wait before it responds, like a slow service.
///
/// ```gherkin
/// Given PAYMENTS responds to POST /charges with 200 after 5 seconds
/// ```
#[phrase(check = check_status(status), effect = Effect::NeedsStub)]
#[given(expr = "{node} responds to {requests} with {int} after {duration}")]
async fn responds_late(
    world: &mut TrellisWorld,
    node: NodeRef,
    requests: StubRequests,
    status: i32,
    delay: Within,
) -> StepResult {
    add_rule(world, &node, &requests, status, *delay, None).await
}

/// Makes the stub wait, and then respond with the doc string as the body.
///
/// ```gherkin
/// Given PAYMENTS responds to POST /charges with 201 after 5 seconds:
///   """
///   {"id": "charge-1"}
///   """
/// ```
#[phrase(check = check_status(status), effect = body(step)?, effect = Effect::NeedsStub)]
#[given(expr = "{node} responds to {requests} with {int} after {duration}:")]
async fn responds_late_with_body(
    world: &mut TrellisWorld,
    node: NodeRef,
    requests: StubRequests,
    status: i32,
    delay: Within,
    step: &Step,
) -> StepResult {
    add_rule(world, &node, &requests, status, *delay, Some(step)).await
}

async fn add_rule(
    world: &mut TrellisWorld,
    node: &NodeRef,
    requests: &StubRequests,
    status: i32,
    delay: Duration,
    step: Option<&Step>,
) -> StepResult {
    let client = client_of(world, node).await?;
    let StubSelection { like, having } = selection_of(world, requests)?;
    let state = world.value_state();
    let media_type = step.and_then(media_type_of).unwrap_or(JSON.to_owned());
    let body = Text::from(step.and_then(|it| it.docstring.as_deref()).unwrap_or("{}"));
    let body = match node_http::media_type(&media_type) {
        Some(it) if node_http::is_json(&it) => state.fill_json(&body)?,
        // An empty line ends an event, and a doc string drops its last line break.
        Some(it) if it.subtype() == "event-stream" => state.fill(&body)? + "\n\n",
        _ => state.fill(&body)?,
    };
    let rule = StubRule {
        like,
        having,
        times: requests.times,
        status: status.try_into().unwrap_or_default(),
        headers: [("content-type".to_owned(), media_type)].into(),
        body,
        after_ms: delay.as_millis().try_into().unwrap_or(u64::MAX),
    };
    let stub = StubClient::of(&client).expect("the node is a stub");
    let step = watch_rules(world, client.node().name(), rule.is_fault())?;
    let added = world.interruptible(stub.add_rule(&rule, step)).await?;
    added.map_err(|error| match error {
        RequestError::Unknown(reason) => {
            StepError::mistake(format!("the stub refuses that response: {reason}"))
        }
        error => unanswered(&client, "the request that sets its response", error),
    })
}

/// `requests` with their recorded values.
fn selection_of(world: &mut TrellisWorld, requests: &StubRequests) -> StepResult<StubSelection> {
    let state = world.value_state();
    let condition = requests.condition.as_ref();
    Ok(StubSelection {
        like: state.fill_request(&requests.pattern)?,
        having: condition.map(|it| state.filled(it, false)).transpose()?,
    })
}

/// Counts such requests that the stub has received in this scenario.
/// With `having`, it counts only the requests that meet the condition.
/// If a request that Trellis cannot read could change the result, the step is `inconclusive`.
/// With `or more`, the step ends as soon as there are enough. Otherwise it watches for the whole time.
/// The last of these requests becomes `the answer`, with `/method`, `/path`, `/query`, `/body` and `headers/NAME`.
/// Its `/requests` is the list of all of them, the oldest first.
///
/// ```gherkin
/// Then PAYMENTS has received exactly 1 request for POST /charges within 2 seconds
/// And the answer has /body/amount = 4
/// And the answer has `.requests | map(.body.cart)` = ["first"]
/// And PAYMENTS has received exactly 0 requests for POST /charges having /body/amount > 100 within 1 second
/// ```
#[phrase(
    check = require(requests.times.is_none(), "`the next` applies only to `responds to`; remove it"),
    check = require(amount != Amount::AtLeast(0), "every stub has received 0 or more requests; expect at least 1"),
    effect = Denies(matches!(amount, Amount::AtMost(_) | Amount::Exactly(0))),
    effect = Effect::NeedsStub,
    effect = Effect::GetsAnswer
)]
#[then(expr = "{node} has received {amount} request(s) for {requests} within {duration}")]
async fn has_received(
    world: &mut TrellisWorld,
    node: NodeRef,
    amount: Amount,
    requests: StubRequests,
    within: Within,
) -> Verdict {
    let client = client_of(world, &node).await?;
    let name = client.node().name();
    let stub = StubClient::of(&client).expect("the node is a stub");
    let until = match amount {
        Amount::AtLeast(count) => count,
        Amount::AtMost(count) | Amount::Exactly(count) => count.saturating_add(1),
    };
    let selection = selection_of(world, &requests)?;
    let like = &selection.to_string();
    let within = world.time_left(*within)?;
    let mut question = CountQuestion {
        selection: selection.clone(),
        until: until.try_into().unwrap_or(u64::MAX),
        within: Duration::ZERO,
        end: None,
    };
    let mut trace = Trace::new(world.values()?.watcher(), within);
    let label = format!("requests for {like}");
    let begun = Instant::now();
    let asked = async {
        loop {
            let is_last = begun.elapsed() + question.within >= within;
            let mut counted = stub.count(&question).await?;
            let is_final = is_last || counted.count >= question.until;
            while is_final && !counted.is_complete {
                question.end = Some(counted.end);
                counted = stub.count(&question).await?;
            }
            trace.add(&label, name, Some(counted.count.to_string()));
            if is_final {
                return Ok((stub.answer(&selection, &counted).await?, counted));
            }
            question.within = within.saturating_sub(begun.elapsed()).min(within / COUNTS);
        }
    };
    let asked = world.interruptible(asked).await?;
    let (response, counted) =
        asked.map_err(|error| unanswered(&client, "the question about its requests", error))?;
    let last = (counted.count > 0).then_some(&response);
    keep_received(world, name, like, begun.elapsed(), last);
    keep_answer(world, response).await;
    judge_count(name, amount, like, &counted)?;
    trace.discard();
    if matches!(amount, Amount::Exactly(0) | Amount::AtMost(0)) {
        expect_no_request(world, name, selection);
    }
    world.passed(Evidence::of(name))
}

fn judge_count(name: &NodeName, amount: Amount, like: &str, counted: &StubCount) -> StepResult {
    let StubCount {
        count,
        garbled,
        recent,
        ..
    } = counted;
    let count = u128::from(*count);
    let text = format!(
        "expected {name} to receive {amount} of {like}; it has received {count}\nits last requests of any kind: {recent:?}"
    );
    let is_certain = *garbled == 0
        || match amount {
            Amount::AtLeast(least) => count >= least,
            Amount::AtMost(most) | Amount::Exactly(most) => count > most,
        };
    if !is_certain {
        return Err(StepError::inconclusive(format!(
            "{text}\nit could not read {garbled} more; a stub speaks only plain HTTP/1.1, without TLS"
        )));
    }
    // Each undecided request may or may not count, so the result must be the same either way.
    let highest = count + u128::from(counted.undecided);
    let (Amount::AtLeast(bound) | Amount::AtMost(bound) | Amount::Exactly(bound)) = amount;
    let possible = [highest, bound.clamp(count, highest)];
    if let Some(doubt) = &counted.doubt
        && possible
            .iter()
            .any(|it| amount.holds(*it) != amount.holds(count))
    {
        return Err(StepError::inconclusive(format!(
            "{text}
{} more may meet the condition: {doubt}",
            counted.undecided
        )));
    }
    if amount.holds(count) {
        return Ok(());
    }
    Err(StepError::violation(text))
}

async fn client_of(world: &TrellisWorld, node: &NodeRef) -> StepResult<NodeClient> {
    let name = world.resolve(node).await?;
    let values = world.values()?;
    match lacks_stub(values.file()) {
        Some(problem) => Err(StepError::mistake(problem)),
        None => Ok(values.client(&name)?),
    }
}
