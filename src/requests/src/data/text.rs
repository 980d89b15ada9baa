//! Texts that nodes and commands print: their limit, their values, and their form in messages.

use std::{collections::HashMap, sync::LazyLock};

use regex::Regex;
use serde::{Deserialize, Serialize};

use crate::data::json::{self, JsonError, Value};

/// The size limit of an answer.
pub const BYTES_MAX: usize = 16 << 20;

/// The value of a text that is not JSON.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum TextForm {
    /// The text as it is.
    String,
    /// The trimmed text, or its lines such as `role:master` for a filter that needs fields.
    Table,
    /// The text is the JSON list of the messages of a stream, which may grow from poll to poll.
    Messages,
}

/// Whether `part` is in `text`. JSON may spell a string with escapes, such as `caf\u00e9`.
///
/// Each string is decoded by itself, so that lines of JSON and repeated keys hide nothing.
pub fn has_text(text: &str, part: &str) -> bool {
    static STRING: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#""(?:[^"\\\n]|\\.)*""#).expect("the expression is valid"));
    let has_part = |string: regex::Match<'_>| {
        let string = string.as_str();
        string.contains('\\')
            && serde_json::from_str::<String>(string).is_ok_and(|it| has_text(&it, part))
    };
    text.contains(part) || text.contains('\\') && STRING.find_iter(text).any(has_part)
}

/// The fields of a text whose lines are like `role:master`. The value of a repeated one is unknown.
pub fn fields_of(value: &Value) -> Option<Value> {
    let mut table = table_of(value.as_str()?).ok()??;
    if let Value::Object(fields) = &mut table.fields {
        for name in table.repeated {
            fields.insert(name.to_owned(), Value::Missing);
        }
    }
    Some(table.fields)
}

/// Nodes may print the same fields in different orders, so such lines are compared as a table.
pub fn unordered(value: Value) -> Value {
    let lines = value.as_str().filter(|text| text.contains('\n'));
    let table = lines.and_then(|text| parse_text(text).ok());
    table.filter(Value::is_object).unwrap_or(value)
}

/// The table of `text` if that has all of its lines, or else the trimmed text.
pub(crate) fn parse_text(text: &str) -> Result<Value, String> {
    let table = table_of(text)?.filter(|it| it.repeated.is_empty());
    Ok(table.map_or_else(|| text.trim().into(), |it| it.fields))
}

/// Lines such as `role:master`.
pub(crate) struct Table<'a> {
    /// Those whose name occurs once.
    pub(crate) fields: Value,
    /// The other names.
    pub(crate) repeated: Vec<&'a str>,
}

pub(crate) fn table_of(text: &str) -> Result<Option<Table<'_>>, String> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let mut pairs = Vec::new();
    for line in lines {
        let is_metrics = line.starts_with("# TYPE ") || line.starts_with("# HELP ");
        if line.starts_with('#') && !is_metrics {
            continue;
        }
        match pair(line) {
            None => return Ok(None),
            Some(_) if pairs.len() == json::VALUES_MAX => return Err(json::too_many_values()),
            Some(pair) => pairs.push(pair),
        }
    }
    match pairs[..] {
        [] => return Ok(None),
        // An address, a time or a URL.
        [(key, value)] if !key.contains(char::is_alphabetic) || value.starts_with("//") => {
            return Ok(None);
        }
        _ => {}
    }
    let mut counts = HashMap::<&str, usize>::new();
    for (key, _) in &pairs {
        *counts.entry(key).or_default() += 1;
    }
    counts.retain(|_, count| *count > 1);
    pairs.retain(|(key, _)| !counts.contains_key(key));
    let repeated = counts.into_keys().collect();
    // The limits apply to the values of all lines together.
    let values = pairs.iter().map(|(key, value)| match json::read(value) {
        Err(JsonError::Syntax(_)) => format!("{}:{}", Value::from(*key), Value::from(*value)),
        Err(JsonError::Unreadable(_)) if !value.starts_with(['[', '{']) => {
            format!("{}:{}", Value::from(*key), Value::from(*value))
        }
        _ => format!("{}:{value}", Value::from(*key)),
    });
    let fields = json::parse_json(&format!("{{{}}}", readable::joined(values, ",")))?;
    Ok(Some(Table { fields, repeated }))
}

fn pair(line: &str) -> Option<(&str, &str)> {
    let (key, value) = line.split_once([':', '=', '\t'])?;
    let is_key = |c: char| c.is_alphanumeric() || "_.- ".contains(c);
    (!key.is_empty() && key.chars().all(is_key)).then(|| (key.trim(), value.trim()))
}

/// A string without its quotes, other values as JSON, and nothing for `null`.
pub fn as_text(value: Value) -> Option<String> {
    match value {
        Value::Null | Value::Missing => None,
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    }
}

/// Keeps the private keys in `text` out of all messages. Call it where a key is made, read or received.
pub fn conceal_keys(text: &str) {
    static KEY: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"-----BEGIN [A-Z ]*PRIVATE KEY-----([^-]+)").expect("the expression is valid")
    });
    // Each answer passes here, and a search for groups is much slower.
    if !KEY.is_match(text) {
        return;
    }
    for key in KEY.captures_iter(text) {
        // The line breaks may be those of a JSON string.
        let lines = key[1].split("\\n").flat_map(str::split_whitespace);
        lines
            .filter(|line| line.len() >= 8)
            .for_each(readable::conceal);
    }
}

#[cfg(test)]
mod tests {
    use crate::value;

    use super::*;

    #[test]
    fn lines_with_a_repeated_name_are_no_table() {
        let keys = value!("cart:7\nuser:1\nuser:3");
        assert_eq!(unordered(keys.clone()), keys);
        let fields = Value::Object(
            [
                ("cart".to_owned(), 7.into()),
                ("user".to_owned(), Value::Missing),
            ]
            .into(),
        );
        assert_eq!(fields_of(&keys), Some(fields));
    }

    #[test]
    fn only_lines_of_pairs_are_fields() {
        let info = "# Replication\r\nrole:master\r\nconnected_slaves:2\r\nid:00ff\r\nos:A 'B'\r\nrev:12e4567\r\n";
        let expected = value!({"role": "master", "connected_slaves": 2, "id": "00ff", "os": "A 'B'", "rev": "12e4567"});
        assert_eq!(parse_text(info), Ok(expected));
        for text in [
            "PONG",
            "a: 1\nand so on",
            "10.0.0.1:8300",
            "http://node/",
            "# TYPE job:rate gauge\njob:rate 5",
        ] {
            assert_eq!(parse_text(&format!("{text}\n")), Ok(value!(text)));
        }
    }
}
