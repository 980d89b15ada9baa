//! Requests: These steps send [HTTP requests](requests.md) to nodes.
//! A request goes to the application's port called `http`, unless it names another port.

use std::{sync::Arc, time::Duration};

use cucumber::gherkin::Step;
use readable::joined;
use trellis_apps::Response;
use trellis_harness::{
    phrase::{Declaration, Effect, NodeRef, RequestText, StatusCode, Template, Topic, rows_of},
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_requests::{Variables, is_authorization};
use trellis_sessions::{StepError, StepResult};

use super::{
    answers::abridged,
    exchanges::fetch,
    last_answer::{keep_answer, require_reading_of_error, require_reading_of_status},
    outgoing::{body, cell_template, request_of},
};

/// How long a node may take to answer a request.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(10);

const PHRASE: Declaration = Topic::Values.phrase();

/// Sends one request to the node, and keeps the response for assertions such as `the answer has`.
/// A status other than 2xx fails the scenario, unless a step such as `the answer has status = 404` asserts it before the next request.
/// The step also fails if no response arrives within 10 seconds, or within a longer `answer_within` of the application file.
///
/// ```gherkin
/// When I send GET /health to NODE_1
/// ```
#[phrase(effect = Effect::GetsAnswer)]
#[when(expr = "I send {request} to {node}")]
async fn send(world: &mut TrellisWorld, request: RequestText, node: NodeRef) -> StepResult {
    send_request(world, &request, &node, &[], None).await
}

/// Sends one request with the doc string as its body, and expects a 2xx status.
/// The body is sent as JSON, unless a header or the media type of the doc string sets another content type.
/// To send a form, write a table with the columns `field` and `value` instead.
/// In a form, the value `file(PATH)` uploads a file.
///
/// ```gherkin
/// When I send POST /products to NODE_1:
///   """
///   {"name": "tea", "price": 4}
///   """
/// And I send POST /login to NODE_1:
///   | field | value    |
///   | user  | customer |
/// ```
#[phrase(effect = body(step)?, effect = Effect::GetsAnswer)]
#[when(expr = "I send {request} to {node}:")]
async fn send_body(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    step: &Step,
) -> StepResult {
    send_request(world, &request, &node, &[], Some(step)).await
}

/// Sends one request, and asserts that the response has this status code.
/// If you expect a redirect, Trellis does not follow it.
///
/// ```gherkin
/// When I send GET /missing to NODE_1, expecting 404
/// ```
#[phrase(effect = Effect::GetsAnswer)]
#[when(expr = "I send {request} to {node}, expecting {status_code}")]
async fn send_expecting(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    status: StatusCode,
) -> StepResult {
    send_request(world, &request, &node, &[status], None).await
}

/// Sends one request with a body, and asserts that the response has this status code.
///
/// ```gherkin
/// When I send POST /products to NODE_1, expecting 400:
///   """
///   {"name": "tea", "price": -1}
///   """
/// ```
#[phrase(effect = body(step)?, effect = Effect::GetsAnswer)]
#[when(expr = "I send {request} to {node}, expecting {status_code}:")]
async fn send_body_expecting(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    status: StatusCode,
    step: &Step,
) -> StepResult {
    send_request(world, &request, &node, &[status], Some(step)).await
}

/// Sends one request, and asserts that the response has one of these two status codes.
/// Use it to clean up what may not exist.
///
/// ```gherkin
/// When I send DELETE /products/tea to NODE_1, expecting 204 or 404
/// ```
#[phrase(effect = Effect::GetsAnswer)]
#[when(expr = "I send {request} to {node}, expecting {status_code} or {status_code}")]
async fn send_expecting_either(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    one: StatusCode,
    other: StatusCode,
) -> StepResult {
    send_request(world, &request, &node, &[one, other], None).await
}

/// Sends one request with a body, and asserts that the response has one of these two status codes.
///
/// ```gherkin
/// When I send POST /products to NODE_1, expecting 201 or 409:
///   """
///   {"name": "tea", "price": 4}
///   """
/// ```
#[phrase(effect = body(step)?, effect = Effect::GetsAnswer)]
#[when(expr = "I send {request} to {node}, expecting {status_code} or {status_code}:")]
async fn send_body_expecting_either(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    one: StatusCode,
    other: StatusCode,
    step: &Step,
) -> StepResult {
    send_request(world, &request, &node, &[one, other], Some(step)).await
}

/// Without `statuses`, any success is accepted.
async fn send_request(
    world: &mut TrellisWorld,
    request: &RequestText,
    node: &NodeRef,
    statuses: &[StatusCode],
    body: Option<&Step>,
) -> StepResult {
    let name = world.resolve(node).await?;
    let client = world.values()?.client(&name)?;
    let mut request = request_of(world, request, body).await?;
    let statuses = statuses.iter().map(|it| it.of(&request));
    let statuses = &statuses.collect::<StepResult<Vec<_>>>()?;
    // An expected redirect must not be followed.
    let redirect = statuses.iter().find(|it| (300..400).contains(*it));
    if let Some(status) = redirect.or(statuses.first()) {
        request = request.expecting(*status);
    }
    let mut response = fetch(world, &client, &request, &Variables::new(), ANSWER_WITHIN).await?;
    let status = response.answer.status;
    if statuses.len() > 1 && statuses.contains(&status) {
        response = response.expecting(status).await?;
    }
    accept(world, response, statuses).await
}

/// Keeps `response` as the last answer, and fails unless it has one of the `statuses`, or else that of a success.
pub(super) async fn accept(
    world: &mut TrellisWorld,
    response: Response,
    statuses: &[i32],
) -> StepResult {
    let response = keep_answer(world, response).await;
    let (sent, answer) = (&response.sent, &response.answer);
    let redirect = if response.was_redirected() {
        ", after a redirect,"
    } else {
        ""
    };
    let text = &sent.label;
    let node = response.client.node().name();
    let answered = format!("{node} answered {text}{redirect} with");
    // The next step may record a secret of the answer, so the note does not have it.
    world.note(format!("{answered} {}", answer.status));
    let seen = format!("{answered} {}", response.masked(&answer.to_string()));
    if let Some(doubt) = response.doubt_of_status().filter(|_| !statuses.is_empty()) {
        return Err(StepError::inconclusive(format!("{text}: {doubt}")));
    }
    // A later step may want to read an error that comes with the status 200.
    let has_good_status = answer.is_success || matches!(answer.status, 0 | 200..300);
    if !(statuses.contains(&answer.status) || statuses.is_empty() && has_good_status) {
        let expected = match statuses {
            [] => "a success".to_owned(),
            statuses => joined(statuses, " or "),
        };
        let mut lines = vec![format!("expected {expected}, but {seen}")];
        let mut headers = response.header_lines().into_iter();
        lines.extend(headers.find(|it| it.starts_with("location: ")));
        if let ([], code @ 301..=303) = (statuses, answer.status) {
            lines.push(format!(
                "if this redirect is right, add `, expecting {code}`"
            ));
        }
        let body = sent.body.as_deref().map(|it| readable::masked(it.trim()));
        lines.extend(body.map(|it| format!("sent: {}", abridged(&it))));
        let failure = unexpected(&response, &lines.join("\n"));
        if statuses.is_empty() {
            return require_reading_of_status(world, failure);
        }
        return Err(failure);
    }
    if has_good_status {
        require_reading_of_error(world, &seen, !statuses.is_empty());
    }
    Ok(())
}

/// The failure for an answer that was not expected. A command may need the node, or only its files.
pub(super) fn unexpected(response: &Response, shown: &str) -> StepError {
    if let Some(doubt) = response.client.broken_statement(&response.request) {
        return StepError::inconclusive(format!("{shown}\n{doubt}"));
    }
    match &response.client.node().state {
        state if state.is_down() => {
            StepError::inconclusive(format!("{shown}; the node is {state}"))
        }
        _ => StepError::violation(shown),
    }
}

/// Adds headers to the requests of later steps, including load.
/// Each row replaces an earlier header of the same name.
/// A value may end in `env(NAME)`, as in `Bearer env(TOKEN)`, to read an environment variable.
/// No message shows the value of that variable, or that of `Authorization`.
///
/// ```gherkin
/// When requests carry these headers:
///   | header | value            |
///   | Accept | application/json |
/// And I send GET /products to NODE_1
/// ```
#[phrase(passive, effect = header_templates(step)?, effect = credentials(step)?)]
#[given(expr = "requests carry these headers:")]
fn headers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    for [name, value] in header_rows(step).map_err(StepError::mistake)? {
        let value = cell_template(world, &value)?;
        let state = world.value_state();
        state
            .headers
            .retain(|it, _| !it.eq_ignore_ascii_case(&name));
        state.headers.insert(name, value);
    }
    Ok(())
}

fn header_templates(step: &Step) -> Result<Vec<Template>, String> {
    let values = header_rows(step)?.into_iter().map(|[_, value]| value);
    Ok(values.map(Template::of_request).collect())
}

fn credentials(step: &Step) -> Result<Vec<Effect>, String> {
    let rows = header_rows(step)?
        .into_iter()
        .filter(|[name, _]| is_authorization(name));
    Ok(rows.map(|[_, value]| Effect::Authorizes(value)).collect())
}

fn header_rows(step: &Step) -> Result<Vec<[String; 2]>, String> {
    let rows = rows_of(step, ["header", "value"])?;
    for (index, [name, _]) in rows.iter().enumerate() {
        if rows[..index]
            .iter()
            .any(|[it, _]| it.eq_ignore_ascii_case(name))
        {
            return Err(format!(
                "the table has the header {name} twice; write its values in one row, with commas"
            ));
        }
    }
    Ok(rows)
}

/// Makes later requests send the cookies that responses have set, as a browser does after a login.
/// The nodes of the cluster share their cookies. An external node gets only those of its own host.
/// Write the step again to forget all cookies.
///
/// ```gherkin
/// When requests keep cookies
/// And I send POST /login to NODE_1:
///   | field | value    |
///   | user  | customer |
/// And I send GET /orders to NODE_1
/// ```
#[phrase(passive)]
#[given(expr = "requests keep cookies")]
fn keep_cookies(world: &mut TrellisWorld) {
    world.value_state().cookies = Some(Arc::default());
}
