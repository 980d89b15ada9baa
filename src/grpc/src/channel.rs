//! One HTTP/2 connection, which carries one call at a time. Its messages are bytes.
//!
//! `tonic` also gives a status to a broken connection. That must not pass for an answer, since the node may have acted on the call.

use std::{
    error::Error,
    fmt, io, iter,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
};

use bytes::{Buf as _, BufMut as _, Bytes};
use futures::{Stream, future::BoxFuture};
use http_body_util::BodyExt as _;
use hyper::{
    HeaderMap, Uri,
    client::conn::http2::{self, SendRequest},
    header::{CONTENT_LENGTH, HOST},
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use node_http::{HttpError, TlsConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsConnector, rustls::pki_types::ServerName};
use tonic::{
    Request, Response, Status, Streaming,
    body::Body,
    client::{Grpc, GrpcService},
    codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    metadata::MetadataMap,
};
use trellis_requests::{RequestError, grpc::Target, streams::MESSAGE_BYTES_MAX};
use url::Position;

/// Most messages are small, and a buffer grows.
const BUFFER_BYTES: usize = 512;

type Failure = Box<dyn Error + Send + Sync>;

pub(crate) struct Channel {
    grpc: Grpc<Connection>,
    connection: Connection,
    origin: Uri,
    metadata: MetadataMap,
    is_kept: bool,
}

#[derive(Clone)]
struct Connection {
    sender: SendRequest<Body>,
    /// Whether the node has sent a status for the last call.
    has_status: Arc<AtomicBool>,
}

/// Leaves messages as they are.
struct Raw;

impl Channel {
    /// A new connection to `target`.
    pub(crate) async fn open(target: Target<'_>) -> Result<Box<Self>, RequestError> {
        let failed = |error: Failure| RequestError::Http(HttpError::of_connection(error));
        let connection = Connection {
            sender: connect(target).await.map_err(failed)?,
            has_status: Arc::default(),
        };
        let url = target.request.url();
        let host = &url[Position::BeforeHost..Position::AfterPort];
        let origin = format!("{}://{host}", url.scheme()).parse::<Uri>();
        let origin = origin.map_err(|error| failed(error.into()))?;
        let grpc = Grpc::with_origin(connection.clone(), origin.clone());
        Ok(Box::new(Self {
            grpc: grpc.max_decoding_message_size(MESSAGE_BYTES_MAX),
            connection,
            origin,
            metadata: metadata_of(target),
            is_kept: false,
        }))
    }

    /// A kept connection to `target`, or else a new one.
    pub(crate) async fn take(target: Target<'_>) -> Result<Box<Self>, RequestError> {
        while let Some(mut kept) = target.connections.take_other::<Self>(key_of(target)) {
            if !kept.connection.sender.is_closed() {
                kept.metadata = metadata_of(target);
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

    /// Sends one message, and reads one.
    pub(crate) async fn unary(
        &mut self,
        path: &str,
        message: Bytes,
    ) -> Result<Result<Response<Bytes>, Status>, RequestError> {
        let request = self.request(message);
        let path = path.parse().expect("it is the path of a URL");
        let result = self.grpc.unary(request, path, Raw).await;
        self.answered(result)
    }

    /// Sends `messages`, and returns when the node begins its response.
    pub(crate) async fn streaming(
        &mut self,
        path: &str,
        messages: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Response<Streaming<Bytes>>, Status> {
        let request = self.request(messages);
        let path = path.parse().expect("it is the path of a URL");
        self.grpc.streaming(request, path, Raw).await
    }

    /// The `result` with which a call has ended, if that is the word of the node.
    pub(crate) fn answered<T>(
        &self,
        result: Result<T, Status>,
    ) -> Result<Result<T, Status>, RequestError> {
        let has_status = self.connection.has_status.swap(false, Ordering::Relaxed);
        let error: Failure = match result {
            result if has_status => return Ok(result),
            Ok(_) => "the response has ended without a status of gRPC".into(),
            Err(status) if status.source().is_some() => Broken(status).into(),
            Err(status) => status.message().trim_start_matches("Error, ").into(),
        };
        Err(RequestError::Http(HttpError::of_connection(error)))
    }

    /// Another handle of the same connection, for questions during a streaming call.
    pub(crate) fn second(&self) -> Self {
        let connection = Connection {
            sender: self.connection.sender.clone(),
            has_status: Arc::default(),
        };
        Self {
            grpc: Grpc::with_origin(connection.clone(), self.origin.clone()),
            connection,
            origin: self.origin.clone(),
            metadata: self.metadata.clone(),
            is_kept: false,
        }
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.metadata_mut().clone_from(&self.metadata);
        request
    }
}

/// A status that stands for an error of the connection.
#[derive(Debug)]
struct Broken(Status);

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the call has broken off")
    }
}

impl Error for Broken {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.0.source()
    }
}

impl GrpcService<Body> for Connection {
    type ResponseBody = Body;
    type Error = hyper::Error;
    type Future = BoxFuture<'static, hyper::Result<hyper::Response<Body>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<hyper::Result<()>> {
        self.sender.poll_ready(context)
    }

    fn call(&mut self, request: hyper::Request<Body>) -> Self::Future {
        let response = self.sender.send_request(request);
        let has_status = Arc::clone(&self.has_status);
        let look = move |headers: &HeaderMap| {
            has_status.fetch_or(headers.contains_key(Status::GRPC_STATUS), Ordering::Relaxed);
        };
        Box::pin(async move {
            let response = response.await?;
            look(response.headers());
            Ok(response.map(|body| {
                Body::new(body.map_frame(move |frame| {
                    frame.trailers_ref().inspect(|it| look(it));
                    frame
                }))
            }))
        })
    }
}

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(message);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, BUFFER_BYTES)
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, BUFFER_BYTES)
    }
}

fn key_of(target: Target<'_>) -> &str {
    &target.request.url()[..Position::AfterPort]
}

fn metadata_of(target: Target<'_>) -> MetadataMap {
    let mut headers = target.request.headers().clone();
    headers.remove(CONTENT_LENGTH);
    headers.remove(HOST);
    MetadataMap::from_headers(headers)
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
    let (sender, driver) = http2::handshake(TokioExecutor::new(), TokioIo::new(socket)).await?;
    // It ends when the last sender is dropped.
    tokio::spawn(driver);
    Ok(sender)
}
