//! The official test data: documents, pickles and errors are those of the reference parser.
//!
//! The data is not in this repository, so the tests are ignored by default. With the absolute path of the folder that has `good/` and `bad/`:
//! `GHERKIN_TESTDATA=FOLDER cargo test -p trellis-gherkin --test conformance -- --ignored`

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use trellis_gherkin::{
    Background, Document, Examples, Feature, Location, Pickle, PickleStep, Rule, Scenario, Step,
    StepType, TableRow, Tag, parse,
};

/// Fields that depend on the file name or on the implementation.
const NOT_COMPARED: [&str; 4] = ["id", "astNodeId", "astNodeIds", "uri"];

fn testdata() -> PathBuf {
    let folder = env::var_os("GHERKIN_TESTDATA").map(PathBuf::from);
    folder.expect("set GHERKIN_TESTDATA to the testdata folder of cucumber/gherkin")
}

/// The feature files of a folder, by name.
fn features(folder: &Path) -> Vec<PathBuf> {
    let entries =
        fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    files.retain(|file| file.extension().is_some_and(|ending| ending == "feature"));
    files.sort();
    assert!(!files.is_empty(), "{} has no features", folder.display());
    files
}

/// The lines of the file beside `feature` that ends with `ending`.
fn expected(feature: &Path, ending: &str) -> Vec<Value> {
    let file = format!("{}{ending}", feature.display());
    let text = fs::read_to_string(&file).unwrap_or_else(|error| panic!("{file}: {error}"));
    let lines = text.lines();
    let mut values: Vec<Value> = lines
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    values.iter_mut().for_each(strip);
    values
}

fn strip(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| !NOT_COMPARED.contains(&name.as_str()));
            fields.values_mut().for_each(strip);
        }
        Value::Array(items) => items.iter_mut().for_each(strip),
        _ => {}
    }
}

/// Runs `check` on all features of `folder`, and names every one that fails.
fn check_all(folder: &str, check: fn(&Path, &str) -> Result<(), String>) {
    let files = features(&testdata().join(folder));
    let failures: Vec<String> = files
        .iter()
        .filter_map(|file| {
            let text = fs::read_to_string(file).unwrap();
            let error = check(file, &text).err()?;
            Some(format!("{}: {error}", file.display()))
        })
        .collect();
    assert!(
        failures.is_empty(),
        "{} of {} files differ:\n{}",
        failures.len(),
        files.len(),
        failures.join("\n")
    );
    println!("{} files of {folder}/ are as expected", files.len());
}

fn compare(what: &str, found: &[Value], expected: &[Value]) -> Result<(), String> {
    if found == expected {
        return Ok(());
    }
    let lines = |values: &[Value]| {
        let lines: Vec<String> = values.iter().map(ToString::to_string).collect();
        lines.join("\n")
    };
    Err(format!(
        "the {what} differ\n  found: {}\n  expected: {}",
        lines(found),
        lines(expected)
    ))
}

#[test]
#[ignore = "set GHERKIN_TESTDATA to the testdata folder of cucumber/gherkin, and pass --ignored"]
fn good_files_give_the_documents_and_pickles_of_the_reference() {
    check_all("good", |file, text| {
        let document = parse(text).map_err(|errors| errors.to_string())?;
        compare(
            "documents",
            &[json!({ "gherkinDocument": document_json(&document) })],
            &expected(file, ".ast.ndjson"),
        )?;
        let pickles: Vec<Value> = document
            .pickles()
            .map(|pickle| json!({ "pickle": pickle_json(&pickle) }))
            .collect();
        compare("pickles", &pickles, &expected(file, ".pickles.ndjson"))
    });
}

#[test]
#[ignore = "set GHERKIN_TESTDATA to the testdata folder of cucumber/gherkin, and pass --ignored"]
fn bad_files_are_refused_where_the_reference_refuses_them() {
    check_all("bad", |file, text| {
        let errors = parse(text).err().ok_or("the file is accepted")?;
        let found: Vec<Value> = errors
            .0
            .iter()
            .map(|error| location(error.location))
            .collect();
        let mut expected: Vec<Value> = expected(file, ".errors.ndjson")
            .into_iter()
            .map(|mut error| error["parseError"]["source"]["location"].take())
            .collect();
        expected.sort_by_key(|location| (location["line"].as_u64(), location["column"].as_u64()));
        compare("locations of errors", &found, &expected)
    });
}

fn location(location: Location) -> Value {
    match location.column {
        0 => json!({ "line": location.line }),
        column => json!({ "line": location.line, "column": column }),
    }
}

/// Adds the optional field `name` to an object.
fn with(mut object: Value, name: &str, value: Option<Value>) -> Value {
    if let Some(value) = value {
        object[name] = value;
    }
    object
}

fn document_json(document: &Document) -> Value {
    let comments: Vec<Value> = document
        .comments
        .iter()
        .map(|comment| json!({ "location": location(comment.location), "text": comment.text }))
        .collect();
    let feature = document.feature.as_ref().map(feature_json);
    with(json!({ "comments": comments }), "feature", feature)
}

fn feature_json(feature: &Feature) -> Value {
    let mut children = children(feature.background.as_ref(), &feature.scenarios);
    let rules = feature.rules.iter();
    children.extend(rules.map(|rule| json!({ "rule": rule_json(rule) })));
    json!({
        "location": location(feature.location),
        "tags": tags(&feature.tags),
        "language": feature.language,
        "keyword": feature.keyword,
        "name": feature.name,
        "description": feature.description,
        "children": children,
    })
}

fn rule_json(rule: &Rule) -> Value {
    json!({
        "location": location(rule.location),
        "tags": tags(&rule.tags),
        "keyword": rule.keyword,
        "name": rule.name,
        "description": rule.description,
        "children": children(rule.background.as_ref(), &rule.scenarios),
    })
}

fn children(background: Option<&Background>, scenarios: &[Scenario]) -> Vec<Value> {
    let background = background.map(|background| {
        json!({ "background": {
            "location": location(background.location),
            "keyword": background.keyword,
            "name": background.name,
            "description": background.description,
            "steps": steps(&background.steps),
        }})
    });
    let scenarios = scenarios.iter().map(|scenario| {
        json!({ "scenario": {
            "location": location(scenario.location),
            "tags": tags(&scenario.tags),
            "keyword": scenario.keyword,
            "name": scenario.name,
            "description": scenario.description,
            "steps": steps(&scenario.steps),
            "examples": scenario.examples.iter().map(examples_json).collect::<Vec<_>>(),
        }})
    });
    background.into_iter().chain(scenarios).collect()
}

fn examples_json(examples: &Examples) -> Value {
    let object = json!({
        "location": location(examples.location),
        "tags": tags(&examples.tags),
        "keyword": examples.keyword,
        "name": examples.name,
        "description": examples.description,
        "tableBody": rows(&examples.rows),
    });
    with(object, "tableHeader", examples.header.as_ref().map(row))
}

fn steps(steps: &[Step]) -> Vec<Value> {
    steps.iter().map(step_json).collect()
}

fn step_json(step: &Step) -> Value {
    let object = json!({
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
    let table = step
        .table
        .first()
        .map(|first| json!({ "location": location(first.location), "rows": rows(&step.table) }));
    with(with(object, "docString", doc_string), "dataTable", table)
}

fn rows(rows: &[TableRow]) -> Vec<Value> {
    rows.iter().map(row).collect()
}

fn row(row: &TableRow) -> Value {
    let line = row.location.line;
    let cells = row.cells.iter().map(|cell| {
        let at = Location {
            line,
            column: cell.column,
        };
        json!({ "location": location(at), "value": cell.value })
    });
    json!({ "location": location(row.location), "cells": cells.collect::<Vec<_>>() })
}

fn tags(tags: &[Tag]) -> Vec<Value> {
    let tags = tags.iter();
    tags.map(|tag| json!({ "location": location(tag.location), "name": tag.name }))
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

fn pickle_json(pickle: &Pickle<'_>) -> Value {
    json!({
        "location": location(pickle.location()),
        "language": pickle.feature.language,
        "name": pickle.name(),
        "tags": pickle.tags().map(|tag| json!({ "name": tag.name })).collect::<Vec<_>>(),
        "steps": pickle.steps().map(|step| pickle_step_json(&step)).collect::<Vec<_>>(),
    })
}

fn pickle_step_json(pickled: &PickleStep<'_>) -> Value {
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
            let (first, second) = if table_first {
                (&mut table, &mut doc_string)
            } else {
                (&mut doc_string, &mut table)
            };
            first["argumentIndex"] = json!(1);
            second["argumentIndex"] = json!(2);
            Some(json!({ "docString": doc_string, "dataTable": table }))
        }
    };
    let object = json!({
        "text": pickled.text(),
        "type": type_name(pickled.step_type),
    });
    with(object, "argument", argument)
}
