//! JSON whose numbers keep all their digits, read within limits.
//!
//! [`Value`] has only 64-bit numbers, and the cargo feature that lifts this changes serde for all crates of a program.
//! So any other number is a table with one reserved key, and so is a part of a filter's result that the node did not report.
//! Print values with [`json_text`] or [`shown`], and compare them with the functions of `value`.

use std::{fmt::Write as _, ops::Range};

use bigdecimal::BigDecimal;
use serde::Deserialize as _;
use serde_json::{Value, json, value::RawValue};

use crate::data::text::shortened;

/// The text of the number that equals none.
pub const NAN: &str = "NaN";
pub(crate) const INFINITY: &str = "+Inf";
pub(crate) const NEGATIVE_INFINITY: &str = "-Inf";

/// The number of values in one answer. A value takes many times the memory of its text.
pub(crate) const VALUES_MAX: usize = 500_000;
/// The number of tables among them, each of which takes about 700 bytes.
const TABLES_MAX: usize = 100_000;
/// The nesting of lists and tables.
pub(crate) const DEPTH_MAX: usize = 128;
/// The length of a number, and its exponent. Exact arithmetic writes out all digits.
const DIGITS_MAX: usize = 1_000;
/// A number of this length without an exponent fits into 64 bits.
const SHORT_CHARS_MAX: usize = 15;
/// The number of characters of a value in a message.
const SHOWN_CHARS_MAX: usize = 1_000;

const NUMBER_KEY: &str = "$trellis::number";
const DIGITS_KEY: &str = "$trellis::digits";
const VERBATIM_KEY: &str = "$trellis::json";
const MISSING_KEY: &str = "$trellis::missing";

/// A text that gives no value.
#[derive(Debug)]
pub enum JsonError {
    /// It is not JSON.
    Syntax(serde_json::Error),
    /// It is JSON, but exceeds a limit or has an invalid escape.
    Unreadable(String),
}

/// Parses JSON as answers are parsed: no number is rounded.
///
/// # Errors
/// Invalid JSON, or JSON that exceeds a limit of answers.
pub fn parse_json(text: &str) -> Result<Value, String> {
    read(text).map_err(|error| match error {
        JsonError::Syntax(error) => error.to_string(),
        JsonError::Unreadable(problem) => problem,
    })
}

/// A value of an answer as JSON, with all digits of its numbers.
pub fn json_text(value: &Value) -> String {
    let mut text = String::new();
    write(value, "null", usize::MAX, &mut text);
    text
}

/// A value of an answer for a message: shortened, and without control characters.
pub fn shown(value: &Value) -> String {
    shown_up_to(value, SHOWN_CHARS_MAX)
}

/// Like [`shown`], with another limit.
pub fn shown_up_to(value: &Value, chars_max: usize) -> String {
    let mut text = String::new();
    write(
        value,
        "missing",
        chars_max * char::MAX.len_utf8(),
        &mut text,
    );
    readable::text(&shortened(&text, chars_max)).into_owned()
}

/// Like [`parse_json`], with an error that tells other text from JSON that cannot be read.
pub fn read(text: &str) -> Result<Value, JsonError> {
    let long_numbers = scan(text).map_err(|(end, problem)| match check_syntax(&text[..end]) {
        // Other text may have many brackets and commas, too.
        Err(error) if !error.is_eof() => JsonError::Syntax(error),
        _ => JsonError::Unreadable(problem),
    })?;
    let invalid = |error: serde_json::Error| match check_syntax(text) {
        Ok(()) => JsonError::Unreadable(error.to_string()),
        Err(error) => JsonError::Syntax(error),
    };
    if long_numbers.is_empty() {
        return parse(text).map_err(invalid);
    }
    let (mut exact, mut copied) = (String::with_capacity(text.len()), 0);
    for Range { start, end } in long_numbers {
        let (before, digits) = (&text[copied..start], &text[start..end]);
        let _ = write!(exact, "{before}{{\"{NUMBER_KEY}\":\"{digits}\"}}");
        copied = end;
    }
    parse(&(exact + &text[copied..])).map_err(invalid)
}

/// Checks the grammar without building a value, at any depth.
pub fn check_syntax(text: &str) -> serde_json::Result<()> {
    serde_json::from_str::<&RawValue>(text).map(drop)
}

/// The value of a decimal number, `NaN`, `+Inf` or `-Inf`.
pub fn number(text: &str) -> Value {
    let native = as_native(text);
    native.map_or_else(|| json!({ NUMBER_KEY: text }), Value::Number)
}

/// A decimal number that is inserted as it is written, such as `007` or `1.10`.
pub fn written_number(text: &str) -> Option<Value> {
    decimal(text).map(|_| json!({ NUMBER_KEY: text }))
}

/// The text of a number that is not a [`Value::Number`].
pub fn number_text(value: &Value) -> Option<&str> {
    reserved(value, NUMBER_KEY)
        .or_else(|| reserved(value, DIGITS_KEY))?
        .as_str()
}

/// A number that also equals the string of its `text`.
pub(crate) fn digits(text: &str) -> Value {
    json!({ DIGITS_KEY: text })
}

/// The string of a value that [`digits`] has made.
pub(crate) fn digits_text(value: &Value) -> Option<&str> {
    reserved(value, DIGITS_KEY)?.as_str()
}

/// The result of `tojson`, which is inserted as it is.
pub(crate) fn verbatim(text: &str) -> Value {
    json!({ VERBATIM_KEY: text })
}

/// The JSON of a value that [`verbatim`] has made.
pub(crate) fn verbatim_text(value: &Value) -> Option<&str> {
    reserved(value, VERBATIM_KEY)?.as_str()
}

/// A decimal number within the limits.
pub fn decimal(text: &str) -> Option<BigDecimal> {
    let (_, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let exponent = exponent.parse::<isize>().ok()?.unsigned_abs();
    (text.len().max(exponent) <= DIGITS_MAX).then(|| text.parse().ok())?
}

/// Stands for a `null` of a filter that the node did not report, and for no result.
pub fn missing() -> Value {
    json!({ MISSING_KEY: true })
}

/// Whether it is the value that stands for no result.
pub fn is_missing(value: &Value) -> bool {
    reserved(value, MISSING_KEY).is_some()
}

/// Whether the value or any part of it is [`missing`].
pub fn has_missing(value: &Value) -> bool {
    match value {
        Value::Array(list) => list.iter().any(has_missing),
        Value::Object(table) => is_missing(value) || table.values().any(has_missing),
        _ => false,
    }
}

fn reserved<'a>(value: &'a Value, key: &str) -> Option<&'a Value> {
    value.as_object().filter(|it| it.len() == 1)?.get(key)
}

/// The number, if 64 bits hold all its digits.
fn as_native(text: &str) -> Option<serde_json::Number> {
    let native: serde_json::Number = text.parse().ok()?;
    let printed = native.to_string();
    (printed == text || decimal(&printed)? == decimal(text)?).then_some(native)
}

fn parse(text: &str) -> serde_json::Result<Value> {
    let mut parser = serde_json::Deserializer::from_str(text);
    // `scan` has checked the depth.
    parser.disable_recursion_limit();
    let value = Value::deserialize(&mut parser)?;
    parser.end().map(|()| value)
}

/// Finds the numbers that 64 bits would round. An error has the end of the text that exceeds a limit.
fn scan(text: &str) -> Result<Vec<Range<usize>>, (usize, String)> {
    let bytes = text.as_bytes();
    let mut long_numbers = Vec::new();
    let (mut at, mut depth, mut values, mut tables) = (0, 0_usize, 1, 0);
    while at < bytes.len() {
        let start = at;
        at += 1;
        match bytes[start] {
            b'"' => {
                while at < bytes.len() && bytes[at] != b'"' {
                    at += if bytes[at] == b'\\' { 2 } else { 1 };
                }
                at += 1;
            }
            bracket @ (b'[' | b'{') => {
                depth += 1;
                values += 1;
                tables += usize::from(bracket == b'{');
            }
            b']' | b'}' => depth = depth.saturating_sub(1),
            b',' => values += 1,
            b'-' | b'0'..=b'9' => {
                let mut has_exponent = false;
                while at < bytes.len() {
                    match bytes[at] {
                        b'e' | b'E' => has_exponent = true,
                        b'0'..=b'9' | b'.' | b'+' | b'-' => {}
                        _ => break,
                    }
                    at += 1;
                }
                if has_exponent || at - start > SHORT_CHARS_MAX {
                    let token = &text[start..at];
                    if as_native(token).is_none() && check_syntax(token).is_ok() {
                        let problem = || format!("a number has more than {DIGITS_MAX} digits");
                        // A text such as a hash may begin like a number, so all of it decides.
                        decimal(token).ok_or_else(|| (text.len(), problem()))?;
                        long_numbers.push(start..at);
                        tables += 1;
                    }
                }
            }
            _ => {}
        }
        if depth > DEPTH_MAX {
            return Err((at, too_deep()));
        }
        if values > VALUES_MAX || tables > TABLES_MAX {
            return Err((at, too_many_values()));
        }
    }
    Ok(long_numbers)
}

pub(crate) fn too_deep() -> String {
    format!("the JSON is nested deeper than the limit of {DEPTH_MAX} levels")
}

pub(crate) fn too_many_values() -> String {
    format!(
        "it exceeds the limit of {VALUES_MAX} values or {TABLES_MAX} tables; select less of it with a jq filter"
    )
}

/// Appends the JSON of `value`, and stops once `text` is longer than `bytes_max`.
fn write(value: &Value, missing: &str, bytes_max: usize, text: &mut String) {
    let mut entries =
        |brackets: [char; 2], entries: &mut dyn Iterator<Item = (Option<&str>, &Value)>| {
            text.push(brackets[0]);
            for (index, (key, value)) in entries.enumerate() {
                if text.len() > bytes_max {
                    break;
                }
                text.push_str(if index == 0 { "" } else { "," });
                if let Some(key) = key {
                    let _ = write!(text, "{}:", Value::from(key));
                }
                write(value, missing, bytes_max, text);
            }
            text.push(brackets[1]);
        };
    match (value, number_text(value)) {
        (_, Some(number)) => text.push_str(number),
        _ if is_missing(value) => text.push_str(missing),
        (Value::Array(list), _) => entries(['[', ']'], &mut list.iter().map(|it| (None, it))),
        (Value::Object(table), _) => {
            let mut pairs = table.iter().map(|(key, it)| (Some(key.as_str()), it));
            entries(['{', '}'], &mut pairs);
        }
        (other, _) => text.push_str(&other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn json_over_a_limit_is_unreadable_and_other_text_is_not_json() {
        let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
        assert!(read(&nested(DEPTH_MAX)).is_ok());
        for (text, expected) in [
            (nested(DEPTH_MAX + 1), "128 levels"),
            (nested(100_000), "128 levels"),
            (format!("[{}0]", "0,".repeat(VALUES_MAX)), "500000 values"),
            (
                format!("[{}0]", "{},".repeat(TABLES_MAX + 1)),
                "100000 tables",
            ),
            ("[1e999999999]".to_owned(), "1000 digits"),
            (r#"["\ud800"]"#.to_owned(), "escape"),
        ] {
            let error = read(&text).unwrap_err();
            let is_named = matches!(&error, JsonError::Unreadable(it) if it.contains(expected));
            assert!(is_named, "{expected}: {error:?}");
        }
        let colours = "\u{1b}[1m".repeat(200);
        for text in [
            &colours,
            "12e456789abc",
            "0123456789012345678901234",
            "\"é\\",
        ] {
            std::assert_matches!(read(text), Err(JsonError::Syntax(_)), "{text}");
        }
    }

    #[test]
    fn a_large_value_is_shortened_for_messages() {
        for value in [json!("x".repeat(100_000)), json!(vec![1; 100_000])] {
            assert_eq!(shown(&value).len(), SHOWN_CHARS_MAX + " ..".len());
        }
    }

    proptest! {
        #[test]
        fn numbers_keep_their_digits(text in r"-?[1-9][0-9]{0,30}(\.[0-9]{1,25})?(e-?[0-9]{1,3})?") {
            let list = parse_json(&format!(r#"[{text}, "\" {text}"]"#)).unwrap();
            prop_assert_eq!(decimal(&json_text(&list[0])).unwrap(), text.parse::<BigDecimal>().unwrap());
            prop_assert_eq!(&list[1], &json!(format!("\" {text}")));
        }
    }
}
