//! Conversion: from the scenarios of a feature to the types that cucumber runs.

use std::path::Path;

use cucumber::gherkin::{
    Background, Feature, LineCol, Rule, Scenario, Span, Step, StepType, Table,
};
use trellis_gherkin::{Location, Pickle, PickleStep, StepType as Written, Tag};
use trellis_sessions::{StepError, StepResult};

use super::media_type::span_for;

/// The feature at the path `name` with these scenarios; `None` if there are none.
pub(crate) fn converted(name: &Path, pickles: &[Pickle<'_>]) -> Option<Feature> {
    let written = pickles.first()?.feature;
    let mut feature = Feature {
        keyword: written.keyword.to_owned(),
        name: written.name.clone(),
        description: described(&written.description),
        background: background(written.background.as_ref(), None),
        scenarios: Vec::new(),
        rules: Vec::new(),
        tags: tags(&written.tags),
        span: Span::default(),
        position: position(written.location),
        path: Some(name.to_owned()),
    };
    let mut last = None;
    for pickle in pickles {
        let Some(rule) = pickle.rule else {
            feature.scenarios.push(scenario(pickle));
            continue;
        };
        if last != Some(rule.location) {
            last = Some(rule.location);
            let steps = written.background.iter().flat_map(|before| &before.steps);
            let before = steps.filter_map(|step| step.step_type).next_back();
            feature.rules.push(Rule {
                keyword: rule.keyword.to_owned(),
                name: rule.name.clone(),
                description: described(&rule.description),
                background: background(rule.background.as_ref(), before),
                scenarios: Vec::new(),
                tags: tags(&rule.tags),
                span: Span::default(),
                position: position(rule.location),
            });
        }
        if let Some(rule) = feature.rules.last_mut() {
            rule.scenarios.push(scenario(pickle));
        }
    }
    Some(feature)
}

fn background(
    written: Option<&trellis_gherkin::Background>,
    before: Option<Written>,
) -> Option<Background> {
    let before = before.unwrap_or(Written::Unknown);
    written.map(|written| Background {
        keyword: written.keyword.to_owned(),
        name: written.name.clone(),
        description: described(&written.description),
        steps: written.typed_steps(before).map(step).collect(),
        span: Span::default(),
        position: position(written.location),
    })
}

fn scenario(pickle: &Pickle<'_>) -> Scenario {
    Scenario {
        keyword: pickle.scenario.keyword.to_owned(),
        name: pickle.name().into_owned(),
        description: described(&pickle.scenario.description),
        steps: pickle.own_steps().map(step).collect(),
        examples: Vec::new(),
        tags: tags(pickle.own_tags()),
        span: Span::default(),
        position: position(pickle.location()),
    }
}

fn step(step: PickleStep<'_>) -> Step {
    let rows = step.table();
    let rows: Vec<Vec<String>> = rows
        .map(|cells| cells.map(String::from).collect())
        .collect();
    let table = step.step.table.first().map(|first| Table {
        rows,
        span: Span::default(),
        position: position(first.location),
    });
    Step {
        keyword: step.step.keyword.to_owned(),
        ty: match step.step_type {
            // `*` has no step type, and phrases are the same after every keyword.
            Written::Context | Written::Unknown => StepType::Given,
            Written::Action => StepType::When,
            Written::Outcome => StepType::Then,
        },
        value: step.text().into_owned(),
        docstring: step.doc_string().map(|text| text.content.into_owned()),
        table,
        span: span_for(step.doc_string().and_then(|it| it.media_type).as_deref()),
        position: position(step.step.location),
    }
}

/// Tags have no `@` in cucumber.
fn tags<'a>(tags: impl IntoIterator<Item = &'a Tag>) -> Vec<String> {
    let names = tags.into_iter().map(|tag| tag.name.as_str());
    names.map(|name| name.trim_prefix('@').to_owned()).collect()
}

fn described(description: &str) -> Option<String> {
    (!description.is_empty()).then(|| description.to_owned())
}

fn position(location: Location) -> LineCol {
    LineCol {
        line: location.line,
        col: location.column,
    }
}

/// The steps in `text`. One without a keyword would be taken for a description, and never run.
pub(crate) fn parsed_steps(text: &str) -> StepResult<Vec<Step>> {
    let feature = format!("Feature: composite\n  Scenario: composite\n{text}\n");
    let document = trellis_gherkin::parse(&feature)
        .map_err(|errors| StepError::mistake(errors.to_string()).within("composite step"))?;
    let pickles: Vec<Pickle<'_>> = document.pickles().collect();
    let feature = converted(Path::new("composite"), &pickles);
    let scenarios = feature.into_iter().flat_map(|feature| feature.scenarios);
    let mut complete = scenarios.filter(|it| it.description.is_none() && !it.steps.is_empty());
    let scenario = complete.next().ok_or_else(|| {
        StepError::mistake(format!(
            "each composite step needs a keyword such as `When`: {text:?}"
        ))
    })?;
    Ok(scenario.steps)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_without_a_keyword_are_refused() {
        let complete = "When I write 1 key\nThen no acknowledged write is lost";
        assert_eq!(parsed_steps(complete).unwrap().len(), 2);
        for incomplete in ["", "I write 1 key", "I write 1 key\nThen no write is lost"] {
            let error = parsed_steps(incomplete).unwrap_err().to_string();
            assert!(error.contains("needs a keyword"), "{error}");
        }
    }
}
