//! Requests and commands, in the syntax of application files and features.
//!
//! `GET /health`, `GET admin:/peers | length`, `rpc getblockhash [0]`, `ws /feed`, `grpc shop.Orders/Place`, `run redis-cli -p {{ node.client.port }} info`.

pub(crate) mod answer;
pub(crate) mod condition;
pub(crate) mod cookies;
pub(crate) mod credentials;
pub(crate) mod error;
pub(crate) mod error_filter;
pub mod events;
pub mod grpc;
pub(crate) mod guess;
pub(crate) mod parts;
pub(crate) mod payload;
pub(crate) mod reader;
pub(crate) mod received;
pub mod rpc;
pub(crate) mod spelling;
pub mod streams;
pub(crate) mod stub_request;
pub(crate) mod undecoded;
pub mod wording;

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use reqwest::Method;
use trellis_domain::KindName;

use crate::{
    data::{self, filter::Filter},
    request::{
        answer::Answer,
        cookies::CookieJar,
        guess::signs::{Fields, is_outcome},
        payload::Payload,
    },
};

/// The default port.
pub const HTTP: &str = "http";
/// The port with the metrics, if a node has it.
pub const METRICS: &str = "metrics";
/// The methods of requests.
const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

/// An HTTP request to a node, or a command that is run against it. Its texts may be templates.
#[derive(Debug, Clone)]
pub struct Request {
    #[doc(hidden)]
    pub kind: RequestKind,
    #[doc(hidden)]
    pub protocol: Protocol,
    #[doc(hidden)]
    pub filter: Option<Arc<Filter>>,
    /// Whether the values that its templates insert are escaped.
    #[doc(hidden)]
    pub escapes: bool,
    #[doc(hidden)]
    pub follows_redirects: bool,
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
    /// The standard input of a command.
    #[doc(hidden)]
    pub input: Option<String>,
    /// A form or a file in place of the body.
    #[doc(hidden)]
    pub payload: Option<Arc<Payload>>,
    #[doc(hidden)]
    pub cookies: Option<Arc<CookieJar>>,
    /// The call in its body, if it is JSON-RPC.
    #[doc(hidden)]
    pub rpc: Option<rpc::Call>,
    #[doc(hidden)]
    pub stream: Option<streams::Streaming>,
    /// The streams of its scenario. Only the request of a step has them.
    #[doc(hidden)]
    pub open: Weak<streams::OpenStreams>,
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

/// What a request to a port speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// HTTP. A command has this too.
    Plain,
    /// A WebSocket, whose body is a message.
    Socket,
    /// gRPC, whose path is the method.
    Grpc,
}

/// What a request sends, and to whom.
#[derive(Debug, Clone)]
pub enum RequestKind {
    /// A request to a port of the node.
    Http {
        /// Such as `GET`.
        method: Method,
        /// The name of the port.
        port: String,
        /// With its query.
        path: String,
        /// By their names.
        headers: BTreeMap<String, String>,
        /// `None` also for a form or a file.
        body: Option<String>,
    },
    /// A local program with its arguments, run without a shell.
    Command(String),
    /// The name of a value that the driver of `[client]` reports.
    Driver(String),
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
        let (first, rest) = call.split_once(' ').unwrap_or((call, ""));
        let rest = rest.trim();
        let invalid = || {
            format!(
                "{call:?} is neither a request such as `GET /health`, `GET admin:/health`, `rpc METHOD`, `ws /feed` or `grpc SERVICE/METHOD` nor a command such as `run check --now`"
            )
        };
        let http = |method, port, path: &str, body| RequestKind::Http {
            method,
            port: data::fill_text(port),
            path: path.to_owned(),
            headers: BTreeMap::new(),
            body,
        };
        let mut rpc = None;
        let kind = match first {
            "rpc" => {
                let (port, path, call) = rpc::Call::parse(rest)?;
                http(Method::POST, port, path, Some(rpc.insert(call).body()))
            }
            "run" if !rest.is_empty() => {
                data::escape::check_operators(rest)?;
                RequestKind::Command(rest.to_owned())
            }
            "driver" => {
                let is_letter = |c: char| c.is_alphanumeric() || "_-".contains(c);
                if rest.is_empty() || !rest.chars().all(is_letter) {
                    return Err(format!(
                        "{call:?} does not name one value; expected a word, as in `driver status`"
                    ));
                }
                RequestKind::Driver(rest.to_owned())
            }
            "grpc" => {
                let (port, path) = grpc::parse(rest)?;
                http(Method::POST, port, &path, None)
            }
            _ if first == "ws" || METHODS.contains(&first) => {
                let (port, path) = rest.split_at(path_start(rest).ok_or_else(invalid)?);
                let port = match port.strip_suffix(':') {
                    Some(port) if !port.is_empty() => port,
                    None if port.is_empty() => HTTP,
                    _ => return Err(invalid()),
                };
                let method = first.replace("ws", "GET").parse().map_err(|_| invalid())?;
                http(method, port, path, None)
            }
            _ => return Err(invalid()),
        };
        let protocol = match first {
            "ws" => Protocol::Socket,
            "grpc" => Protocol::Grpc,
            _ => Protocol::Plain,
        };
        Ok(Self {
            protocol,
            escapes: rpc.is_some(),
            rpc,
            ..Self::new(kind, filter, text.trim())
        })
    }

    fn new(kind: RequestKind, filter: Option<Arc<Filter>>, text: &str) -> Self {
        Self {
            kind,
            protocol: Protocol::Plain,
            filter,
            escapes: false,
            follows_redirects: true,
            expected: None,
            is_for_metrics: false,
            finds_metrics_port: false,
            is_bare_probe: false,
            is_text: false,
            answer_within: None,
            input: None,
            payload: None,
            cookies: None,
            rpc: None,
            stream: None,
            open: Weak::new(),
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
        self.changed(|it| {
            it.follows_redirects = !(300..400).contains(&status);
            it.expected = Some(status);
        })
    }

    /// A command, with its arguments. Only its exit code says whether it has succeeded.
    pub fn command(text: &str) -> Self {
        let kind = RequestKind::Command(text.to_owned());
        Self::new(kind, None, &format!("run {text}")).expecting(0)
    }

    /// The same request with a body, which is the standard input of a command, and the parameters of `rpc`.
    #[must_use]
    pub fn with_body(self, text: impl Into<String>) -> Self {
        let text = text.into();
        self.changed(|it| it.set_body(&text))
    }

    fn set_body(&mut self, text: &str) {
        let text = Some(text.to_owned());
        match &mut self.kind {
            RequestKind::Http { body, .. } => {
                if let Some(call) = &mut self.rpc {
                    call.params = text;
                    *body = Some(call.body());
                } else {
                    *body = text;
                    self.payload = None;
                }
            }
            RequestKind::Command(_) => self.input = text,
            RequestKind::Driver(_) => {}
        }
    }

    /// A copy whose [`templates`](Self::templates) are changed.
    #[doc(hidden)]
    #[must_use]
    pub fn with_templates(&self, change: impl FnMut(&mut String)) -> Self {
        let mut copy = self.clone();
        match &mut copy.kind {
            RequestKind::Http {
                path,
                headers,
                body,
                ..
            } => {
                let more = headers.values_mut().chain(body);
                std::iter::once(path).chain(more).for_each(change);
            }
            RequestKind::Command(command) => {
                let texts = std::iter::once(command).chain(&mut copy.input);
                texts.for_each(change);
            }
            RequestKind::Driver(_) => {}
        }
        copy
    }

    /// The same request with more headers. Each replaces one of its name in any letter case.
    #[must_use]
    pub fn with_headers(self, more: BTreeMap<String, String>) -> Self {
        self.changed(|it| {
            if let RequestKind::Http { headers, .. } = &mut it.kind {
                headers.retain(|name, _| !more.keys().any(|it| it.eq_ignore_ascii_case(name)));
                headers.extend(more.clone());
            }
        })
    }

    /// Whether it is `rpc` with parameters, which a body would replace.
    pub fn has_params(&self) -> bool {
        self.rpc.as_ref().is_some_and(|it| it.params.is_some())
    }

    /// Whether a jq filter selects from its answer.
    pub fn has_filter(&self) -> bool {
        self.forms().any(|it| it.filter.is_some())
    }

    /// Whether it is safe to poll.
    #[doc(hidden)]
    pub fn is_repeatable(&self) -> bool {
        self.forms().all(|it| match &it.kind {
            RequestKind::Http { method, .. } => {
                method == "GET" || method == "HEAD" || it.protocol == Protocol::Grpc
            }
            RequestKind::Command(_) | RequestKind::Driver(_) => true,
        })
    }

    /// Whether it speaks `protocol` to any kind of node.
    #[doc(hidden)]
    pub fn speaks(&self, protocol: Protocol) -> bool {
        self.forms().any(|it| it.protocol == protocol)
    }

    /// The name of its port; `None` for a command.
    #[doc(hidden)]
    pub fn port(&self) -> Option<&str> {
        match &self.kind {
            RequestKind::Http { port, .. } => Some(port),
            RequestKind::Command(_) | RequestKind::Driver(_) => None,
        }
    }

    /// Every text that may be a template.
    #[doc(hidden)]
    pub fn templates(&self) -> Vec<&str> {
        match &self.kind {
            RequestKind::Http {
                path,
                headers,
                body,
                ..
            } => {
                let fields = self.payload.iter().flat_map(|it| it.templates());
                let more = headers.values().chain(body).chain(fields);
                std::iter::once(path)
                    .chain(more)
                    .map(String::as_str)
                    .collect()
            }
            RequestKind::Command(command) => {
                let texts = std::iter::once(command).chain(&self.input);
                texts.map(String::as_str).collect()
            }
            RequestKind::Driver(name) => vec![name],
        }
    }

    /// The source text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Its identity: text, headers, body, and how the answer is read.
    #[doc(hidden)]
    pub fn key(&self) -> String {
        let reading = (self.follows_redirects, self.is_for_metrics, self.is_text);
        let extras = (
            self.payload.as_ref().map(Arc::as_ptr),
            self.cookies.is_some(),
        );
        let options = (
            reading,
            extras,
            self.expected,
            self.answer_within,
            &self.input,
            self.stream.as_ref().map(|it| &it.message),
            // Its text abridges long values.
            self.filter.as_ref().map(|it| &it.code().text),
        );
        let variants = self.variants.iter().flat_map(|it| &it.by_kind);
        let variants: Vec<_> = variants.map(|(kind, it)| (kind, it.key())).collect();
        format!("{} {:?} {options:?} {variants:?}", self.text, self.kind)
    }
}

/// Where the path of `admin:/health` begins. A recorded link may stand for it, as in `{{ location }}`.
fn path_start(target: &str) -> Option<usize> {
    let slash = target.find('/');
    let head = &target[..slash.unwrap_or(target.len())];
    // A colon in a parameter after the link, as in `&digest=sha256:5f`, does not end the name of a port.
    if data::begins_with_value(head) && !head.ends_with(':') {
        return Some(0);
    }
    let after_port = head.find(':').map_or(0, |colon| colon + 1);
    data::begins_with_value(&head[after_port..])
        .then_some(after_port)
        .or(slash)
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
