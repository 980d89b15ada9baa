//! Writes values as JSON.

use std::fmt::Write as _;

use readable::shortened;

use super::Value;

/// The number of characters of a value in a message.
const SHOWN_CHARS_MAX: usize = 1_000;

/// A value of an answer for a message: shortened, and without control characters.
pub fn shown(value: &Value) -> String {
    shown_up_to(value, SHOWN_CHARS_MAX)
}

/// Like [`shown`], with another limit.
pub fn shown_up_to(value: &Value, chars_max: usize) -> String {
    let bytes_max = chars_max * char::MAX.len_utf8();
    let text = written(value, bytes_max, |it| as_written(it).unwrap_or("missing"));
    readable::text(&shortened(&text, chars_max)).into_owned()
}

pub(super) fn text_of(value: &Value) -> String {
    written(value, usize::MAX, |it| as_written(it).unwrap_or("null"))
}

/// The text of a value that plain JSON cannot hold. A missing one has none.
fn as_written(value: &Value) -> Option<&str> {
    match value {
        Value::Exact(text) | Value::Digits(text) | Value::Verbatim(text) => Some(text),
        _ => None,
    }
}

/// The JSON of `value`, with the result of `other` for each part that plain JSON cannot hold. It ends soon after `bytes_max`.
pub(super) fn written<'a>(
    value: &'a Value,
    bytes_max: usize,
    mut other: impl FnMut(&'a Value) -> &'a str,
) -> String {
    let mut text = String::new();
    write(value, bytes_max, &mut other, &mut text);
    text
}

fn write<'a>(
    value: &'a Value,
    bytes_max: usize,
    other: &mut dyn FnMut(&'a Value) -> &'a str,
    text: &mut String,
) {
    let quoted = |text: &str| serde_json::Value::from(text);
    let mut entries =
        |brackets: [char; 2], entries: &mut dyn Iterator<Item = (Option<&str>, &'a Value)>| {
            text.push(brackets[0]);
            for (index, (key, value)) in entries.enumerate() {
                if text.len() > bytes_max {
                    break;
                }
                text.push_str(if index == 0 { "" } else { "," });
                if let Some(key) = key {
                    let _ = write!(text, "{}:", quoted(key));
                }
                write(value, bytes_max, other, text);
            }
            text.push(brackets[1]);
        };
    match value {
        Value::Array(list) => entries(['[', ']'], &mut list.iter().map(|it| (None, it))),
        Value::Object(table) => {
            let mut pairs = table.iter().map(|(key, it)| (Some(key.as_str()), it));
            entries(['{', '}'], &mut pairs);
        }
        Value::Null => text.push_str("null"),
        Value::Bool(flag) => _ = write!(text, "{flag}"),
        Value::Number(number) => _ = write!(text, "{number}"),
        Value::String(string) => _ = write!(text, "{}", quoted(string)),
        Value::Exact(_) | Value::Digits(_) | Value::Verbatim(_) | Value::Missing => {
            text.push_str(other(value));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value;

    #[test]
    fn a_large_value_is_shortened_for_messages() {
        for value in [value!("x".repeat(100_000)), value!(vec![1; 100_000])] {
            assert_eq!(shown(&value).len(), SHOWN_CHARS_MAX + " ..".len());
        }
    }
}
