//! Answers: These assertions check *the answer*, which is the last response or the output of the last command.

use cucumber::{gherkin::Step, then};
use readable::__private::is_received;
use serde_json::Value;
use trellis_apps::{
    __private::{OtherFields, advice_for, first_difference},
    Condition, ValueRef, is_same_in_any_order, parse_json, shown,
};
use trellis_domain::{Evidence, VerdictKind};
use trellis_sessions::{StepError, StepResult};

use super::{
    ValueState,
    effects::{doc_string, of_answer, recalls, rows, searches, visible},
    last_answer::{answer_for_absence, known_value, last_answer, unread_answer, value_in_answer},
};
use crate::{
    phrase::{ConditionText, Effect, StepArguments, Topic, declare, unescape},
    world::{TrellisWorld, Verdict},
};

/// The number of characters of a condition in a message.
const SHOWN_CHARS_MAX: usize = 1_000;

declare! {
    Topic::Values.phrase().passive();
    "the answer has {condition}" => effects(|step| of_answer(&[step.get(0)?])),
    "the answer has:" => effects(|step| of_answer(&rows(step)?)),
    "the answer contains {string}" => effects(searches),
    "the answer does not contain {string}" => effects(|step| Ok([visible(&step.get::<String>(0)?)?, searches(step)?].concat())).denies(|_| true),
    "the answer is {string}" => effects(|step| Ok(recalls(&step.get::<String>(0)?).collect())),
    "the header {string} of the answer is {string}" => effects(|step| Ok(recalls(&step.get::<String>(1)?).collect())),
    "the answer is:" => effects(doc_string),
    "the answer is, in any order:" => effects(doc_string),
    "the answer includes:" => effects(some_fields),
}

fn some_fields(step: &StepArguments) -> Result<Vec<Effect>, String> {
    let expected = step.docstring.as_deref().map(parse_json);
    if matches!(expected, Some(Ok(Value::Object(fields))) if fields.is_empty()) {
        return Err("every object includes {}; write some of its fields".to_owned());
    }
    doc_string(step)
}

/// Asserts that the last response, or the output of the last command, meets a condition.
/// The path `/` stands for the whole body, which is useful for plain text.
/// Use `status`, `headers/NAME` and `cookies/NAME` for the [other parts of a response](requests.md#values-of-a-response).
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer has /total = 12
/// ```
#[then(expr = "the answer has {condition}")]
async fn answer_has(world: &mut TrellisWorld, condition: ConditionText) -> Verdict {
    let conditions = [condition.to_string()];
    check_answer(world, &conditions).await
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
#[then(expr = "the answer has:")]
async fn answer_has_all(world: &mut TrellisWorld, step: &Step) -> Verdict {
    let conditions = rows(step).map_err(StepError::mistake)?;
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
#[then(expr = "the answer contains {string}")]
fn answer_contains(world: &mut TrellisWorld, text: String) -> Verdict {
    check_text(world, Relation::Contains, &text)
}

/// Asserts that the last response, or the output of the last command, does not contain this text.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer does not contain "cancelled"
/// ```
#[then(expr = "the answer does not contain {string}")]
fn answer_lacks(world: &mut TrellisWorld, text: String) -> Verdict {
    check_text(world, Relation::Lacks, &text)
}

/// Asserts that the last response, or the output of the last command, is exactly this text.
/// Spaces and line breaks around the response are ignored. The step also passes if the response is this text as a JSON string, or if the filter of a named request gives this text.
///
/// ```gherkin
/// When I send GET /ping to NODE_1
/// Then the answer is "pong"
/// ```
#[then(expr = "the answer is {string}")]
fn answer_is_text(world: &mut TrellisWorld, text: String) -> Verdict {
    check_text(world, Relation::Is, &text)
}

/// Asserts that the last response has a header with this value.
/// The name of the header is not case-sensitive.
/// If the header has several values, they are joined with a comma and a space.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the header "Content-Type" of the answer is "application/json"
/// ```
#[then(expr = "the header {string} of the answer is {string}")]
fn header_is(world: &mut TrellisWorld, name: String, expected: String) -> Verdict {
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
        None => Err(StepError::violation(format!(
            "the answer has no header {name}; expected {shown:?}"
        ))),
    }
}

/// Asserts that the last response equals the JSON in the doc string.
/// The order of keys does not matter.
///
/// ```gherkin
/// When I send GET /orders/7 to NODE_1
/// Then the answer is:
///   """
///   {"id": 7, "status": "paid", "total": 12}
///   """
/// ```
#[then(expr = "the answer is:")]
async fn answer_is(world: &mut TrellisWorld, step: &Step) -> Verdict {
    compare_answer(world, step, |expected, found| {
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
#[then(expr = "the answer is, in any order:")]
async fn answer_is_in_any_order(world: &mut TrellisWorld, step: &Step) -> Verdict {
    compare_answer(world, step, |expected, found| {
        let differs = !is_same_in_any_order(found, expected);
        differs.then(|| {
            format!(
                "expected {} in any order; it is {}",
                shown(expected),
                shown(found)
            )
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
#[then(expr = "the answer includes:")]
async fn answer_includes(world: &mut TrellisWorld, step: &Step) -> Verdict {
    compare_answer(world, step, |expected, found| {
        first_difference(expected, found, OtherFields::Allowed)
    })
    .await
}

/// The condition in `text`, with its recorded values.
pub(super) fn condition_of(world: &mut TrellisWorld, text: &str) -> StepResult<Condition> {
    let text = world.extension_mut::<ValueState>().fill_condition(text)?;
    text.parse().map_err(StepError::mistake)
}

/// Passes if the last answer meets all conditions.
async fn check_answer(world: &mut TrellisWorld, conditions: &[String]) -> Verdict {
    let mut is_refuted = false;
    let mut unmet = Vec::new();
    for text in conditions {
        let condition = condition_of(world, text)?;
        let response = unread_answer(world)?;
        let part = response.part_for(&condition).await?;
        let found = known_value(world, &condition.value, part)?;
        if !condition.holds(found.as_ref()) {
            let mismatch = condition.mismatch(found.as_ref());
            is_refuted |= mismatch.is_none();
            let why = mismatch.map(|it| format!(": {it}")).unwrap_or_default();
            let advice = advice_for(&condition, found.as_ref());
            let found = found.as_ref().map_or("missing".to_owned(), shown);
            let found = response.masked_part(&condition.value, &found);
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
fn check_text(world: &mut TrellisWorld, relation: Relation, expected: &str) -> Verdict {
    let (expected, shown) = expected_text(world, expected)?;
    let response = match relation {
        Relation::Is | Relation::Contains => last_answer(world)?,
        Relation::Lacks => answer_for_absence(world)?,
    };
    let text = response.answer.text.trim();
    // JSON may spell a string with escapes, such as `caf\u00e9`.
    let is_decoded_part =
        || serde_json::from_str(text).is_ok_and(|json| has_in_string(&json, &expected));
    let contains = || text.contains(&expected) || is_decoded_part();
    let (goal, holds) = match relation {
        Relation::Is => (
            "to be",
            text == expected || response.answer.value.as_str() == Some(&expected),
        ),
        Relation::Contains => ("to contain", !expected.is_empty() && contains()),
        Relation::Lacks => ("not to contain", !contains()),
    };
    if holds {
        let evidence = Evidence::of(response.client.node().name());
        return world.passed(evidence);
    }
    let expected = abridged(&shown);
    let text = abridged(&response.masked(text));
    Err(StepError::violation(format!(
        "expected the answer {goal} {expected:?}; the answer was {text:?}"
    )))
}

/// Whether `part` is in any string or key of `json`.
fn has_in_string(json: &Value, part: &str) -> bool {
    match json {
        Value::String(text) => text.contains(part),
        Value::Array(items) => items.iter().any(|item| has_in_string(item, part)),
        Value::Object(fields) => fields
            .iter()
            .any(|(key, value)| key.contains(part) || has_in_string(value, part)),
        _ => false,
    }
}

/// The `written` text with its recorded values, and its form for messages, which show no recorded header.
fn expected_text(world: &mut TrellisWorld, written: &str) -> StepResult<(String, String)> {
    let written = unescape(written);
    let text = world.extension_mut::<ValueState>().fill(&written)?;
    let is_private = text != written && is_received(&text);
    let shown = if is_private { "***" } else { &text }.to_owned();
    Ok((text, shown))
}

async fn compare_answer(
    world: &mut TrellisWorld,
    step: &Step,
    difference: fn(&Value, &Value) -> Option<String>,
) -> Verdict {
    let text = step.docstring.as_deref().unwrap_or_default();
    let text = world.extension_mut::<ValueState>().fill_json(text)?;
    let expected = parse_json(&text).map_err(|problem| {
        StepError::mistake(problem).within("the text below the step is not JSON")
    })?;
    let whole = ValueRef::Watched {
        watch: None,
        pointer: String::new(),
    };
    let unmet = match value_in_answer(world, &whole).await? {
        Some(found) => difference(&expected, &found),
        None => Some(format!("expected {}; it is missing", shown(&expected))),
    };
    let response = unread_answer(world)?;
    judge_answer(world, unmet.map(|it| response.masked(&it)).as_slice())
}

fn judge_answer(world: &TrellisWorld, unmet: &[String]) -> Verdict {
    let response = unread_answer(world)?;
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
    match condition.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{} ..", &condition[..end]),
        None => condition.to_owned(),
    }
}
