//! Errors that come with a successful status or exit code.

use serde_json::{Map, Value};

use super::rpc;

/// The keys that hold an error.
const MESSAGE_KEYS: [&str; 5] = ["error", "errors", "err", "errmsg", "errormessage"];
/// Those that tell a success from a failure.
const FLAG_KEYS: [&str; 3] = ["ok", "success", "status"];
/// Those that describe an error or its request. A table with any other key has data, whatever else it says.
const DETAIL_KEYS: [&str; 16] = [
    "code",
    "codename",
    "description",
    "detail",
    "details",
    "errorcode",
    "errortype",
    "extensions",
    "message",
    "msg",
    "path",
    "reason",
    "requestid",
    "statuscode",
    "timestamp",
    "type",
];
/// Those that an error leaves `null`.
const DATA_KEYS: [&str; 3] = ["data", "result", "value"];
/// The first words of errors in line protocols, which clients such as `redis-cli` and `nc` print with the exit code 0.
const FIRST_WORDS: [&str; 16] = [
    "(error)",
    "-ERR",
    "CLIENT_ERROR",
    "CLUSTERDOWN",
    "ERR",
    "ERROR",
    "LOADING",
    "MASTERDOWN",
    "MISCONF",
    "MOVED",
    "NOAUTH",
    "NOREPLICAS",
    "OOM",
    "READONLY",
    "SERVER_ERROR",
    "TRYAGAIN",
];

/// Whether `text` is an error of JSON-RPC, or a table with nothing but an error message and its details.
pub(crate) fn is_error(text: &str) -> bool {
    !telling_keys(text).is_empty()
}

/// The keys by which `text` tells that it is such an error. A filter that reads one decides for itself.
pub(crate) fn telling_keys(text: &str) -> Vec<String> {
    // Load sends thousands of requests a second, and most answers are not parsed.
    if !["\"err", "\"Err", "\"message\""]
        .iter()
        .any(|it| text.contains(it))
    {
        return Vec::new();
    }
    if rpc::is_error(text) {
        return vec!["error".to_owned()];
    }
    let fields: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
    let mut telling = Vec::new();
    let mut has_failed = false;
    for (key, value) in &fields {
        if is_among(key, &MESSAGE_KEYS) {
            has_failed |= is_message(value);
            telling.push(key.clone());
        } else if is_among(key, &FLAG_KEYS) && flag(value) != Some(true) {
            has_failed |= flag(value) == Some(false);
            telling.push(key.clone());
        } else if !is_detail(key, value) {
            return Vec::new();
        } else if key.to_lowercase().ends_with("code") {
            telling.push(key.clone());
        }
    }
    if has_failed { telling } else { Vec::new() }
}

/// Whether such an error may have this key.
pub(super) fn may_have(key: &str) -> bool {
    [&MESSAGE_KEYS[..], &FLAG_KEYS, &DETAIL_KEYS]
        .iter()
        .any(|it| is_among(key, it))
}

/// Whether `text` is a table that denies a success, with or without a reason.
pub(crate) fn is_denial(text: &str) -> bool {
    let fields: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
    fields
        .iter()
        .any(|(key, value)| is_among(key, &FLAG_KEYS) && flag(value) == Some(false))
}

pub(crate) fn is_error_line(text: &str) -> bool {
    let first = text.split_once(' ').map(|it| it.0.trim_end_matches(':'));
    first.is_some_and(|it| FIRST_WORDS.contains(&it))
}

fn is_among(key: &str, keys: &[&str]) -> bool {
    keys.contains(&&*key.to_lowercase().replace('_', ""))
}

fn is_detail(key: &str, value: &Value) -> bool {
    is_among(key, &DETAIL_KEYS) && !(key == "code" && value == 0)
        || is_among(key, &DATA_KEYS) && value.is_null()
}

fn is_message(value: &Value) -> bool {
    match value {
        Value::String(text) => !text.is_empty() && flag(value) != Some(true),
        Value::Array(all) => all.iter().any(is_message),
        Value::Object(_) => is_message(&value["message"]) || is_message(&value["reason"]),
        _ => false,
    }
}

/// Whether it stands for a success; `None` if it is a state of another kind.
fn flag(value: &Value) -> Option<bool> {
    match value.as_str().map(str::to_lowercase).as_deref() {
        Some("ok" | "success") => Some(true),
        Some("error" | "fail" | "failure") => Some(false),
        _ => value.as_bool(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_with_data_or_without_a_message_is_no_error() {
        for text in [
            r#"{"error":"last sync failed","height":7}"#,
            r#"{"errors":[{"message":"no"}],"data":{"a":1}}"#,
            r#"{"errors":[]}"#,
            r#"{"errors":3}"#,
            r#"{"ok":true,"error":"none"}"#,
            r#"{"code":0,"error":"none"}"#,
            r#"{"errmsg":"ok"}"#,
            r#"{"status":"syncing","message":"wait"}"#,
            r#"{"ok":false}"#,
        ] {
            assert!(!is_error(text), "{text}");
        }
    }
}
