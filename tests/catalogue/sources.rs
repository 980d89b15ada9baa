//! Reads the phrases and parameter types from the step sources, as text.

use std::{collections::BTreeMap, path::PathBuf};

use super::{collect, read, root};

/// Parameter types that are built into cucumber.
const FOREIGN_PARAMETERS: [(&str, &str); 4] = [
    (
        "float",
        "A number with or without a fraction, such as `5` or `0.5`.",
    ),
    ("int", "A whole number in digits, such as `200`."),
    (
        "string",
        "A text in double or single quotes, such as `\"ready\"`.\nThe quotes are not part of the text.",
    ),
    (
        "word",
        "A single word, such as `compaction`.\nDo not put it in quotes, because they would be part of the word.",
    ),
];

/// The function of a phrase.
pub(super) struct StepFunction {
    pub(super) name: String,
    pub(super) expressions: Vec<String>,
    pub(super) doc: String,
    /// Whether its attribute is `then`.
    pub(super) asserts: bool,
    pub(super) returns_verdict: bool,
}

/// A source file with steps.
pub(super) struct Module {
    pub(super) title: String,
    pub(super) summary: String,
    pub(super) steps: Vec<StepFunction>,
}

/// The sources of the steps for users and of their parameter types, by path. Those in `tests` are about Trellis itself.
pub(super) fn step_files() -> Vec<PathBuf> {
    let mut files = Vec::new();
    for folder in [
        "src/harness/src/phrase",
        "steps/src/phrases",
        "fixtures/projection-cluster/src/steps",
    ] {
        collect(&root().join(folder), "rs", &mut files);
    }
    files.sort();
    files
}

/// The step modules, by path.
pub(super) fn modules() -> Vec<Module> {
    step_files()
        .iter()
        .map(|file| module(&read(file)))
        .filter(|module| !module.steps.is_empty())
        .collect()
}

fn module(text: &str) -> Module {
    let header = text.lines().map_while(|line| line.strip_prefix("//!"));
    let header = header.map(str::trim).collect::<Vec<_>>().join("\n");
    let (title, summary) = header.split_once(": ").unwrap_or((&header, ""));
    let mut steps = Vec::new();
    let mut doc: Vec<&str> = Vec::new();
    let mut expressions = Vec::new();
    let text = with_whole_attributes(text);
    let mut asserts = false;
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if let Some(comment) = line.strip_prefix("///") {
            doc.push(comment.trim_prefix(' '));
        } else if let Some(expression) = expression(line) {
            expressions.push(expression);
            asserts = line.starts_with("#[then(");
        } else if !line.starts_with("#[") {
            if !expressions.is_empty() {
                let mut signature = [line].into_iter().chain(&mut lines);
                let end = signature.find(|line| line.ends_with(['{', '}']));
                steps.push(StepFunction {
                    asserts,
                    returns_verdict: end.is_some_and(|end| end.ends_with("-> Verdict {")),
                    name: function_name(line),
                    expressions: std::mem::take(&mut expressions),
                    doc: doc.join("\n"),
                });
            }
            doc.clear();
        }
    }
    Module {
        title: title.to_owned(),
        summary: summary.to_owned(),
        steps,
    }
}

/// The text with each attribute in one line.
fn with_whole_attributes(text: &str) -> String {
    let mut whole = String::new();
    let mut open = false;
    for line in text.lines() {
        whole.push_str(if open { line.trim() } else { line });
        open = (open || line.starts_with("#[")) && !line.ends_with(']');
        if !open {
            whole.push('\n');
        }
    }
    whole
}

/// The expression of a step attribute; steps are top-level functions, so it begins at the margin.
fn expression(line: &str) -> Option<String> {
    let is_step = ["#[given(", "#[when(", "#[then("]
        .iter()
        .any(|attribute| line.starts_with(attribute));
    is_step.then(|| {
        line.split_once("expr = \"")
            .and_then(|(_, rest)| rest.strip_suffix("\")]"))
            .unwrap_or_else(|| panic!("{line} is not a literal expression"))
            .replace("\\\"", "\"")
    })
}

fn function_name(line: &str) -> String {
    let (_, rest) = line
        .split_once("fn ")
        .unwrap_or_else(|| panic!("a step attribute is followed by {line:?}, not by a function"));
    rest.split('(').next().unwrap_or_default().to_owned()
}

/// The description of each parameter type, by its name.
pub(super) fn parameters() -> BTreeMap<String, String> {
    let foreign = FOREIGN_PARAMETERS.map(|(name, text)| (name.to_owned(), text.to_owned()));
    let mut parameters = BTreeMap::from(foreign);
    for file in step_files() {
        parameters.extend(parameters_of(&read(&file)));
    }
    assert!(parameters.len() > 10, "too few parameter types");
    parameters
}

fn parameters_of(text: &str) -> Vec<(String, String)> {
    let mut parameters = Vec::new();
    let mut doc: Vec<&str> = Vec::new();
    let mut name = None;
    for line in text.lines() {
        let entry = line.trim().trim_start_matches("#[param(");
        let item = line
            .trim_start_matches("pub(crate) ")
            .trim_start_matches("pub ");
        if let Some(comment) = line.strip_prefix("///") {
            doc.push(comment.trim());
        } else if let Some(rest) = entry.strip_prefix("name = \"") {
            name = rest.split('"').next();
        } else if item.starts_with("enum") || item.starts_with("struct") {
            if let Some(name) = name.take() {
                parameters.push((name.to_owned(), doc.join("\n")));
            }
            doc.clear();
        } else if !line.starts_with("#[") && !line.starts_with(' ') && !line.starts_with(')') {
            doc.clear();
        }
    }
    parameters
}
