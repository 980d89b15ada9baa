//! Requests: phrases that send requests to nodes, and that refer to the last answer. They need an application with a port called `http`.

use std::time::Duration;

use cucumber::{gherkin::Step, given, then, when};
use serde_json::Value;
use trellis_apps::{
    Answer, Claim, Condition, Request, RequestError, ValueRef, Variables, data, is_same,
    is_same_in_any_order, json_text, parse_json, shown,
};
use trellis_clock::Instant;
use trellis_domain::{Evidence, VerdictKind};
use trellis_sessions::{StepError, StepResult};
use trellis_settings::Cell;

use super::{
    ValueState, await_claim,
    effects::{
        answers, doc_string, of_answer, recalls, records, rows, searches, sends, sends_body,
        template, visible,
    },
    exchanges::{expect_secret, keep_exchange, secret_is_concealed},
    last_answer::{
        answer_for_absence, filtered_answer, keep_answer, keep_details, last_answer, last_header,
        require_known, require_reading_of_error, unread_answer,
    },
};
use crate::{
    phrase::{
        ConditionText, NodeRef, NodesRef, OwnEffect, RequestText, Topic, ValueText, Within,
        declare, rows_of, unescape,
    },
    world::{TrellisWorld, Verdict},
};

/// How long a node may take to answer a request.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The number of characters of a condition in a message.
const SHOWN_CHARS_MAX: usize = 1_000;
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
    "{nodes} answer(s) {request} with {int} within {duration}" => effects(answers),
    "the answer has {condition}" => effects(|step| of_answer(&[step.get(0)?])).passive(),
    "the answer has:" => effects(|step| of_answer(&rows(step)?)).example("| /count = 1 |").passive(),
    "the answer contains {string}" => effects(searches).passive(),
    "the answer does not contain {string}" => effects(|step| visible(&step.get::<String>(0)?).and(searches(step))).passive(),
    "the answer is {string}" => effects(|step| Ok(recalls(&step.get::<String>(0)?).collect())).passive(),
    "the header {string} of the answer is {string}" => effects(|step| Ok(recalls(&step.get::<String>(1)?).collect())).passive(),
    "the answer is:" => effects(doc_string).example(BODY).passive(),
    "the answer is, in any order:" => effects(doc_string).example("\"\"\"\n[\"a\", \"b\"]\n\"\"\"").passive(),
    "I record {value} of the answer as {string}" => effects(|step| records(step, 1)).passive(),
    "I record {value} of the answer as secret {string}" =>
        effects(|step| records(step, 1))
        .also(|step| step.get(0).map(OwnEffect::RecordsSecret))
        .passive(),
}

/// Sends a request to the node, once, and keeps the answer for `the answer has`. Any status but 2xx fails, and so does no answer within 10 seconds. For example `I send GET /health to NODE_1`.
#[when(expr = "I send {request} to {node}")]
async fn send(world: &mut TrellisWorld, request: RequestText, node: NodeRef) -> StepResult {
    send_request(world, &request, &node, None, None).await
}

/// The same with the text below as the body; JSON, unless a header sets another content type.
#[when(expr = "I send {request} to {node}:")]
async fn send_body(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    step: &Step,
) -> StepResult {
    send_request(world, &request, &node, None, step.docstring.as_deref()).await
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
    send_request(
        world,
        &request,
        &node,
        Some(status),
        step.docstring.as_deref(),
    )
    .await
}

async fn send_request(
    world: &mut TrellisWorld,
    request: &RequestText,
    node: &NodeRef,
    status: Option<i32>,
    body: Option<&str>,
) -> StepResult {
    let name = world.resolve(node).await?;
    let values = world.values()?;
    let state = world.extension_mut::<ValueState>();
    let request = state.request(values.file(), &request.to_string(), body, status)?;
    let client = values.client(&name)?;
    let names = Variables::new();
    let sent = Instant::now();
    let answer = client.send_keeping_headers(&request, &names, ANSWER_WITHIN);
    let answer = world.interruptible(answer).await?;
    let received = answer.as_ref().ok().map(|(answer, ..)| answer);
    keep_exchange(world, &client, &request, &names, sent, received);
    let text = client.rendered(&request, &names);
    let failed = |error| {
        let context = match error {
            RequestError::Http(_) | RequestError::TimedOut(_) => {
                format!("{name} did not answer {text}")
            }
            _ => format!("{text} to {name}"),
        };
        StepError::from(error).within(context)
    };
    let (answer, was_redirected, headers) = answer.map_err(failed)?;
    let redirect = if was_redirected {
        ", after a redirect,"
    } else {
        ""
    };
    // A later step may want to read an error that comes with the status 200.
    let has_good_status = answer.is_success || matches!(answer.status, 0 | 200..300);
    let is_expected = status.map_or(has_good_status, |status| answer.status == status);
    // The next step may record a secret of the answer, so the note does not have it.
    let note = format!("{name} answered {text}{redirect} with {}", answer.status);
    world.journal().note(note);
    let seen = format!("{name} answered {text}{redirect} with {answer}");
    keep_answer(world, name, answer);
    keep_details(world, (client.clone(), request), headers);
    if is_expected {
        if has_good_status {
            require_reading_of_error(world, &seen, status.is_some());
        }
        return Ok(());
    }
    let expected = status.map_or("a success".to_owned(), |status| status.to_string());
    Err(unexpected(&client, &format!("{seen}\nexpected {expected}")))
}

/// The failure for an answer that was not expected. A command may need the node, or only its files.
pub(super) fn unexpected(client: &trellis_apps::NodeClient, shown: &str) -> StepError {
    match &client.node().state {
        state if state.is_down() => {
            StepError::inconclusive(format!("{shown}; the node is {state}"))
        }
        _ => StepError::violation(shown),
    }
}

impl ValueState {
    /// The request that a phrase refers to, with recorded values filled in.
    fn request(
        &self,
        file: &trellis_apps::AppFile,
        request: &str,
        body: Option<&str>,
        status: Option<i32>,
    ) -> StepResult<Request> {
        let text = self.template(request)?;
        let request = file
            .request(&text)
            .map_err(|error| StepError::mistake(data::fill_text(&error)))?;
        let mut request = request.with_headers(self.headers.clone());
        if let Some(body) = body {
            if request.has_params() {
                let text = "the parameters are given twice: after the method, and below the step";
                return Err(StepError::mistake(text));
            }
            request = request.with_body(self.template(body)?);
        }
        Ok(match status {
            Some(status) => request.expecting(status),
            None => request,
        })
    }
}

/// A value of the last answer. An error has the answer as `shown`.
pub(super) fn value_in_answer(
    world: &mut TrellisWorld,
    value: &str,
    shown: fn(&Answer) -> String,
) -> StepResult<Value> {
    let value = world.extension_mut::<ValueState>().fill_condition(value)?;
    let value: ValueRef = value.parse().map_err(StepError::mistake)?;
    let (_, answer) = filtered_answer(world)?;
    let missing = || StepError::violation(format!("the answer has no {value}\n{}", shown(answer)));
    let found = find(&value, answer).ok_or_else(missing)?;
    require_known(world, Some(&value)).map(|()| found)
}

/// Passes if the last answer meets all conditions.
fn check_answer(world: &mut TrellisWorld, conditions: &[String]) -> Verdict {
    let mut is_refuted = false;
    let mut unmet = Vec::new();
    for text in conditions {
        let text = world.extension_mut::<ValueState>().fill_condition(text)?;
        let condition: Condition = text.parse().map_err(StepError::mistake)?;
        let found = find(&condition.value, &filtered_answer(world)?.1);
        if found.is_some() {
            require_known(world, Some(&condition.value))?;
        }
        if !condition.holds(found.as_ref()) {
            let mismatch = condition.mismatch(found.as_ref());
            is_refuted |= mismatch.is_none();
            let why = mismatch.map(|it| format!(": {it}")).unwrap_or_default();
            let found = found.as_ref().map_or("missing".to_owned(), shown);
            unmet.push(format!("expected {}; it is {found}{why}", abridged(&text)));
        }
    }
    judge_answer(world, &unmet).map_err(|it| it.with_kind(VerdictKind::of_unmet(is_refuted)))
}

/// How the text of an answer is compared.
#[derive(Clone, Copy)]
enum Relation {
    Is,
    Contains,
    Lacks,
}

/// Passes if the text of the last answer and `expected` are in this `relation`.
fn check_text(world: &mut TrellisWorld, relation: Relation, expected: &str) -> Verdict {
    let expected = world
        .extension_mut::<ValueState>()
        .fill(&unescape(expected))?;
    let (node, answer) = match relation {
        Relation::Is | Relation::Contains => last_answer(world)?,
        Relation::Lacks => answer_for_absence(world)?,
    };
    let text = answer.text.trim();
    let (goal, holds) = match relation {
        Relation::Is => ("to be", text == expected),
        Relation::Contains => (
            "to contain",
            !expected.is_empty() && text.contains(&expected),
        ),
        Relation::Lacks => ("not to contain", !text.contains(&expected)),
    };
    if holds {
        let evidence = Evidence::of(node);
        return world.passed(evidence);
    }
    let (expected, text) = (abridged(&expected), abridged(text));
    Err(StepError::violation(format!(
        "expected the answer {goal} {expected:?}\nthe answer was {text:?}"
    )))
}

fn compare_answer(
    world: &mut TrellisWorld,
    step: &Step,
    is_same: fn(&Value, &Value) -> bool,
) -> Verdict {
    let text = step.docstring.as_deref().unwrap_or_default();
    let text = world.extension_mut::<ValueState>().fill_json(text)?;
    let expected = parse_json(&text).map_err(|problem| {
        StepError::mistake(problem).within("the text below the step is not JSON")
    })?;
    let differs = !is_same(&filtered_answer(world)?.1.value, &expected);
    require_known(world, None)?;
    let unmet = differs.then(|| format!("expected {}", shown(&expected)));
    judge_answer(world, unmet.as_slice())
}

fn judge_answer(world: &TrellisWorld, unmet: &[String]) -> Verdict {
    let (node, answer) = unread_answer(world)?;
    if unmet.is_empty() {
        return world.passed(Evidence::of(node));
    }
    let unmet = unmet.join("\n");
    Err(StepError::violation(format!(
        "{unmet}\nthe answer was {answer}"
    )))
}

pub(super) fn find(value: &ValueRef, answer: &Answer) -> Option<Value> {
    match value {
        // Metrics such as `job:rate 5` look like a table.
        ValueRef::Metric { .. } if answer.value.is_object() => {
            value.find(&answer.text.as_str().into())
        }
        _ => value.find(&answer.value),
    }
}

/// A condition for a message; it may contain a large recorded value.
fn abridged(condition: &str) -> String {
    match condition.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{} ..", &condition[..end]),
        None => condition.to_owned(),
    }
}

/// Adds headers to the requests of `I send` from now on. Each replaces one of its name. The table has the columns `header` and `value`; `env(NAME)` at the end of a value, as in `Bearer env(TOKEN)`, reads an environment variable, which no message shows.
#[given(expr = "requests carry these headers:")]
fn headers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    for [name, value] in header_rows(step).map_err(StepError::mistake)? {
        // `Bearer env(TOKEN)`
        let secret = value.find("env(").unwrap_or_default();
        let (before, rest) = value.split_at(secret);
        let rest = world.suite.settings.cell(rest)?;
        let state = world.extension_mut::<ValueState>();
        let value = if matches!(rest, Cell::Variable { .. }) {
            readable::conceal(rest.text());
            state.template(before)? + &data::placeholder(&rest.text().into())
        } else {
            state.template(&format!("{before}{}", rest.text()))?
        };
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

/// Repeats a GET or HEAD request until this many nodes answer with this status. For example `every node answers GET /health with 200 within 10 seconds`.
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
    let state = world.extension_mut::<ValueState>();
    let request = state.request(values.file(), &request.to_string(), None, None)?;
    let claim = Claim::answers(
        nodes,
        request,
        Variables::new(),
        Some(status),
        values.size(),
    );
    await_claim(world, &values, claim.among(kind), *within).await
}

/// Fails unless the answer of the last `I send` or `I run` meets the condition. `/` is the whole answer, such as a plain text. For example `the answer has /count = 3`.
#[then(expr = "the answer has {condition}")]
fn answer_has(world: &mut TrellisWorld, condition: ConditionText) -> Verdict {
    let conditions = [condition.to_string()];
    check_answer(world, &conditions)
}

/// The same for all conditions in the table, one in each row. All that are not met are shown.
#[then(expr = "the answer has:")]
fn answer_has_all(world: &mut TrellisWorld, step: &Step) -> Verdict {
    let conditions = rows(step).map_err(StepError::mistake)?;
    check_answer(world, &conditions)
}

/// Fails unless the text of the last answer has this part. It is the body, or the output and the error output of a command, as it was received: not parsed, and not filtered. For example `the answer contains "paid"`.
#[then(expr = "the answer contains {string}")]
fn answer_contains(world: &mut TrellisWorld, text: String) -> Verdict {
    check_text(world, Relation::Contains, &text)
}

/// Fails if that text has this part.
#[then(expr = "the answer does not contain {string}")]
fn answer_lacks(world: &mut TrellisWorld, text: String) -> Verdict {
    check_text(world, Relation::Lacks, &text)
}

/// Fails unless that text, without the blanks and line ends around it, is this one. For example `the answer is "PONG"`.
#[then(expr = "the answer is {string}")]
fn answer_is_text(world: &mut TrellisWorld, text: String) -> Verdict {
    check_text(world, Relation::Is, &text)
}

/// Fails unless the answer of the last `I send` has this header, in any letter case, with this value. Several values have `, ` between them.
#[then(expr = "the header {string} of the answer is {string}")]
fn header_is(world: &mut TrellisWorld, name: String, expected: String) -> Verdict {
    let expected = world
        .extension_mut::<ValueState>()
        .fill(&unescape(&expected))?;
    let (node, _) = last_answer(world)?;
    match last_header(world, &name) {
        Some(found) if found == expected => world.passed(Evidence::of(node)),
        Some(found) => Err(StepError::violation(format!(
            "the header {name} is {found:?}, not {expected:?}"
        ))),
        None => Err(StepError::violation(format!(
            "the answer has no header {name}"
        ))),
    }
}

/// Fails unless the last answer is the JSON below the step. The order of keys does not matter.
#[then(expr = "the answer is:")]
fn answer_is(world: &mut TrellisWorld, step: &Step) -> Verdict {
    compare_answer(world, step, is_same)
}

/// The same, with lists in any order.
#[then(expr = "the answer is, in any order:")]
fn answer_is_in_any_order(world: &mut TrellisWorld, step: &Step) -> Verdict {
    compare_answer(world, step, is_same_in_any_order)
}

/// Records a value of the last answer. Later steps, tables and bodies refer to it as `{{ name }}`. For example `I record /id of the answer as "order"`.
#[when(expr = "I record {value} of the answer as {string}")]
fn record_answer(world: &mut TrellisWorld, value: ValueText, name: String) -> StepResult {
    let value = value_in_answer(world, &value.to_string(), Answer::to_string)?;
    let state = world.extension_mut::<ValueState>();
    state.recorded.insert(name, value);
    Ok(())
}

/// The same for a secret, such as a token. No later message shows it, or a string in it.
#[when(expr = "I record {value} of the answer as secret {string}")]
fn record_secret(world: &mut TrellisWorld, value: ValueText, name: String) -> StepResult {
    // The secret is somewhere in the answer, so an error shows only its keys.
    let keys = |answer: &Answer| {
        let keys = answer.value.as_object().into_iter().flatten();
        let keys: Vec<&str> = keys.map(|(key, _)| key.as_str()).collect();
        format!("its keys are: {}", abridged(&keys.join(", ")))
    };
    expect_secret(world);
    let value = value_in_answer(world, &value.to_string(), keys)?;
    conceal(&value);
    secret_is_concealed(world);
    let state = world.extension_mut::<ValueState>();
    state.recorded.insert(name, value);
    Ok(())
}

/// Conceals `value`, and each string in it.
pub(super) fn conceal(value: &Value) {
    let parts: Vec<&Value> = match value {
        Value::String(text) => return readable::conceal(text),
        Value::Array(list) => list.iter().collect(),
        Value::Object(table) => table.values().collect(),
        _ => Vec::new(),
    };
    readable::conceal(&json_text(value));
    let parts = parts.into_iter();
    parts
        .filter(|it| it.is_string() || it.is_array() || it.is_object())
        .for_each(conceal);
}
