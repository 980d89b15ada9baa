//! Requests and commands, in the syntax of application files and features.
//!
//! `GET /health`, `GET admin:/peers | length`, `rpc getblockhash [0]`, `ws /feed`, `grpc shop.Orders/Place`, `run redis-cli -p {{ node.client.port }} info`.

pub(crate) mod answer;
pub(crate) mod condition;
pub(crate) mod cookies;
pub(crate) mod credentials;
pub(crate) mod error;
pub(crate) mod error_filter;
pub mod grpc;
pub(crate) mod guess;
pub(crate) mod kind;
pub mod messages;
pub(crate) mod parts;
pub(crate) mod payload;
pub(crate) mod reader;
pub(crate) mod received;
pub mod rpc;
pub(crate) mod spelling;
pub mod streams;
pub(crate) mod stub_request;
pub mod undecoded;
pub mod wording;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use trellis_domain::KindName;

use crate::{
    data::{self, filter::Filter},
    request::{
        answer::Answer,
        guess::signs::{Fields, is_outcome},
        kind::{Body, RequestKind},
    },
};

/// The default port.
pub const HTTP: &str = "http";
/// The port with the metrics, if a node has it.
pub const METRICS: &str = "metrics";

/// An HTTP request to a node, or a command that is run against it. Its texts may be templates.
#[derive(Debug, Clone)]
pub struct Request {
    #[doc(hidden)]
    pub kind: RequestKind,
    #[doc(hidden)]
    pub filter: Option<Arc<Filter>>,
    /// Whether the values that its templates insert are escaped.
    #[doc(hidden)]
    pub escapes: bool,
    /// The status or exit code that the user expects. No guess overrules it.
    #[doc(hidden)]
    pub expected: Option<i32>,
    /// Whether the answer is the text of metrics, which may look like a table.
    #[doc(hidden)]
    pub is_for_metrics: bool,
    /// Whether it goes to the port `metrics`, or else to `http`, whichever the node has.
    #[doc(hidden)]
    pub finds_metrics_port: bool,
    /// Whether it is a probe without a condition.
    #[doc(hidden)]
    pub is_bare_probe: bool,
    /// Whether the answer is one string.
    #[doc(hidden)]
    pub is_text: bool,
    /// Its own time limit, which replaces that of the caller.
    #[doc(hidden)]
    pub answer_within: Option<Duration>,
    /// Set if the request is known to be a stream before it is sent.
    #[doc(hidden)]
    pub stream: Option<streams::Streaming>,
    /// Set if it has a name in a file with kinds.
    variants: Option<Box<Variants>>,
    text: String,
}

/// The forms of a named request, for each kind that has it.
#[derive(Debug, Clone)]
struct Variants {
    /// Such as `the watch "status"`.
    name: String,
    by_kind: Vec<(Option<KindName>, Request)>,
}

impl Request {
    /// Whether the file says how long its answer may take.
    #[doc(hidden)]
    pub fn has_time_limit(&self) -> bool {
        self.answer_within.is_some()
    }

    /// Parses a request or a command.
    ///
    /// # Errors
    /// Invalid text, with the expected syntax.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (call, filter) = match split_filter(text) {
            Some((call, filter)) => (call.trim(), Some(Arc::new(Filter::new(filter.trim())?))),
            None => (text.trim(), None),
        };
        let kind = RequestKind::parse(call)?;
        Ok(Self {
            escapes: matches!(kind, RequestKind::JsonRpc { .. }),
            ..Self::new(kind, filter, text.trim())
        })
    }

    fn new(kind: RequestKind, filter: Option<Arc<Filter>>, text: &str) -> Self {
        Self {
            kind,
            filter,
            escapes: false,
            expected: None,
            is_for_metrics: false,
            finds_metrics_port: false,
            is_bare_probe: false,
            is_text: false,
            answer_within: None,
            stream: None,
            variants: None,
            text: data::fill_text(text),
        }
    }

    /// The request that is another one for each kind; `None` if no kind has it.
    #[doc(hidden)]
    pub fn of_variants(name: &str, by_kind: Vec<(Option<KindName>, Self)>) -> Option<Self> {
        let first = by_kind.first()?.1.clone();
        let name = name.to_owned();
        Some(Self {
            variants: Some(Box::new(Variants { name, by_kind })),
            ..first
        })
    }

    /// Its form for the nodes of `kind`.
    ///
    /// # Errors
    /// Its name, if that kind does not have it.
    #[doc(hidden)]
    pub fn for_kind(&self, kind: Option<&KindName>) -> Result<&Self, &str> {
        let Some(variants) = &self.variants else {
            return Ok(self);
        };
        let found = variants.by_kind.iter().find(|(it, _)| it.as_ref() == kind);
        found.map(|(_, request)| request).ok_or(&variants.name)
    }

    /// Itself and its forms for all kinds.
    fn forms(&self) -> impl Iterator<Item = &Self> {
        let variants = self.variants.iter().flat_map(|it| &it.by_kind);
        std::iter::once(self).chain(variants.map(|(_, request)| request))
    }

    fn changed(mut self, change: impl Fn(&mut Self)) -> Self {
        change(&mut self);
        for (_, variant) in self.variants.iter_mut().flat_map(|it| &mut it.by_kind) {
            change(variant);
        }
        self
    }

    /// The same request for an operation: its filter may confirm it by the absence of a key, as `.errors | length == 0` does.
    #[doc(hidden)]
    #[must_use]
    pub fn with_plain_jq(self) -> Self {
        self.changed(|it| it.filter = it.filter.take().map(|it| Arc::new(it.as_plain_jq())))
    }

    /// The longest time limit that the file sets for it.
    #[doc(hidden)]
    pub fn longest_limit(&self) -> Option<Duration> {
        self.forms().filter_map(|it| it.answer_within).max()
    }

    /// Whether `answer` is a success that its filter does not deny by `false`, `null` or no result.
    #[doc(hidden)]
    pub fn confirms(&self, answer: &Answer) -> bool {
        let value = &answer.value;
        let is_denied = value.is_null() || *value == false || value.is_missing();
        answer.is_success && !(self.filter.is_some() && is_denied)
    }

    /// Whether it has a filter that looks at a field with this name.
    #[doc(hidden)]
    pub fn reads(&self, name: &str) -> bool {
        self.filter.as_ref().is_some_and(|it| it.reads(name))
    }

    /// Whether its filter looks at what these `fields` say about the outcome, and so deals with errors itself.
    #[doc(hidden)]
    pub fn reads_outcome(&self, fields: &Fields) -> bool {
        fields.names().any(|it| is_outcome(it) && self.reads(it))
    }

    /// The request for the metrics of an application without a watch called `metrics`.
    #[doc(hidden)]
    pub fn metrics(has_own_port: bool) -> Self {
        let port = if has_own_port { "metrics:" } else { "" };
        Self {
            finds_metrics_port: true,
            ..Self::parse(&format!("GET {port}/metrics")).expect("it is a request")
        }
    }

    /// The same request for a caller that expects `status`. An expected redirect is not followed.
    #[must_use]
    pub fn expecting(self, status: i32) -> Self {
        self.changed(|it| it.expected = Some(status))
    }

    /// Whether redirects are followed. A caller that expects a redirect wants to see it.
    #[doc(hidden)]
    pub fn follows_redirects(&self) -> bool {
        !matches!(self.expected, Some(300..400))
    }

    /// A command, with its arguments. Only its exit code says whether it has succeeded.
    pub fn command(text: &str) -> Self {
        let kind = RequestKind::Command {
            line: text.to_owned(),
            input: None,
        };
        Self::new(kind, None, &format!("run {text}")).expecting(0)
    }

    /// The same request with a body, which is the standard input of a command, and the parameters of `rpc`.
    #[must_use]
    pub fn with_body(self, text: impl Into<String>) -> Self {
        let text = text.into();
        self.changed(|it| it.kind.set_body(Body::Text(text.clone())))
    }

    /// A copy whose [`templates`](Self::templates) are changed.
    #[doc(hidden)]
    #[must_use]
    pub fn with_templates(&self, change: impl FnMut(&mut String)) -> Self {
        let mut copy = self.clone();
        copy.kind.change_templates(change);
        copy
    }

    /// The same request with more headers. Each replaces one of its name in any letter case.
    #[must_use]
    pub fn with_headers(self, more: BTreeMap<String, String>) -> Self {
        self.changed(|it| {
            if let Some(to) = it.kind.destination_mut() {
                to.headers
                    .retain(|name, _| !more.keys().any(|it| it.eq_ignore_ascii_case(name)));
                to.headers.extend(more.clone());
            }
        })
    }

    /// Whether it is `rpc` with parameters, which a body would replace.
    pub fn has_params(&self) -> bool {
        matches!(&self.kind, RequestKind::JsonRpc { call, .. } if call.params.is_some())
    }

    /// Whether a jq filter selects from its answer.
    pub fn has_filter(&self) -> bool {
        self.forms().any(|it| it.filter.is_some())
    }

    /// Whether it is safe to poll.
    #[doc(hidden)]
    pub fn is_repeatable(&self) -> bool {
        self.forms().all(|it| match &it.kind {
            RequestKind::Http { method, .. } => method == "GET" || method == "HEAD",
            RequestKind::JsonRpc { .. } => false,
            _ => true,
        })
    }

    /// Whether the request is a gRPC call for any kind of node.
    #[doc(hidden)]
    pub fn is_grpc(&self) -> bool {
        self.forms()
            .any(|it| matches!(it.kind, RequestKind::Grpc { .. }))
    }

    /// Whether the request opens a WebSocket for any kind of node.
    #[doc(hidden)]
    pub fn is_websocket(&self) -> bool {
        self.forms()
            .any(|it| matches!(it.kind, RequestKind::WebSocket { .. }))
    }

    /// The name of its port; `None` for a command.
    #[doc(hidden)]
    pub fn port(&self) -> Option<&str> {
        self.kind.destination().map(|to| to.port.as_str())
    }

    /// The standard input, if it is a command.
    #[doc(hidden)]
    pub fn input(&self) -> Option<&String> {
        match &self.kind {
            RequestKind::Command { input, .. } => input.as_ref(),
            _ => None,
        }
    }

    /// Every text that may be a template.
    #[doc(hidden)]
    pub fn templates(&self) -> Vec<&str> {
        self.kind.templates()
    }

    /// The source text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Its identity: text, headers, body, and how the answer is read.
    #[doc(hidden)]
    pub fn key(&self) -> String {
        let options = (
            self.is_for_metrics,
            self.is_text,
            self.expected,
            self.answer_within,
            self.stream.as_ref().map(|it| &it.message),
            // Its text abridges long values.
            self.filter.as_ref().map(|it| &it.code().text),
        );
        let variants = self.variants.iter().flat_map(|it| &it.by_kind);
        let variants: Vec<_> = variants.map(|(kind, it)| (kind, it.key())).collect();
        format!("{} {:?} {options:?} {variants:?}", self.text, self.kind)
    }
}

/// Splits at the first ` | ` that is neither a filter of a template, as in `{{ key | base64 }}`, nor within the quotes of a command or of parameters.
pub fn split_filter(text: &str) -> Option<(&str, &str)> {
    let bars = text.match_indices(" | ");
    let mut parts = bars.map(|(at, bar)| (&text[..at], &text[at + bar.len()..]));
    let is_command = text.trim_start().starts_with("run ");
    let is_rpc = text.trim_start().starts_with("rpc ");
    parts.find(|(call, _)| {
        let is_in_tag = call.rfind("{{") > call.rfind("}}") || call.rfind("{%") > call.rfind("%}");
        let is_in_string = is_rpc && data::ends_in_json_string(call);
        !is_in_tag && !is_in_string && (!is_command || shlex::split(call).is_some())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_and_commands_are_parsed() {
        let port = |text| Request::parse(text).unwrap().port().map(str::to_owned);
        assert_eq!(port("GET /health").as_deref(), Some("http"));
        assert_eq!(port("POST admin:/a/{{ b }} | .c").as_deref(), Some("admin"));
        assert_eq!(port("run check --now"), None);
        for invalid in [
            "GET health",
            "get /health",
            "run",
            "GET admin/x:/y",
            "GET :/x",
            "",
        ] {
            assert!(Request::parse(invalid).is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn a_filter_of_a_template_is_not_a_jq_filter() {
        let request = Request::parse("GET /{{ key | base64 }} | .a | .b").unwrap();
        assert_eq!(request.templates(), ["/{{ key | base64 }}"]);
        assert!(request.filter.is_some());
    }

    #[test]
    fn a_pipe_in_quotes_is_not_a_filter() {
        let request = Request::parse("run sh -c 'a | b' | .c").unwrap();
        assert_eq!(request.templates(), ["sh -c 'a | b'"]);
        assert!(request.filter.is_some());
        let request = Request::parse(r#"rpc a ["\" | b"] | .c"#).unwrap();
        assert!(request.templates()[1].contains(" | b") && request.filter.is_some());
    }

    #[test]
    fn requests_with_different_bodies_are_not_the_same() {
        let request = |body: &str| Request::parse("POST /").unwrap().with_body(body);
        assert_ne!(request("getinfo").key(), request("getpeers").key());
        assert_eq!(request("getinfo").text(), "POST /");
    }
}
