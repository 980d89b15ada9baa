//! Reads the response to a call: its metadata, its messages and its status.
//!
//! The framing is only a prefix of five bytes. It is read here because the decoder of `tonic` ends
//! the call at a message that it cannot decompress, whereas Trellis marks that message as undecoded
//! and reads on. The module `channel` gives the other reasons for not using that crate.

use std::{error::Error, io::Read, iter, mem};

use bytes::{Buf as _, Bytes, BytesMut};
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use http_body_util::BodyExt as _;
use hyper::{HeaderMap, StatusCode, body::Incoming, header::HeaderValue};
use node_http::HttpError;
use percent_encoding::percent_decode;
use trellis_requests::{RequestError, grpc::STATUSES, streams::MESSAGE_BYTES_MAX};

/// The compressions that Trellis can decode.
pub(crate) const ENCODINGS: &str = "gzip,deflate";
/// The header with the text of a status.
pub(crate) const STATUS_MESSAGE: &str = "grpc-message";
const STATUS: &str = "grpc-status";
/// The status that stands for any code that gRPC does not define.
const UNKNOWN: i32 = 2;
/// A message begins with a flag for its compression, and four bytes for its length.
const PREFIX_BYTES: usize = 5;

/// A decompressed message, or the reason why it cannot be decompressed.
pub(crate) type Message = Result<Bytes, String>;

pub(crate) enum Item {
    Message(Message),
    End(Status),
}

/// The status that a node has sent.
pub(crate) struct Status {
    pub(crate) code: i32,
    pub(crate) metadata: HeaderMap,
}

pub(crate) struct Response {
    /// `None` if the body is an error page.
    body: Option<Incoming>,
    buffer: BytesMut,
    encoding: Option<HeaderValue>,
    /// A node that has no messages to send may put its status into the initial metadata.
    early_trailers: Option<HeaderMap>,
}

impl Response {
    /// The initial metadata of `response`, and the reader of the rest.
    pub(crate) fn new(
        response: hyper::Response<Incoming>,
    ) -> Result<(HeaderMap, Self), RequestError> {
        let (head, body) = response.into_parts();
        let mut metadata = head.headers;
        check_size(&metadata)?;
        let has_status = metadata.contains_key(STATUS);
        if head.status != StatusCode::OK && !has_status {
            return Err(no_response(format!(
                "the response has the HTTP status {}, and no gRPC status",
                head.status.as_u16()
            )));
        }
        let response = Self {
            body: (head.status == StatusCode::OK).then_some(body),
            buffer: BytesMut::new(),
            encoding: metadata.get("grpc-encoding").cloned(),
            early_trailers: has_status.then(|| mem::take(&mut metadata)),
        };
        Ok((metadata, response))
    }

    /// Whether the status came in place of the initial metadata.
    pub(crate) fn has_only_trailers(&self) -> bool {
        self.early_trailers.is_some()
    }

    /// The next message, or the status.
    pub(crate) async fn next(&mut self) -> Result<Item, RequestError> {
        let trailers = loop {
            if let Some(message) = self.take_message()? {
                return Ok(Item::Message(message));
            }
            let Some(body) = &mut self.body else {
                break None;
            };
            match body.frame().await {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => self.buffer.extend_from_slice(&data),
                    Err(frame) => break frame.into_trailers().ok(),
                },
                Some(Err(error)) if self.early_trailers.is_none() => return Err(broken(error)),
                // After its status, a node may reset the stream to stop our messages.
                _ => break None,
            }
        };
        let mut metadata = self.early_trailers.take().unwrap_or_default();
        metadata.extend(trailers.unwrap_or_default());
        check_size(&metadata)?;
        let Some(code) = code_in(&metadata) else {
            return Err(no_response("the response has ended without a gRPC status"));
        };
        if !self.buffer.is_empty() {
            return Err(RequestError::Unreadable {
                status: code,
                problem: "it ends in the middle of a message".to_owned(),
            });
        }
        Ok(Item::End(Status { code, metadata }))
    }

    /// Removes the first message from the buffer, if all of it has arrived.
    fn take_message(&mut self) -> Result<Option<Message>, RequestError> {
        let Some(mut prefix) = self.buffer.get(..PREFIX_BYTES) else {
            return Ok(None);
        };
        let is_compressed = match prefix.get_u8() {
            0 => false,
            1 => true,
            _ => return Err(no_response("the body of the response is not gRPC")),
        };
        let length = prefix.get_u32() as usize;
        if length > MESSAGE_BYTES_MAX {
            return Err(RequestError::Unreadable {
                status: 0,
                problem: too_large(&format!("its message of {length} bytes")),
            });
        }
        if self.buffer.len() < PREFIX_BYTES + length {
            return Ok(None);
        }
        self.buffer.advance(PREFIX_BYTES);
        let bytes = self.buffer.split_to(length).freeze();
        Ok(Some(if is_compressed {
            self.decompress(&bytes)
        } else {
            Ok(bytes)
        }))
    }

    fn decompress(&self, bytes: &[u8]) -> Message {
        let decoder: Box<dyn Read + '_> = match self.encoding.as_ref().map(HeaderValue::as_bytes) {
            Some(b"gzip") => Box::new(MultiGzDecoder::new(bytes)),
            Some(b"deflate") => Box::new(ZlibDecoder::new(bytes)),
            Some(other) => {
                return Err(format!(
                    "the message is compressed with {:?}; let the node use gzip, deflate or no compression",
                    String::from_utf8_lossy(other)
                ));
            }
            None => {
                return Err(
                    "the message is compressed, but the node has sent no `grpc-encoding`"
                        .to_owned(),
                );
            }
        };
        let mut plain = Vec::new();
        decoder
            .take(MESSAGE_BYTES_MAX as u64 + 1)
            .read_to_end(&mut plain)
            .map_err(|error| format!("the compressed message is damaged: {error}"))?;
        if plain.len() > MESSAGE_BYTES_MAX {
            return Err(too_large("the decompressed message"));
        }
        Ok(plain.into())
    }
}

impl Status {
    /// Such as `NOT_FOUND`.
    pub(crate) fn name(&self) -> &'static str {
        name_of(self.code).expect("undefined codes become UNKNOWN")
    }

    /// The text of the status, which should be UTF-8.
    pub(crate) fn message(&self) -> Vec<u8> {
        let encoded = self.metadata.get(STATUS_MESSAGE);
        encoded.map_or_default(|it| percent_decode(it.as_bytes()).collect())
    }
}

/// A call that the node has not answered with a status. The node may still have acted on the call.
pub(crate) fn no_response(error: impl Into<Box<dyn Error + Send + Sync>>) -> RequestError {
    RequestError::Http(HttpError::of_connection(error))
}

/// A call that `error` has ended.
pub(crate) fn broken(error: hyper::Error) -> RequestError {
    // `h2` closes the connection when a block of headers is far too large. Only the text of the
    // error distinguishes that from its other limits.
    let causes = ["header_list_way_too_large", "too_many_continuations"];
    let is_over_limit = iter::successors(error.source(), |it| (*it).source())
        .filter_map(|it| it.downcast_ref::<h2::Error>())
        .any(|it| it.is_library() && causes.iter().any(|cause| it.to_string().contains(cause)));
    if is_over_limit {
        return RequestError::Unknown(too_large("the metadata of the response"));
    }
    no_response(error)
}

fn name_of(code: i32) -> Option<&'static str> {
    STATUSES.get(usize::try_from(code).ok()?).copied()
}

fn code_in(metadata: &HeaderMap) -> Option<i32> {
    let text = metadata.get(STATUS)?.to_str().unwrap_or_default();
    let code = text.parse().ok().filter(|it| name_of(*it).is_some());
    Some(code.unwrap_or(UNKNOWN))
}

fn check_size(metadata: &HeaderMap) -> Result<(), RequestError> {
    let sizes = metadata
        .iter()
        .map(|(name, value)| name.as_str().len() + value.len());
    if sizes.sum::<usize>() > MESSAGE_BYTES_MAX {
        return Err(RequestError::Unknown(too_large(
            "the metadata of the response",
        )));
    }
    Ok(())
}

fn too_large(subject: &str) -> String {
    format!(
        "{subject} is larger than the limit of {} MiB",
        MESSAGE_BYTES_MAX >> 20
    )
}
