//! One HTTP/2 connection to a node, and the calls on it. Their messages are bytes.
//!
//! This speaks gRPC directly, because a client library hides facts that a verdict depends on.
//! `tonic` gives a status to a broken connection although the node may have acted on the call,
//! drops metadata and surplus messages, and panics on damaged error details.

use std::{
    collections::BTreeSet, convert::Infallible, error::Error, io, iter, sync::Arc, time::Duration,
};

use bytes::Bytes;
use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use http_body_util::StreamBody;
use hyper::{
    HeaderMap, Method, Request, Uri, Version,
    body::Frame,
    client::conn::http2::{self, SendRequest},
    header::{CONTENT_LENGTH, CONTENT_TYPE, HOST, HeaderValue, TE},
    http::uri::{Authority, Scheme},
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use node_http::TlsConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsConnector, rustls::pki_types::ServerName};
use trellis_requests::{RequestError, grpc::Target};
use url::Position;

use crate::response::{ENCODINGS, Item, Message, Response, Status, broken, no_response};

/// `h2` silently cuts off trailers that exceed its limit. So its limit is far above the one that
/// [`Response`] enforces and reports.
const HEADER_LIST_BYTES_MAX: u32 = 64 << 20;
/// `h2` closes a connection on which too many small frames are unread, and derives that limit from
/// this window. It is large enough that a burst of small messages fills the much smaller window of
/// its call first, so that the node waits for the reader.
const CONNECTION_WINDOW_BYTES: u32 = 256 << 20;
/// `grpc-timeout` has at most eight digits.
const TIMEOUT_AMOUNT_MAX: u128 = 99_999_999;

type Failure = Box<dyn Error + Send + Sync>;
type Body = StreamBody<BoxStream<'static, Result<Frame<Bytes>, Infallible>>>;

pub(crate) struct Channel {
    sender: SendRequest<Body>,
    envelope: Envelope,
    is_kept: bool,
    /// The types that the node could not describe, so that a load does not ask for them again with
    /// each response. A restarted node may know more types, and gets a new connection.
    pub(crate) undescribed: BTreeSet<String>,
}

/// What a request sends with its call, and with each question about the schema.
struct Envelope {
    scheme: Scheme,
    authority: Authority,
    metadata: HeaderMap,
}

impl Channel {
    /// A new connection to `target`.
    pub(crate) async fn open(target: Target<'_>) -> Result<Box<Self>, RequestError> {
        let envelope = Envelope::new(target)?;
        Ok(Box::new(Self {
            sender: connect(target).await.map_err(no_response)?,
            envelope,
            is_kept: false,
            undescribed: BTreeSet::new(),
        }))
    }

    /// A kept connection to `target`, or else a new one.
    pub(crate) async fn take(target: Target<'_>) -> Result<Box<Self>, RequestError> {
        while let Some(mut kept) = target.connections.take_other::<Self>(key_of(target)) {
            if !kept.sender.is_closed() {
                kept.envelope = Envelope::new(target)?;
                return Ok(kept);
            }
        }
        Box::pin(Self::open(target)).await
    }

    pub(crate) fn keep(mut self: Box<Self>, target: Target<'_>) {
        self.is_kept = true;
        let key = key_of(target).to_owned();
        target.connections.keep_other(key, self);
    }

    /// Whether the node had given up this kept connection, and has said that it has not begun the call.
    pub(crate) fn was_turned_away(&self, error: &RequestError) -> bool {
        let is_unbegun = |cause: &(dyn Error + 'static)| {
            let is_refusal = |it: &h2::Error| {
                it.is_remote() && it.is_go_away() || it.reason() == Some(h2::Reason::REFUSED_STREAM)
            };
            cause.downcast_ref().is_some_and(is_refusal)
        };
        self.is_kept && iter::successors(error.source(), |it| (*it).source()).any(is_unbegun)
    }

    /// Sends one [framed](frame) message, and reads the response. The status includes all metadata.
    pub(crate) async fn unary(
        &self,
        path: &str,
        framed: Bytes,
        deadline: Option<Duration>,
    ) -> Result<(Option<Message>, Status), RequestError> {
        let messages = stream::iter([Ok(Frame::data(framed))]).boxed();
        let (mut metadata, mut response) = self.send(path, messages, deadline).await?;
        let mut only = None;
        loop {
            match response.next().await? {
                Item::Message(message) if only.is_none() => only = Some(message),
                Item::Message(_) => {
                    return Err(RequestError::Schema(
                        "the node has sent several messages, but the schema of the method has only one; declare its result as a `stream`".to_owned(),
                    ));
                }
                Item::End(mut status) => {
                    for (name, value) in &status.metadata {
                        metadata.append(name, value.clone());
                    }
                    status.metadata = metadata;
                    return Ok((only, status));
                }
            }
        }
    }

    /// Sends `messages`, and returns when the node has sent its initial metadata.
    pub(crate) async fn streaming(
        &self,
        path: &str,
        messages: BoxStream<'static, Vec<u8>>,
    ) -> Result<(HeaderMap, Response), RequestError> {
        let messages = messages.map(|it| Ok(Frame::data(frame(&it).into())));
        self.send(path, messages.boxed(), None).await
    }

    async fn send(
        &self,
        path: &str,
        messages: BoxStream<'static, Result<Frame<Bytes>, Infallible>>,
        deadline: Option<Duration>,
    ) -> Result<(HeaderMap, Response), RequestError> {
        let uri = Uri::builder()
            .scheme(self.envelope.scheme.clone())
            .authority(self.envelope.authority.clone())
            .path_and_query(path)
            .build();
        let mut request = Request::new(StreamBody::new(messages));
        *request.method_mut() = Method::POST;
        *request.version_mut() = Version::HTTP_2;
        *request.uri_mut() = uri.map_err(|_| RequestError::InvalidPath(path.to_owned()))?;
        let metadata = request.headers_mut();
        metadata.clone_from(&self.envelope.metadata);
        if let Some(deadline) = deadline {
            metadata
                .entry("grpc-timeout")
                .or_insert_with(|| timeout_header(deadline));
        }
        let sent = self.sender.clone().send_request(request);
        Response::new(sent.await.map_err(broken)?)
    }
}

impl Envelope {
    fn new(target: Target<'_>) -> Result<Self, RequestError> {
        let url = target.request.url();
        let mut metadata = target.request.headers().clone();
        let host = metadata.remove(HOST);
        let address = &url[Position::BeforeHost..Position::AfterPort];
        let host = host
            .as_ref()
            .map_or(address.as_bytes(), HeaderValue::as_bytes);
        let authority = Authority::try_from(host).map_err(|error| {
            let host = String::from_utf8_lossy(host);
            RequestError::Schema(format!(
                "cannot use {host:?} as the authority of a call ({error}); write `Host` as NAME or NAME:PORT"
            ))
        })?;
        metadata.remove(CONTENT_LENGTH);
        metadata.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        metadata.insert(TE, HeaderValue::from_static("trailers"));
        metadata
            .entry("grpc-accept-encoding")
            .or_insert(HeaderValue::from_static(ENCODINGS));
        let is_secure = url.scheme() == "https";
        Ok(Self {
            scheme: if is_secure {
                Scheme::HTTPS
            } else {
                Scheme::HTTP
            },
            authority,
            metadata,
        })
    }
}

/// `message` after its prefix, which says that it is not compressed, and how long it is.
pub(crate) fn frame(message: &[u8]) -> Vec<u8> {
    let length = u32::try_from(message.len()).expect("no request has 4 GiB");
    [&[0][..], &length.to_be_bytes(), message].concat()
}

fn timeout_header(deadline: Duration) -> HeaderValue {
    let text = match deadline.as_millis() {
        millis @ ..=TIMEOUT_AMOUNT_MAX => format!("{millis}m"),
        millis => format!("{}S", millis.div_ceil(1_000).min(TIMEOUT_AMOUNT_MAX)),
    };
    text.try_into().expect("it is ASCII")
}

fn key_of(target: Target<'_>) -> &str {
    &target.request.url()[..Position::AfterPort]
}

async fn connect(target: Target<'_>) -> Result<SendRequest<Body>, Failure> {
    let url = target.request.url();
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let port = url.port_or_known_default().unwrap_or_default();
    let socket = node_http::connect((host, port)).await?;
    if url.scheme() != "https" {
        return handshake(socket).await;
    }
    let TlsConfig(mut config) = target.tls.cloned().unwrap_or_default();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let connector = TlsConnector::from(Arc::new(config));
    handshake(connector.connect(name, socket).await?).await
}

async fn handshake(
    socket: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> Result<SendRequest<Body>, Failure> {
    let (sender, driver) = http2::Builder::new(TokioExecutor::new())
        .max_header_list_size(HEADER_LIST_BYTES_MAX)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .handshake(TokioIo::new(socket))
        .await?;
    // It ends when the last sender is dropped.
    tokio::spawn(driver);
    Ok(sender)
}
