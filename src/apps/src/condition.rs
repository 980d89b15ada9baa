//! Conditions on a value, such as `status/leader = "n1"`.

use std::{cmp::Ordering, fmt, str::FromStr};

use regex::Regex;
use serde_json::Value;

use crate::value::{ValueRef, decimal, is_same, literal};

/// A value and the test that it must pass.
#[derive(Debug, Clone)]
pub struct Condition {
    /// The value.
    pub value: ValueRef,
    test: Test,
    text: String,
}

#[derive(Debug, Clone)]
enum Test {
    Exists,
    Equals(Value),
    Differs(Value),
    /// The accepted results of comparing the value with the literal.
    Ordered(&'static [Ordering], Value),
    Contains(Value),
    Matches(Regex),
}

/// The operators, for error messages.
const OPERATORS: &str = "=, !=, <, <=, >, >=, containing, matching";

impl Condition {
    /// Whether `found` passes the test. A missing value fails every test, even `!=`.
    pub fn holds(&self, found: Option<&Value>) -> bool {
        let Some(found) = found else {
            return false;
        };
        match &self.test {
            Test::Exists => true,
            Test::Equals(value) => is_same(found, value),
            Test::Differs(value) => !is_same(found, value),
            Test::Ordered(orders, value) => {
                let both = decimal(found).zip(decimal(value));
                both.is_some_and(|(found, value)| orders.contains(&found.cmp(&value)))
            }
            Test::Contains(value) => contains(found, value),
            Test::Matches(regex) => match found {
                Value::String(text) => regex.is_match(text),
                other => regex.is_match(&other.to_string()),
            },
        }
    }
}

fn contains(found: &Value, part: &Value) -> bool {
    match (found, part) {
        (Value::String(text), Value::String(part)) => text.contains(part),
        (Value::Array(list), part) => list.iter().any(|entry| is_same(entry, part)),
        (Value::Object(table), Value::String(key)) => table.contains_key(key),
        _ => false,
    }
}

impl FromStr for Condition {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let begin = if text.starts_with("metric ") { 7 } else { 0 };
        let mut in_labels = false;
        let end = text[begin..].find(|c: char| {
            in_labels = (in_labels || c == '{') && c != '}';
            c == ' ' && !in_labels
        });
        let (value, rest) = text.split_at(end.map_or(text.len(), |end| begin + end));
        let (operator, wanted) = rest.trim().split_once(' ').unwrap_or((rest.trim(), ""));
        let wanted = wanted.trim();
        if !operator.is_empty() && wanted.is_empty() {
            return Err(format!("{text:?} needs a value after the operator"));
        }
        let ordered = |orders: &'static [Ordering]| {
            let value = literal(wanted)?;
            match decimal(&value) {
                Some(_) => Ok(Test::Ordered(orders, value)),
                None => Err(format!(
                    "{wanted} is not a number, which {operator} requires"
                )),
            }
        };
        let test =
            match operator {
                "" => Test::Exists,
                "=" => Test::Equals(literal(wanted)?),
                "!=" => Test::Differs(literal(wanted)?),
                "<" => ordered(&[Ordering::Less])?,
                "<=" => ordered(&[Ordering::Less, Ordering::Equal])?,
                ">" => ordered(&[Ordering::Greater])?,
                ">=" => ordered(&[Ordering::Greater, Ordering::Equal])?,
                "containing" => Test::Contains(literal(wanted)?),
                "matching" => {
                    let quoted = wanted
                        .starts_with('"')
                        .then(|| literal(wanted))
                        .transpose()?;
                    let pattern = quoted.as_ref().and_then(Value::as_str).unwrap_or(wanted);
                    let regex = Regex::new(pattern);
                    Test::Matches(regex.map_err(|error| {
                        format!("{pattern:?} is not a regular expression: {error}")
                    })?)
                }
                other => {
                    return Err(format!("unknown operator {other:?}; known: {OPERATORS}"));
                }
            };
        Ok(Self {
            value: value.parse()?,
            test,
            text: text.to_owned(),
        })
    }
}

/// The source text.
impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn holds(condition: &str, found: Value) -> bool {
        let condition: Condition = condition.parse().unwrap();
        condition.holds(Some(&found))
    }

    #[test]
    fn values_are_compared_as_json() {
        for (condition, found, expected) in [
            ("/a", json!(null), true),
            ("/a = null", json!(null), true),
            ("/a = 3", json!(3), true),
            ("/a = 3", json!("3"), false),
            ("/a = \"3\"", json!("3"), true),
            ("/a != 3", json!("3"), true),
            ("/a = ok", json!("ok"), true),
            ("/a = \"a b\"", json!("a b"), true),
            ("/a = [1,2]", json!([1, 2]), true),
            ("/a > 9", json!("18446744073709551616"), true),
            ("/a < 9", json!("10"), false),
            ("/a >= 0.3", json!(0.3), true),
            ("/a <= 2", json!(true), false),
            ("/a containing b", json!("abc"), true),
            ("/a containing b", json!(["a", "b"]), true),
            ("/a containing b", json!({"b": 1}), true),
            ("/a containing 1", json!("1"), false),
            ("/a matching ^v[0-9]+", json!("v12"), true),
            ("/a matching [a-c] ", json!("b"), true),
            ("/a matching ^1", json!(12), true),
        ] {
            assert_eq!(
                holds(condition, found.clone()),
                expected,
                "{condition} of {found}"
            );
        }
    }

    #[test]
    fn a_missing_value_fails_every_condition() {
        for condition in ["/a", "/a = 1", "/a != 1", "/a < 1", "/a matching ."] {
            assert!(
                !condition.parse::<Condition>().unwrap().holds(None),
                "{condition}"
            );
        }
    }

    #[test]
    fn blanks_in_labels_belong_to_the_metric() {
        let condition: Condition = "metric up{job=\"a b\"} = 1".parse().unwrap();
        assert!(condition.holds(condition.value.find(&json!("up{job=\"a b\"} 1")).as_ref()));
    }

    #[test]
    fn malformed_conditions_are_explained() {
        for (condition, expected) in [
            ("/a is 3", "unknown operator \"is\""),
            ("/a =", "needs a value after the operator"),
            ("/a > many", "many is not a number"),
            ("/a = \"x", "not valid JSON"),
            ("/a matching (", "not a regular expression"),
        ] {
            let error = condition.parse::<Condition>().unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    proptest! {
        #[test]
        fn exactly_one_order_holds(found in any::<i64>(), wanted in any::<i64>(), as_text: bool) {
            let found = if as_text { Value::from(found.to_string()) } else { Value::from(found) };
            let holding = ["<", "=", ">"].into_iter().filter(|operator| match *operator {
                "=" => !holds(&format!("/a < {wanted}"), found.clone()) && holds(&format!("/a <= {wanted}"), found.clone()),
                operator => holds(&format!("/a {operator} {wanted}"), found.clone()),
            });
            prop_assert_eq!(holding.count(), 1);
        }
    }
}
