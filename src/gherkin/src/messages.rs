//! Documents and pickles in the JSON of Cucumber Messages.

use serde_json::{Value, json};

use crate::{
    Background, Document, Examples, Feature, Location, Pickle, PickleStep, Rule, Scenario, Step,
    StepType, TableRow, Tag,
};

impl Document {
    /// Its `gherkinDocument` message. All ids begin with `prefix`, which must differ between files.
    pub fn message(&self, uri: &str, prefix: &str) -> Value {
        let comment =
            |it: &crate::Comment| json!({ "location": location(it.location), "text": it.text });
        let comments: Value = self.comments.iter().map(comment).collect();
        let feature = self.feature.as_ref();
        let feature = feature.map(|it| feature_json(Ids(prefix), it));
        with(
            json!({ "uri": uri, "comments": comments }),
            "feature",
            feature,
        )
    }
}

impl Pickle<'_> {
    /// Its `pickle` message, which refers to [`Document::message`] with the same arguments.
    pub fn message(&self, uri: &str, prefix: &str) -> Value {
        let ids = Ids(prefix);
        let id = format!("{}/pickle", ids.node(self.location()));
        let nodes = |own: Location, has_values: bool| -> Vec<String> {
            let row = self
                .example
                .filter(|_| has_values)
                .map(|it| it.row.location);
            [own]
                .into_iter()
                .chain(row)
                .map(|it| ids.node(it))
                .collect()
        };
        let steps = self.steps().enumerate().map(|(index, step)| {
            let at = step.step.location;
            // Backgrounds are above the scenario, and take no values.
            let nodes = nodes(at, at > self.scenario.location);
            pickle_step_json(format!("{id}/{index}"), nodes, &step)
        });
        let tag = |tag: &Tag| json!({ "name": tag.name, "astNodeId": ids.node(tag.location) });
        json!({
            "id": id,
            "uri": uri,
            "astNodeIds": nodes(self.scenario.location, true),
            "location": location(self.location()),
            "language": self.feature.language,
            "name": self.name(),
            "tags": self.tags().map(tag).collect::<Value>(),
            "steps": steps.collect::<Value>(),
        })
    }
}

/// The ids of one file: a prefix and a location.
#[derive(Clone, Copy)]
struct Ids<'a>(&'a str);

impl Ids<'_> {
    fn node(self, at: Location) -> String {
        format!("{}:{}:{}", self.0, at.line, at.column)
    }
}

fn location(location: Location) -> Value {
    json!({ "line": location.line, "column": location.column })
}

/// Adds the optional field `name` to an object.
fn with(mut object: Value, name: &str, value: Option<Value>) -> Value {
    if let Some(value) = value {
        object[name] = value;
    }
    object
}

fn feature_json(ids: Ids<'_>, feature: &Feature) -> Value {
    let mut children = children(ids, feature.background.as_ref(), &feature.scenarios);
    let rules = feature.rules.iter();
    children.extend(rules.map(|rule| json!({ "rule": rule_json(ids, rule) })));
    json!({
        "location": location(feature.location),
        "tags": tags(ids, &feature.tags),
        "language": feature.language,
        "keyword": feature.keyword,
        "name": feature.name,
        "description": feature.description,
        "children": children,
    })
}

fn rule_json(ids: Ids<'_>, rule: &Rule) -> Value {
    json!({
        "id": ids.node(rule.location),
        "location": location(rule.location),
        "tags": tags(ids, &rule.tags),
        "keyword": rule.keyword,
        "name": rule.name,
        "description": rule.description,
        "children": children(ids, rule.background.as_ref(), &rule.scenarios),
    })
}

fn children(ids: Ids<'_>, background: Option<&Background>, scenarios: &[Scenario]) -> Vec<Value> {
    let background = background.map(|background| {
        json!({ "background": {
            "id": ids.node(background.location),
            "location": location(background.location),
            "keyword": background.keyword,
            "name": background.name,
            "description": background.description,
            "steps": steps(ids, &background.steps),
        }})
    });
    let scenarios = scenarios.iter().map(|scenario| {
        json!({ "scenario": {
            "id": ids.node(scenario.location),
            "location": location(scenario.location),
            "tags": tags(ids, &scenario.tags),
            "keyword": scenario.keyword,
            "name": scenario.name,
            "description": scenario.description,
            "steps": steps(ids, &scenario.steps),
            "examples": scenario.examples.iter().map(|it| examples_json(ids, it)).collect::<Vec<_>>(),
        }})
    });
    background.into_iter().chain(scenarios).collect()
}

fn examples_json(ids: Ids<'_>, examples: &Examples) -> Value {
    let object = json!({
        "id": ids.node(examples.location),
        "location": location(examples.location),
        "tags": tags(ids, &examples.tags),
        "keyword": examples.keyword,
        "name": examples.name,
        "description": examples.description,
        "tableBody": rows(ids, &examples.rows),
    });
    with(
        object,
        "tableHeader",
        examples.header.as_ref().map(|it| row(ids, it)),
    )
}

fn steps(ids: Ids<'_>, steps: &[Step]) -> Vec<Value> {
    steps.iter().map(|it| step_json(ids, it)).collect()
}

fn step_json(ids: Ids<'_>, step: &Step) -> Value {
    let object = json!({
        "id": ids.node(step.location),
        "location": location(step.location),
        "keyword": step.keyword,
        "keywordType": step.step_type.map_or("Conjunction", type_name),
        "text": step.text,
    });
    let doc_string = step.doc_string.as_ref().map(|doc_string| {
        let object = json!({
            "location": location(doc_string.location),
            "content": doc_string.content,
            "delimiter": doc_string.delimiter,
        });
        let media_type = doc_string.media_type.as_ref();
        with(object, "mediaType", media_type.map(|text| json!(text)))
    });
    let table = step.table.first().map(
        |first| json!({ "location": location(first.location), "rows": rows(ids, &step.table) }),
    );
    with(with(object, "docString", doc_string), "dataTable", table)
}

fn rows(ids: Ids<'_>, rows: &[TableRow]) -> Vec<Value> {
    rows.iter().map(|it| row(ids, it)).collect()
}

fn row(ids: Ids<'_>, row: &TableRow) -> Value {
    let line = row.location.line;
    let cells = row.cells.iter().map(|cell| {
        let at = Location {
            line,
            column: cell.column,
        };
        json!({ "location": location(at), "value": cell.value })
    });
    json!({ "id": ids.node(row.location), "location": location(row.location), "cells": cells.collect::<Vec<_>>() })
}

fn tags(ids: Ids<'_>, tags: &[Tag]) -> Vec<Value> {
    let tags = tags.iter();
    tags.map(|tag| json!({ "id": ids.node(tag.location), "location": location(tag.location), "name": tag.name }))
        .collect()
}

fn type_name(step_type: StepType) -> &'static str {
    match step_type {
        StepType::Context => "Context",
        StepType::Action => "Action",
        StepType::Outcome => "Outcome",
        StepType::Unknown => "Unknown",
    }
}

fn pickle_step_json(id: String, nodes: Vec<String>, pickled: &PickleStep<'_>) -> Value {
    let step = pickled.step;
    let doc_string = pickled.doc_string().map(|doc_string| {
        let media_type = doc_string.media_type.map(|text| json!(text));
        with(
            json!({ "content": doc_string.content }),
            "mediaType",
            media_type,
        )
    });
    let table = step.table.first().map(|_| {
        let cell = |value| json!({ "value": value });
        let row = |cells: Vec<Value>| json!({ "cells": cells });
        let rows = pickled.table();
        json!({ "rows": rows.map(|cells| row(cells.map(cell).collect())).collect::<Vec<_>>() })
    });
    let argument = match (doc_string, table) {
        (None, None) => None,
        (Some(doc_string), None) => Some(json!({ "docString": doc_string })),
        (None, Some(table)) => Some(json!({ "dataTable": table })),
        // Both arguments of a step are numbered in the order in which they are written.
        (Some(mut doc_string), Some(mut table)) => {
            let doc_string_line = step.doc_string.as_ref().map(|text| text.location.line);
            let table_first = Some(step.table[0].location.line) < doc_string_line;
            table["argumentIndex"] = json!(if table_first { 1 } else { 2 });
            doc_string["argumentIndex"] = json!(if table_first { 2 } else { 1 });
            Some(json!({ "docString": doc_string, "dataTable": table }))
        }
    };
    let object = json!({
        "id": id,
        "astNodeIds": nodes,
        "text": pickled.text(),
        "type": type_name(pickled.step_type),
    });
    with(object, "argument", argument)
}
