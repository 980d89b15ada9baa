//! JSON-RPC: the syntax `rpc [/path] METHOD [PARAMS]`, and the envelopes of calls and answers.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::{
    data::{
        self,
        json::{self, Value},
    },
    request::HTTP,
};

/// The status of an error without a usable code: "server error".
const UNKNOWN_CODE: i32 = -32_000;

/// A call, without its port and path.
#[derive(Debug, Clone)]
pub struct Call {
    method: String,
    /// A template of a list or an object.
    pub params: Option<String>,
}

/// The content of an answer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Reply<'a> {
    /// The text of `result`.
    Result(&'a str),
    /// The code of `error`.
    Error(i32),
}

impl Call {
    /// Parses the text after `rpc` into the port, the path and the call.
    pub(crate) fn parse(text: &str) -> Result<(&str, &str, Self), String> {
        let invalid = || {
            let text = data::fill_text(text);
            format!(
                "`rpc {text}` is not `rpc [/path] METHOD [PARAMS]`, such as `rpc getblockhash [0]` or `rpc admin:/ peers`"
            )
        };
        let (first, rest) = first_word(text);
        let (port, path, call) = match first.find('/').map(|slash| first.split_at(slash)) {
            Some(("", path)) => (HTTP, path, rest),
            Some((port, path)) => {
                let port = port.strip_suffix(':').filter(|it| !it.is_empty());
                (port.ok_or_else(invalid)?, path, rest)
            }
            None => (HTTP, "/", text),
        };
        let (method, params) = first_word(call);
        let is_letter = |c: char| c.is_ascii_alphanumeric() || "_.:-".contains(c);
        if method.is_empty() || !method.chars().all(is_letter) {
            return Err(invalid());
        }
        let is_template = params.contains("{{") || params.contains("{%");
        if !params.is_empty() && !is_template {
            check_params(&data::Filled::from_template(params).json())?;
        }
        let call = Self {
            method: method.to_owned(),
            params: (!params.is_empty()).then(|| params.to_owned()),
        };
        Ok((port, path, call))
    }

    /// The template of the body.
    pub fn body(&self) -> String {
        let (method, params) = (&self.method, self.params.as_deref().unwrap_or("[]"));
        format!(r#"{{"jsonrpc":"2.0","id":1,"method":"{method}","params":{params}}}"#)
    }
}

/// Refuses parameters that are neither a list nor an object.
pub fn check_params(params: &str) -> Result<(), String> {
    let problem = match json::check_syntax(params) {
        Ok(()) if params.trim_start().starts_with(['[', '{']) => return Ok(()),
        Ok(()) => String::new(),
        Err(error) => format!(": {error}"),
    };
    Err(format!(
        "the parameters of `rpc` must be a list or an object in JSON, but are {params}{problem}"
    ))
}

/// Reads an answer of JSON-RPC 1, which has both keys, or 2. `None` if it is neither.
pub(crate) fn reply(text: &str) -> Option<Reply<'_>> {
    #[derive(Deserialize)]
    struct Envelope<'a> {
        #[serde(borrow, default, deserialize_with = "even_null")]
        result: Option<&'a RawValue>,
        error: Option<Value>,
    }
    // serde would also read a list as the fields in their order.
    let text = Some(text).filter(|it| it.trim_start().starts_with('{'))?;
    let envelope: Envelope<'_> = serde_json::from_str(text).ok()?;
    let Some(error) = envelope.error else {
        return Some(Reply::Result(envelope.result?.get()));
    };
    let code = error["code"].as_i64().and_then(|it| it.try_into().ok());
    Some(Reply::Error(code.unwrap_or(UNKNOWN_CODE)))
}

/// The JSON of the members of a response that the standard does not define.
pub(crate) fn extra_members(text: &str) -> String {
    let mut members: Fields<'_> = serde_json::from_str(text).unwrap_or_default();
    members.retain(|name, _| !["jsonrpc", "id", "result", "error"].contains(&name.as_str()));
    readable::joined(members.values().map(|it| it.get()), "\n")
}

/// Whether `text`, which need not be JSON-RPC, is an error of its version 1 or 2, or a batch with one.
pub fn is_error(text: &str) -> bool {
    // Load sends thousands of requests a second, and most answers are not parsed.
    if !text.contains("\"error\"") {
        return false;
    }
    if text.trim_start().starts_with('[') {
        let batch: Vec<Fields<'_>> = serde_json::from_str(text).unwrap_or_default();
        return batch
            .iter()
            .any(|it| it.contains_key("jsonrpc") && has_error(it));
    }
    has_error(&serde_json::from_str(text).unwrap_or_default())
}

type Fields<'a> = BTreeMap<String, &'a RawValue>;

fn has_error(fields: &Fields<'_>) -> bool {
    let has = |key| fields.contains_key(key);
    let error = fields.get("error").map_or("", |it| it.get());
    let is_message = error.starts_with('"') && error != "\"\"";
    has("jsonrpc") && is_message
        || error.starts_with('{') && (has("jsonrpc") || has("result") && has("id"))
}

fn even_null<'de, D: Deserializer<'de>>(value: D) -> Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(value).map(Some)
}

/// Splits at the first blank outside of a tag such as `{{ name }}`.
fn first_word(text: &str) -> (&str, &str) {
    let mut blanks = text.match_indices(char::is_whitespace).map(|(at, _)| at);
    let end = blanks.find(|at| text[..*at].rfind("{{") <= text[..*at].rfind("}}"));
    let (word, rest) = text.split_at(end.unwrap_or(text.len()));
    (word, rest.trim_start())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_has_a_method_and_may_have_a_path_and_parameters() {
        for (text, expected) in [
            ("status", ("http", "/", "status", None)),
            (
                "a.b [\"c/d\", 1]",
                ("http", "/", "a.b", Some("[\"c/d\", 1]")),
            ),
            ("/w/{{ a }} b {}", ("http", "/w/{{ a }}", "b", Some("{}"))),
            ("admin:/ b {{ c }}", ("admin", "/", "b", Some("{{ c }}"))),
        ] {
            let (port, path, call) = Call::parse(text).unwrap();
            assert_eq!(
                (port, path, &*call.method, call.params.as_deref()),
                expected
            );
        }
        for invalid in ["", "/path", "a/b c", "a\" []", "a 1", "a [1", "a [] []"] {
            assert!(Call::parse(invalid).is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn an_answer_has_a_result_or_an_error() {
        for (text, expected) in [
            (r#"{"result":null}"#, Some(Reply::Result("null"))),
            (r#"{"result":[1],"error":null}"#, Some(Reply::Result("[1]"))),
            (
                r#"{"result":1,"error":{"code":-5}}"#,
                Some(Reply::Error(-5)),
            ),
            (r#"{"error":"no"}"#, Some(Reply::Error(UNKNOWN_CODE))),
            (r#"{"id":1}"#, None),
            ("[1,null]", None),
            ("OK", None),
        ] {
            assert_eq!(reply(text), expected, "{text}");
        }
    }
}
