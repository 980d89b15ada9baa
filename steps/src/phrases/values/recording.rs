//! Recorded answers: These steps save a value of the last response for later steps.

use readable::{conceal_after, conceal_named};
use trellis_apps::Section;
use trellis_harness::{
    phrase::{Declaration, Effect, Topic, ValueText},
    world::TrellisWorld,
};
use trellis_macros::phrase;
use trellis_requests::{
    json::{Value, parse_json, written_number},
    untyped,
};
use trellis_sessions::{StepError, StepResult};

use super::{
    answers::abridged,
    effects::records,
    exchanges::{conceal, expect_secret, mask_last_exchange, secret_is_concealed, target_of_link},
    last_answer::{last_answer, value_in_answer},
};

const PHRASE: Declaration = Topic::Values.phrase().passive();

/// Saves a value of the last response under a name.
/// Later steps, tables and bodies refer to the value as `{{ name }}`.
///
/// ```gherkin
/// When I send POST /orders to NODE_1
/// And I record /id of the answer as "order"
/// And I send GET /orders/{{ order }} to NODE_2
/// ```
#[phrase(effect = records_part(name, value)?)]
#[when(expr = "I record {value} of the answer as {string}")]
async fn record_answer(world: &mut TrellisWorld, value: ValueText, name: String) -> StepResult {
    record(world, &value, name, false).await
}

/// Saves a secret from the last response, such as a token.
/// No later message shows the value, or any string inside it.
///
/// ```gherkin
/// When I send POST /login to NODE_1
/// And I record /token of the answer as secret "token"
/// And requests carry these headers:
///   | header        | value              |
///   | Authorization | Bearer {{ token }} |
/// ```
#[phrase(effect = records_part(name.clone(), value)?, effect = Effect::Conceals(name))]
#[when(expr = "I record {value} of the answer as secret {string}")]
async fn record_secret(world: &mut TrellisWorld, value: ValueText, name: String) -> StepResult {
    record(world, &value, name, true).await
}

/// Saves a header of the last response, such as `Location` or `ETag`.
/// A header may hold a token, so [reports leave the value out](requests.md#secrets).
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// And I record the header "ETag" of the answer as "version"
/// ```
#[phrase(effect = records(name)?, effect = Effect::ReadsAnswer)]
#[when(expr = "I record the header {string} of the answer as {string}")]
async fn record_header(world: &mut TrellisWorld, header: String, name: String) -> StepResult {
    let Ok(value) = format!("headers/{header}").parse();
    record(world, &value, name, false).await
}

fn records_part(name: String, value: ValueText) -> Result<Vec<Effect>, String> {
    let recorded = records(name.clone())?;
    Ok(vec![
        Effect::ReadsAnswer,
        recorded,
        Effect::RecordsPart(name, value),
    ])
}

async fn record(
    world: &mut TrellisWorld,
    value: &ValueText,
    name: String,
    is_secret: bool,
) -> StepResult {
    // The check has found the values that later steps send as credentials.
    let mut planned = world.attempt.plan.secrets.iter();
    let step = world.attempt.steps.begun;
    let is_secret = is_secret || planned.any(|it| it.steps.end == step && it.value == *value);
    if is_secret {
        expect_secret(world);
    }
    let found = required_value(world, value, is_secret).await?;
    if is_secret {
        secret_is_concealed(world);
    }
    let response = last_answer(world)?;
    let place = response.recorded_as(value.sample().map_err(StepError::mistake)?);
    let text = response.answer.text.trim();
    let found = match (Section::of(&place), found) {
        (Some(Section::Headers | Section::Cookies), Value::String(text)) => untyped(text),
        // The plain response `1.10` keeps its digits.
        (_, ref found @ Value::Number(ref number))
            if number.is_f64() && parse_json(text).as_ref() == Ok(found) =>
        {
            written_number(text).unwrap_or_else(|| found.clone())
        }
        (_, found) => found,
    };
    let state = world.value_state();
    state.record_from(name, found, response.target());
    Ok(())
}

/// A value that the last response must have.
pub(crate) async fn required_value(
    world: &mut TrellisWorld,
    value: &ValueText,
    is_secret: bool,
) -> StepResult<Value> {
    let value = world.value_state().value(value)?;
    let response = last_answer(world)?;
    let value = response.recorded_as(value);
    let section = Section::of(&value).unwrap_or(Section::Body);
    let Some(found) = value_in_answer(world, &value).await? else {
        // A secret may be there under another name.
        let seen = if is_secret || section != Section::Body {
            format!("its keys are: {}", abridged(&response.names_in(section)))
        } else {
            response.masked(&format!("it was {}", response.answer))
        };
        return Err(StepError::violation(format!(
            "the answer has no {value}; {seen}"
        )));
    };
    if is_secret {
        conceal(&found);
    } else if section == Section::Headers {
        conceal_header(&value.to_string(), &found);
        mask_last_exchange(world, &response);
    }
    Ok(found)
}

fn conceal_header(name: &str, value: &Value) {
    for (name, value) in value.as_object().into_iter().flatten() {
        conceal_header(name, value);
    }
    if let Some(text) = value.as_str() {
        conceal_named(name, text);
        if let Some(target) = target_of_link(text) {
            conceal_named(name, target);
        }
        // The token of `Bearer TOKEN`, or an entity tag, may also appear by itself.
        match text.strip_prefix("Bearer ") {
            Some(token) => conceal_after("Bearer ", token),
            None => conceal_named(name, text.trim_matches('"')),
        }
    }
}
