//! The effects of the phrases about requests and values.

use cucumber::gherkin::Step;
use trellis_apps::{
    __private::{SEQUENCE, Section, check_functions, names_in, names_in_backticks},
    Condition, Quantifier, ValueRef,
};

use crate::{
    phrase::{
        Effect, NodesRef, Reads, Recorded, StepArguments, Within, invisible_in, rows_of, table_of,
    },
    world::names,
};

type Effects = Result<Vec<Effect>, String>;

/// The node at `position`, if one is named there.
fn mentions(step: &StepArguments, position: usize) -> Effects {
    let nodes: NodesRef = step.get(position)?;
    Ok(nodes.node().map(Effect::Mentions).into_iter().collect())
}

/// The recorded values that `text` uses.
pub(crate) fn recalls(text: &str) -> impl Iterator<Item = Effect> {
    let names = names::in_text(text).into_iter();
    names.map(|name| Effect::Recalls(Recorded::Value, name))
}

/// Refuses an invisible character, and a template that is not filled in, in a text whose absence is claimed: it would be absent whatever the nodes do.
/// The step must recall the returned values.
pub(crate) fn visible(text: &str) -> Effects {
    let names = names::with_fields(text).map_err(|name| {
        format!(
            "{{{{ {name} }}}} is filled in only in requests and commands, so the step would pass; record the value, or write it out"
        )
    })?;
    let variable = text
        .strip_prefix("env(")
        .and_then(|it| it.strip_suffix(')'));
    if let Some(name) = variable.filter(|name| std::env::var_os(name).is_some()) {
        return Err(format!(
            "{text} reads the variable only in a table, so the step would pass; write `I run \"printenv {name}\" on NODE_1` and `I record / of the answer as secret \"value\"`, and use {{{{ value }}}} here"
        ));
    }
    invisible_in(text).map_or(Ok(recalling(names)), |found| {
        Err(format!(
            "the text has the invisible character {found}, so it would hardly match, and the step would pass; type a plain space, or use a part of the text without it"
        ))
    })
}

/// The same, if the nodes at `position` may be none.
pub(super) fn visible_for(step: &StepArguments, position: usize, text: &str) -> Effects {
    visible_if(step.get::<NodesRef>(position)?.may_be_none(), text)
}

fn visible_if(is_denied: bool, text: &str) -> Effects {
    if is_denied {
        visible(text)
    } else {
        Ok(Vec::new())
    }
}

/// Refuses a duration of zero at `position`, in a claim that something does not grow.
pub(super) fn takes_time(step: &StepArguments, position: usize) -> Result<(), String> {
    if step.get::<Within>(position)?.is_zero() {
        return Err("nothing happens in no time, so the step would always pass; watch for more than 0 seconds".to_owned());
    }
    Ok(())
}

/// The same, if the nodes at `nodes` are an exact number.
pub(super) fn exact_takes_time(
    step: &StepArguments,
    nodes: usize,
    position: usize,
) -> Result<(), String> {
    match step.get::<NodesRef>(nodes)?.quantifier() {
        Ok(Quantifier::Exactly(_)) => takes_time(step, position),
        _ => Ok(()),
    }
}

/// The recorded values that a condition uses, also in an expression. Within quotes, other braces may be data, except in a filter.
fn operands(condition: &str) -> Vec<Effect> {
    let unquoted = condition.split('"').next().filter(|it| it.contains("{{"));
    recalls_with(condition, unquoted.map(names_in).unwrap_or_default())
}

/// The recorded values that the pointer or the filter of a value uses.
pub(super) fn recalls_of_value(value: &str) -> Vec<Effect> {
    recalls_with(value, Vec::new())
}

fn recalls_with(text: &str, mut names: Vec<String>) -> Vec<Effect> {
    names.extend(names::in_text(text));
    names.extend(names_in_backticks(text));
    recalling(names)
}

fn recalling(mut names: Vec<String>) -> Vec<Effect> {
    names.sort();
    names.dedup();
    names
        .into_iter()
        .map(|name| Effect::Recalls(Recorded::Value, name))
        .collect()
}

fn condition(text: &str) -> Effects {
    let denied = visible_if(text.contains(" != "), text)?;
    let condition: Condition = names::sampled(text).parse()?;
    let reads = Effect::Reads(Reads::Value(condition.value));
    Ok([denied, operands(text), vec![reads]].concat())
}

/// The conditions in the first column of the table.
pub(super) fn rows(step: &Step) -> Result<Vec<String>, String> {
    let rows = table_of(step);
    if rows.is_empty() || rows.iter().any(|row| row.len() != 1) {
        return Err("the step needs a table with one condition in each row".to_owned());
    }
    Ok(rows.iter().map(|row| row[0].trim().to_owned()).collect())
}

/// `{nodes}` at 0 and a condition at 1.
pub(super) fn has(step: &StepArguments) -> Effects {
    let text: String = step.get(1)?;
    Ok([
        visible_for(step, 0, &text)?,
        mentions(step, 0)?,
        condition(&text)?,
    ]
    .concat())
}

/// The same, awaited.
pub(super) fn has_within(step: &StepArguments) -> Effects {
    awaitable(step, 0)?;
    has(step)
}

/// `{nodes}` at 0, and conditions in the table.
pub(super) fn has_all_within(step: &StepArguments) -> Effects {
    awaitable(step, 0)?;
    let mut effects = mentions(step, 0)?;
    for row in rows(step)? {
        effects.extend(visible_for(step, 0, &row)?);
        effects.extend(condition(&row)?);
    }
    Ok(effects)
}

/// `{nodes}` at 1 and a condition at 2, behind a duration.
pub(super) fn always_has(step: &StepArguments) -> Effects {
    let text: String = step.get(2)?;
    Ok([
        visible_for(step, 1, &text)?,
        mentions(step, 1)?,
        condition(&text)?,
    ]
    .concat())
}

/// A value at 0.
pub(super) fn reads(step: &StepArguments) -> Effects {
    reads_at(step, 0)
}

/// A value at `position`.
pub(super) fn reads_at(step: &StepArguments, position: usize) -> Effects {
    let text: String = step.get(position)?;
    let reads = Effect::Reads(Reads::Value(names::sampled(&text).parse()?));
    Ok([recalls_of_value(&text), vec![reads]].concat())
}

/// A value at 0 and `{nodes}` at 2.
pub(super) fn rises(step: &StepArguments) -> Effects {
    awaitable(step, 2)?;
    exact_takes_time(step, 2, 3)?;
    Ok([mentions(step, 2)?, reads(step)?].concat())
}

/// Refuses a quantifier that would pass at once.
pub(super) fn awaitable(step: &StepArguments, position: usize) -> Result<(), String> {
    let nodes: NodesRef = step.get(position)?;
    match nodes.node() {
        Some(_) => Ok(()),
        None => nodes.quantifier()?.check_awaitable(),
    }
}

/// The recorded values that a part of a request needs.
pub(super) fn template(text: &str) -> Effects {
    check_functions(text)?;
    let own = Effect::Recalls(Recorded::Value, SEQUENCE.to_owned());
    Ok(recalls(text).filter(|it| *it != own).collect())
}

/// The names and values of the form in the table.
pub(super) fn form_rows(step: &Step) -> Result<Vec<[String; 2]>, String> {
    rows_of(step, ["field", "value"])
        .map_err(|problem| format!("the step needs a doc string, or a form; for a form, {problem}"))
}

/// A body in the doc string, or a form in the table.
pub(super) fn body(step: &StepArguments) -> Effects {
    if step.table.is_none() {
        return input(step);
    }
    let fields = form_rows(step)?
        .into_iter()
        .map(|[_, value]| template(&value));
    Ok(fields.collect::<Result<Vec<_>, _>>()?.concat())
}

/// A template in the doc string.
pub(super) fn input(step: &StepArguments) -> Effects {
    template(
        step.docstring
            .as_deref()
            .ok_or("the step needs a doc string")?,
    )
}

/// A request at 0.
pub(super) fn request(step: &StepArguments) -> Effects {
    let text: String = step.get(0)?;
    let recalled = template(&text)?;
    Ok([recalled, vec![Effect::Reads(Reads::Request(text))]].concat())
}

/// A request at 0 and a node at 1.
pub(super) fn sends(step: &StepArguments) -> Effects {
    let mut effects = request(step)?;
    effects.push(Effect::Mentions(step.get(1)?));
    Ok(effects)
}

/// The same with a body in the doc string.
pub(super) fn sends_body(step: &StepArguments) -> Effects {
    Ok([sends(step)?, body(step)?].concat())
}

/// A text at 0 that is searched in the answer.
pub(super) fn searches(step: &StepArguments) -> Effects {
    let text: String = step.get(0)?;
    if text.is_empty() {
        return Err("every answer contains the empty text; write a part of the answer".to_owned());
    }
    Ok(recalls(&text).collect())
}

/// A required doc string.
pub(super) fn doc_string(step: &StepArguments) -> Effects {
    let text = step.docstring.as_deref();
    Ok(recalls(text.ok_or("the step needs a doc string")?).collect())
}

/// `{nodes}` at 0 and a request at 1, repeated.
pub(super) fn answers(step: &StepArguments) -> Effects {
    awaitable(step, 0)?;
    let text: String = step.get(1)?;
    let mut effects = mentions(step, 0)?;
    effects.extend(template(&text)?);
    effects.push(Effect::Reads(Reads::Repeated(text)));
    Ok(effects)
}

/// The same with a condition at 2. Like a watch, a named request or a call may have any method, as a query of GraphQL needs.
pub(super) fn answers_with(step: &StepArguments) -> Effects {
    let effects = answers(step)?.into_iter().map(|effect| match effect {
        Effect::Reads(Reads::Repeated(text)) if text.starts_with(char::is_lowercase) => {
            Effect::Reads(Reads::Request(text))
        }
        other => other,
    });
    let denied = visible_for(step, 0, &step.get::<String>(2)?)?;
    Ok(effects
        .chain(denied)
        .chain(of_answer(&[step.get(2)?])?)
        .collect())
}

/// A text at `text` and `{nodes}` at `nodes`.
pub(super) fn text_and_nodes(step: &StepArguments, text: usize, nodes: usize) -> Effects {
    let text: String = step.get(text)?;
    Ok(recalls(&text).chain(mentions(step, nodes)?).collect())
}

/// A command at 0 and `{nodes}` at 1.
pub(super) fn runs(step: &StepArguments) -> Effects {
    let command = Effect::Reads(Reads::Command(step.get(0)?));
    Ok([
        template(&step.get::<String>(0)?)?,
        mentions(step, 1)?,
        vec![command],
    ]
    .concat())
}

/// Validates conditions on the last answer, and lists the recorded values that they use.
pub(super) fn of_answer(texts: &[String]) -> Effects {
    let mut effects = Vec::new();
    for text in texts {
        effects.extend(visible_if(text.contains(" != "), text)?);
        let condition: Condition = names::sampled(text).parse()?;
        let value = &condition.value;
        if section(value)? == Section::Status
            && !text.contains('`')
            && condition.mismatch(Some(&200.into())).is_some()
        {
            return Err(
                "`status` is the status code, a number; for a field of the body, write /status"
                    .to_owned(),
            );
        }
        if ["status", "headers", "cookies"].contains(&text.as_str()) {
            return Err(format!(
                "every answer has `{text}`; compare it, or write /{text} for a field of the body"
            ));
        }
        effects.extend(operands(text));
    }
    Ok(effects)
}

/// Refuses a value that is not a part of an answer.
fn section(value: &ValueRef) -> Result<Section, String> {
    Section::of(value).ok_or_else(|| format!("an answer has `status`, `headers`, `cookies` and `body`; for a field of the body, write /{value}"))
}

/// Records a value under the name at `position`.
pub(super) fn records(step: &StepArguments, position: usize) -> Effects {
    let name: String = step.get(position)?;
    if names::is_name(&name) {
        return Ok(vec![Effect::Records(Recorded::Value, name)]);
    }
    Err(format!(
        "{name:?} is not a valid name; use letters, digits and _"
    ))
}
