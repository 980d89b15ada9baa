//! References to a part of an answer, and comparisons of JSON values.

use std::{collections::BTreeMap, fmt, str::FromStr};

use bigdecimal::BigDecimal;
use serde_json::Value;

use crate::metrics;

/// A value of a node, as features write it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ValueRef {
    /// `status/leader`: a JSON Pointer into the answer of a `watch`, by default the first one.
    Watched {
        /// The name of the watch.
        watch: Option<String>,
        /// The JSON Pointer; empty for the whole answer.
        pointer: String,
    },
    /// `metric name{label="x"}`: the sum of the matching series.
    Metric {
        /// The name of the metric.
        name: String,
        /// The labels that a series must have.
        labels: BTreeMap<String, String>,
    },
}

impl ValueRef {
    /// Finds the value in an answer: JSON, or the text of metrics.
    pub fn find(&self, answer: &Value) -> Option<Value> {
        match self {
            Self::Watched { pointer, .. } => answer.pointer(pointer).cloned(),
            Self::Metric { name, labels } => {
                let sum = metrics::sum(answer.as_str()?, name, labels)?;
                let text = sum.to_string();
                // Whole numbers are shown without a fraction.
                let whole = text.parse::<i64>().map(Value::from);
                whole.ok().or_else(|| Some(Value::from(sum)))
            }
        }
    }
}

impl FromStr for ValueRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(metric) = text.strip_prefix("metric ") {
            let (name, labels) = metric.split_once('{').unwrap_or((metric, "}"));
            let labels = metrics::parse_labels(labels);
            return match labels {
                Some((labels, "")) if !name.is_empty() => Ok(Self::Metric {
                    name: name.to_owned(),
                    labels,
                }),
                _ => Err(format!(
                    "{metric:?} is not a metric such as requests_total{{method=\"GET\"}}"
                )),
            };
        }
        let slash = text.find('/').unwrap_or(text.len());
        let (watch, pointer) = text.split_at(slash);
        if text.is_empty() || text.contains(char::is_whitespace) {
            return Err(format!("{text:?} is not a value such as status/leader"));
        }
        Ok(Self::Watched {
            watch: (!watch.is_empty()).then(|| watch.to_owned()),
            pointer: pointer.to_owned(),
        })
    }
}

impl fmt::Display for ValueRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Watched { watch, pointer } => {
                write!(f, "{}{pointer}", watch.as_deref().unwrap_or_default())
            }
            Self::Metric { name, labels } => {
                write!(f, "metric {name}")?;
                let labels: Vec<String> = labels
                    .iter()
                    .map(|(name, value)| format!("{name}={value:?}"))
                    .collect();
                if labels.is_empty() {
                    return Ok(());
                }
                write!(f, "{{{}}}", labels.join(","))
            }
        }
    }
}

/// A number, or a string of digits, as an exact decimal: some systems write large numbers as text.
pub(crate) fn decimal(value: &Value) -> Option<BigDecimal> {
    match value {
        Value::Number(number) => number.to_string().parse().ok(),
        Value::String(text) => {
            let digits = text.strip_prefix('-').unwrap_or(text);
            let is_number = digits.starts_with(|c: char| c.is_ascii_digit())
                && digits.ends_with(|c: char| c.is_ascii_digit())
                && digits.chars().all(|c| c.is_ascii_digit() || c == '.');
            is_number.then(|| text.parse().ok())?
        }
        _ => None,
    }
}

/// Whether two JSON values are the same; `1` and `1.0` are, `1` and `"1"` are not.
pub fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(_), Value::Number(_)) => decimal(one) == decimal(other),
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len()
                && one
                    .iter()
                    .zip(other)
                    .all(|(one, other)| is_same(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            let has = |(key, value)| other.get(key).is_some_and(|found| is_same(value, found));
            one.len() == other.len() && one.iter().all(has)
        }
        _ => one == other,
    }
}

/// The same, for lists in any order.
pub fn is_same_in_any_order(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Array(one), Value::Array(other)) => {
            let mut left: Vec<&Value> = other.iter().collect();
            let mut take = |value| {
                let index = left
                    .iter()
                    .position(|found| is_same_in_any_order(value, found));
                index.map(|index| left.swap_remove(index)).is_some()
            };
            one.len() == other.len() && one.iter().all(&mut take)
        }
        (Value::Object(one), Value::Object(other)) => {
            let has = |(key, value)| {
                let found = other.get(key);
                found.is_some_and(|found| is_same_in_any_order(value, found))
            };
            one.len() == other.len() && one.iter().all(has)
        }
        _ => is_same(one, other),
    }
}

/// A literal in a feature: JSON, or a bare word, which is a string.
///
/// # Errors
/// Invalid JSON.
pub fn literal(text: &str) -> Result<Value, String> {
    match serde_json::from_str(text) {
        Ok(value) => Ok(value),
        Err(error) if text.starts_with(['"', '[', '{']) => {
            Err(format!("{text} is not valid JSON: {error}"))
        }
        Err(_) => Ok(Value::from(text)),
    }
}

/// Parses a text as JSON, else as lines such as `role:master`, else as a string.
pub(crate) fn parse_output(text: &str) -> Value {
    let text = text.trim();
    if let Ok(value) = serde_json::from_str(text) {
        return value;
    }
    let lines = text.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let pairs = lines.map(|line| {
        let (key, value) = line.split_once([':', '=', '\t'])?;
        let is_key = |c: char| c.is_alphanumeric() || "_.- ".contains(c);
        let value = literal(value.trim()).unwrap_or_else(|_| Value::from(value.trim()));
        (!key.is_empty() && key.chars().all(is_key)).then(|| (key.trim().to_owned(), value))
    });
    match pairs.collect::<Option<serde_json::Map<_, _>>>() {
        Some(table) if !table.is_empty() => Value::Object(table),
        _ => Value::from(text),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn value_references_round_trip_through_text() {
        for text in [
            "status/leader",
            "/leader",
            "peers",
            "metric up",
            "metric requests{method=\"GET\"}",
        ] {
            assert_eq!(text.parse::<ValueRef>().unwrap().to_string(), text);
        }
        for text in ["", "a b", "metric up{a", "metric {a=\"b\"}"] {
            assert!(text.parse::<ValueRef>().is_err(), "{text:?}");
        }
    }

    #[test]
    fn only_strings_of_digits_are_numbers() {
        for (value, is_number) in [
            (json!("18446744073709551616"), true),
            (json!("-1.5"), true),
            (json!("1e5"), false),
            (json!("1."), false),
            (json!(""), false),
            (json!("-"), false),
            (json!(true), false),
        ] {
            assert_eq!(decimal(&value).is_some(), is_number, "{value}");
        }
    }

    #[test]
    fn output_is_parsed_as_json_or_pairs_or_text() {
        assert_eq!(parse_output("{\"a\": 1}\n"), json!({"a": 1}));
        let info = "# Replication\r\nrole:master\r\nconnected_slaves:2\r\nid:00ff\r\n";
        let expected = json!({"role": "master", "connected_slaves": 2, "id": "00ff"});
        assert_eq!(parse_output(info), expected);
        assert_eq!(parse_output("PONG\n"), json!("PONG"));
        assert_eq!(parse_output("a: 1\nand so on"), json!("a: 1\nand so on"));
    }

    #[test]
    fn lists_are_compared_with_or_without_order() {
        let (one, other) = (json!([1, {"a": [2, 3]}]), json!([{"a": [3, 2]}, 1.0]));
        assert!(is_same_in_any_order(&one, &other) && !is_same(&one, &other));
        assert!(!is_same_in_any_order(&json!([1, 1, 2]), &json!([1, 2, 2])));
        assert!(!is_same(&json!(3), &json!("3")));
    }

    proptest! {
        #[test]
        fn numbers_and_their_texts_are_one_decimal(number in any::<i64>()) {
            let text = Value::from(number.to_string());
            prop_assert_eq!(decimal(&Value::from(number)), decimal(&text));
        }
    }
}
