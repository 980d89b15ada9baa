//! Repeated requests: These steps poll nodes until they give the expected response.

use std::time::Duration;

use cucumber::gherkin::Step;
use trellis_apps::{ErrorKind, Response, Section};
use trellis_domain::Evidence;
use trellis_harness::{
    phrase::{
        ConditionText, Declaration, Effect, NodesRef, RequestText, StatusCode, Topic, Within,
    },
    world::{TrellisWorld, Verdict, names::condition_of},
};
use trellis_macros::phrase;
use trellis_requests::{Request, Variables};
use trellis_scenario::NodeValues;
use trellis_watch::{Claim, Expectation, Quantifier, Scope};

use super::{
    await_claim,
    effects::check_of_answer,
    exchanges::keep_polled,
    last_answer::{
        forget_answer, keep_answer, keep_rest, note_assertion, require_reading_before_absence,
        require_reading_of_error,
    },
    outgoing::{body, request_of},
    streams::scope_of,
};

const PHRASE: Declaration = Topic::Values.phrase();

/// Like a watch, a named request or a call may have any method, as a query of GraphQL needs.
pub(super) fn polls(request: &RequestText) -> Option<Effect> {
    let has_method = request.as_str().starts_with(char::is_uppercase);
    has_method.then(|| request.repeated())
}

/// After a wait on one node, a reader takes `the answer` for the response of that node.
pub(super) fn skips_answer(nodes: &NodesRef) -> Option<Effect> {
    matches!(nodes.quantifier(), Ok(Quantifier::Node(_))).then_some(Effect::SkipsAnswer)
}

/// Repeats a GET or HEAD request until the nodes respond with this status.
/// The responses are not kept. To judge the response of one node with `the answer`, write `with status = 200`.
/// If you expect a successful status from a named request that has a filter, the filter must also give neither `false` nor `null`.
///
/// ```gherkin
/// Then every node answers GET /health with 200 within 10 seconds
/// ```
#[phrase(check = nodes.check_awaitable(), effect = request.repeated(), effect = skips_answer(&nodes))]
#[then(expr = "{nodes} answer(s) {request} with {int} within {duration}")]
async fn answer_within(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    request: RequestText,
    status: i32,
    within: Within,
) -> Verdict {
    let (kind, nodes) = (nodes.kind(), nodes.resolve(world).await?);
    let values = world.values()?;
    let request = request_of(world, &request, None).await?;
    let status = StatusCode::from(status).of(&request)?;
    let variables = Variables::new();
    let claim = Claim::answers(nodes, request, variables, Some(status), values.size());
    await_status(world, &values, claim.among(kind), *within).await
}

/// Waits for a claim about the status of responses, or the exit code of a command.
pub(super) async fn await_status(
    world: &mut TrellisWorld,
    values: &NodeValues,
    mut claim: Claim,
    within: Duration,
) -> Verdict {
    let expectation = claim.keep_responses();
    expectation.set_scope(scope_of(world));
    let mut verdict = await_claim(world, values, claim, within).await;
    keep_last_exchanges(world, &expectation, &mut verdict);
    verdict
}

/// Records the response that has ended a wait, and returns it. Of a failed wait, it records the last request to each node that did not meet the claim.
pub(super) fn keep_last_exchanges(
    world: &mut TrellisWorld,
    expectation: &Expectation,
    verdict: &mut Verdict,
) -> Option<Response> {
    let mut last = expectation.take_unmet();
    // A claim with `exactly` may also fail because too many nodes meet the condition.
    if verdict.is_ok() || last.is_empty() {
        last = expectation.take_met().into_iter().collect();
    }
    for polled in &last {
        keep_polled(world, polled);
        let (call, printed) = (&polled.call, polled.call.printed());
        if let (Err(error), None) = (&mut *verdict, &polled.response)
            && !printed.is_empty()
        {
            let node = call.client.node().name();
            *error = error.with_text(format!(
                "{error}\nthe command for {node} has not ended{printed}"
            ));
        }
    }
    last.pop()?.response
}

/// Repeats a request until the responses of the nodes meet the condition.
/// The request must be a GET, a HEAD, an `rpc` or `grpc` call, a stream, or a named request of the application file.
/// If the step names a single node, its response is kept for `the answer has`.
/// On a [stream](streams.md), the condition gets the list of messages, and those from before the last `When` cannot meet it by themselves.
///
/// ```gherkin
/// Then NODE_1 answers GET /orders/7 with /status = shipped within 10 seconds
/// ```
#[phrase(
    check = nodes.check_awaitable(),
    check = check_of_answer(&condition),
    effect = polls(&request),
    effect = Effect::GetsAnswer
)]
#[then(expr = "{nodes} answer(s) {request} with {condition} within {duration}")]
async fn answer_meets(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    request: RequestText,
    condition: ConditionText,
    within: Within,
) -> Verdict {
    let request = request_of(world, &request, None).await?;
    let variables = Variables::new();
    await_response(world, &nodes, request, variables, &condition, *within).await
}

/// Repeats a request with a body, such as a query, until the responses of the nodes meet the condition.
/// In the example, `sql` is a named request of the application file.
///
/// ```gherkin
/// Then every node answers sql with / = 2 within 10 seconds:
///   """
///   select count(*) from orders
///   """
/// ```
#[phrase(
    check = nodes.check_awaitable(),
    check = check_of_answer(&condition),
    effect = polls(&request),
    effect = body(step)?,
    effect = Effect::GetsAnswer
)]
#[then(expr = "{nodes} answer(s) {request} with {condition} within {duration}:")]
async fn answer_to_body_meets(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    request: RequestText,
    condition: ConditionText,
    within: Within,
    step: &Step,
) -> Verdict {
    let request = request_of(world, &request, Some(step)).await?;
    let variables = Variables::new();
    await_response(world, &nodes, request, variables, &condition, *within).await
}

/// Waits until the responses of `nodes` meet `condition`. That of a single node becomes the last answer.
pub(super) async fn await_response(
    world: &mut TrellisWorld,
    nodes: &NodesRef,
    request: Request,
    variables: Variables,
    condition: &ConditionText,
    within: Duration,
) -> Verdict {
    let quantifier = nodes.resolve(world).await?;
    let is_one_node = matches!(quantifier, Quantifier::Node(_));
    let values = world.values()?;
    let only = match &quantifier {
        Quantifier::Node(name) => values.client(name).ok(),
        _ => None,
    };
    let condition = condition_of(world, &condition.of_response())?;
    let reads_body = Section::of(&condition.value) == Some(Section::Body);
    let (claim, expectation) = Claim::of_responses(
        quantifier,
        request,
        variables,
        condition.clone(),
        values.size(),
    );
    let step = world.attempt.steps.begun;
    expectation.set_scope(Scope {
        is_read_later: is_one_node && world.attempt.plan.read_answers.contains(&step),
        ..scope_of(world)
    });
    forget_answer(world);
    // A node may send a last message as it stops.
    let mut verdict = if let Some(client) = only
        && client.node().state.is_down()
        && expectation
            .is_met_by_last_messages(&client, &claim.readings()[0])
            .await
    {
        world.passed(Evidence::of(client.node().name()))
    } else {
        await_claim(world, &values, claim.among(nodes.kind()), within).await
    };
    let response = keep_last_exchanges(world, &expectation, &mut verdict);
    let passed = verdict.map_err(|error| match expectation.doubt_of_opening() {
        Some(doubt) if reads_body => error.with_text(format!("{error}\n{doubt}")),
        _ => error,
    })?;
    // Of several nodes, a later step would judge whichever has responded last.
    if !is_one_node {
        return Ok(passed);
    }
    let Some(response) = response else {
        return Ok(passed);
    };
    let rest = expectation.take_rest_of(&response);
    let response = keep_answer(world, response).await;
    keep_rest(world, rest);
    if !reads_body {
        require_reading_before_absence(world);
    } else if matches!(
        response.error_kind(),
        Some(ErrorKind::Declared | ErrorKind::JsonRpc)
    ) {
        let node = response.client.node().name();
        let answer = response.masked(&response.answer.to_string());
        let seen = format!("{node} answered {} with {answer}", response.sent.label);
        require_reading_of_error(world, &seen, false);
        let part = response.part_for(&condition).await?;
        note_assertion(world, &condition, &part).await?;
    }
    Ok(passed)
}
