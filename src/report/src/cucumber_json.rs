//! Writes `cucumber.json`, the JSON format of Cucumber tools.
//!
//! One element for each scenario. It has the steps of the last attempt, background steps included; errors of earlier attempts are the output of a hook.

use serde_json::{Value, json};

use crate::{
    FinishedStep, Hook, Status, StepMatch,
    results::{AttemptResult, FeatureResult, RunResults, ScenarioResult, ScenarioStatus},
};

pub(crate) fn document(results: &RunResults) -> String {
    let features: Value = results
        .features
        .iter()
        .map(|it| feature(results, it))
        .collect();
    serde_json::to_string(&features).expect("all keys are strings")
}

fn feature(results: &RunResults, feature: &FeatureResult) -> Value {
    let selected = &feature.selected;
    let mut value = json!({
        "uri": selected.file,
        "id": selected.file,
        "keyword": selected.keyword,
        "name": selected.name,
        "description": selected.description,
        "line": selected.line,
        "tags": tags(&selected.tags, selected.line),
    });
    // The macro would copy these.
    let elements = feature.scenarios.iter().map(|it| element(results, it));
    value["elements"] = elements.collect();
    value
}

fn element(results: &RunResults, scenario: &ScenarioResult) -> Value {
    let selected = &scenario.selected;
    let last = scenario.deciding();
    let hooks = |which| {
        let hooks = last.into_iter().flat_map(|last| &last.hooks);
        let hooks = hooks.filter(move |(hook, _)| *hook == which);
        hooks.map(|(_, error)| json!({ "result": result(Status::Failed, 0, Some(error)) }))
    };
    let before = attempts_hook(scenario).into_iter();
    let whole = last.filter(|last| last.has_failed_as_a_whole());
    let whole =
        whole.map(|last| json!({ "result": result(Status::Failed, 0, Some(last.reason.text())) }));
    let steps = last.into_iter().flat_map(|last| &last.steps).enumerate();
    let steps = steps.map(|(index, it)| {
        let mut step = step(results, it, scenario.step_match(index));
        // Repetitions are missing, and some tools read only the steps.
        if scenario.status() == ScenarioStatus::NotRun {
            step["result"] = result(Status::Skipped, 0, None);
        }
        step
    });
    // Tools require a start, also of a scenario that was not run.
    let began = results.time(last.map_or(0, AttemptResult::began_us));
    let mut element = json!({
        "id": selected.id(),
        "start_timestamp": humantime::format_rfc3339_millis(began).to_string(),
        "keyword": selected.keyword,
        "type": "scenario",
        "name": scenario.name(),
        "description": "",
        "line": selected.line,
        "tags": tags(&selected.tags, selected.line),
        "before": before.chain(hooks(Hook::Before)).collect::<Value>(),
        "after": hooks(Hook::After).chain(whole).collect::<Value>(),
    });
    element["steps"] = steps.collect();
    if let Some(kind) = last.and_then(|it| it.kind) {
        element["kind"] = json!(kind);
    }
    element
}

/// A hook that reports earlier attempts, or why the scenario was not run.
fn attempts_hook(scenario: &ScenarioResult) -> Option<Value> {
    let failed = |(n, attempt): (usize, &AttemptResult)| {
        format!("attempt {} failed: {}", n + 1, attempt.reason.message)
    };
    let mut output: Vec<String> = scenario.earlier().map(failed).collect();
    let result = match scenario.status() {
        ScenarioStatus::Passed | ScenarioStatus::Failed if output.is_empty() => return None,
        ScenarioStatus::Passed | ScenarioStatus::Failed => result(Status::Passed, 0, None),
        ScenarioStatus::Flaky => {
            output.insert(0, "flaky".to_owned());
            result(Status::Passed, 0, None)
        }
        // Tools count an element without steps as passed.
        ScenarioStatus::NotRun | ScenarioStatus::Skipped | ScenarioStatus::Interrupted => {
            result(Status::Skipped, 0, Some(scenario.skip_reason()))
        }
    };
    Some(json!({ "result": result, "output": output }))
}

fn step(results: &RunResults, step: &FinishedStep, found: Option<&StepMatch>) -> Value {
    let mut value = json!({
        "keyword": format!("{} ", step.keyword),
        "name": step.text,
        "line": step.line,
        "result": result(step.status, step.duration_us, step.error.as_deref()),
    });
    if let Some(found) = found
        && let Some(definition) = results.definitions.get(&found.definition)
    {
        let arguments = found.arguments_in(&step.text);
        let arguments = arguments.map(|(offset, value)| json!({ "val": value, "offset": offset }));
        value["match"] = json!({
            "location": format!("{}:{}", definition.file, definition.line),
            "arguments": arguments.collect::<Value>(),
        });
    }
    if let Some(text) = &step.doc_string {
        value["doc_string"] = json!({ "value": text });
    }
    if !step.table.is_empty() {
        let rows = step.table.iter().map(|cells| json!({ "cells": cells }));
        value["rows"] = rows.collect();
    }
    value
}

fn result(status: Status, duration_us: u64, error: Option<&str>) -> Value {
    let status = match status {
        // The format has no status for an interruption.
        Status::Interrupted => Status::Skipped,
        other => other,
    };
    // The format counts in nanoseconds.
    let mut value = json!({ "status": status, "duration": duration_us.saturating_mul(1_000) });
    if let Some(error) = error {
        value["error_message"] = error.into();
    }
    value
}

fn tags(tags: &[String], line: usize) -> Value {
    let tag = |tag: &String| json!({ "name": format!("@{tag}"), "line": line });
    tags.iter().map(tag).collect()
}
