//! References to a part of an answer, and comparisons of JSON values.

mod any_order;

use std::{collections::BTreeMap, fmt, iter::zip, str::FromStr};

use bigdecimal::BigDecimal;

pub use self::any_order::is_same_in_any_order;
use crate::data::{
    filled::Filled,
    filter::{Code, Filter},
    json::{self, JsonError, Value},
    metrics,
    text::fields_of,
};

/// Characters that suggest quotes, a placeholder, a list or a pattern.
const NOT_IN_WORDS: &str = "\"'`‘’“”<>[]{}()|&,;*\\";
/// Characters without a width that come with pasted text: the soft hyphen, spaces, marks of direction and the byte order mark.
const INVISIBLE: [char; 6] = [
    '\u{ad}', '\u{200b}', '\u{200e}', '\u{200f}', '\u{2060}', '\u{feff}',
];

/// A value of a node, as features write it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ValueRef {
    /// `status/leader`: a JSON Pointer into the answer of a `watch`, by default the first one.
    Watched {
        /// The name of the watch.
        watch: Option<String>,
        /// The JSON Pointer; empty for the whole answer.
        pointer: String,
        /// A jq filter in place of the pointer, which the application file adds to the request.
        filter: Option<Code>,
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
    /// The part at `pointer` of a response, or of the first watch.
    pub fn at(pointer: &str) -> Self {
        Self::Watched {
            watch: None,
            pointer: pointer.to_owned(),
            filter: None,
        }
    }

    /// Parses a reference. A value in it is a part of one key of a pointer, a part of a label, or data for a filter.
    ///
    /// # Errors
    /// An invalid reference.
    pub fn parse(filled: &Filled) -> Result<Self, String> {
        let outline = filled.outline();
        let part = |text| filled.part(&outline, text);
        let watch = |name| (!str::is_empty(name)).then(|| part(name).to_string());
        if let Some(metric) = outline.strip_prefix("metric ") {
            let (name, labels) = metric.split_at(metric.find('{').unwrap_or(metric.len()));
            let labels = part(labels).written(|_, value| inside_label(&value.text));
            return match metrics::parse_labels(labels.strip_prefix('{').unwrap_or("}")) {
                Some((labels, "")) if !name.is_empty() => Ok(Self::Metric {
                    name: part(name).to_string(),
                    labels: labels.into_iter().collect(),
                }),
                _ => Err(format!(
                    "{:?} is not a metric such as requests_total{{method=\"GET\"}}",
                    part(metric).to_string()
                )),
            };
        }
        let quoted = || format!("{:?}", filled.to_string());
        if let Some((name, rest)) = split_at_filter(&outline) {
            let code = rest.strip_suffix('`').ok_or_else(|| {
                let text = quoted();
                format!(
                    r"the filter in {text} has no closing backtick; in a table, write each | as \|"
                )
            })?;
            let code = Code::of_step(&part(code));
            Filter::of(code.clone())?;
            return Ok(Self::Watched {
                watch: watch(name),
                pointer: String::new(),
                filter: Some(code),
            });
        }
        if outline.is_empty() || outline.contains(char::is_whitespace) {
            return Err(format!("{} is not a value such as status/leader", quoted()));
        }
        let (name, pointer) = outline.split_at(outline.find('/').unwrap_or(outline.len()));
        Ok(Self::Watched {
            watch: watch(name),
            pointer: part(pointer).written(|_, key| key.text.replace('~', "~0").replace('/', "~1")),
            filter: None,
        })
    }

    /// The jq filter that it has in place of a pointer.
    pub fn filter(&self) -> Option<&Code> {
        match self {
            Self::Watched { filter, .. } => filter.as_ref(),
            Self::Metric { .. } => None,
        }
    }

    /// Whether it names the field `name` of an answer.
    pub fn reads(&self, name: &str) -> bool {
        match self.filter() {
            Some(code) => Filter::of(code.clone()).is_ok_and(|it| it.reads(name)),
            None => self.pointer().and_then(|it| it.split('/').nth(1)) == Some(name),
        }
    }

    /// Its place in the result of its request, which has applied any filter. A metric has none.
    pub fn pointer(&self) -> Option<&str> {
        match self {
            Self::Watched { pointer, .. } => Some(pointer),
            Self::Metric { .. } => None,
        }
    }

    /// Finds the value in an answer: JSON, lines such as `role:master`, or the text of metrics.
    pub fn find(&self, answer: &Value) -> Option<Value> {
        match self {
            Self::Watched { pointer, .. } => {
                let whole = (pointer == "/").then_some(answer);
                let Some(found) = answer.pointer(pointer).or(whole) else {
                    return fields_of(answer)?.pointer(pointer).cloned();
                };
                (!found.is_missing()).then(|| found.clone())
            }
            Self::Metric { name, labels } => metrics::sum(answer.as_str()?, name, labels),
        }
    }
}

impl FromStr for ValueRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(&text.into())
    }
}

/// The reference to a value with which `condition` begins, and the rest. Blanks and braces in a quoted label belong to the reference.
pub(crate) fn split_reference(condition: &str) -> (&str, &str) {
    if let Some((_, rest)) = split_at_filter(condition) {
        let test = rest.split_once('`').map_or("", |(_, test)| test);
        return condition.split_at(condition.len() - test.len());
    }
    let begin = condition.len() - condition.trim_prefix("metric ").len();
    let (mut in_labels, mut in_quotes, mut is_escaped) = (false, false, false);
    let end = condition[begin..].find(|c: char| {
        match c {
            _ if std::mem::take(&mut is_escaped) => {}
            '\\' => is_escaped = in_quotes,
            '"' if in_labels => in_quotes = !in_quotes,
            '{' | '}' if !in_quotes => in_labels = c == '{',
            _ => {}
        }
        c == ' ' && !in_labels
    });
    condition.split_at(end.map_or(condition.len(), |end| begin + end))
}

fn inside_label(text: &str) -> String {
    text.replace('\\', r"\\").replace('"', r#"\""#)
}

/// The name before the opening backtick of a filter, and the text after that backtick.
fn split_at_filter(text: &str) -> Option<(&str, &str)> {
    text.split_once('`')
        .filter(|(name, _)| !name.contains(['/', ' ']))
}

impl fmt::Display for ValueRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Watched {
                watch,
                pointer,
                filter,
            } => {
                write!(f, "{}{pointer}", watch.as_deref().unwrap_or_default())?;
                filter.iter().try_for_each(|code| write!(f, "`{code}`"))
            }
            Self::Metric { name, labels } => {
                write!(f, "metric {name}")?;
                if labels.is_empty() {
                    return Ok(());
                }
                let labels = labels.iter().map(|(name, it)| format!("{name}={it:?}"));
                write!(f, "{{{}}}", readable::joined(labels, ","))
            }
        }
    }
}

/// A number that can be ordered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Number {
    NegativeInfinity,
    Finite(BigDecimal),
    Infinity,
}

/// What [`decimal`] accepts, or an infinity; `None` for NaN.
pub(crate) fn number(value: &Value) -> Option<Number> {
    match value {
        Value::Exact(text) if text == json::INFINITY => Some(Number::Infinity),
        Value::Exact(text) if text == json::NEGATIVE_INFINITY => Some(Number::NegativeInfinity),
        _ => decimal(value).map(Number::Finite),
    }
}

/// A finite number, or a string of digits, as an exact decimal: some systems write large numbers as text.
pub fn decimal(value: &Value) -> Option<BigDecimal> {
    match value {
        Value::Number(number) => number.to_string().parse().ok(),
        Value::String(text) => {
            let digits = text.trim_prefix('-');
            let is_number = digits.starts_with(|c: char| c.is_ascii_digit())
                && digits.ends_with(|c: char| c.is_ascii_digit())
                && digits.chars().all(|c| c.is_ascii_digit() || c == '.');
            is_number.then(|| json::decimal(text))?
        }
        Value::Exact(text) | Value::Digits(text) => json::decimal(text),
        _ => None,
    }
}

/// The value of a cell, a header or a cookie. These have no types, so digits fit both a number and a string.
pub fn untyped(text: String) -> Value {
    match decimal(&text.as_str().into()) {
        Some(_) => Value::Digits(text),
        None => Value::String(text),
    }
}

/// Whether `value` can be compared: NaN and the incomplete result of a filter do not even equal themselves.
pub fn is_comparable(value: &Value) -> bool {
    !is_nan(value) && !value.has_missing()
}

/// The type of a value, for messages.
pub fn kind(value: &Value) -> &'static str {
    match value {
        _ if is_nan(value) => "NaN",
        Value::Number(_) | Value::Exact(_) | Value::Digits(_) => "a number",
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::String(_) | Value::Verbatim(_) => "a string",
        Value::Array(_) if !value.has_missing() => "a list",
        Value::Object(_) if !value.has_missing() => "a table",
        Value::Array(_) | Value::Object(_) | Value::Missing => "an incomplete value",
    }
}

fn is_nan(value: &Value) -> bool {
    matches!(value, Value::Exact(text) if text == json::NAN)
}

/// Whether two JSON values are the same; `1` and `1.0` are, `1` and `"1"` are not.
///
/// NaN is the same as nothing, and so is a part of a filter's result that the node did not report.
pub fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) if one == other => true,
        (Value::String(text), Value::Digits(digits))
        | (Value::Digits(digits), Value::String(text)) => digits == text,
        _ if one.is_number() && other.is_number() => {
            number(one).is_some_and(|one| Some(one) == number(other))
        }
        (Value::Missing, _) => false,
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && zip(one, other).all(|(one, other)| is_same(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            let has = |(key, value)| other.get(key).is_some_and(|found| is_same(value, found));
            one.len() == other.len() && one.iter().all(has)
        }
        _ => one == other,
    }
}

/// A literal in a feature: JSON, or one plain word, which is a string.
///
/// # Errors
/// Anything else. Taken as a string, a mistake such as `a or b` would differ from every value.
pub(crate) fn literal(text: &str) -> Result<Value, String> {
    let is_syntax = |c: char| c.is_whitespace() || NOT_IN_WORDS.contains(c);
    let is_invisible = |c: char| c.is_control() || INVISIBLE.contains(&c);
    match json::read(text) {
        Ok(value) => Ok(value),
        Err(JsonError::Unreadable(problem)) => Err(problem),
        Err(JsonError::Syntax(error)) if text.starts_with(['"', '[', '{']) => {
            Err(format!("{text} is not valid JSON: {error}"))
        }
        Err(_) if text.contains(is_invisible) => Err(format!(
            "{text:?} has an invisible character, so it is not one plain word; type it again"
        )),
        Err(_) if text.is_empty() || text.contains(is_syntax) => Err(format!(
            "{text} is neither JSON nor one plain word; to compare with this text, write {}",
            Value::from(text)
        )),
        Err(_) => Ok(Value::from(text)),
    }
}

#[cfg(test)]
mod tests {
    use crate::value;
    use proptest::prelude::*;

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
            (value!("18446744073709551616"), true),
            (value!("-1.5"), true),
            (value!("1e5"), false),
            (value!("1."), false),
            (value!(""), false),
            (value!("-"), false),
            (value!(true), false),
        ] {
            assert_eq!(decimal(&value).is_some(), is_number, "{value}");
        }
    }

    #[test]
    fn a_bare_literal_is_one_plain_word() {
        for word in [
            "leader",
            "v1.2+3",
            "127.0.0.1:80",
            "a/b",
            "YQ==",
            "Zürich",
            "007",
        ] {
            assert_eq!(literal(word), Ok(value!(word)));
        }
        for mistake in [
            "up or down",
            "'up'",
            "“up”",
            "<state>",
            "up|down",
            "up,down",
            "up*",
            "up\u{200b}",
            "\u{1b}up",
            "",
        ] {
            let error = literal(mistake).unwrap_err();
            assert!(error.contains("one plain word"), "{error}");
        }
        assert_eq!(literal("\"up or down\""), Ok(value!("up or down")));
    }

    #[test]
    fn numbers_are_compared_with_all_their_digits() {
        let value = |text: &str| literal(text).unwrap();
        for (low, high) in [
            ("18446744073709551616", "18446744073709551617"),
            ("-9223372036854775810", "-9223372036854775809"),
            ("0.1", "0.10000000000000000001"),
            ("1e400", "1e401"),
        ] {
            assert!(number(&value(low)).unwrap() < number(&value(high)).unwrap());
            assert!(!is_same(&value(low), &value(high)), "{low}");
            assert!(is_same(&value(low), &value(low)), "{low}");
            assert_eq!(kind(&value(high)), "a number");
        }
        assert!(is_same(&value("1e20"), &value("100000000000000000000")));
        let digits = "18446744073709551617";
        assert!(!is_same(&value(digits), &value!(digits)));
    }

    #[test]
    fn infinity_is_a_number_and_nan_is_not() {
        let metric = |value: &str| {
            let name: ValueRef = "metric m".parse().unwrap();
            name.find(&value!(format!("m {value}"))).unwrap()
        };
        let ordered = ["-Inf", "-1e300", "1e300", "+Inf"].map(|it| number(&metric(it)).unwrap());
        assert!(ordered.is_sorted_by(|low, high| low < high));
        assert_eq!(kind(&metric("+Inf")), "a number");
        let nan = metric("NaN");
        assert_eq!((number(&nan), kind(&nan)), (None, "NaN"));
        assert!(!is_same(&nan, &nan) && !is_same_in_any_order(&nan, &nan));
    }

    #[test]
    fn a_missing_part_of_a_filter_result_is_not_a_value() {
        let result =
            Value::Object([("a".to_owned(), 1.into()), ("b".to_owned(), Value::Missing)].into());
        let find = |text: &str| text.parse::<ValueRef>().unwrap().find(&result);
        assert_eq!((find("w/a"), find("w/b")), (Some(value!(1)), None));
        assert_eq!(kind(&find("w").unwrap()), "an incomplete value");
        assert!(!is_same(&result, &result));
    }

    #[test]
    fn a_slash_is_the_whole_answer() {
        let whole: ValueRef = "/".parse().unwrap();
        assert_eq!(whole.find(&value!("PONG")), Some(value!("PONG")));
        assert_eq!(whole.find(&value!({"": 1})), Some(value!(1)));
    }

    #[test]
    fn lists_are_compared_with_or_without_order() {
        let (one, other) = (value!([1, {"a": [2, 3]}]), value!([{"a": [3, 2]}, 1.0]));
        assert!(is_same_in_any_order(&one, &other) && !is_same(&one, &other));
        assert!(!is_same_in_any_order(
            &value!([1, 1, 2]),
            &value!([1, 2, 2])
        ));
        assert!(!is_same(&value!(3), &value!("3")));
    }

    proptest! {
        #[test]
        fn numbers_and_their_texts_are_one_decimal(number in any::<i64>()) {
            let text = Value::from(number.to_string());
            prop_assert_eq!(decimal(&Value::from(number)), decimal(&text));
        }
    }
}
