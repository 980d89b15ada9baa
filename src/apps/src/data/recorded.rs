//! Recorded values in texts: `{{ order }}`, and expressions such as `{{ before + 1 }}`.

use std::{collections::BTreeMap, sync::LazyLock};

use minijinja::value::Serde;
use regex::{Captures, Regex};
use serde_json::Value;

use super::{
    json, placeholder,
    template::{self, ROOTS, SEQUENCE, Variables},
};

/// A raw block, whose content is the group `raw`, or an expression in double braces, which is the group `name`.
pub static TAG: LazyLock<Regex> = LazyLock::new(|| {
    let raw = r"\{%-?\s*raw\s*-?%\}(?<raw>(?s:.*?))\{%-?\s*endraw\s*-?%\}";
    Regex::new(&[raw, r"\{\{\s*(?<name>[^{}]*?)\s*\}\}"].join("|"))
        .expect("the expression is valid")
});

/// `text` with a placeholder for each tag that uses only `recorded` values. In a template, raw blocks are left to the engine.
///
/// # Errors
/// An expression that cannot be computed from these values.
pub fn insert_recorded(
    text: &str,
    recorded: &BTreeMap<String, Value>,
    is_template: bool,
) -> Result<String, String> {
    let mut failure = None;
    let filled = TAG.replace_all(text, |tag: &Captures<'_>| {
        let Some(expression) = tag.name("name").map(|it| it.as_str()) else {
            return if is_template { &tag[0] } else { &tag["raw"] }.to_owned();
        };
        if let Some(value) = recorded.get(expression) {
            return placeholder(value);
        }
        let Some(names) = operands(&tag[0], text, |name| recorded.contains_key(name)) else {
            return tag[0].to_owned();
        };
        computed(expression, &names, recorded).unwrap_or_else(|problem| {
            failure = Some(format!("cannot compute {}: {problem}", &tag[0]));
            String::new()
        })
    });
    failure.map_or(Ok(filled.into_owned()), Err)
}

/// The names in a template that only a scenario can record. One with a dot is more likely a misspelt variable.
pub fn names_in(text: &str) -> Vec<String> {
    let mut names = template::variables_in(text).unwrap_or_default();
    names.retain(|name| !name.contains('.') && !is_built_in(name));
    names
}

/// A template of a file with a sample for each tag that uses only such names.
pub(crate) fn sampled(text: &str) -> String {
    let names = names_in(text);
    let sample = |tag: &Captures<'_>| match operands(&tag[0], text, |name| {
        names.iter().any(|it| it == name)
    }) {
        Some(_) => "0".to_owned(),
        None => tag[0].to_owned(),
    };
    TAG.replace_all(text, sample).into_owned()
}

fn is_built_in(name: &str) -> bool {
    ROOTS.contains(&name) || name == SEQUENCE
}

/// The names that a `tag` of `text` uses, if all are recorded.
fn operands(tag: &str, text: &str, is_recorded: impl Fn(&str) -> bool) -> Option<Vec<String>> {
    // The variable of a loop hides a recorded value.
    let is_free = |path: &String| {
        !text.contains("{%") || template::variables_in(text).is_ok_and(|free| free.contains(path))
    };
    let paths = template::variables_in(tag)
        .ok()
        .filter(|it| !it.is_empty())?;
    let names = paths.iter().map(|path| {
        let name = path.split('.').next()?;
        (is_recorded(name) && !is_built_in(name) && is_free(path)).then(|| name.to_owned())
    });
    names.collect()
}

/// The placeholder for the result of `expression`.
fn computed(
    expression: &str,
    names: &[String],
    recorded: &BTreeMap<String, Value>,
) -> Result<String, String> {
    let variables: Variables = names
        .iter()
        .map(|name| (name.clone(), operand(&recorded[name])))
        .collect();
    let text = template::render(&format!("{{{{ ({expression}) | tojson }}}}"), &variables);
    let result = json::parse_json(&text.map_err(|error| template::explain(&error))?)?;
    // An encoded secret is still a secret.
    let mut texts = names.iter().filter_map(|name| recorded[name].as_str());
    if let Some(derived) = result.as_str()
        && texts.any(|it| readable::masked(it) != it)
    {
        super::text::conceal_token(derived);
    }
    Ok(placeholder(&result))
}

fn operand(value: &Value) -> minijinja::Value {
    let integer = json::number_text(value).and_then(|it| it.parse::<i128>().ok());
    integer.map_or_else(
        || minijinja::Value::from(Serde(value)),
        minijinja::Value::from,
    )
}
