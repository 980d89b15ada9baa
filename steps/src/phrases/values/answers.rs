//! Answers: These assertions check *the answer*, which is the last response or the output of the last command.

use cucumber::gherkin::Step;
use readable::{is_received, shortened, shortened_in_middle};
use trellis_apps::{Part, Section};
use trellis_domain::{Evidence, VerdictKind};
use trellis_harness::{
    phrase::{ConditionText, Declaration, Denies, Effect, SearchedText, Template, Topic, require},
    world::{TrellisWorld, Verdict, names::condition_of},
};
use trellis_macros::phrase;
use trellis_requests::{
    OtherFields, Text, ValueRef, fields_of, first_difference, is_same_in_any_order,
    json::{Value, parse_json, shown},
    keys_in,
};
use trellis_sessions::{StepError, StepResult};

use super::{
    effects::{check_of_answer, conditions, doc_string},
    last_answer::{
        answer_for_absence, known_value, last_answer, note_assertion, note_error_is_read,
        note_reading_of, read_rest,
    },
};

/// The number of characters of a condition in a message.
const SHOWN_CHARS_MAX: usize = 1_000;

const PHRASE: Declaration = Topic::Values.phrase().passive();

fn expected_json(step: &Step) -> Result<Template, String> {
    doc_string(step).map(Template::plain)
}

fn check_some_fields(step: &Step) -> Result<(), String> {
    let expected = step.docstring.as_deref().map(parse_json);
    let is_empty = matches!(expected, Some(Ok(Value::Object(fields))) if fields.is_empty());
    require(
        !is_empty,
        "every object includes {}; write some of its fields",
    )
}

fn check_part(text: &SearchedText) -> Result<(), String> {
    require(
        !text.as_str().is_empty(),
        "every answer contains the empty text; write a part of the answer",
    )
}

/// The templates of the conditions in the table.
fn rows_of_answer(step: &Step) -> Result<Vec<Template>, String> {
    let template = |it: &ConditionText| check_of_answer(it).and_then(|()| it.template());
    conditions(step)?.iter().map(template).collect()
}

/// Tells the check that one of the `conditions` may be about an error status.
fn asserts_status(conditions: &[ConditionText]) -> Option<Effect> {
    let mut samples = conditions
        .iter()
        .filter_map(|it| it.of_response().sample().ok());
    // gRPC and JSON-RPC repeat their status as `code` in the body.
    let is_status = |value: &ValueRef| {
        Section::of(value) == Some(Section::Status) || value.to_string().contains("code")
    };
    samples
        .any(|it| is_status(&it.value))
        .then_some(Effect::AssertsStatus)
}

/// Asserts that the last response, or the output of the last command, meets a condition.
/// The path `/` stands for the whole body, which is useful for plain text.
/// Use `status`, `headers/NAME` and `cookies/NAME` for the [other parts of a response](requests.md#values-of-a-response).
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer has /total = 12
/// ```
#[phrase(
    check = check_of_answer(&condition),
    effect = Effect::ReadsAnswer,
    effect = asserts_status(std::slice::from_ref(&condition))
)]
#[then(expr = "the answer has {condition}")]
async fn answer_has(world: &mut TrellisWorld, condition: ConditionText) -> Verdict {
    check_answer(world, &[condition]).await
}

/// Asserts that the last response meets all conditions in the table, which has one condition in each row.
/// A failure shows every condition that is not met.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer has:
///   | /status = paid |
///   | /total >= 10   |
/// ```
#[phrase(
    effect = rows_of_answer(step)?,
    effect = Effect::ReadsAnswer,
    effect = asserts_status(&conditions(step)?)
)]
#[then(expr = "the answer has:")]
async fn answer_has_all(world: &mut TrellisWorld, step: &Step) -> Verdict {
    let conditions = conditions(step).map_err(StepError::mistake)?;
    check_answer(world, &conditions).await
}

/// Asserts that the last response contains this text.
/// Trellis searches the whole body, without the filter of a named request. In JSON, it also finds a text that is written with escapes.
/// After a command, it searches both the output and the error output.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer contains "paid"
/// ```
#[phrase(check = check_part(&text), effect = Effect::ReadsAnswer)]
#[then(expr = "the answer contains {string}")]
async fn answer_contains(world: &mut TrellisWorld, text: SearchedText) -> Verdict {
    check_text(world, Relation::Contains, &text).await
}

/// Asserts that the last response, or the output of the last command, does not contain this text.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer does not contain "cancelled"
/// ```
#[phrase(check = check_part(&text), effect = Denies(true), effect = Effect::ReadsAnswer)]
#[then(expr = "the answer does not contain {string}")]
async fn answer_lacks(world: &mut TrellisWorld, text: SearchedText) -> Verdict {
    check_text(world, Relation::Lacks, &text).await
}

/// Asserts that the last response, or the output of the last command, is exactly this text.
/// Spaces and line breaks around the response are ignored. The step also passes if the response is this text as a JSON string, or if the filter of a named request gives this text.
///
/// ```gherkin
/// When I send GET /ping to NODE_1
/// Then the answer is "pong"
/// ```
#[phrase(effect = Effect::ReadsAnswer)]
#[then(expr = "the answer is {string}")]
async fn answer_is_text(world: &mut TrellisWorld, text: SearchedText) -> Verdict {
    check_text(world, Relation::Is, &text).await
}

/// Asserts that the last response has a header with this value.
/// The name of the header is not case-sensitive.
/// If the header has several values, they are joined with a comma and a space.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the header "Content-Type" of the answer is "application/json"
/// ```
#[phrase(effect = Effect::ReadsAnswer)]
#[then(expr = "the header {string} of the answer is {string}")]
fn header_is(world: &mut TrellisWorld, name: String, expected: SearchedText) -> Verdict {
    let (expected, shown) = expected_text(world, &expected)?;
    let response = last_answer(world)?;
    match response.header(&name) {
        Some(found) if found == expected => {
            world.passed(Evidence::of(response.client.node().name()))
        }
        Some(found) => {
            let found = response.masked_header(&format!("{found:?}"));
            Err(StepError::violation(format!(
                "the header {name} is {found}, not {shown:?}"
            )))
        }
        None if let Some(doubt) = response.doubt_of_headers() => {
            Err(StepError::inconclusive(doubt))
        }
        None => Err(StepError::violation(format!(
            "the answer has no header {name}; expected {shown:?}"
        ))),
    }
}

/// Asserts that the last response equals the JSON in the doc string.
/// The order of keys does not matter.
/// A doc string that is not JSON is compared as text, such as the rows that a query prints.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer is:
///   """
///   {"id": 7, "status": "paid", "total": 12}
///   """
/// ```
#[phrase(effect = expected_json(step)?, effect = Effect::ReadsAnswer)]
#[then(expr = "the answer is:")]
async fn answer_is(world: &mut TrellisWorld, step: &Step) -> Verdict {
    let text = step.docstring.as_deref().unwrap_or_default().trim();
    let state = world.value_state();
    if !text.starts_with(['{', '[']) && state.expected_json(&text.into()).is_err() {
        return check_text(world, Relation::Is, &text.into()).await;
    }
    compare_answer(world, step, OtherFields::Refused, |expected, found| {
        first_difference(expected, found, OtherFields::Refused)
    })
    .await
}

/// Asserts that the last response equals the JSON in the doc string, ignoring the order of items in arrays.
///
/// ```gherkin
/// When I send GET /categories to NODE_1
/// Then the answer is, in any order:
///   """
///   ["tea", "coffee"]
///   """
/// ```
#[phrase(effect = expected_json(step)?, effect = Effect::ReadsAnswer)]
#[then(expr = "the answer is, in any order:")]
async fn answer_is_in_any_order(world: &mut TrellisWorld, step: &Step) -> Verdict {
    compare_answer(world, step, OtherFields::Refused, |expected, found| {
        (!is_same_in_any_order(found, expected)).then(|| {
            let (expected, found) = (shown(expected), shown(found));
            format!("expected {expected} in any order; it is {found}")
        })
    })
    .await
}

/// Asserts a partial match with the JSON in the doc string.
/// Objects in the response may have additional fields, at any depth.
/// Arrays must have the same length and order.
/// A failure shows the first difference.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer includes:
///   """
///   {"status": "paid"}
///   """
/// ```
#[phrase(check = check_some_fields(step), effect = expected_json(step)?, effect = Effect::ReadsAnswer)]
#[then(expr = "the answer includes:")]
async fn answer_includes(world: &mut TrellisWorld, step: &Step) -> Verdict {
    compare_answer(world, step, OtherFields::Allowed, |expected, found| {
        first_difference(expected, found, OtherFields::Allowed)
    })
    .await
}

/// Passes if the last answer meets all conditions.
async fn check_answer(world: &mut TrellisWorld, conditions: &[ConditionText]) -> Verdict {
    read_rest(world).await?;
    let mut is_refuted = false;
    let mut unmet = Vec::new();
    for text in conditions {
        let condition = condition_of(world, &text.of_response())?;
        let response = last_answer(world)?;
        let part = response.part_for(&condition).await?;
        note_assertion(world, &condition, &part).await?;
        let found = known_value(part)?;
        let tested = response.test(&condition, found.as_ref());
        if tested != Ok(true) {
            let in_body = Section::of(&condition.value) == Some(Section::Body);
            // No later message of a stream can change one that has arrived.
            let is_final = response.is_list()
                && found.is_some()
                && (condition.forbids_messages() || condition.names_one_message());
            let doubt = if in_body && !is_final {
                response.doubt_of_rest()
            } else {
                None
            };
            let mismatch = tested.err().map(|it| it.to_string()).or(doubt);
            is_refuted |= mismatch.is_none();
            let why = mismatch.map_or_default(|it| format!(": {it}"));
            let advice = condition.advice_for(found.as_ref());
            let found = response.shown_part(&condition.value, found.as_ref(), SHOWN_CHARS_MAX);
            unmet.push(format!(
                "expected {}; it is {found}{why}{advice}",
                abridged(&condition.to_string())
            ));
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
async fn check_text(world: &mut TrellisWorld, relation: Relation, expected: &Text) -> Verdict {
    let (expected, shown) = expected_text(world, expected)?;
    read_rest(world).await?;
    let response = match relation {
        Relation::Is | Relation::Contains => last_answer(world)?,
        Relation::Lacks => answer_for_absence(world)?,
    };
    let (goal, holds) = match relation {
        Relation::Is => ("to be", response.is(&expected)),
        Relation::Contains => (
            "to contain",
            !expected.is_empty() && response.contains(&expected),
        ),
        Relation::Lacks => ("not to contain", !response.contains(&expected)),
    };
    let whole = ValueRef::at("");
    let doubt = match relation {
        Relation::Is => response
            .doubt_of_rest()
            .or_else(|| response.doubt_of_value(&whole, Some(&response.answer.value), true)),
        Relation::Contains if !holds => response.doubt_of_absence(&expected),
        Relation::Lacks if holds => response.doubt_of_absence(&expected),
        Relation::Contains | Relation::Lacks => None,
    };
    if let Some(doubt) = doubt {
        return Err(StepError::inconclusive(doubt));
    }
    if !matches!(relation, Relation::Lacks) && response.is_error_text(&expected) {
        note_error_is_read(world);
    }
    if holds {
        let evidence = Evidence::of(response.client.node().name());
        return world.passed(evidence);
    }
    let expected = abridged(&shown);
    let text = shortened_in_middle(
        &response.masked(response.answer.text.trim()),
        SHOWN_CHARS_MAX,
    );
    Err(StepError::violation(format!(
        "expected the answer {goal} {expected:?}; the answer was {text:?}"
    )))
}

/// The `written` text with its recorded values, and its form for messages, which show no recorded header.
fn expected_text(world: &mut TrellisWorld, written: &Text) -> StepResult<(String, String)> {
    let text = world.value_state().fill(written)?;
    let is_private = text != written.as_str() && is_received(&text);
    let shown = if is_private { "***" } else { &text }.to_owned();
    Ok((text, shown))
}

async fn compare_answer(
    world: &mut TrellisWorld,
    step: &Step,
    other_fields: OtherFields,
    difference: fn(&Value, &Value) -> Option<String>,
) -> Verdict {
    let text = step.docstring.as_deref().unwrap_or_default();
    let expected = world.value_state().expected_json(&text.into())?;
    let whole = ValueRef::at("");
    read_rest(world).await?;
    let response = last_answer(world)?;
    let part = response.part(&whole).await?;
    match expected.as_object() {
        // A partial match only asserts the fields that it names.
        Some(fields) if matches!(other_fields, OtherFields::Allowed) => {
            for name in fields.keys() {
                note_reading_of(world, &ValueRef::at(&format!("/{name}")), &part)?;
            }
        }
        _ => note_reading_of(world, &whole, &part)?,
    }
    let found = known_value(Part {
        unknown: None,
        ..part
    })?;
    let unmet = match &found {
        Some(found) => {
            let fields = expected.is_object().then(|| fields_of(found)).flatten();
            difference(&expected, fields.as_ref().unwrap_or(found))
        }
        None => Some(format!("expected {}; it is missing", shown(&expected))),
    };
    // A dropped field could be one that is expected, or one too many.
    let needs_all_fields = match unmet {
        Some(_) => !keys_in(&expected.to_string()).is_subset(&keys_in(&response.answer.text)),
        None => matches!(other_fields, OtherFields::Refused),
    };
    if (unmet.is_some() || needs_all_fields)
        && let Some(doubt) = response.doubt_of_value(&whole, found.as_ref(), needs_all_fields)
    {
        return Err(StepError::inconclusive(doubt));
    }
    let is_absence = expected.as_array().is_some_and(Vec::is_empty);
    if let Some(doubt) = response.doubt_of_rest()
        && response.is_list()
        && (is_absence || unmet.is_some())
    {
        return Err(StepError::inconclusive(doubt));
    }
    judge_answer(world, unmet.map(|it| response.masked(&it)).as_slice())
}

fn judge_answer(world: &TrellisWorld, unmet: &[String]) -> Verdict {
    let response = last_answer(world)?;
    if unmet.is_empty() {
        return world.passed(Evidence::of(response.client.node().name()));
    }
    let unmet = unmet.join("\n");
    Err(StepError::violation(format!(
        "{unmet}\nthe answer was {}",
        response.masked(&response.answer.to_string())
    )))
}

/// A condition for a message; it may contain a large recorded value.
pub(super) fn abridged(condition: &str) -> String {
    shortened(condition, SHOWN_CHARS_MAX)
}
