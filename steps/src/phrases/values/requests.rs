//! Requests: phrases that send [requests](requests.md) to nodes. They need an application with a port called `http`.

use std::{sync::Arc, time::Duration};

use cucumber::{gherkin::Step, given, when};
use trellis_apps::{__private::Response, NodeClient, Request, RequestError, Variables};
use trellis_clock::Instant;
use trellis_sessions::{StepError, StepResult};

use super::{
    ValueState,
    effects::{sends, sends_body, template},
    exchanges::keep_exchange,
    last_answer::{keep_answer, require_reading_of_error},
    outgoing::{cell_template, request_of},
};
use crate::{
    phrase::{NodeRef, OwnEffect, RequestText, Topic, declare, rows_of},
    world::TrellisWorld,
};

/// How long a node may take to answer a request.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The doc string of examples.
pub(super) const BODY: &str = "\"\"\"\n{\"colour\": \"blue\"}\n\"\"\"";

declare! {
    Topic::Values.phrase();
    "I send {request} to {node}" => effects(sends).also(|_| Ok(OwnEffect::GetsAnswer)),
    "I send {request} to {node}:" => effects(sends_body).also(|_| Ok(OwnEffect::GetsAnswer)).example(BODY),
    "I send {request} to {node}, expecting {int}" => effects(sends).also(|_| Ok(OwnEffect::GetsAnswer)),
    "I send {request} to {node}, expecting {int}:" => effects(sends_body).also(|_| Ok(OwnEffect::GetsAnswer)).example(BODY),
    "requests carry these headers:" =>
        effects(|step| header_rows(step).map(|_| Vec::new()))
        .example("| header | value            |\n| Accept | application/json |")
        .passive(),
    "requests keep cookies" => passive(),
}

/// Sends a request to the node, once, and keeps the answer for `the answer has`. Any status but 2xx fails, and so does no answer within 10 seconds. For example `I send GET /health to NODE_1`.
#[when(expr = "I send {request} to {node}")]
async fn send(world: &mut TrellisWorld, request: RequestText, node: NodeRef) -> StepResult {
    send_request(world, &request, &node, None, None).await
}

/// The same with the text below as the body; JSON, unless a header or the media type of the doc string sets another content type. A table with the columns `field` and `value` is sent as a form, in which `file(PATH)` uploads a file.
#[when(expr = "I send {request} to {node}:")]
async fn send_body(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    step: &Step,
) -> StepResult {
    send_request(world, &request, &node, None, Some(step)).await
}

/// Sends a request to the node, once, and fails unless it is answered with this status. An expected redirect is not followed. For example `I send GET /missing to NODE_1, expecting 404`.
#[when(expr = "I send {request} to {node}, expecting {int}")]
async fn send_expecting(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    status: i32,
) -> StepResult {
    send_request(world, &request, &node, Some(status), None).await
}

/// The same with the text below as the body.
#[when(expr = "I send {request} to {node}, expecting {int}:")]
async fn send_body_expecting(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    status: i32,
    step: &Step,
) -> StepResult {
    send_request(world, &request, &node, Some(status), Some(step)).await
}

async fn send_request(
    world: &mut TrellisWorld,
    request: &RequestText,
    node: &NodeRef,
    status: Option<i32>,
    body: Option<&Step>,
) -> StepResult {
    let name = world.resolve(node).await?;
    let client = world.values()?.client(&name)?;
    let request = status
        .into_iter()
        .fold(request_of(world, request, body)?, Request::expecting);
    let names = Variables::new();
    let sent = Instant::now();
    let response = Response::fetch(&client, &request, &names, ANSWER_WITHIN);
    let response = world.interruptible(response).await?;
    keep_exchange(
        world,
        &client,
        &request,
        &names,
        sent.elapsed(),
        response.as_ref().ok(),
    );
    let response = response.map_err(|error| unanswered(&client, &request, error))?;
    accept(world, response, status).await
}

pub(super) fn unanswered(client: &NodeClient, request: &Request, error: RequestError) -> StepError {
    let name = client.node().name();
    let text = client.rendered(request, &Variables::new());
    let context = match error {
        RequestError::Http(_) | RequestError::TimedOut(_) => {
            format!("{name} did not answer {text}")
        }
        _ => format!("{text} to {name}"),
    };
    StepError::from(error).within(context)
}

/// Keeps `response` as the last answer, and fails unless it has this `status`, or else that of a success.
pub(super) async fn accept(
    world: &mut TrellisWorld,
    response: Response,
    status: Option<i32>,
) -> StepResult {
    let response = keep_answer(world, response).await;
    let Response {
        client,
        request,
        answer,
        ..
    } = &*response;
    let redirect = if response.was_redirected() {
        ", after a redirect,"
    } else {
        ""
    };
    let text = client.rendered(request, &Variables::new());
    let answered = format!("{} answered {text}{redirect} with", client.node().name());
    // The next step may record a secret of the answer, so the note does not have it.
    world
        .journal()
        .note(format!("{answered} {}", answer.status));
    let seen = format!("{answered} {answer}");
    // A later step may want to read an error that comes with the status 200.
    let has_good_status = answer.is_success || matches!(answer.status, 0 | 200..300);
    if !status.map_or(has_good_status, |status| answer.status == status) {
        let expected = status.map_or("a success".to_owned(), |status| status.to_string());
        let advice = match (status, answer.status) {
            (None, code @ 301..=303) => {
                format!("\nif this redirect is right, add `, expecting {code}`")
            }
            _ => String::new(),
        };
        return Err(unexpected(
            client,
            &format!("expected {expected}, but {seen}{advice}"),
        ));
    }
    if has_good_status {
        require_reading_of_error(world, &seen, status.is_some());
    }
    Ok(())
}

/// The failure for an answer that was not expected. A command may need the node, or only its files.
pub(super) fn unexpected(client: &NodeClient, shown: &str) -> StepError {
    match &client.node().state {
        state if state.is_down() => {
            StepError::inconclusive(format!("{shown}; the node is {state}"))
        }
        _ => StepError::violation(shown),
    }
}

/// Adds headers to the requests of `I send` from now on. Each replaces one of its name. The table has the columns `header` and `value`; `env(NAME)` at the end of a value, as in `Bearer env(TOKEN)`, reads an environment variable, which no message shows.
#[given(expr = "requests carry these headers:")]
fn headers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    for [name, value] in header_rows(step).map_err(StepError::mistake)? {
        let value = cell_template(world, &value)?;
        let state = world.extension_mut::<ValueState>();
        state
            .headers
            .retain(|it, _| !it.eq_ignore_ascii_case(&name));
        state.headers.insert(name, value);
    }
    Ok(())
}

fn header_rows(step: &Step) -> Result<Vec<[String; 2]>, String> {
    let rows = rows_of(step, ["header", "value"])?;
    for (index, [name, value]) in rows.iter().enumerate() {
        template(value)?;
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

/// From now on, requests send the cookies that earlier responses of any node have set, as for the session of a login. Written again, the step forgets all cookies.
#[given(expr = "requests keep cookies")]
fn keep_cookies(world: &mut TrellisWorld) {
    world.extension_mut::<ValueState>().cookies = Some(Arc::default());
}
