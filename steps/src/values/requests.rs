//! Requests: phrases that send requests to nodes, and that refer to the last answer. They need an application with a port called `http`.

use std::time::Duration;

use cucumber::{gherkin::Step, given, then, when};
use serde_json::Value;
use trellis_apps::{
    Answer, Claim, Condition, Request, ValueRef, Variables, is_same, is_same_in_any_order,
};
use trellis_settings::Cell;

use super::{
    ValueState,
    effects::{answers, doc_string, of_answer, records, rows, sends, sends_body},
    masked,
    parameters::{ConditionText, NodesRef, RequestText, ValueText},
};
use crate::{NodeRef, StepError, StepResult, TrellisWorld, Within, effects, table::rows_of};

/// How long a node may take to answer a request.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

effects! {
    "I send {request} to {node}" => sends,
    "I send {request} to {node}:" => sends_body,
    "I send {request} to {node}, expecting {int}" => sends,
    "I send {request} to {node}, expecting {int}:" => sends_body,
    "{nodes} answer(s) {request} with {int} within {duration}" => answers,
    "the answer has {condition}" => |step| of_answer(&[step.get(0)?]),
    "the answer is:" => doc_string,
    "the answer is, in any order:" => doc_string,
    "requests carry these headers:" => |step| rows_of(step, ["header", "value"]).map(|_| Vec::new()),
    "the answer has:" => |step| of_answer(&rows(step)?),
    "I record {value} of the answer as {string}" => |step| records(step, 1),
    "I record {value} of the answer as secret {string}" => |step| records(step, 1),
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

/// Sends a request to the node, once, and fails unless it is answered with this status. For example `I send GET /missing to NODE_1, expecting 404`.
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
    let request = state.request(values.file(), &request.to_string(), body)?;
    let client = values.client(&name)?;
    let names = Variables::new();
    let answer = client.send(&request, &names, ANSWER_WITHIN);
    let answer = world.interruptible(answer).await?;
    let text = request.text();
    let failed = |error| StepError::from(error).within(format!("{name} did not answer {text}"));
    let answer = world.mask_error(answer.map_err(failed))?;
    let is_expected = status.map_or(answer.is_success, |status| answer.status == status);
    // The next step may record a secret of the answer, so the record of the run does not have it.
    let note = format!("{name} answered {text} with {}", answer.status);
    world.journal().note(world.masked(&note));
    let shown = format!("{name} answered {text} with {answer}");
    world.extension_mut::<ValueState>().answer = Some(answer);
    if is_expected {
        return Ok(());
    }
    let expected = status.map_or("a success".to_owned(), |status| status.to_string());
    world.mask_error(Err(StepError::new(format!("{shown}\nexpected {expected}"))))
}

impl ValueState {
    /// The request that a phrase refers to, with recorded values filled in.
    fn request(
        &self,
        file: &trellis_apps::AppFile,
        request: &str,
        body: Option<&str>,
    ) -> StepResult<Request> {
        let request = file.request(&self.fill(request)?).map_err(StepError::new)?;
        let request = request.with_headers(self.headers.clone());
        Ok(match body {
            Some(body) => request.with_body(self.fill(body)?),
            None => request,
        })
    }

    /// An error with `text` without secrets.
    fn error(&self, text: &str) -> StepError {
        StepError::new(masked(text, &self.secrets))
    }

    fn answer(&self) -> StepResult<&Answer> {
        let missing = "there is no answer yet; send a request or run a command before";
        self.answer.as_ref().ok_or_else(|| StepError::new(missing))
    }

    /// A value of the last answer.
    fn value_in_answer(&self, value: &str) -> StepResult<Value> {
        let answer = self.answer()?;
        let value: ValueRef = self.fill(value)?.parse().map_err(StepError::new)?;
        let found = value.find(&answer.value);
        found.ok_or_else(|| self.error(&format!("the answer has no {value}\n{answer}")))
    }

    /// Fails unless the last answer meets all conditions.
    fn check_answer(&self, conditions: &[String]) -> StepResult {
        let answer = self.answer()?;
        let mut unmet = Vec::new();
        for text in conditions {
            let condition: Condition =
                self.fill_condition(text)?.parse().map_err(StepError::new)?;
            let found = condition.value.find(&answer.value);
            if !condition.holds(found.as_ref()) {
                let found = found.map_or("missing".to_owned(), |found| found.to_string());
                unmet.push(format!("expected {condition}; it is {found}"));
            }
        }
        if unmet.is_empty() {
            return Ok(());
        }
        Err(self.error(&format!("{}\nthe answer was {answer}", unmet.join("\n"))))
    }

    fn compare_answer(&self, step: &Step, is_same: fn(&Value, &Value) -> bool) -> StepResult {
        let expected = self.fill(step.docstring.as_deref().unwrap_or_default())?;
        let expected: Value = serde_json::from_str(expected.trim()).map_err(|error| {
            StepError::from(error).within("the text below the step is not JSON")
        })?;
        let answer = self.answer()?;
        if is_same(&answer.value, &expected) {
            return Ok(());
        }
        Err(self.error(&format!("expected {expected}\nthe answer was {answer}")))
    }
}

/// Adds headers to the requests of `I send` from now on. The table has the columns `header` and `value`; `env(NAME)` at the end of a value, as in `Bearer env(TOKEN)`, reads an environment variable, which no message shows.
#[given(expr = "requests carry these headers:")]
fn headers(world: &mut TrellisWorld, step: &Step) -> StepResult {
    for [name, value] in rows_of(step, ["header", "value"]).map_err(StepError::new)? {
        // `Bearer env(TOKEN)`
        let secret = value.find("env(").unwrap_or_default();
        let (before, rest) = value.split_at(secret);
        let rest = world.suite.settings.cell(rest)?;
        let state = world.extension_mut::<ValueState>();
        if matches!(rest, Cell::Variable { .. }) {
            readable::conceal(rest.text());
            state.secrets.push(rest.text().to_owned());
        }
        let value = state.fill(&format!("{before}{}", rest.text()))?;
        state.headers.insert(name, value);
    }
    Ok(())
}

/// Repeats a GET or HEAD request until this many nodes answer with this status. For example `every node answers GET /health with 200 within 10 seconds`.
#[then(expr = "{nodes} answer(s) {request} with {int} within {duration}")]
async fn answer_within(
    world: &mut TrellisWorld,
    nodes: NodesRef,
    request: RequestText,
    status: i32,
    within: Within,
) -> StepResult {
    let nodes = nodes.resolve(world).await?;
    let values = world.values()?;
    let state = world.extension_mut::<ValueState>();
    let request = state.request(values.file(), &request.to_string(), None)?;
    let claim = Claim::answers(
        nodes,
        request,
        Variables::new(),
        Some(status),
        values.size(),
    );
    world.await_claim(&values, claim, *within).await?;
    Ok(())
}

/// Fails unless the last answer, or the output of the last command, meets the condition. For example `the answer has /count = 3`.
#[then(expr = "the answer has {condition}")]
fn answer_has(world: &mut TrellisWorld, condition: ConditionText) -> StepResult {
    let conditions = [condition.to_string()];
    world
        .extension_mut::<ValueState>()
        .check_answer(&conditions)
}

/// The same for all conditions in the table, one in each row. All that are not met are shown.
#[then(expr = "the answer has:")]
fn answer_has_all(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let conditions = rows(step).map_err(StepError::new)?;
    world
        .extension_mut::<ValueState>()
        .check_answer(&conditions)
}

/// Fails unless the last answer is the JSON below the step. The order of keys does not matter.
#[then(expr = "the answer is:")]
fn answer_is(world: &mut TrellisWorld, step: &Step) -> StepResult {
    world
        .extension_mut::<ValueState>()
        .compare_answer(step, is_same)
}

/// The same, with lists in any order.
#[then(expr = "the answer is, in any order:")]
fn answer_is_in_any_order(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let state = world.extension_mut::<ValueState>();
    state.compare_answer(step, is_same_in_any_order)
}

/// Records a value of the last answer. Later steps, tables and bodies refer to it as `{{ name }}`. For example `I record /id of the answer as "order"`.
#[when(expr = "I record {value} of the answer as {string}")]
fn record_answer(world: &mut TrellisWorld, value: ValueText, name: String) -> StepResult {
    let state = world.extension_mut::<ValueState>();
    let value = state.value_in_answer(&value.to_string())?;
    state.recorded.insert(name, value);
    Ok(())
}

/// The same for a secret, such as a token. No message of these phrases shows it.
#[when(expr = "I record {value} of the answer as secret {string}")]
fn record_secret(world: &mut TrellisWorld, value: ValueText, name: String) -> StepResult {
    let state = world.extension_mut::<ValueState>();
    let value = state.value_in_answer(&value.to_string())?;
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    readable::conceal(&text);
    state.secrets.push(text);
    state.recorded.insert(name, value);
    Ok(())
}
