//! Answers: assertions about the last response, or the output of the last command.

use cucumber::{gherkin::Step, then};
use serde_json::Value;
use trellis_apps::{
    __private::{OtherFields, first_difference},
    Condition, ValueRef, is_same_in_any_order, parse_json, shown,
};
use trellis_domain::{Evidence, VerdictKind};
use trellis_sessions::{StepError, StepResult};

use super::{
    ValueState,
    effects::{doc_string, of_answer, recalls, rows, searches, visible},
    last_answer::{answer_for_absence, known_value, last_answer, unread_answer, value_in_answer},
    requests::BODY,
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
    "the answer has:" => effects(|step| of_answer(&rows(step)?)).example("| /count = 1 |"),
    "the answer contains {string}" => effects(searches),
    "the answer does not contain {string}" => effects(|step| visible(&step.get::<String>(0)?).and(searches(step))),
    "the answer is {string}" => effects(|step| Ok(recalls(&step.get::<String>(0)?).collect())),
    "the header {string} of the answer is {string}" => effects(|step| Ok(recalls(&step.get::<String>(1)?).collect())),
    "the answer is:" => effects(doc_string).example(BODY),
    "the answer is, in any order:" => effects(doc_string).example("\"\"\"\n[\"a\", \"b\"]\n\"\"\""),
    "the answer includes:" => effects(some_fields).example(BODY),
}

fn some_fields(step: &StepArguments) -> Result<Vec<Effect>, String> {
    let expected = step.docstring.as_deref().map(parse_json);
    if matches!(expected, Some(Ok(Value::Object(fields))) if fields.is_empty()) {
        return Err("every object includes {}; write some of its fields".to_owned());
    }
    doc_string(step)
}

/// Fails unless the answer of the last `I send` or `I run` meets the condition. `/` is the whole answer, such as a plain text; `status`, `headers/NAME` and `cookies/NAME` are its [other parts](requests.md#values-of-a-response). For example `the answer has /count = 3`.
#[then(expr = "the answer has {condition}")]
async fn answer_has(world: &mut TrellisWorld, condition: ConditionText) -> Verdict {
    let conditions = [condition.to_string()];
    check_answer(world, &conditions).await
}

/// The same for all conditions in the table, one in each row. All that are not met are shown.
#[then(expr = "the answer has:")]
async fn answer_has_all(world: &mut TrellisWorld, step: &Step) -> Verdict {
    let conditions = rows(step).map_err(StepError::mistake)?;
    check_answer(world, &conditions).await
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

    let response = last_answer(world)?;
    match response.header(&name) {
        Some(found) if found == expected => {
            world.passed(Evidence::of(response.client.node().name()))
        }
        Some(found) => Err(StepError::violation(format!(
            "the header {name} is {found:?}, not {expected:?}"
        ))),
        None => Err(StepError::violation(format!(
            "the answer has no header {name}; expected {expected:?}"
        ))),
    }
}

/// Fails unless the last answer is the JSON below the step. The order of keys does not matter.
#[then(expr = "the answer is:")]
async fn answer_is(world: &mut TrellisWorld, step: &Step) -> Verdict {
    compare_answer(world, step, |expected, found| {
        first_difference(expected, found, OtherFields::Refused)
    })
    .await
}

/// The same, with lists in any order.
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

/// A partial match of JSON: objects may have more fields than those below the step, at any depth. Lists must have the same length and order. A failure shows the first difference.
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
        let part = unread_answer(world)?.part_for(&condition).await?;
        let found = known_value(world, &condition.value, part)?;
        if !condition.holds(found.as_ref()) {
            let mismatch = condition.mismatch(found.as_ref());
            is_refuted |= mismatch.is_none();
            let why = mismatch.map(|it| format!(": {it}")).unwrap_or_default();
            let found = found.as_ref().map_or("missing".to_owned(), shown);
            unmet.push(format!(
                "expected {}; it is {found}{why}",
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
    let expected = world
        .extension_mut::<ValueState>()
        .fill(&unescape(expected))?;
    let response = match relation {
        Relation::Is | Relation::Contains => last_answer(world)?,
        Relation::Lacks => answer_for_absence(world)?,
    };
    let text = response.answer.text.trim();
    let (goal, holds) = match relation {
        Relation::Is => ("to be", text == expected),
        Relation::Contains => (
            "to contain",
            !expected.is_empty() && text.contains(&expected),
        ),
        Relation::Lacks => ("not to contain", !text.contains(&expected)),
    };
    if holds {
        let evidence = Evidence::of(response.client.node().name());
        return world.passed(evidence);
    }
    let (expected, text) = (abridged(&expected), abridged(text));
    Err(StepError::violation(format!(
        "expected the answer {goal} {expected:?}; the answer was {text:?}"
    )))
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
    judge_answer(world, unmet.as_slice())
}

fn judge_answer(world: &TrellisWorld, unmet: &[String]) -> Verdict {
    let response = unread_answer(world)?;
    if unmet.is_empty() {
        return world.passed(Evidence::of(response.client.node().name()));
    }
    let unmet = unmet.join("\n");
    Err(StepError::violation(format!(
        "{unmet}\nthe answer was {}",
        response.answer
    )))
}

/// A condition for a message; it may contain a large recorded value.
pub(super) fn abridged(condition: &str) -> String {
    match condition.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{} ..", &condition[..end]),
        None => condition.to_owned(),
    }
}
