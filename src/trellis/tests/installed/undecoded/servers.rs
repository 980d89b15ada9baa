//! Servers that give one fixed reply to every request, and the encodings of those replies.

use std::{
    convert::Infallible,
    future::ready,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    thread,
};

use flate2::{Compression, write::GzEncoder};
use http_body_util::{BodyExt as _, Full};
use hyper::{HeaderMap, Response, body::Bytes, server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio_tungstenite::tungstenite::{Message, accept};
use tonic::metadata::BinaryMetadataValue;

#[derive(Clone)]
pub(super) enum Reply {
    /// The bytes of an HTTP response, after which the connection stays open.
    Http(Vec<u8>),
    Socket(Vec<Message>),
    /// The body of a gRPC call, and its trailers. A later trailer replaces one of the same name.
    Grpc(Vec<u8>, Vec<(&'static str, String)>),
}

impl Reply {
    /// A complete response. Each of the `headers` and `trailers` ends in a line break.
    pub(super) fn whole(headers: &str, body: &[u8], trailers: &str) -> Self {
        let length = body.len();
        let head =
            format!("HTTP/1.1 200 OK\r\n{headers}Transfer-Encoding: chunked\r\n\r\n{length:x}\r\n");
        let end = format!("\r\n0\r\n{trailers}\r\n");
        Self::Http([head.as_bytes(), body, end.as_bytes()].concat())
    }

    /// A response that never ends.
    pub(super) fn open(headers: &str, body: &[u8]) -> Self {
        Self::Http([format!("HTTP/1.1 200 OK\r\n{headers}\r\n").as_bytes(), body].concat())
    }

    pub(super) fn serve(self) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        thread::spawn(move || {
            for stream in listener.incoming().take(100).flatten() {
                let reply = self.clone();
                thread::spawn(|| reply.send(stream));
            }
        });
        address
    }

    fn send(self, mut stream: TcpStream) -> Option<()> {
        match self {
            Self::Http(bytes) => {
                BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .find(String::is_empty)?;
                stream.write_all(&bytes).ok()?;
                io::copy(&mut stream, &mut io::sink()).ok().map(drop)
            }
            Self::Socket(messages) => {
                let mut socket = accept(stream).ok()?;
                for message in messages {
                    socket.send(message).ok()?;
                }
                loop {
                    socket.read().ok()?;
                }
            }
            Self::Grpc(body, fields) => {
                let mut trailers = HeaderMap::new();
                for (name, value) in fields {
                    trailers.insert(name, value.parse().unwrap());
                }
                let respond = service_fn(|_| {
                    let body = Full::new(Bytes::from(body.clone()));
                    let response = Response::builder()
                        .header("content-type", "application/grpc")
                        .header("grpc-encoding", "gzip")
                        .body(body.with_trailers(ready(Some(Ok(trailers.clone())))));
                    ready(Ok::<_, Infallible>(response.unwrap()))
                });
                stream.set_nonblocking(true).ok()?;
                let runtime = tokio::runtime::Builder::new_current_thread()
                    .enable_all()
                    .build();
                runtime.ok()?.block_on(async {
                    let socket = TokioIo::new(tokio::net::TcpStream::from_std(stream).ok()?);
                    let server = http2::Builder::new(TokioExecutor::new());
                    server.serve_connection(socket, respond).await.ok()
                })
            }
        }
    }
}

pub(super) fn gzip(plain: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(plain).unwrap();
    encoder.finish().unwrap()
}

pub(super) fn base64(bytes: &[u8]) -> String {
    let value = BinaryMetadataValue::from_bytes(bytes);
    String::from_utf8(value.as_encoded_bytes().to_vec()).unwrap()
}

/// A field of protobuf with a length, for a small `number` and less than 128 bytes of `content`.
pub(super) fn protobuf_field(number: u8, content: &[u8]) -> Vec<u8> {
    let length = u8::try_from(content.len()).unwrap();
    assert!(length < 128);
    [&[number << 3 | 2, length], content].concat()
}

/// One message in the body of a gRPC call.
pub(super) fn message_frame(is_compressed: bool, content: &[u8]) -> Vec<u8> {
    let length = u32::try_from(content.len()).unwrap().to_be_bytes();
    [&[u8::from(is_compressed)][..], &length, content].concat()
}
