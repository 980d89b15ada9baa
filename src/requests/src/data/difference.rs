//! The first place at which a JSON value is not the expected one.

use super::{json::shown, value::is_same};
use crate::data::json::Value;

/// Whether an object may have fields that the expected one lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherFields {
    /// They are ignored, at any depth.
    Allowed,
    /// They are a difference.
    Refused,
}

/// The first difference, with its JSON Pointer and both values.
pub fn first_difference(expected: &Value, found: &Value, others: OtherFields) -> Option<String> {
    difference_at("", Some(expected), Some(found), others)
}

fn difference_at(
    pointer: &str,
    expected: Option<&Value>,
    found: Option<&Value>,
    others: OtherFields,
) -> Option<String> {
    let place = || match pointer {
        "" => "the answer".to_owned(),
        _ => format!("{} of the answer", readable::text(pointer)),
    };
    match (expected, found) {
        (Some(Value::Object(expected)), Some(Value::Object(found))) => {
            let is_refused =
                |key: &&String| others == OtherFields::Refused && !expected.contains_key(*key);
            let mut keys = expected.keys().chain(found.keys().filter(is_refused));
            keys.find_map(|key| {
                let pointer = format!("{pointer}/{}", key.replace('~', "~0").replace('/', "~1"));
                difference_at(&pointer, expected.get(key), found.get(key), others)
            })
        }
        (Some(Value::Array(expected)), Some(Value::Array(found))) => {
            if expected.len() != found.len() {
                return Some(format!(
                    "expected the length of {} to be {}; it is {}",
                    place(),
                    expected.len(),
                    found.len()
                ));
            }
            (0..expected.len()).find_map(|index| {
                let pointer = format!("{pointer}/{index}");
                difference_at(&pointer, expected.get(index), found.get(index), others)
            })
        }
        (Some(expected), Some(found)) if is_same(expected, found) => None,
        _ => {
            let [expected, found] =
                [expected, found].map(|it| it.map_or("missing".to_owned(), shown));
            Some(format!(
                "expected {} to be {expected}; it is {found}",
                place()
            ))
        }
    }
}
