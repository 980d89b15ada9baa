//! Stubs: These steps control a [stand-in for an outside service](../how-to/stubs.md), also called a mock, such as a payment provider or the receiver of a webhook.
//!
//! A stub responds with 200 and `{}` until a step says otherwise.
//! A `*` stands for any text within one segment of the path, or within a parameter. A query matches if it has the parameters that you name.

use std::time::Duration;

use cucumber::gherkin::Step;
use serde_json::json;
use trellis_apps::{AppFile, NodeClient, Request, Text, Variables, data};
use trellis_domain::Evidence;
use trellis_sessions::{StepError, StepResult};

use super::{
    ValueState, effects::doc_string, exchanges::fetch, last_answer::keep_answer,
    requests::ANSWER_WITHIN,
};
use crate::{
    phrase::{
        Amount, Declaration, Denies, Effect, NodeRef, RequestText, Template, Topic, Within,
        media_type_of, phrase, require,
    },
    world::{TrellisWorld, Verdict},
};

const JSON: &str = "application/json";

const PHRASE: Declaration = Topic::Values.phrase();

/// Why the nodes of `file` cannot do these steps.
pub(crate) fn lacks_stub(file: &AppFile) -> Option<String> {
    (!file.is_stub()).then(|| {
        format!(
            "this step needs a stub, but the node runs {}; add one to the application file, as in needs.payments = \"stub\"",
            file.name
        )
    })
}

fn check_pattern(request: &RequestText) -> Result<(), String> {
    let target = request.as_str().split_once(' ').unwrap_or_default().1;
    let is_plain = request.as_str().starts_with(char::is_uppercase) && target.starts_with('/');
    require(
        is_plain,
        "expected a method and a path, such as POST /charges",
    )
}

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
/// If several of these steps match a request, the last one applies.
///
/// ```gherkin
/// Given PAYMENTS responds to POST /charges with 503
/// ```
#[phrase(check = check_pattern(&request), check = check_status(status), effect = Effect::NeedsStub)]
#[given(expr = "{node} responds to {request} with {int}")]
async fn responds(
    world: &mut TrellisWorld,
    node: NodeRef,
    request: RequestText,
    status: i32,
) -> StepResult {
    add_rule(world, &node, &request, status, Duration::ZERO, None).await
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
#[phrase(check = check_pattern(&request), check = check_status(status), effect = body(step)?, effect = Effect::NeedsStub)]
#[given(expr = "{node} responds to {request} with {int}:")]
async fn responds_with_body(
    world: &mut TrellisWorld,
    node: NodeRef,
    request: RequestText,
    status: i32,
    step: &Step,
) -> StepResult {
    add_rule(world, &node, &request, status, Duration::ZERO, Some(step)).await
}

/// Makes the stub wait before it responds, like a slow service.
///
/// ```gherkin
/// Given PAYMENTS responds to POST /charges with 200 after 5 seconds
/// ```
#[phrase(check = check_pattern(&request), check = check_status(status), effect = Effect::NeedsStub)]
#[given(expr = "{node} responds to {request} with {int} after {duration}")]
async fn responds_late(
    world: &mut TrellisWorld,
    node: NodeRef,
    request: RequestText,
    status: i32,
    delay: Within,
) -> StepResult {
    add_rule(world, &node, &request, status, *delay, None).await
}

/// Makes the stub wait, and then respond with the doc string as the body.
///
/// ```gherkin
/// Given PAYMENTS responds to POST /charges with 201 after 5 seconds:
///   """
///   {"id": "charge-1"}
///   """
/// ```
#[phrase(check = check_pattern(&request), check = check_status(status), effect = body(step)?, effect = Effect::NeedsStub)]
#[given(expr = "{node} responds to {request} with {int} after {duration}:")]
async fn responds_late_with_body(
    world: &mut TrellisWorld,
    node: NodeRef,
    request: RequestText,
    status: i32,
    delay: Within,
    step: &Step,
) -> StepResult {
    add_rule(world, &node, &request, status, *delay, Some(step)).await
}

async fn add_rule(
    world: &mut TrellisWorld,
    node: &NodeRef,
    request: &RequestText,
    status: i32,
    delay: Duration,
    step: Option<&Step>,
) -> StepResult {
    let client = client_of(world, node).await?;
    let state = world.extension_mut::<ValueState>();
    let media_type = step.and_then(media_type_of).unwrap_or(JSON.to_owned());
    let body = Text::from(step.and_then(|it| it.docstring.as_deref()).unwrap_or("{}"));
    let body = if media_type.ends_with("json") {
        state.fill_json(&body)?
    } else {
        state.fill(&body)?
    };
    let rule = json!({
        "like": state.fill(request)?,
        "status": status,
        "headers": { "content-type": media_type },
        "body": body,
        "after_ms": delay.as_millis(),
    });
    let request = Request::parse("PUT /_stub/responses").map_err(StepError::mistake)?;
    let request = request
        .with_media_type(JSON)
        .with_body(data::placeholder(&rule));
    let response = fetch(world, &client, &request, &Variables::new(), ANSWER_WITHIN).await?;
    if response.answer.is_success {
        return Ok(());
    }
    Err(StepError::mistake(format!(
        "the stub refuses that response with {}",
        response.answer
    )))
}

/// Counts such requests that the stub has received in this scenario.
/// With `or more`, the step ends as soon as there are enough. Otherwise it watches for the whole time.
/// The last of these requests becomes `the answer`, with `/method`, `/path`, `/query`, `/body` and `headers/NAME`.
///
/// ```gherkin
/// Then PAYMENTS has received exactly 1 request for POST /charges within 2 seconds
/// And the answer has /body/amount = 4
/// ```
#[phrase(
    check = check_pattern(&request),
    check = require(amount != Amount::AtLeast(0), "every stub has received 0 or more requests; expect at least 1"),
    effect = Denies(matches!(amount, Amount::AtMost(_) | Amount::Exactly(0))),
    effect = Effect::NeedsStub,
    effect = Effect::GetsAnswer
)]
#[then(expr = "{node} has received {amount} request(s) for {request} within {duration}")]
async fn has_received(
    world: &mut TrellisWorld,
    node: NodeRef,
    amount: Amount,
    request: RequestText,
    within: Within,
) -> Verdict {
    let client = client_of(world, &node).await?;
    let name = client.node().name();
    let like = world.extension_mut::<ValueState>().fill(&request)?;
    let until = match amount {
        Amount::AtLeast(count) => count,
        Amount::AtMost(count) | Amount::Exactly(count) => count.saturating_add(1),
    };
    let within = world.time_left(*within)?;
    let question = Request::parse(&format!(
        "GET /_stub/requests?like={}&until={}&within_ms={}",
        data::placeholder(&like.as_str().into()),
        until.min(u32::MAX.into()),
        within.as_millis()
    ));
    let question = question.map_err(StepError::mistake)?;
    let limit = within + ANSWER_WITHIN;
    let response = fetch(world, &client, &question, &Variables::new(), limit).await?;
    let response = keep_answer(world, response).await;
    let found = &response.answer.value;
    let Some(count) = found["count"].as_u64() else {
        return Err(StepError::environment(format!(
            "{name} answered {}",
            response.answer
        )));
    };
    if amount.holds(count.into()) {
        return world.passed(Evidence::of(name));
    }
    let question = Request::parse("GET /_stub/recent").map_err(StepError::mistake)?;
    let recent = fetch(world, &client, &question, &Variables::new(), ANSWER_WITHIN).await?;
    Err(StepError::violation(format!(
        "expected {name} to receive {amount} of {like}; it has received {count}\nits last requests of any kind: {}",
        recent.answer.value
    )))
}

async fn client_of(world: &TrellisWorld, node: &NodeRef) -> StepResult<NodeClient> {
    let name = world.resolve(node).await?;
    let values = world.values()?;
    match lacks_stub(values.file()) {
        Some(problem) => Err(StepError::mistake(problem)),
        None => Ok(values.client(&name)?),
    }
}
