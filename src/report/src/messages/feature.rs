//! The messages that describe a feature: its source, its document and the pickles of its selected scenarios.

use std::collections::HashMap;

use serde_json::{Value, json};
use trellis_gherkin::Pickle;

use super::Envelopes;
use crate::{
    FinishedStep,
    results::{FeatureResult, ScenarioResult},
};

/// What a test case needs of its pickle.
pub(super) struct PickleRef {
    pub(super) id: String,
    /// The id and the text of each step.
    pub(super) steps: Vec<(String, String)>,
}

/// Adds the messages of `feature`, and returns a pickle for each of its scenarios. All ids begin with `prefix`.
pub(super) fn describe(
    feature: &FeatureResult,
    source: Option<&str>,
    prefix: &str,
    out: &mut Envelopes,
) -> Vec<PickleRef> {
    if let Some(source) = source {
        let media_type = "text/x.cucumber.gherkin+plain";
        let uri = &feature.selected.file;
        out.add(
            "source",
            json!({ "uri": uri, "data": source, "mediaType": media_type }),
        );
    }
    let parsed = source.and_then(|source| parsed(feature, source, prefix));
    let (document, pickles) = parsed.unwrap_or_else(|| rebuilt(feature, prefix));
    out.add("gherkinDocument", document);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let add = |pickle: Value| {
        let steps = pickle["steps"].as_array().into_iter().flatten();
        let steps = steps
            .map(|it| (text(&it["id"]), text(&it["text"])))
            .collect();
        let id = text(&pickle["id"]);
        out.add("pickle", pickle);
        PickleRef { id, steps }
    };
    pickles.into_iter().map(add).collect()
}

/// The document and the pickles of `source`; none if it does not have the scenarios that ran, for example because a secret such as `"` was masked in it.
fn parsed(feature: &FeatureResult, source: &str, prefix: &str) -> Option<(Value, Vec<Value>)> {
    let uri = &feature.selected.file;
    let document = trellis_gherkin::parse(source).ok()?;
    let by_line = document.pickles().map(|it| (it.location().line, it));
    let by_line: HashMap<usize, Pickle<'_>> = by_line.collect();
    let pickle = |scenario: &ScenarioResult| {
        let pickle = by_line.get(&scenario.selected.line)?;
        let lines = pickle.steps().map(|it| it.step.location.line);
        let ran = steps_of(scenario);
        let fits = ran.is_empty() || lines.eq(ran.iter().map(|it| it.line));
        fits.then(|| pickle.message(uri, prefix))
    };
    let pickles = feature
        .scenarios
        .iter()
        .map(pickle)
        .collect::<Option<_>>()?;
    Some((document.message(uri, prefix), pickles))
}

/// A document and pickles from the results alone, as for a scenario file. Outlines and backgrounds are expanded.
fn rebuilt(feature: &FeatureResult, prefix: &str) -> (Value, Vec<Value>) {
    let selected = &feature.selected;
    let scenarios = feature.scenarios.iter().enumerate();
    let (children, pickles): (Vec<Value>, Vec<Value>) = scenarios
        .map(|(index, it)| rebuilt_scenario(it, &format!("{prefix}:{index}")))
        .unzip();
    let document = json!({
        "uri": selected.file,
        "comments": [],
        "feature": {
            "location": { "line": selected.line },
            "tags": [],
            "language": "en",
            "keyword": selected.keyword,
            "name": selected.name,
            "description": selected.description,
            "children": children,
        },
    });
    (document, pickles)
}

fn rebuilt_scenario(scenario: &ScenarioResult, id: &str) -> (Value, Value) {
    let selected = &scenario.selected;
    let location = json!({ "line": selected.line });
    let step = |(index, step): (usize, &FinishedStep)| {
        let node = format!("{id}:{index}");
        let pickled =
            json!({ "id": format!("{node}/pickle"), "astNodeIds": [node], "text": step.text });
        let keyword = format!("{} ", step.keyword);
        let at = json!({ "line": step.line });
        (
            json!({ "id": node, "location": at, "keyword": keyword, "text": step.text }),
            pickled,
        )
    };
    let tag = |(index, tag): (usize, &String)| {
        let (node, name) = (format!("{id}@{index}"), format!("@{tag}"));
        let pickled = json!({ "name": name, "astNodeId": node });
        (
            json!({ "id": node, "location": location, "name": name }),
            pickled,
        )
    };
    let (steps, pickle_steps): (Vec<Value>, Vec<Value>) =
        steps_of(scenario).iter().enumerate().map(step).unzip();
    let (tags, pickle_tags): (Vec<Value>, Vec<Value>) =
        selected.tags.iter().enumerate().map(tag).unzip();
    let child = json!({ "scenario": {
        "id": id,
        "location": location,
        "tags": tags,
        "keyword": selected.keyword,
        "name": scenario.name(),
        "description": "",
        "steps": steps,
        "examples": [],
    }});
    let pickle = json!({
        "id": format!("{id}/pickle"),
        "uri": selected.file,
        "astNodeIds": [id],
        "location": location,
        "language": "en",
        "name": scenario.name(),
        "tags": pickle_tags,
        "steps": pickle_steps,
    });
    (child, pickle)
}

/// The most steps that one of its attempts has recorded.
fn steps_of(scenario: &ScenarioResult) -> &[FinishedStep] {
    let attempts = scenario.attempts.iter().map(|it| it.steps.as_slice());
    attempts.max_by_key(|steps| steps.len()).unwrap_or_default()
}
