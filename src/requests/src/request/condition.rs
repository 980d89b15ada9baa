//! Conditions on a value, such as `status/leader = "n1"`.

mod message_test;
mod operand;
#[cfg(test)]
mod placeholder_tests;

use std::{cmp::Ordering, fmt, str::FromStr};

use regex::Regex;

pub use self::message_test::MessageTest;
use self::operand::Operand;
use super::error_filter::is_set;
use crate::data::{
    filled::Filled,
    filter::shape::{Quantifier, Shape},
    json::Value,
    text::{fields_of, has_text},
    value::{ValueRef, decimal, is_comparable, is_same, kind, literal, number, split_reference},
};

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
    /// A filter alone. Its result always exists, even if it is `false`.
    IsSet,
    Equals(Value),
    Differs(Value),
    /// The accepted results of comparing the value with the literal.
    Ordered(&'static [Ordering], Value),
    /// Also as the text to look for in a string or among keys, where `1.10` is not `1.1`.
    Contains(Value, String),
    Matches(Regex),
}

/// The operators, for error messages.
const OPERATORS: &str = "=, !=, <, <=, >, >=, containing, matching";

/// A value that a condition can neither accept nor reject.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the value is {found}, and the comparison needs {expected}")]
pub struct Incomparable {
    found: &'static str,
    expected: &'static str,
}

impl Incomparable {
    /// `found`, where the condition needs what is `expected`.
    pub fn new(found: &Value, expected: &'static str) -> Self {
        let found = kind(found);
        Self { found, expected }
    }
}

impl Condition {
    /// Whether `found` is known to pass the test. A missing value and one of another type fail every test, even `!=`.
    pub fn holds(&self, found: Option<&Value>) -> bool {
        self.test(found) == Ok(true)
    }

    /// Why the test says nothing about `found`, if it has the wrong type or is NaN.
    pub fn mismatch(&self, found: Option<&Value>) -> Option<String> {
        self.test(found).err().map(|why| why.to_string())
    }

    /// What a message adds if `found` does not meet it.
    pub fn advice_for(&self, found: Option<&Value>) -> &'static str {
        match found {
            Some(object @ Value::Object(_)) if self.overlooks_text_in(object) => {
                "\nin an object, `containing` looks for a whole key; to search the text, write `the answer contains`"
            }
            _ => "",
        }
    }

    /// Whether the operator is `containing`, and the text is in an object within `found`, where
    /// that operator does not search.
    pub(super) fn overlooks_text_in(&self, found: &Value) -> bool {
        match (&self.test, found) {
            (Test::Contains(_, text), Value::Object(_)) => has_text(&found.to_string(), text),
            (_, Value::Array(items)) => items.iter().any(|item| self.overlooks_text_in(item)),
            _ => false,
        }
    }

    /// Whether it holds for all values but one.
    pub fn denies(&self) -> bool {
        matches!(self.test, Test::Differs(_))
    }

    /// Parses a condition. Its values stay data.
    ///
    /// # Errors
    /// An invalid condition.
    pub fn parse(filled: &Filled) -> Result<Self, String> {
        let outline = filled.outline();
        let (reference, rest) = split_reference(outline.trim());
        let (operator, wanted) = rest.trim().split_once(' ').unwrap_or((rest.trim(), ""));
        if !operator.is_empty() && wanted.is_empty() {
            let text = filled.to_string();
            return Err(format!(
                "{:?} needs a value after the operator",
                text.trim()
            ));
        }
        let value = ValueRef::parse(&filled.part(&outline, reference))?;
        let operand = Operand {
            filled: filled.part(&outline, wanted.trim()),
            operator,
        };
        let ordered = |orders: &'static [Ordering]| {
            let wanted = operand.text();
            let value = literal(&wanted)?;
            match decimal(&value) {
                Some(_) => Ok(Test::Ordered(orders, value)),
                None => Err(format!(
                    "{wanted} is not a number, which {operator} requires"
                )),
            }
        };
        let test = match operator {
            "" if value.filter().is_some() => Test::IsSet,
            "" => Test::Exists,
            "=" => Test::Equals(operand.value()?),
            "!=" => Test::Differs(operand.value()?),
            "<" => ordered(&[Ordering::Less])?,
            "<=" => ordered(&[Ordering::Less, Ordering::Equal])?,
            ">" => ordered(&[Ordering::Greater])?,
            ">=" => ordered(&[Ordering::Greater, Ordering::Equal])?,
            "containing" => {
                let part = operand.value()?;
                let written = part.as_str().map_or_else(|| operand.text(), str::to_owned);
                Test::Contains(part, written)
            }
            "matching" => Test::Matches(operand.regex()?),
            other => return Err(format!("unknown operator {other:?}; known: {OPERATORS}")),
        };
        let text = match operator {
            _ if filled.values().next().is_none() => outline.trim().to_owned(),
            "" => value.to_string(),
            _ => format!("{value} {operator} {}", operand.shown()),
        };
        Ok(Self { value, test, text })
    }

    /// The condition that `value` exists, whatever it is.
    pub fn existence_of(value: ValueRef) -> Self {
        Self {
            text: value.to_string(),
            test: Test::Exists,
            value,
        }
    }

    /// Whether it compares the value, instead of testing that it exists.
    pub fn compares(&self) -> bool {
        !matches!(self.test, Test::Exists)
    }

    /// Whether it is a filter alone, for which no result is a plain "no", as with `select`.
    pub fn is_bare_filter(&self) -> bool {
        matches!(self.test, Test::IsSet)
    }

    /// The text that it looks for, if it is `containing` on a whole value without a filter.
    pub fn searched_text(&self) -> Option<&str> {
        let is_whole = self.value.filter().is_none() && matches!(self.value.pointer()?, "" | "/");
        match &self.test {
            Test::Contains(_, text) if is_whole => Some(text),
            _ => None,
        }
    }

    /// Whether one message can meet the condition, whatever other messages a stream has.
    pub fn looks_for_one_message(&self) -> bool {
        self.searched_text().is_some()
            || self.expects_true() && self.quantifier_of_items() == Some(Quantifier::Any)
    }

    /// Whether one message can make the condition false, whatever other messages a stream has.
    pub fn forbids_messages(&self) -> bool {
        match self.quantifier_of_items() {
            Some(Quantifier::All) => self.expects_true(),
            Some(Quantifier::Any) => self.expects_nothing(),
            None => false,
        }
    }

    /// Whether a message that is missing from a stream could make the condition false.
    pub fn needs_all_messages(&self) -> bool {
        !self.names_one_message() && !self.looks_for_one_message()
    }

    /// Whether its pointer leads into one message of a stream, as `/0/event` does.
    pub fn names_one_message(&self) -> bool {
        self.value.filter().is_none()
            && self
                .value
                .pointer()
                .is_some_and(|pointer| pointer.len() > 1)
    }

    /// Whether `found` meets it by something that is present, which more data could not undo.
    pub fn is_met_by_presence(&self, found: Option<&Value>) -> bool {
        let is_positive = self.looks_for_presence() || self.expects_true();
        is_positive
            && self.holds(found)
            && !self
                .value
                .filter()
                .is_some_and(|code| Shape::new(code).negates)
    }

    fn quantifier_of_items(&self) -> Option<Quantifier> {
        let shape = Shape::new(self.value.filter()?);
        if shape.tests_each_item {
            shape.quantifier
        } else {
            None
        }
    }

    /// Whether the condition holds exactly if its filter gives `true`, for a filter that gives a
    /// boolean.
    pub(super) fn expects_true(&self) -> bool {
        matches!(self.test, Test::IsSet | Test::Equals(Value::Bool(true)))
    }

    /// Whether the condition compares its value with `false`, `null`, 0 or an empty value.
    pub(super) fn expects_nothing(&self) -> bool {
        matches!(&self.test, Test::Equals(expected) if !is_set(expected) || *expected == Value::Digits("0".to_owned()))
    }

    /// Whether its operator is `<` or `<=`.
    pub fn is_upper_bound(&self) -> bool {
        matches!(self.test, Test::Ordered(orders, _) if orders.contains(&Ordering::Less))
    }

    /// Whether more data can only help it: it tests that a value exists, or contains something.
    pub(super) fn looks_for_presence(&self) -> bool {
        matches!(self.test, Test::Exists | Test::IsSet | Test::Contains(..))
    }

    /// Whether the condition looks for a part of its value, with `containing` or `matching`.
    pub(super) fn is_search(&self) -> bool {
        matches!(self.test, Test::Contains(..) | Test::Matches(_))
    }

    /// Whether it asks for a text, and `found` has that.
    pub fn finds_text_in(&self, found: &Value) -> bool {
        matches!(
            self.test,
            Test::Contains(..) | Test::Matches(_) | Test::Equals(Value::String(_))
        ) && self.holds(Some(found))
    }

    /// Whether `found` passes the test.
    ///
    /// # Errors
    /// A value of the wrong type, or NaN. `null` stands for no value, and fits every type.
    pub fn test(&self, found: Option<&Value>) -> Result<bool, Incomparable> {
        let Some(found) = found else {
            // jq gives `null` for a misspelt key, but also for a search without a result.
            if self.value.filter().is_some() && matches!(self.test, Test::Equals(Value::Null)) {
                return Err(Incomparable {
                    found: "no `null` of the response",
                    expected: "one; to accept any other, write `== null` inside the filter",
                });
            }
            return Ok(false);
        };
        match &self.test {
            Test::Exists => Ok(true),
            _ if !is_comparable(found) => Err(Incomparable::new(found, "a known value")),
            Test::IsSet => Ok(is_set(found)),
            Test::Equals(value) => equals(found, value),
            Test::Differs(value) => equals(found, value).map(|is_equal| !is_equal),
            Test::Ordered(..) | Test::Contains(..) if found.is_null() => Ok(false),
            Test::Ordered(orders, value) => {
                let both = number(found).zip(number(value));
                let order = both.map(|(found, value)| orders.contains(&found.cmp(&value)));
                order.ok_or_else(|| Incomparable::new(found, "a number"))
            }
            Test::Contains(value, written) => contains(found, value, written),
            Test::Matches(regex) => Ok(regex.is_match(&text_of(found))),
        }
    }
}

fn equals(found: &Value, value: &Value) -> Result<bool, Incomparable> {
    if found.is_string() && matches!(value, Value::Digits(_)) {
        return Ok(is_same(found, value));
    }
    if value.is_object()
        && let Some(fields) = fields_of(found)
    {
        return Ok(is_same(&fields, value));
    }
    if found.is_null() || value.is_null() || kind(found) == kind(value) {
        return Ok(is_same(found, value));
    }
    Err(Incomparable::new(found, kind(value)))
}

fn contains(found: &Value, part: &Value, written: &str) -> Result<bool, Incomparable> {
    let is_scalar = !part.is_array() && !part.is_object();
    match found {
        Value::Array(list) => {
            let results: Vec<_> = list.iter().map(|entry| equals(entry, part)).collect();
            if results.contains(&Ok(true)) {
                return Ok(true);
            }
            let unknown = results.into_iter().find_map(Result::err);
            unknown.map_or(Ok(false), Err)
        }
        Value::String(text) if is_scalar => Ok(text.contains(written)),
        Value::Object(table) if is_scalar => Ok(table.contains_key(written)),
        _ if is_scalar => Err(Incomparable::new(found, "a string, a list or a table")),
        _ => Err(Incomparable::new(found, "a list")),
    }
}

/// A string without its quotes; any other value as JSON.
fn text_of(value: &Value) -> String {
    let text = value.as_str().map(str::to_owned);
    text.unwrap_or_else(|| value.to_string())
}

impl FromStr for Condition {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(&text.into())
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
    use crate::value;
    use proptest::prelude::*;

    use super::*;

    fn holds(condition: &str, found: Value) -> bool {
        let condition: Condition = condition.parse().unwrap();
        condition.holds(Some(&found))
    }

    #[test]
    fn values_are_compared_as_json() {
        for (condition, found, expected) in [
            ("/a", value!(null), true),
            ("/a = null", value!(null), true),
            ("/a = 3", value!(3), true),
            ("/a = 3", value!("3"), false),
            ("/a = \"3\"", value!("3"), true),
            ("/a = 007", value!("007"), true),
            ("/a = 007", value!(7), true),
            ("/a != 007", value!("7"), true),
            ("/a != 3", value!(4), true),
            ("/a != 3", value!(null), true),
            ("/a = ok", value!("ok"), true),
            ("/a = \"a b\"", value!("a b"), true),
            ("/a = [1,2]", value!([1, 2]), true),
            ("/a > 9", value!("18446744073709551616"), true),
            ("/a < 9", value!("10"), false),
            ("/a >= 0.3", value!(0.3), true),
            ("/a <= 2", value!(true), false),
            ("/a containing b", value!("abc"), true),
            ("/a containing b", value!(["a", "b"]), true),
            ("/a containing b", value!({"b": 1}), true),
            ("/a containing 1", value!("1"), true),
            ("/a containing 1.10", value!("1.19"), false),
            ("/a containing 1.10", value!([1.1]), true),
            ("/a matching ^v[0-9]+", value!("v12"), true),
            ("/a matching [a-c] ", value!("b"), true),
            ("/a matching ^1", value!(12), true),
        ] {
            assert_eq!(
                holds(condition, found.clone()),
                expected,
                "{condition} of {found}"
            );
        }
    }

    #[test]
    fn a_value_of_another_type_is_unknown() {
        for (condition, found, expected) in [
            ("/a = true", value!("true"), None),
            ("/a != 3", value!("3"), None),
            ("/a < 3", value!("soon"), None),
            ("/a containing 1", value!(1), None),
            ("/a containing 1", value!(["1"]), None),
            ("/a containing [1]", value!("[1]"), None),
            ("/a containing {}", value!({"{}": 1}), None),
            ("/a containing 1", value!(["1", 1]), Some(true)),
            ("/a containing 1", value!([2, null]), Some(false)),
            ("/a containing 1", value!({"1": 0}), Some(true)),
            ("/a containing a", value!(null), Some(false)),
            ("/a < 3", value!(null), Some(false)),
            ("/a = 3", value!(null), Some(false)),
            ("/a = null", value!(3), Some(false)),
        ] {
            let parsed: Condition = condition.parse().unwrap();
            let result = parsed.test(Some(&found)).ok();
            assert_eq!(result, expected, "{condition} of {found}");
        }
    }

    #[test]
    fn a_mismatch_names_both_types() {
        for (text, found, expected) in [
            (
                "/a = true",
                value!("true"),
                "a string, and the comparison needs a boolean",
            ),
            (
                "/a containing 1",
                value!(1),
                "needs a string, a list or a table",
            ),
            (
                "/a containing [1]",
                value!(1),
                "a number, and the comparison needs a list",
            ),
        ] {
            let condition: Condition = text.parse().unwrap();
            let mismatch = condition.mismatch(Some(&found)).unwrap();
            assert!(mismatch.ends_with(expected), "{mismatch}");
            assert_eq!(condition.to_string(), text);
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
        assert!(condition.holds(condition.value.find(&value!("up{job=\"a b\"} 1")).as_ref()));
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
