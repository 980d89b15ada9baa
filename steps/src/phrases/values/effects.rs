//! The checks and effects that several phrases about requests and values share.

use cucumber::gherkin::Step;
use trellis_apps::Section;
use trellis_harness::phrase::{
    ConditionText, Effect, NodesRef, Recorded, Template, Within, parsed, require, table_of,
};
use trellis_requests::{grpc, recorded::is_name};
use trellis_watch::Quantifier;

/// Refuses a duration of zero, in a claim that something does not grow.
pub(super) fn takes_time(duration: Within) -> Result<(), String> {
    let problem =
        "nothing happens in no time, so the step would always pass; watch for more than 0 seconds";
    require(!duration.is_zero(), problem)
}

/// Refuses a wait for a growing number of `nodes` that would pass at once.
pub(super) fn check_wait(nodes: &NodesRef, within: Within) -> Result<(), String> {
    nodes.check_awaitable()?;
    match nodes.quantifier() {
        Ok(Quantifier::Exactly(_)) => takes_time(within),
        _ => Ok(()),
    }
}

/// The conditions in the only column of the table.
pub(super) fn conditions(step: &Step) -> Result<Vec<ConditionText>, String> {
    let rows = table_of(step);
    if rows.is_empty() || rows.iter().any(|row| row.len() != 1) {
        return Err("the step needs a table with one condition in each row".to_owned());
    }
    rows.iter().map(|row| parsed(row[0].trim())).collect()
}

pub(super) fn doc_string(step: &Step) -> Result<&str, String> {
    let text = step.docstring.as_deref();
    Ok(text.ok_or("the step needs a doc string")?)
}

/// The doc string as the input of a command, or as a body.
pub(super) fn input(step: &Step) -> Result<Template, String> {
    doc_string(step).map(Template::of_request)
}

/// Refuses a condition that is not about a part of a response, or that every response meets.
pub(super) fn check_of_answer(written: &ConditionText) -> Result<(), String> {
    let written = written.of_response();
    let condition = written.sample()?;
    let value = &condition.value;
    let text = written.as_str();
    let section = Section::of(value).ok_or_else(|| format!("an answer has `status`, `headers`, `cookies` and `body`; for a field of the body, write /{value}"))?;
    if section == Section::Status
        && !text.contains('`')
        && condition.mismatch(Some(&200.into())).is_some()
        && !grpc::is_about_names(&condition)
    {
        return Err(
            "`status` is the status code, a number or a name of gRPC such as NOT_FOUND; for a field of the body, write /status"
                .to_owned(),
        );
    }
    if ["status", "headers", "cookies"].contains(&text) {
        return Err(format!(
            "every answer has `{text}`; compare it, or write /{text} for a field of the body"
        ));
    }
    Ok(())
}

/// Records a value under `name`.
pub(super) fn records(name: String) -> Result<Effect, String> {
    if is_name(&name) {
        return Ok(Effect::Records(Recorded::Value, name));
    }
    Err(format!(
        "{name:?} is not a valid name; use letters, digits and _"
    ))
}
