//! Recorded values in texts: `{{ order }}`, and expressions such as `{{ before + 1 }}`.

use std::{collections::BTreeMap, sync::LazyLock};

use minijinja::value::Serde;
use readable::{
    __private::{conceal_after, is_received},
    masked,
};
use regex::{Captures, Regex};
use serde_json::Value;

use super::{
    fill_text, json, placeholder,
    template::{self, ROOTS, SEQUENCE, Variables},
    value::split_at_filter,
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
    let mut filled = String::new();
    let mut done = 0;
    for tag in TAG.captures_iter(text) {
        let range = tag.get_match().range();
        filled += &text[done..range.start];
        done = range.end;
        let Some(expression) = tag.name("name").map(|it| it.as_str()) else {
            filled += if is_template { &tag[0] } else { &tag["raw"] };
            continue;
        };
        let (value, names) = if let Some(value) = recorded.get(expression) {
            (value.clone(), Vec::new())
        } else if let Some(names) = operands(&tag[0], text, |name| recorded.contains_key(name)) {
            let value = computed(expression, &names, recorded)
                .map_err(|problem| format!("cannot compute {}: {problem}", &tag[0]))?;
            (value, names)
        } else {
            filled += &tag[0];
            continue;
        };
        // An encoded secret is still a secret, and a short header is recognised only by the text before it.
        let mut sources = names.iter().filter_map(|name| recorded[name].as_str());
        if let Some(inserted) = value.as_str()
            && (is_received(inserted) || sources.any(|it| is_received(it) || masked(it) != it))
        {
            conceal_after(&fill_text(&filled), inserted);
        }
        filled += &placeholder(&value);
    }
    Ok(filled + &text[done..])
}

/// The names in a template that only a scenario can record. One with a dot is more likely a misspelt variable.
pub fn names_in(text: &str) -> Vec<String> {
    let mut names = paths_in(text).unwrap_or_default();
    names.retain(|name| !name.contains('.') && !is_built_in(name));
    names
}

/// The names in the tags of a filter, which has no other variables than recorded values.
pub(crate) fn names_in_filter(code: &str) -> Vec<String> {
    let tags = TAG.find_iter(code);
    tags.flat_map(|tag| roots_in(tag.as_str())).collect()
}

/// The same for the filter between the backticks of a value or a condition, if it has one.
pub fn names_in_backticks(text: &str) -> Vec<String> {
    let filter = split_at_filter(text).and_then(|(_, rest)| rest.split_once('`'));
    filter.map_or_else(Vec::new, |(code, _)| names_in_filter(code))
}

/// The names in a template that only a scenario can record, including the `order` of `order.id`.
pub fn roots_in(text: &str) -> Vec<String> {
    let paths = paths_in(text).unwrap_or_default().into_iter();
    let names = paths.filter_map(|path| path.split('.').next().map(str::to_owned));
    names.filter(|name| !is_built_in(name)).collect()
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

/// The free variables of `text`. minijinja overlooks the `id` of `id[:8]`, so each slice is also read as an index.
fn paths_in(text: &str) -> Result<Vec<String>, minijinja::Error> {
    static SLICES: LazyLock<Regex> = LazyLock::new(|| {
        let bound = r"(?:[^\[\]{}]|\[[^\[\]{}]*\])*";
        let slices = format!(r"(?<before>[[:word:])\]])(?:\s*\[{bound}:{bound}\])+");
        Regex::new(&slices).expect("the expression is valid")
    });
    let mut paths = template::variables_in(text)?;
    if text.contains('[') && SLICES.is_match(text) {
        let indexed = SLICES.replace_all(text, "${before}[0]");
        paths.extend(template::variables_in(&indexed).unwrap_or_default());
        paths.sort();
        paths.dedup();
    }
    Ok(paths)
}

fn is_built_in(name: &str) -> bool {
    ROOTS.contains(&name) || name == SEQUENCE
}

/// The names that a scenario must record to fill in `tag`, if that is enough.
pub fn names_to_fill(tag: &str) -> Option<Vec<String>> {
    operands(tag, tag, |_| true)
}

/// The names that a `tag` of `text` uses, if all are recorded.
fn operands(tag: &str, text: &str, is_recorded: impl Fn(&str) -> bool) -> Option<Vec<String>> {
    // The variable of a loop hides a recorded value.
    let is_free = |path: &String| {
        !text.contains("{%") || paths_in(text).is_ok_and(|free| free.contains(path))
    };
    let paths = paths_in(tag).ok().filter(|it| !it.is_empty())?;
    let names = paths.iter().map(|path| {
        let name = path.split('.').next()?;
        (is_recorded(name) && !is_built_in(name) && is_free(path)).then(|| name.to_owned())
    });
    names.collect()
}

/// The result of `expression`.
fn computed(
    expression: &str,
    names: &[String],
    recorded: &BTreeMap<String, Value>,
) -> Result<Value, String> {
    let variables: Variables = names
        .iter()
        .map(|name| (name.clone(), operand(&recorded[name])))
        .collect();
    let text = template::render(&format!("{{{{ ({expression}) | tojson }}}}"), &variables);
    json::parse_json(&text.map_err(|error| template::explain(&error))?)
}

fn operand(value: &Value) -> minijinja::Value {
    let integer = json::number_text(value).and_then(|it| it.parse::<i128>().ok());
    integer.map_or_else(
        || minijinja::Value::from(Serde(value)),
        minijinja::Value::from,
    )
}
