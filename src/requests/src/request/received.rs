//! How the bytes of a response or of a command's output become a value.

use std::{fmt::Write as _, process::ExitStatus, sync::Arc, time::Duration};

use encoding_rs::{Encoding, UTF_8};
use node_http::{is_json, media_type_in};
use readable::shortened;
use regex::regex;
use reqwest::{StatusCode, header::HeaderMap};
use serde::de::IgnoredAny;
use url::Url;

use crate::{
    data::{
        json::{self, JsonError, Value},
        text::{TextForm, conceal_keys, parse_text},
    },
    request::{
        Request,
        answer::Answer,
        error::RequestError,
        messages::{Framer, Messages, has_events},
        rpc::{self, Reply},
        undecoded::{Omitted, Undecoded},
    },
};

/// How many characters an error shows of a response that should be JSON-RPC, but may be a page.
const RPC_CHARS_MAX: usize = 200;

/// An answer before it is parsed or filtered.
#[derive(Clone)]
pub struct Received {
    /// The status and the text. The value is not set yet.
    pub answer: Answer,
    text_form: TextForm,
    /// Whether a text is its own value. For the public API, lines such as `role:master` are a
    /// table.
    pub keeps_text: bool,
    /// Whether a redirect was followed to get this response.
    pub was_redirected: bool,
    /// The target of a redirect with 307 or 308 that was not followed.
    pub location: Option<Url>,
    /// The path and the query that it answers, against which its links are resolved.
    pub target: Option<String>,
    /// The headers of a response.
    pub headers: HeaderMap,
    /// The status of a response, which an error of JSON-RPC does not replace.
    pub http_status: Option<StatusCode>,
    /// The length of the text without stderr.
    length: usize,
    /// Why the text is not what the node meant.
    problem: Option<String>,
    /// The parts that Trellis could not decode, or has dropped. Each message has its own.
    pub undecoded: Vec<Undecoded>,
    /// What the node has sent beside the answer.
    pub omitted: Vec<Omitted>,
    /// The messages, if this is a stream. The text is their JSON list.
    pub messages: Option<Messages>,
    /// How many messages an earlier step had read before the node restarted, or the call ended.
    pub outdated: Option<usize>,
    /// The status with which the node has ended that stream. An error there leaves its messages
    /// readable.
    pub last_status: Option<i32>,
    /// How much of the body has arrived.
    pub extent: Extent,
    is_declared_json: bool,
}

/// How much of its body an answer has.
#[derive(Clone, PartialEq, Eq)]
pub enum Extent {
    /// All of it.
    Whole,
    /// The beginning of a stream that goes on.
    Open,
    /// The messages of a stream that has ended by itself, in this way.
    Ended(String),
    /// The messages of a stream whose node has been down since it was opened, or is paused.
    Interrupted,
    /// The events of a new connection, beside one that an earlier step has opened in another way.
    Second,
    /// The messages of a stream that an assertion opened only after this step.
    Late(String),
    /// No message of a command, which may not have reached its node.
    Unconnected,
}

impl Received {
    /// A response with this decompressed `body`.
    pub fn of_response(status: StatusCode, headers: HeaderMap, body: &[u8]) -> Self {
        if has_events(&headers) {
            let mut framer = Framer::new(&headers);
            let events: Vec<_> = framer.push(body).into_iter().map(Arc::new).collect();
            // A server may choose the media type before it fails, and then send an ordinary error.
            if status.is_success() || !events.is_empty() {
                let mut received = Self::of_messages(status, headers, Messages::new(&events, true));
                received.omitted.push(framer.omitted());
                return received;
            }
        }
        let mut received = Self::decoded(body, charset_in(&headers));
        received.is_declared_json = media_type_in(&headers).as_ref().is_some_and(is_json);
        received.with_head(status, headers)
    }

    /// A stream whose answer is the list of its `messages`.
    pub fn of_messages(status: StatusCode, headers: HeaderMap, messages: Messages) -> Self {
        let mut received = Self::of_driver(true, messages.json());
        received.text_form = TextForm::Messages;
        received.messages = Some(messages);
        received.with_head(status, headers)
    }

    /// Adds the trailers of an HTTP response. Conditions read them among the headers.
    pub fn add_trailers(&mut self, trailers: &HeaderMap) {
        if trailers.is_empty() {
            return;
        }
        self.omitted
            .push(Omitted::from_fields("a trailer", trailers));
        for (name, value) in trailers {
            self.headers.append(name, value.clone());
        }
    }

    /// The parts that could not be decoded, as far as they matter to a step that reads `pointer`.
    pub fn undecoded_for(&self, pointer: &str) -> Vec<Undecoded> {
        let mut parts = self.undecoded.clone();
        parts.extend(self.messages.iter().flat_map(|it| it.undecoded(pointer)));
        parts
    }

    /// Why it proves nothing that the answer does not contain `text`.
    pub fn doubt_of_absence(&self, text: &str) -> Option<String> {
        if let Some(part) = self.undecoded_for("").first() {
            return Some(part.doubt());
        }
        // Only delivered events have a type.
        if self
            .messages
            .as_ref()
            .is_some_and(|it| it.is_search_for_type(text))
        {
            return None;
        }
        // UTF-16 without a byte order mark is valid UTF-8, with a zero beside each letter of ASCII.
        let body = self.body();
        if (body.contains('\0') || body.contains(r"\u0000"))
            && body.replace('\0', "").replace(r"\u0000", "").contains(text)
        {
            return Some(
                "the answer contains this text with zero bytes between its letters, as in UTF-16"
                    .to_owned(),
            );
        }
        self.omitted.iter().find_map(|it| it.doubt_of_absence(text))
    }

    fn with_head(mut self, status: StatusCode, headers: HeaderMap) -> Self {
        self.answer.status = status.as_u16().into();
        self.answer.is_success = status.is_success();
        self.http_status = Some(status);
        self.headers = headers;
        self
    }

    /// The end of a gRPC call, with the JSON of its message or of its error.
    pub fn of_grpc(status: i32, metadata: HeaderMap, json: String) -> Self {
        let mut received = Self::of_driver(status == 0, json);
        received.answer.status = status;
        received.omitted = vec![Omitted::from_metadata(&metadata)];
        received.headers = metadata;
        received
    }

    /// What a command has printed.
    pub fn of_command(status: ExitStatus, output: &[u8], errors: &[u8]) -> Self {
        let mut received = Self::decoded(output, UTF_8);
        // There is no code after a signal.
        received.answer.status = status.code().unwrap_or(-1);
        received.answer.is_success = status.success();
        received.answer.text += &escaped_utf8(errors);
        conceal_keys(&received.answer.text[received.length..]);
        if str::from_utf8(errors).is_err() {
            let reason = "the error output is not valid UTF-8";
            received.undecoded.push(Undecoded::bytes("", reason));
        }
        received.text_form = TextForm::Table;
        received
    }

    /// The JSON that a driver reports, or the reason of its failure. The status is that of a
    /// command.
    pub fn of_driver(is_success: bool, text: String) -> Self {
        conceal_keys(&text);
        Self {
            length: text.len(),
            answer: Answer {
                status: (!is_success).into(),
                is_success,
                value: Value::Null,
                text,
            },
            text_form: TextForm::String,
            keeps_text: false,
            was_redirected: false,
            location: None,
            target: None,
            http_status: None,
            headers: HeaderMap::new(),
            problem: None,
            undecoded: Vec::new(),
            omitted: Vec::new(),
            messages: None,
            outdated: None,
            last_status: None,
            extent: Extent::Whole,
            is_declared_json: false,
        }
    }

    /// A success with the text of `bytes`. A byte order mark overrides the `declared` encoding.
    fn decoded(bytes: &[u8], declared: &'static Encoding) -> Self {
        let (encoding, mark) = Encoding::for_bom(bytes).unwrap_or((declared, 0));
        let bytes = &bytes[mark..];
        let (text, is_invalid) = encoding.decode_without_bom_handling(bytes);
        if !is_invalid {
            return Self::of_driver(true, text.into_owned());
        }
        if let Some(text) = decoded_markup(bytes) {
            return Self::of_driver(true, text);
        }
        // Binary data is a text that no value is read from; damaged JSON would lose its values.
        let is_json = json::check_syntax(&text).is_ok();
        let reason = format!("it is not valid {}", encoding.name());
        Self {
            problem: is_json.then(|| reason.clone()),
            undecoded: vec![Undecoded::bytes(
                "",
                format!(
                    "{reason}; if it is text, let the node declare its charset, or convert it with a command"
                ),
            )],
            ..Self::of_driver(true, escaped_utf8(bytes))
        }
    }

    /// The answer to a call of JSON-RPC: its `result`, or a failure with the code of its `error` as
    /// the status.
    pub fn unwrap_rpc(mut self) -> Result<Self, RequestError> {
        match rpc::reply(self.body()) {
            Some(Reply::Result(result)) => {
                let result = result.to_owned();
                let members = rpc::extra_members(self.body());
                if !members.is_empty() {
                    let place = "the envelope of JSON-RPC";
                    self.omitted.push(Omitted::new(place, members.as_bytes()));
                }
                self.answer.text = result;
                self.length = self.answer.text.len();
            }
            Some(Reply::Error(code)) => {
                (self.answer.status, self.answer.is_success) = (code, false);
                // The filter is for a result.
                self.problem = Some("it is an error".to_owned());
            }
            None if self.answer.is_success => {
                let text = shortened(self.body().trim(), RPC_CHARS_MAX);
                return Err(RequestError::Unreadable {
                    status: self.answer.status,
                    problem: format!("it is not an answer of JSON-RPC: {text:?}"),
                });
            }
            None => {}
        }
        Ok(self)
    }

    /// The body, or stdout.
    pub fn body(&self) -> &str {
        &self.answer.text[..self.length]
    }

    /// The input of the filter of `request`, if the text is not JSON.
    pub fn form_for(&self, request: &Request) -> TextForm {
        if request.is_text {
            TextForm::String
        } else {
            self.text_form
        }
    }

    /// Whether it is a success that `request` would accept, as far as that shows without building
    /// its value.
    pub fn is_plain_success(&self, request: &Request) -> bool {
        self.answer.is_success && request.filter.is_none() && !self.is_broken()
    }

    /// Whether the body is JSON that is damaged or cut off.
    pub fn is_broken(&self) -> bool {
        self.problem.is_some() || self.is_declared_json && is_broken_json(self.body())
    }

    /// Parses or filters the text. An error status is an answer even if that fails.
    pub async fn read(self, request: &Request, within: Duration) -> Result<Answer, RequestError> {
        let value = match self.value(request, within).await {
            Ok(value) => value,
            Err(error) if self.answer.is_success => return Err(error),
            Err(_) => json::parse_json(self.body())
                .or_else(|_| self.value_of_text())
                .unwrap_or_else(|_| self.body().into()),
        };
        Ok(Answer {
            value,
            ..self.answer
        })
    }

    /// The parsed text, or the result of the filter of `request`.
    pub async fn value(&self, request: &Request, within: Duration) -> Result<Value, RequestError> {
        let unreadable = |problem| RequestError::Unreadable {
            status: self.answer.status,
            problem,
        };
        if let Some(problem) = &self.problem {
            return Err(unreadable(problem.clone()));
        }
        if let Some(filter) = &request.filter {
            let form = self.form_for(request);
            let filtered = filter.apply(self.body(), form, within).await;
            return filtered.map_err(|problem| RequestError::Filter {
                request: request.text().to_owned(),
                problem,
            });
        }
        let text = self.body();
        if request.is_text {
            return Ok(text.trim().into());
        }
        if let Some(messages) = &self.messages {
            return Ok(messages.value());
        }
        match json::read(text) {
            Ok(value) => Ok(value),
            Err(JsonError::Unreadable(problem)) => Err(unreadable(problem)),
            Err(JsonError::Syntax(error)) if self.is_declared_json && is_broken_json(text) => {
                Err(unreadable(format!("it is not valid JSON: {error}")))
            }
            Err(_) if request.is_for_metrics => Ok(text.into()),
            Err(_) => self.value_of_text().map_err(unreadable),
        }
    }

    fn value_of_text(&self) -> Result<Value, String> {
        if self.keeps_text {
            return Ok(self.body().trim().into());
        }
        parse_text(self.body())
    }
}

/// Whether it begins a list or table that is invalid. Lines of JSON and words such as `OK` are
/// text.
fn is_broken_json(text: &str) -> bool {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    text.trim_start().starts_with(['{', '[']) && values.next().is_some_and(|it| it.is_err())
}

/// The charset that a response declares, or else UTF-8.
pub(super) fn charset_in(headers: &HeaderMap) -> &'static Encoding {
    let declared = media_type_in(headers).and_then(|media_type| {
        Encoding::for_label(media_type.get_param(mime::CHARSET)?.as_str().as_bytes())
    });
    declared.unwrap_or(UTF_8)
}

/// Writes invalid bytes as `\xff`, so that different bytes give different texts.
pub(super) fn escaped_utf8(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            let _ = write!(text, "\\x{byte:02x}");
        }
    }
    text
}

/// The text of an HTML page or an XML document that names its encoding itself.
fn decoded_markup(bytes: &[u8]) -> Option<String> {
    // Browsers look no further either.
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(1024)]);
    let declaration = regex!(
        r#"(?is)^\s*(?:<\?xml\s[^>]*encoding|(?:<.*?)?<meta\s[^>]*charset)\s*=\s*["']?([\w-]+)"#
    );
    let encoding = Encoding::for_label(declaration.captures(&head)?[1].as_bytes())?;
    let text = encoding.decode_without_bom_handling_and_without_replacement(bytes)?;
    encoding.is_ascii_compatible().then(|| text.into_owned())
}
