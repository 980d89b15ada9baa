//! The forms of a request, each with only the parts that apply to it.

use std::{borrow::Cow, collections::BTreeMap, fmt, sync::Arc};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use reqwest::Method;

use super::{HTTP, cookies::CookieJar, error::RequestError, grpc, payload::Payload, rpc};
use crate::data;

/// The HTTP methods that a request can have.
const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

/// What a request sends, and by which protocol.
#[derive(Debug, Clone)]
pub enum RequestKind {
    /// `GET /health`
    Http {
        /// The HTTP method.
        method: Method,
        /// Where the request goes.
        to: Destination,
        /// The request body.
        body: Option<Body>,
    },
    /// `rpc getblockhash [0]`
    JsonRpc {
        /// Where the call goes.
        to: Destination,
        /// The method and its parameters.
        call: rpc::Call,
    },
    /// `ws /feed`
    WebSocket {
        /// Where the handshake goes.
        to: Destination,
        /// The first message.
        body: Option<Body>,
    },
    /// `grpc shop.Orders/Place`
    Grpc {
        /// Where the call goes. The path is the method.
        to: Destination,
        /// The first message, as JSON.
        body: Option<Body>,
    },
    /// `run redis-cli info`
    Command {
        /// A local program with its arguments, which runs without a shell.
        line: String,
        /// The standard input.
        input: Option<String>,
    },
    /// `driver status`, the name of a value that the driver of `[client]` reports.
    Driver(String),
}

/// The address and the headers of a request that goes to a port of a node.
#[derive(Debug, Clone)]
pub struct Destination {
    /// The name of the port.
    pub port: String,
    /// The path with its query.
    pub path: String,
    /// The headers by name.
    pub headers: BTreeMap<String, String>,
    /// The jar that supplies the `Cookie` header, and stores the cookies of responses.
    pub cookies: Option<Arc<CookieJar>>,
}

/// The content of a request or of a message.
#[derive(Clone)]
pub enum Body {
    /// A template that renders to text.
    Text(String),
    /// A template that renders to the bytes of a binary WebSocket message.
    Binary {
        /// The template.
        template: String,
        /// Whether the rendered text is the Base64 encoding of the bytes.
        is_base64: bool,
    },
    /// A form or a file.
    Payload(Arc<Payload>),
}

impl RequestKind {
    /// Parses a request without its filter.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (first, rest) = text.split_once(' ').unwrap_or((text, ""));
        let rest = rest.trim();
        let invalid = || {
            format!(
                "{text:?} is neither a request such as `GET /health`, `GET admin:/health`, `rpc METHOD`, `ws /feed` or `grpc SERVICE/METHOD` nor a command such as `run check --now`"
            )
        };
        Ok(match first {
            "rpc" => {
                let (port, path, call) = rpc::Call::parse(rest)?;
                let to = Destination::new(port, path);
                Self::JsonRpc { to, call }
            }
            "run" if !rest.is_empty() => {
                data::escape::check_operators(rest)?;
                Self::Command {
                    line: rest.to_owned(),
                    input: None,
                }
            }
            "driver" => {
                let is_letter = |c: char| c.is_alphanumeric() || "_-".contains(c);
                if rest.is_empty() || !rest.chars().all(is_letter) {
                    return Err(format!(
                        "{text:?} does not name one value; expected a word, as in `driver status`"
                    ));
                }
                Self::Driver(rest.to_owned())
            }
            "grpc" => {
                let (port, path) = grpc::parse(rest)?;
                let to = Destination::new(port, &path);
                Self::Grpc { to, body: None }
            }
            "ws" => Self::WebSocket {
                to: Destination::parse(rest).ok_or_else(invalid)?,
                body: None,
            },
            method if METHODS.contains(&method) => Self::Http {
                method: method.parse().map_err(|_| invalid())?,
                to: Destination::parse(rest).ok_or_else(invalid)?,
                body: None,
            },
            _ => return Err(invalid()),
        })
    }

    /// Where the request goes, unless it is a command or a question to a driver.
    pub fn destination(&self) -> Option<&Destination> {
        match self {
            Self::Http { to, .. }
            | Self::JsonRpc { to, .. }
            | Self::WebSocket { to, .. }
            | Self::Grpc { to, .. } => Some(to),
            Self::Command { .. } | Self::Driver(_) => None,
        }
    }

    pub(super) fn destination_mut(&mut self) -> Option<&mut Destination> {
        match self {
            Self::Http { to, .. }
            | Self::JsonRpc { to, .. }
            | Self::WebSocket { to, .. }
            | Self::Grpc { to, .. } => Some(to),
            Self::Command { .. } | Self::Driver(_) => None,
        }
    }

    /// The body that goes to the destination. For JSON-RPC, this is the whole envelope.
    pub fn body(&self) -> Option<Cow<'_, Body>> {
        match self {
            Self::Http { body, .. } | Self::WebSocket { body, .. } | Self::Grpc { body, .. } => {
                body.as_ref().map(Cow::Borrowed)
            }
            Self::JsonRpc { call, .. } => Some(Cow::Owned(Body::Text(call.body()))),
            Self::Command { .. } | Self::Driver(_) => None,
        }
    }

    /// Whether the body is a binary message of a WebSocket.
    pub fn has_binary_message(&self) -> bool {
        matches!(
            self,
            Self::WebSocket {
                body: Some(Body::Binary { .. } | Body::Payload(_)),
                ..
            }
        )
    }

    /// Replaces the body, the parameters of JSON-RPC, or the input of a command.
    pub fn set_body(&mut self, new: Body) {
        match self {
            Self::Http { body, .. } | Self::WebSocket { body, .. } | Self::Grpc { body, .. } => {
                *body = Some(new);
            }
            Self::JsonRpc {
                call: rpc::Call { params: text, .. },
                ..
            }
            | Self::Command { input: text, .. } => *text = new.template().cloned(),
            Self::Driver(_) => {}
        }
    }

    /// Every text that may be a template. The path or the command line comes first.
    pub(super) fn templates(&self) -> Vec<&str> {
        let (first, headers) = match self {
            Self::Command { line: first, .. } | Self::Driver(first) => (first, None),
            Self::Http { to, .. }
            | Self::JsonRpc { to, .. }
            | Self::WebSocket { to, .. }
            | Self::Grpc { to, .. } => (&to.path, Some(to.headers.values())),
        };
        let mut all = vec![first];
        all.extend(headers.into_iter().flatten());
        match self {
            Self::Http { body, .. } | Self::WebSocket { body, .. } | Self::Grpc { body, .. } => {
                match body {
                    Some(Body::Payload(payload)) => all.extend(payload.templates()),
                    body => all.extend(body.as_ref().and_then(Body::template)),
                }
            }
            Self::JsonRpc { call, .. } => all.extend(&call.params),
            Self::Command { input, .. } => all.extend(input),
            Self::Driver(_) => {}
        }
        all.into_iter().map(String::as_str).collect()
    }

    /// Applies `change` to the templates. The fields of a form are left alone.
    pub(super) fn change_templates(&mut self, mut change: impl FnMut(&mut String)) {
        if let Some(to) = self.destination_mut() {
            change(&mut to.path);
            to.headers.values_mut().for_each(&mut change);
        }
        match self {
            Self::Http { body, .. } | Self::WebSocket { body, .. } | Self::Grpc { body, .. } => {
                if let Some(Body::Text(template) | Body::Binary { template, .. }) = body {
                    change(template);
                }
            }
            Self::JsonRpc { call, .. } => call.params.iter_mut().for_each(change),
            Self::Command { line, input } => std::iter::once(line).chain(input).for_each(change),
            Self::Driver(_) => {}
        }
    }
}

impl Destination {
    fn new(port: &str, path: &str) -> Self {
        Self {
            port: data::fill_text(port),
            path: path.to_owned(),
            headers: BTreeMap::new(),
            cookies: None,
        }
    }

    /// Parses `/health` or `admin:/health`.
    fn parse(text: &str) -> Option<Self> {
        let (port, path) = text.split_at(path_start(text)?);
        match port.strip_suffix(':') {
            Some(port) if !port.is_empty() => Some(Self::new(port, path)),
            None if port.is_empty() => Some(Self::new(HTTP, path)),
            _ => None,
        }
    }

    /// The template of the header `name`, in any letter case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(other, _)| other.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }
}

impl Body {
    /// The bytes of a binary message whose template has been rendered to `text`.
    ///
    /// # Errors
    /// A text that should be Base64, and is not.
    pub fn decode_binary(text: &str, is_base64: bool) -> Result<Vec<u8>, RequestError> {
        if !is_base64 {
            return Ok(text.into());
        }
        let digits: String = text.split_whitespace().collect();
        BASE64_STANDARD
            .decode(digits)
            .map_err(|error| RequestError::InvalidBase64(error.to_string()))
    }

    fn template(&self) -> Option<&String> {
        match self {
            Self::Text(template) | Self::Binary { template, .. } => Some(template),
            Self::Payload(_) => None,
        }
    }
}

/// This output is a part of a request's key, so a file is identified by its address rather than by
/// its content.
impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(template) => write!(f, "{template:?}"),
            Self::Binary {
                template,
                is_base64,
            } => write!(f, "binary {template:?} {is_base64}"),
            Self::Payload(payload) => write!(f, "{payload:p}", payload = *payload),
        }
    }
}

/// Where the path of `admin:/health` begins. A recorded link may stand for it, as in
/// `{{ location }}`.
fn path_start(target: &str) -> Option<usize> {
    let slash = target.find('/');
    let head = &target[..slash.unwrap_or(target.len())];
    // A colon in a parameter after the link, as in `&digest=sha256:5f`, does not end the name of a
    // port.
    if data::begins_with_value(head) && !head.ends_with(':') {
        return Some(0);
    }
    let after_port = head.find(':').map_or(0, |colon| colon + 1);
    data::begins_with_value(&head[after_port..])
        .then_some(after_port)
        .or(slash)
}
