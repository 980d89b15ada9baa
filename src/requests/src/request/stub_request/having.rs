//! Tests the condition after `having` on a request that a stub received.

use regex::regex;
use reqwest::header::HeaderName;
use serde_json::json;

use super::{BodyFormat, Fields, StubRequest, header_object};
use crate::{
    data::{
        filter::{Code, Filter},
        json::{self, Value},
        text::TextForm,
        value::{ValueRef, decimal, untyped},
        worker::DONE_WITHIN,
    },
    request::{condition::Condition, credentials::ReceivedCredentials},
};

/// The result of a condition for one request.
#[derive(Debug, Default)]
pub struct ConditionResult {
    /// Whether the condition holds for what could be read of the request.
    pub holds: bool,
    /// Whether the condition compares a number with a threshold, and the request contains that
    /// number on the other side of the threshold.
    pub misses_threshold: bool,
    /// Why the result proves nothing. It quotes no credential.
    pub doubt: Option<String>,
    /// Whether the doubt is only about a spelling, which another request with that field dispels.
    pub may_be_misspelt: bool,
    /// Whether the request shows that the condition is spelt correctly.
    pub confirms_spelling: bool,
}

impl StubRequest {
    /// Refuses a condition that no request could meet.
    pub fn check_condition(condition: &Condition) -> Result<(), String> {
        let value = &condition.value;
        let is_known = match value {
            ValueRef::Watched { watch: None, .. } => {
                value.filter().is_some()
                    || ["body", "query", "path"].iter().any(|it| value.reads(it))
            }
            _ => is_header(value),
        };
        if is_known {
            return Ok(());
        }
        Err(format!(
            "a request has no value {value}; write /body/NAME, /query/NAME or headers/NAME"
        ))
    }

    /// Tests `condition`, which may be about the body, the query or the headers.
    pub async fn test(self, condition: &Condition) -> ConditionResult {
        let fields = self.fields();
        let value = &condition.value;
        let result = match value.filter() {
            Some(code) => fields.test_filter(condition, code).await,
            None => fields.find(value).and_then(|found| {
                let result = fields.compare(condition, found.as_ref())?;
                let Some(found) = found else {
                    return Ok(result.with_spelling_doubt(fields.doubt_of_spelling(value)));
                };
                // Invalid bytes are written as escapes such as `\xff`.
                let doubt = if fields.is_undecoded && found.to_string().contains(r"\x") {
                    Some(fields.invalid_bytes())
                } else if !result.holds && condition.overlooks_text_in(&found) {
                    Some(format!(
                        "{} has that text, but `containing` looks for a whole key of an object or a whole item of a list; to search the text, write `matching`",
                        fields.label()
                    ))
                } else {
                    None
                };
                Ok(ConditionResult {
                    doubt,
                    confirms_spelling: true,
                    ..result
                })
            }),
        };
        let mut result = result.unwrap_or_else(|problem| {
            let doubt = format!("cannot test {}: {problem}", fields.label());
            ConditionResult::default().with_doubt(doubt)
        });
        if let Some(doubt) = fields.doubt_about_body(value) {
            result = result.with_doubt(doubt);
        }
        result
    }
}

impl ConditionResult {
    fn with_doubt(self, doubt: String) -> Self {
        Self {
            doubt: Some(doubt),
            may_be_misspelt: false,
            ..self
        }
    }

    fn with_spelling_doubt(self, doubt: Option<String>) -> Self {
        Self {
            may_be_misspelt: doubt.is_some(),
            doubt,
            ..self
        }
    }
}

impl Fields {
    /// The value at a pointer.
    fn find(&self, value: &ValueRef) -> Result<Option<Value>, String> {
        if is_header(value) {
            let pointer = value.pointer().unwrap_or_default().to_ascii_lowercase();
            return Ok(ValueRef::at(&pointer).find(&header_object(&self.headers).into()));
        }
        if value.reads("body") {
            return Ok(value.find(&json::parse_json(&self.json_with(&json!({})))?));
        }
        Ok(value.find(&self.head.clone().into()))
    }

    async fn test_filter(
        &self,
        condition: &Condition,
        code: &Code,
    ) -> Result<ConditionResult, String> {
        let value = &condition.value;
        let filter = Filter::of(code.clone())?;
        let headers = Value::from(header_object(&self.headers));
        let input = if is_header(value) {
            headers.to_string()
        } else if filter.reads("headers") {
            self.json_with(&json!({ "headers": headers }))
        } else {
            self.json_with(&json!({}))
        };
        let output = filter.apply(&input, TextForm::String, DONE_WITHIN).await;
        let output = output.map_err(|error| {
            // The errors of jq quote its input.
            if ReceivedCredentials::new(&self.headers, &input).is_empty() {
                format!("the filter fails: {error}")
            } else {
                "the filter fails".to_owned()
            }
        })?;
        let mut result = self.compare(condition, value.find(&output).as_ref())?;

        if !result.holds && condition.is_bare_filter() {
            result.misses_threshold = compares_a_number(code, &input).await;
        }
        if !is_header(value) && self.is_undecoded {
            result.doubt = Some(self.invalid_bytes());
        } else if (is_header(value) || filter.reads("headers"))
            && let Some(name) = self.header_in_other_case(code)
        {
            result.doubt = Some(format!(
                "the filter gets the names of headers in lower case; write \"{name}\""
            ));
        } else if !result.holds
            && let Some(key) = filter.misspelt_in(&input)
        {
            result = result.with_spelling_doubt(Some(self.similar_field(key)));
        }
        Ok(result)
    }

    fn compare(
        &self,
        condition: &Condition,
        found: Option<&Value>,
    ) -> Result<ConditionResult, String> {
        let mut holds = condition.test(found);
        // Headers, parameters and the fields of a form have no types, so `2` can be a number.
        if holds.is_err()
            && let Some(text) = found.and_then(Value::as_str)
        {
            let typed = json::parse_json(text).unwrap_or_else(|_| untyped(text.to_owned()));
            let has_types = self.format == Some(BodyFormat::Json) && condition.value.reads("body");
            holds = match condition.test(Some(&typed)) {
                Err(_) if !has_types => Ok(condition.denies()),
                retried => retried.or(holds),
            };
        }
        let holds = holds.map_err(|mismatch| mismatch.to_string())?;
        let is_number = found.and_then(decimal).is_some();
        Ok(ConditionResult {
            holds,
            misses_threshold: !holds && is_number && is_threshold(condition),
            confirms_spelling: holds,
            ..ConditionResult::default()
        })
    }

    /// Why it proves nothing that the request lacks the pointer `value`, if that may be misspelt.
    fn doubt_of_spelling(&self, value: &ValueRef) -> Option<String> {
        let path: String = value
            .pointer()?
            .split('/')
            .filter(|key| regex!(r"^[A-Za-z_][A-Za-z0-9_]*$").is_match(key))
            .flat_map(|key| [".", key])
            .collect();
        // A plain path would skip the analysis of its keys.
        let filter = Filter::new(&format!("[{path}]")).ok()?;
        let key = filter.misspelt_in(&self.json_with(&json!({})))?;
        (!is_header(value)).then(|| self.similar_field(key))
    }

    fn similar_field(&self, key: &str) -> String {
        format!(
            "{} has no field `{key}`, but one with a similar name",
            self.label()
        )
    }

    /// Why the body cannot show whether it contains `value`.
    fn doubt_about_body(&self, value: &ValueRef) -> Option<String> {
        // A filter such as `tojson` reads the body without naming it.
        if is_header(value) || value.filter().is_none() && !value.reads("body") {
            return None;
        }
        let body = match &self.body {
            Ok(body) => body,
            Err(why) => return Some(why.clone()),
        };
        let reads_field = value.pointer().is_some_and(|it| it.starts_with("/body/"));
        let problem = match self.format? {
            BodyFormat::Broken => "is not valid JSON",
            BodyFormat::Text if reads_field && body != r#""""# => "is neither JSON nor a form",
            _ => return None,
        };
        Some(format!("the body of {} {problem}", self.label()))
    }

    /// A header of the request whose name `code` spells with capital letters.
    fn header_in_other_case(&self, code: &Code) -> Option<&str> {
        let code = code.with_bound_values();
        regex!("[A-Za-z0-9_-]*[A-Z][A-Za-z0-9_-]*")
            .find_iter(&code)
            .find_map(|word| {
                let mut names = self.headers.keys().map(HeaderName::as_str);
                names.find(|name| name.eq_ignore_ascii_case(word.as_str()))
            })
    }

    fn invalid_bytes(&self) -> String {
        format!("{} contains bytes that are not text", self.label())
    }

    /// The method and the path.
    fn label(&self) -> String {
        let part = |name: &str| self.head[name].as_str().unwrap_or_default();
        format!("{} {}", part("method"), part("path"))
    }
}

fn is_header(value: &ValueRef) -> bool {
    matches!(value, ValueRef::Watched { watch: Some(name), .. } if name == "headers")
}

/// Whether `condition` separates small numbers from large ones, as `> 100` does.
fn is_threshold(condition: &Condition) -> bool {
    let holds_for = |number| condition.holds(Some(&json::number(number)));
    holds_for(json::INFINITY) != holds_for(json::NEGATIVE_INFINITY)
}

/// Whether `code` ends in a threshold, as `.body.amount > 100` does, and has a number to compare.
async fn compares_a_number(code: &Code, input: &str) -> bool {
    let code = code.with_bound_values();
    let Some(parts) = regex!(r"(?s)^(.+)[<>]=?\s*-?[0-9.]+\s*$").captures(&code) else {
        return false;
    };
    let Ok(operand) = Filter::new(&parts[1]) else {
        return false;
    };
    let found = operand.apply(input, TextForm::String, DONE_WITHIN).await;
    found.is_ok_and(|it| it.is_number())
}

#[cfg(test)]
mod tests {
    use super::*;

    const JSON: &str = "content-type:application/json\n";
    const FORM: &str = "content-type:application/x-www-form-urlencoded\n";

    async fn test(condition: &str, header_lines: &str, body: &[u8]) -> ConditionResult {
        let request = StubRequest {
            method: "POST".to_owned(),
            target: "/a?page=last".to_owned(),
            header_lines: header_lines.into(),
            body: Ok(body.to_vec()),
        };
        request.test(&condition.parse().unwrap()).await
    }

    #[tokio::test]
    async fn only_a_number_can_miss_a_threshold() {
        for (condition, misses_threshold) in [
            ("/body/amount > 100", true),
            ("/body/amount < 100", true),
            ("`.body.amount` >= 101", true),
            ("`.body.amount > 100`", true),
            ("/body/amount >= 100", false),
            ("/body/amount = 7", false),
            ("/body/amout > 100", false),
            ("`.body.amout > 100`", false),
            ("/body/kind = refund", false),
            (r#"`.body.kind == "refund" and .body.amount > 7`"#, false),
        ] {
            let result = test(condition, JSON, br#"{"amount": 100, "kind": "sale"}"#).await;
            assert_eq!(result.misses_threshold, misses_threshold, "{condition}");
        }
    }

    #[tokio::test]
    async fn a_part_that_cannot_be_read_proves_nothing() {
        let brotli = "content-encoding:br\n";
        for (condition, headers, body) in [
            ("/body/id = 7", brotli, &b"x"[..]),
            (r#"`tojson | contains("7")`"#, brotli, b"x"),
            ("/body/id = 7", JSON, br#"{"id": 7"#),
            ("/body/id = 7", FORM, br#"{"id": 7"#),
            ("/body/id = 7", "", b"<id>7</id>"),
            ("/body/id = 7", JSON, br#"{"id": [7]}"#),
            ("/body containing card", "", b"\x1f\x8b\x08"),
            ("/body containing 4242", JSON, br#"{"card": "4242-4242"}"#),
            ("/body containing 4242", JSON, br#"[{"card": "4242-4242"}]"#),
            ("/body containing 4242", FORM, b"card=4242-4242"),
            ("/body/name = René", FORM, b"name=Ren%E9"),
            ("`.body.id | any`", JSON, br#"{"id": 7}"#),
            ("`.body.amont == 7`", JSON, br#"{"amount": 7}"#),
            (r#"headers`has("Content-Type")`"#, JSON, b"{}"),
        ] {
            let result = test(condition, headers, body).await;
            assert!(result.doubt.is_some(), "{condition}: {result:?}");
        }
    }

    #[tokio::test]
    async fn the_readable_parts_of_a_request_are_certain() {
        let brotli = "content-encoding:br\n";
        for (condition, headers, body, holds) in [
            ("/query/page = last", brotli, &b"x"[..], true),
            ("/query/page = 2", brotli, b"x", false),
            ("headers/Content-Encoding = br", brotli, b"x", true),
            ("headers containing content-encoding", brotli, b"x", true),
            (r#"`.headers | has("content-type")`"#, JSON, b"{}", true),
            ("/body/id = 7", "", b"", false),
            ("/body/id = 7", JSON, b"{}", false),
            ("/body containing card", JSON, br#"{"card": 1}"#, true),
            ("/body containing card", JSON, br#"{"cash": 1}"#, false),
            ("/body containing new", JSON, br#"["renewed"]"#, false),
            ("/body/id = 7", FORM, b"id=7&name=Ren%E9", true),
        ] {
            let result = test(condition, headers, body).await;
            assert_eq!((result.holds, result.doubt), (holds, None), "{condition}");
        }
    }
}
