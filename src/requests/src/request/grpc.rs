//! gRPC: the syntax `grpc [PORT:]SERVICE/METHOD`, the statuses, and what a client of it must offer.
//!
//! The client takes long to build, so it is a crate of its own, which [installs](install) itself.

use std::{
    fmt::Debug,
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use futures::{future::BoxFuture, stream::BoxStream};
use node_http::{Connections, TlsConfig};
use reqwest::header::HeaderMap;

use super::{
    HTTP, Request, condition::Condition, error::RequestError, kind::RequestKind,
    received::Received, undecoded::Undecoded,
};
use crate::data;

/// The default port.
pub const PORT: &str = "grpc";
/// The names of the statuses, by their numbers.
pub const STATUSES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];
/// The status for a key that does not exist.
pub const NOT_FOUND: i32 = 5;
/// The statuses that ask a client to try again later.
pub const BUSY: [i32; 2] = [8, 14];

static CLIENT: OnceLock<&dyn Client> = OnceLock::new();

/// Finds the schemas of methods.
pub trait Client: Sync {
    /// Reads these `.proto` files, and those in these folders.
    fn compile(&self, paths: &[PathBuf]) -> Result<Arc<dyn Schema>, String>;

    /// Asks a node for the method of `target`.
    fn reflect<'a>(
        &self,
        target: Target<'a>,
    ) -> BoxFuture<'a, Result<Arc<dyn Method>, RequestError>>;
}

/// Compiled `.proto` files.
pub trait Schema: Debug + Send + Sync {
    /// The method at `path`; `None` if no file has its service.
    fn method(&self, path: &str) -> Result<Option<Arc<dyn Method>>, RequestError>;
}

/// A method with its schema.
pub trait Method: Send + Sync {
    /// Whether a call can send several messages.
    fn takes_stream(&self) -> bool;

    /// Whether a call can get several.
    fn gives_stream(&self) -> bool;

    /// The message that `json` stands for. If an `Any` has a type that the schema is missing, the
    /// node of `target` is asked for that type.
    fn encode<'a>(
        &'a self,
        target: Target<'a>,
        json: &'a str,
    ) -> BoxFuture<'a, Result<Vec<u8>, RequestError>>;

    /// Sends one `message`, and reads one. A status that the node has sent is an answer.
    ///
    /// The node is told that it has the time `deadline`, unless `target` sets `grpc-timeout`.
    fn call<'a>(
        &'a self,
        target: Target<'a>,
        message: Vec<u8>,
        deadline: Duration,
    ) -> BoxFuture<'a, Result<Received, RequestError>>;

    /// Connects. The result sends the messages of `input` while it is read.
    fn open<'a>(
        self: Arc<Self>,
        target: Target<'a>,
        input: BoxStream<'static, Vec<u8>>,
    ) -> BoxFuture<'a, Result<BoxStream<'static, Part>, RequestError>>;
}

/// Where a call goes.
#[derive(Clone, Copy)]
pub struct Target<'a> {
    /// Its URL ends in the method, and its headers are the metadata.
    pub request: &'a reqwest::Request,
    /// `None` for the certificates of the system.
    pub tls: Option<&'a TlsConfig>,
    /// Keeps the connection.
    pub connections: &'a Connections,
}

/// What a streaming call gets.
pub enum Part {
    /// The metadata. A server may hold it back until its first message.
    Head(HeaderMap),
    /// A message as JSON, and the parts of that message which could not be decoded.
    Message(String, Vec<Undecoded>),
    /// The status, with the trailers as its headers. This is the last part.
    End(Result<Box<Received>, RequestError>),
}

/// Makes `client` that of this program.
pub fn install(client: &'static dyn Client) {
    CLIENT.get_or_init(|| client);
}

/// The client of this program.
pub fn client() -> Result<&'static dyn Client, RequestError> {
    CLIENT.get().copied().ok_or_else(|| {
        let text = "this build has no gRPC; turn on the cargo feature `grpc` of trellis";
        RequestError::Schema(text.to_owned())
    })
}

impl Request {
    /// The same request for an application that serves gRPC at its port `http`, unless it `has_port` `grpc`.
    #[doc(hidden)]
    #[must_use]
    pub fn for_ports(mut self, has_port: impl Fn(&str) -> bool) -> Self {
        if let RequestKind::Grpc { to, .. } = &mut self.kind
            && to.port == PORT
            && !has_port(PORT)
            && has_port(HTTP)
        {
            HTTP.clone_into(&mut to.port);
        }
        self
    }
}

/// Whether `condition` tells the names of statuses apart.
pub fn is_about_names(condition: &Condition) -> bool {
    let results = STATUSES.map(|name| condition.test(Some(&name.into())).ok());
    results.contains(&Some(true)) && results.contains(&Some(false))
}

/// Whether a field of the type `bytes`, which the `json` of a message has as Base64, contains
/// `text`.
pub fn has_in_bytes(json: &str, text: &str) -> bool {
    json.split('"')
        .filter_map(|string| BASE64_STANDARD.decode(string).ok())
        .any(|bytes| data::text::has_text(&String::from_utf8_lossy_owned(bytes), text))
}

/// The JSON name that protobuf derives from the name of a field: `order_id` becomes `orderId`.
pub fn json_name(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |mut name, word| {
        let mut letters = word.chars();
        name.extend(letters.next().map(|it| it.to_ascii_uppercase()));
        name.extend(letters);
        name
    })
}

/// Parses the text after `grpc` into the port and the path.
pub(super) fn parse(text: &str) -> Result<(&str, String), String> {
    let (port, method) = text.split_once(':').unwrap_or((PORT, text));
    let is_letter = |it: char| it.is_ascii_alphanumeric() || "_.".contains(it);
    let is_name = |name: &str| !name.is_empty() && name.chars().all(is_letter);
    match method.trim_prefix('/').split_once('/') {
        Some((service, method)) if is_name(service) && is_name(method) && !port.is_empty() => {
            Ok((port, format!("/{service}/{method}")))
        }
        _ => Err(format!(
            "`grpc {}` is not `grpc [PORT:]SERVICE/METHOD`, such as `grpc shop.Orders/Place`",
            data::fill_text(text)
        )),
    }
}

/// The text after `grpc` for this `port` and `path`.
pub fn written(port: &str, path: &str) -> String {
    let method = path.trim_prefix('/');
    if port == PORT {
        return method.to_owned();
    }
    format!("{port}:{method}")
}
