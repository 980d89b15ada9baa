//! The values of overrides: YAML, or one of these functions:
//!
//! | value | becomes |
//! | --- | --- |
//! | `seconds(1.5)` | a duration in the format of the old value: `{secs, nanos}`, a number with a unit such as `1500ms`, or a number of milliseconds if the key ends with `_ms`, otherwise of seconds; over a number in quotes, with its quotes and decimals |
//! | `now_plus_seconds(60)` | a time: a number of milliseconds since 1970 if the key ends with `_ms`, otherwise of seconds |
//! | `hex(00ff)` | bytes: a list of numbers if the old value is a list, otherwise the text `00ff` |

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_saphyr::granit_parser::ScalarKind;

use super::{
    inline::{quoted, typed},
    tree::{Kind, Node},
};

/// `text` as YAML, with a function evaluated in the format of `old`, the value at a path that ends with `key`.
///
/// # Errors
/// A message about the problem.
pub(super) fn as_yaml(text: &str, key: &str, old: &Node) -> Result<String, String> {
    let in_milliseconds = key.ends_with("_ms");
    if let Some(inner) = argument(text, "seconds") {
        let length = seconds(inner)?;
        let (secs, nanos) = (length.as_secs(), length.subsec_nanos());
        return Ok(match &old.kind {
            Kind::Map(fields) if fields.iter().any(|(key, _)| key.scalar() == Some("secs")) => {
                format!("{{secs: {secs}, nanos: {nanos}}}")
            }
            Kind::Scalar(old, _) if has_unit(old) && nanos == 0 => format!("{secs}s"),
            Kind::Scalar(old, _) if has_unit(old) => format!("{}ms", milliseconds(length)?),
            _ if in_milliseconds => number(milliseconds(length)?, 0, old),
            _ => number(secs, nanos, old),
        });
    }
    if let Some(inner) = argument(text, "now_plus_seconds") {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now = now.map_err(|error| error.to_string())?;
        let moment = now.checked_add(seconds(inner)?).ok_or("it is too long")?;
        return Ok(if in_milliseconds {
            number(milliseconds(moment)?, 0, old)
        } else {
            number(moment.as_secs(), 0, old)
        });
    }
    if let Some(inner) = argument(text, "hex") {
        let bytes = bytes(inner)?;
        return Ok(match old.kind {
            Kind::List(_) => format!("{bytes:?}"),
            _ if typed(inner).is_string() && inner.parse::<f64>().is_err() => inner.to_owned(),
            _ => quoted(inner),
        });
    }
    Ok(text.to_owned())
}

/// A number with nine decimals at most. Over a number in quotes, it has those quotes and at least as many decimals.
fn number(whole: u64, nanos: u32, old: &Node) -> String {
    let (quote, old) = match &old.kind {
        Kind::Scalar(old, _) if old.parse::<f64>().is_err() => ("", ""),
        Kind::Scalar(old, ScalarKind::SingleQuoted) => ("'", old.as_str()),
        Kind::Scalar(old, ScalarKind::DoubleQuoted) => ("\"", old.as_str()),
        _ => ("", ""),
    };
    let width = old.split_once('.').map_or(0, |(_, it)| it.len().min(9));
    let decimals = format!("{nanos:09}");
    let decimals = format!("{:0<width$}", decimals.trim_end_matches('0'));
    let point = if decimals.is_empty() { "" } else { "." };
    format!("{quote}{whole}{point}{decimals}{quote}")
}

/// Whether `text` is a duration such as `5s` or `1h 30m`.
fn has_unit(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit()) && text.ends_with(['s', 'm', 'h'])
}

pub(super) fn argument<'a>(text: &'a str, word: &str) -> Option<&'a str> {
    let inner = text.trim().strip_prefix(word)?.trim_start();
    inner.strip_circumfix('(', ')').map(str::trim)
}

fn seconds(text: &str) -> Result<Duration, String> {
    let number: f64 = text
        .parse()
        .map_err(|_| format!("{text:?} is not a number of seconds"))?;
    Duration::try_from_secs_f64(number)
        .map_err(|error| format!("{text:?} is not a number of seconds: {error}"))
}

fn milliseconds(length: Duration) -> Result<u64, String> {
    u64::try_from(length.as_millis()).map_err(|_| "it is too long".to_owned())
}

fn bytes(text: &str) -> Result<Vec<u8>, String> {
    let wrong = || format!("{text:?} is not hexadecimal: pairs of the digits 0-9 and a-f");
    if !text.bytes().all(|digit| digit.is_ascii_hexdigit()) || !text.len().is_multiple_of(2) {
        return Err(wrong());
    }
    let byte = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).map_err(|_| wrong());
    (0..text.len()).step_by(2).map(byte).collect()
}
