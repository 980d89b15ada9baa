//! The error that a response reports, and the assertions that count as reading it.
//!
//! `{"id": 7, "error": "the payment has failed"}` has an id, but a scenario that only checks that
//! id has overlooked a failure. So an error must be read by an assertion about the error itself.

use trellis_requests::{
    Condition, Fields, RequestKind, ValueRef, has_text, is_outcome,
    json::{self, Value},
};

use super::{Part, Response, Section, apply};

/// How a response reports an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// By its status, or its exit code.
    Status,
    /// By an error of JSON-RPC in the body of a successful HTTP response.
    JsonRpc,
    /// By a body that the key `error` of the application file matches.
    Declared,
    /// By a body that only looks like an error.
    Suspected,
}

impl Response {
    /// How it reports an error, if it does.
    pub fn error_kind(&self) -> Option<ErrorKind> {
        let Self { client, answer, .. } = self;
        if !answer.is_success && !answer.has_good_status() {
            Some(ErrorKind::Status)
        } else if !self.is_list() && answer.is_rpc_error() {
            Some(ErrorKind::JsonRpc)
        } else if answer.is_success || client.is_only_denial(answer) {
            None
        } else if client.is_unknown(answer) {
            Some(ErrorKind::Suspected)
        } else {
            Some(ErrorKind::Declared)
        }
    }

    /// Whether an assertion that has found `part` at `value` is about the error.
    ///
    /// If Trellis only suspects an error, any assertion about the body shows that the user expects
    /// it.
    pub fn is_error_at(&self, value: &ValueRef, part: &Part) -> bool {
        let section = Section::of(value).unwrap_or(Section::Body);
        let pointer = value.pointer().unwrap_or_default();
        match self.error_kind() {
            // gRPC and JSON-RPC repeat their status in the body.
            Some(ErrorKind::Status) => match (section, &self.request.kind) {
                (Section::Body, RequestKind::Grpc { .. }) => value.reads("code"),
                (Section::Body, RequestKind::JsonRpc { .. }) => {
                    pointer == "/error/code" || value.filter().is_some() && value.reads("code")
                }
                _ => section == Section::Status,
            },
            _ if section != Section::Body || part.hides_error => false,
            Some(ErrorKind::JsonRpc | ErrorKind::Declared)
                if value.filter().is_none() && !self.request.has_filter() =>
            {
                self.leads_to_error(pointer)
            }
            // A filter that does not read the error has set `hides_error`.
            _ => true,
        }
    }

    /// Whether an assertion with this `condition`, which has found `part`, is about the error.
    pub async fn is_error_asserted_by(&self, condition: &Condition, part: &Part) -> bool {
        // `status != 404` says nothing about a 500, whereas `status < 500` accepts a 404 on
        // purpose.
        let is_http = matches!(
            self.request.kind,
            RequestKind::Http { .. } | RequestKind::WebSocket { .. }
        );
        let success = [Value::from(if is_http { 200 } else { 0 }), "OK".into()];
        let accepts_success = self.error_kind() == Some(ErrorKind::Status)
            && condition.value.filter().is_none()
            && !condition.is_upper_bound()
            && success.iter().any(|status| condition.holds(Some(status)));
        !accepts_success
            && self.is_error_at(&condition.value, part)
            && !self.would_hold_without_error(condition).await
    }

    /// Whether `condition` is a filter that only rules out some errors, as
    /// `.errors // [] | all(.code != 13)` does.
    async fn would_hold_without_error(&self, condition: &Condition) -> bool {
        let body = &self.answer.value;
        let (Some(ErrorKind::Declared | ErrorKind::JsonRpc), Some(code), Some(names)) = (
            self.error_kind(),
            condition.value.filter(),
            self.error_fields(body),
        ) else {
            return false;
        };
        let mut rest = body.as_object().cloned().unwrap_or_default();
        rest.retain(|name, _| !names.contains(&name.as_str()));
        let found = apply(&condition.value, code, rest.into()).await;
        found.is_ok_and(|found| condition.holds(found.as_ref()))
    }

    /// Whether an assertion that has found `text` in the body is about the error.
    pub fn is_error_text(&self, text: &str) -> bool {
        match self.error_kind() {
            Some(ErrorKind::Status) => false,
            Some(ErrorKind::JsonRpc | ErrorKind::Declared) => {
                let Ok(body) = json::parse_json(self.received.body()) else {
                    return true;
                };
                if text == self.answer.text.trim() {
                    return true;
                }
                // The text may have the spelling of JSON, as in `"error":"late"`.
                let names_error = Fields::of(self.received.body())
                    .names()
                    .any(|name| self.is_error_field(name) && text.contains(name));
                names_error || self.has_in_error(&body, text)
            }
            Some(ErrorKind::Suspected) | None => true,
        }
    }

    /// Whether `pointer` takes the error's field in each object that has one.
    fn leads_to_error(&self, pointer: &str) -> bool {
        let mut value = &self.answer.value;
        for key in pointer.split('/').skip(1).filter(|key| !key.is_empty()) {
            if let Some(names) = self.error_fields(value)
                && !names.contains(&key)
            {
                return false;
            }
            let Some(inner) = value.pointer(&format!("/{key}")) else {
                break;
            };
            value = inner;
        }
        true
    }

    fn has_in_error(&self, value: &Value, text: &str) -> bool {
        match self.error_fields(value) {
            Some(names) => names
                .into_iter()
                .any(|name| self.has_in_error(&value[name], text)),
            None => has_text(&value.to_string(), text),
        }
    }

    /// The fields of `value` that describe the error. `None` if the whole value does, as far as is
    /// known.
    fn error_fields<'a>(&self, value: &'a Value) -> Option<Vec<&'a str>> {
        let names = || {
            value
                .as_object()
                .into_iter()
                .flatten()
                .map(|(name, _)| name.as_str())
        };
        // An object such as `{"code": 7, "message": "busy"}` consists of nothing but the error.
        if names().all(is_outcome) {
            return None;
        }
        let fields: Vec<_> = names().filter(|name| self.is_error_field(name)).collect();
        (!fields.is_empty()).then_some(fields)
    }

    fn is_error_field(&self, name: &str) -> bool {
        let declared = self.client.file.error.as_ref();
        declared.is_some_and(|filter| filter.reads(name))
            || name == "error" && self.answer.is_rpc_error()
    }
}
