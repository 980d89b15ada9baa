//! The results of `[chain]` requests: ids, numbers and blocks.

use std::time::{Duration, UNIX_EPOCH};

use trellis_requests::json::{self, Value};

use super::{Asked, ChainError, transfers::ChainTransfer};
use crate::file::chain::BLOCK_KEYS;

/// The result of `chain.block`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainBlock {
    /// The id of its parent; `None` for the first block.
    pub parent: Option<String>,
    /// Its height, or else its slot.
    pub number: u64,
    /// Whether `number` is a height.
    pub has_height: bool,
    /// The ids of its transactions, if the filter gives them.
    pub transactions: Option<Vec<String>>,
    /// Their inputs and outputs, if the filter gives those too.
    pub transfers: Option<Vec<ChainTransfer>>,
    /// When it was made, as the time since 1970, if the filter gives that.
    pub time: Option<Duration>,
    /// Whether the result has the key `time`, so that other blocks may have a time even if this one has none.
    pub has_time_key: bool,
}

impl ChainBlock {
    /// `None` if the result or all of its values are `null`, as a filter gives them for an unknown block.
    pub(super) fn read(result: Value) -> Asked<Option<Self>> {
        let expected = "a table with `parent`, and `height` or `slot`";
        let mut table = match result {
            Value::Null => return Ok(None),
            Value::Object(table) => table,
            other => return Err(unexpected(expected, &other)),
        };
        if let Some(key) = table.keys().find(|key| !BLOCK_KEYS.contains(&key.as_str())) {
            return Err(ChainError::Unexpected(format!(
                "unknown key {key:?} in its result; expected {}",
                BLOCK_KEYS.join(", ")
            )));
        }
        let has_time_key = table.contains_key("time");
        table.retain(|_, value| !value.is_null() && !value.is_missing());
        let (number, has_height) = match (table.get("height"), table.get("slot")) {
            _ if table.is_empty() => return Ok(None),
            (Some(height), _) => (number("a number as `height`", height)?, true),
            (None, Some(slot)) => (number("a number as `slot`", slot)?, false),
            (None, None) => return Err(unexpected(expected, &table.into())),
        };
        let parent = match table.remove("parent") {
            // Each notation has its own way to write that there is none.
            Some(_) if has_height && number == 0 => None,
            Some(parent) => id(parent)?,
            None if number <= 1 => None,
            // A misspelt key must not make each block the first one.
            None => return Err(unexpected(expected, &table.into())),
        };
        let (transactions, transfers) = match table.remove("transactions") {
            Some(Value::Array(list)) if list.iter().all(Value::is_object) => {
                let transfers: Vec<_> =
                    list.iter().map(ChainTransfer::read).collect::<Asked<_>>()?;
                let ids = transfers.iter().map(|it| it.id.clone()).collect();
                (Some(ids), Some(transfers))
            }
            other => (other.map(ids).transpose()?, None),
        };
        Ok(Some(Self {
            parent,
            number,
            has_height,
            has_time_key,
            time: table.get("time").map(time).transpose()?,
            transactions,
            transfers,
        }))
    }
}

/// An id; `None` for `null`, an empty text and zeros.
pub(super) fn id(value: Value) -> Asked<Option<String>> {
    match value {
        Value::Null => Ok(None),
        Value::String(text) => {
            let digits = text.trim_prefix("0x");
            Ok(digits.bytes().any(|digit| digit != b'0').then_some(text))
        }
        other => Err(unexpected("an id as a string", &other)),
    }
}

fn time(value: &Value) -> Asked<Duration> {
    /// As seconds this is beyond the year 5000, and as milliseconds in 1973.
    const MILLISECONDS_FROM: u64 = 100_000_000_000;
    if let Some(Ok(date)) = value.as_str().map(humantime::parse_rfc3339) {
        return Ok(date.duration_since(UNIX_EPOCH).unwrap_or_default());
    }
    let expected =
        "seconds or milliseconds since 1970, or a date such as 2026-01-31T12:00:00Z, as `time`";
    match number(expected, value)? {
        seconds @ ..MILLISECONDS_FROM => Ok(Duration::from_secs(seconds)),
        milliseconds if milliseconds / 1_000 < MILLISECONDS_FROM => {
            Ok(Duration::from_millis(milliseconds))
        }
        _ => Err(unexpected(expected, value)),
    }
}

fn ids(value: Value) -> Asked<Vec<String>> {
    let invalid = |value: &Value| unexpected("a list of ids as `transactions`", value);
    let Value::Array(list) = value else {
        return Err(invalid(&value));
    };
    let id = |value| match value {
        Value::String(text) => Ok(text),
        other => Err(invalid(&other)),
    };
    list.into_iter().map(id).collect()
}

/// A whole number, also as a text of decimal digits, or of hexadecimal ones after `0x`.
pub(super) fn number(expected: &str, value: &Value) -> Asked<u64> {
    let parse = |text: &str| match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).ok(),
        None => text.parse().ok(),
    };
    let number = value.as_str().map_or_else(|| value.as_u64(), parse);
    number.ok_or_else(|| unexpected(expected, value))
}

pub(super) fn unexpected(expected: &str, value: &Value) -> ChainError {
    let shown = json::shown_up_to(value, super::SHOWN_CHARS_MAX);
    ChainError::Unexpected(format!("expected {expected}, but it gives {shown}"))
}

#[cfg(test)]
mod tests {
    use trellis_requests::value;

    use super::*;

    #[test]
    fn blocks_have_numbers_in_any_notation_and_the_first_has_no_parent() {
        for (result, expected) in [
            (value!({"parent": "AB", "height": "0x14"}), Some((true, 20))),
            (value!({"parent": "0xab", "slot": "14"}), Some((true, 14))),
            (value!({"parent": "0x00", "height": 0}), Some((false, 0))),
            (value!({"parent": "1111", "height": 0}), Some((false, 0))),
            (value!({"parent": "", "height": "500"}), Some((false, 500))),
            (value!({"parent": null, "height": 0}), Some((false, 0))),
            (
                Value::Object(
                    [
                        ("parent".to_owned(), Value::Null),
                        ("height".to_owned(), Value::Missing),
                    ]
                    .into(),
                ),
                None,
            ),
            (value!(null), None),
        ] {
            let block = ChainBlock::read(result).unwrap();
            assert_eq!(block.map(|it| (it.parent.is_some(), it.number)), expected);
        }
    }

    #[test]
    fn a_mistake_in_the_filter_is_an_error() {
        for (result, expected) in [
            (
                value!({"parent": null, "height": 7}),
                "a table with `parent`",
            ),
            (
                value!({"parent": "ab", "height": null}),
                "`height` or `slot`",
            ),
            (
                value!({"parent": "ab", "heigth": 7}),
                "unknown key \"heigth\"",
            ),
            (value!({"parent": "ab", "height": -1}), "but it gives -1"),
            (value!({"parent": 5, "height": 7}), "expected an id"),
            (value!({"height": 0, "transactions": [7]}), "a list of ids"),
            (value!({"height": 0, "transactions": [{}]}), "`inputs`"),
            (value!("ab"), "a table"),
        ] {
            let error = ChainBlock::read(result).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
