//! Reads response bodies, with a size limit.

use std::io::{self, Read as _};

use flate2::read::MultiGzDecoder;
use http_body_util::BodyExt as _;
use hyper::{
    body::{Body as _, Incoming},
    http::response::Parts,
};
use reqwest::{
    Response, StatusCode,
    header::{CONTENT_ENCODING, HeaderMap},
};
use thiserror::Error;

use crate::{HttpError, events::Listener};

/// A body that cannot be read.
#[derive(Debug, Error)]
pub enum BodyError {
    /// The connection ended before the body did.
    #[error("the response is incomplete")]
    Broken(#[source] HttpError),
    /// The body exceeds the limit.
    #[error("the response is larger than {bytes_max} bytes")]
    TooLarge {
        /// The limit.
        bytes_max: usize,
    },
    /// The body has an unsupported compression.
    #[error("the response is compressed with {encoding}; only gzip is supported")]
    Compressed {
        /// The `Content-Encoding` header.
        encoding: String,
    },
}

/// Reads and decompresses the body of `response`, up to `bytes_max` bytes.
pub async fn body(response: Response, bytes_max: usize) -> Result<Vec<u8>, BodyError> {
    body_for(None, response, bytes_max).await
}

/// Like [`body`], while `listener` follows a stream of events.
pub async fn body_for(
    listener: Option<&Listener>,
    mut response: Response,
    bytes_max: usize,
) -> Result<Vec<u8>, BodyError> {
    let announced = response.content_length().unwrap_or_default();
    let mut reader = Reader::new(
        response.status(),
        response.headers(),
        announced,
        bytes_max,
        listener,
    )?;
    let broken = |error: reqwest::Error| BodyError::Broken(error.into());
    while let Some(chunk) = response.chunk().await.map_err(broken)? {
        reader.push(&chunk)?;
    }
    reader.finish()
}

/// Like [`body`], for a response on one of the [`Connections`](crate::Connections).
pub(crate) async fn incoming(
    head: &Parts,
    mut body: Incoming,
    bytes_max: usize,
    listener: Option<&Listener>,
) -> Result<Vec<u8>, BodyError> {
    let announced = body.size_hint().lower();
    let mut reader = Reader::new(head.status, &head.headers, announced, bytes_max, listener)?;
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| BodyError::Broken(HttpError::of_connection(error)))?;
        reader.push(&frame.into_data().unwrap_or_default())?;
    }
    reader.finish()
}

/// Collects a body, on either transport.
struct Reader<'a> {
    read: Vec<u8>,
    is_gzip: bool,
    bytes_max: usize,
    listener: Option<&'a Listener>,
}

impl<'a> Reader<'a> {
    fn new(
        status: StatusCode,
        headers: &HeaderMap,
        announced: u64,
        bytes_max: usize,
        listener: Option<&'a Listener>,
    ) -> Result<Self, BodyError> {
        let is_gzip = is_gzip(headers)?;
        // The announced length may be wrong, so the limit is checked again while reading.
        limit(announced, bytes_max)?;
        Ok(Self {
            read: Vec::new(),
            is_gzip,
            bytes_max,
            listener: listener.filter(|it| it.begin(status, headers)),
        })
    }

    fn push(&mut self, chunk: &[u8]) -> Result<(), BodyError> {
        limit((self.read.len() + chunk.len()) as u64, self.bytes_max)?;
        self.read.extend_from_slice(chunk);
        if let Some(listener) = self.listener {
            listener.push(chunk);
        }
        Ok(())
    }

    fn finish(self) -> Result<Vec<u8>, BodyError> {
        plain(self.read, self.is_gzip, self.bytes_max)
    }
}

/// A whole `body` without the compression that its `headers` name, up to `bytes_max` bytes.
pub fn decompressed(
    headers: &HeaderMap,
    body: Vec<u8>,
    bytes_max: usize,
) -> Result<Vec<u8>, BodyError> {
    let is_gzip = !body.is_empty() && is_gzip(headers)?;
    plain(body, is_gzip, bytes_max)
}

fn plain(body: Vec<u8>, is_gzip: bool, bytes_max: usize) -> Result<Vec<u8>, BodyError> {
    // The answer to `HEAD` has the header, but no body.
    if !is_gzip || body.is_empty() {
        return Ok(body);
    }
    let (plain, decoded) = decompress(&body, bytes_max);
    decoded.map_err(|error| BodyError::Broken(HttpError::of_connection(error)))?;
    limit(plain.len() as u64, bytes_max)?;
    Ok(plain)
}

/// What can be decompressed, up to one byte beyond the limit, and the error that has ended it.
pub(crate) fn decompress(gzip: &[u8], bytes_max: usize) -> (Vec<u8>, io::Result<usize>) {
    let mut plain = Vec::new();
    let mut decoder = MultiGzDecoder::new(gzip).take((bytes_max as u64).saturating_add(1));
    let decoded = decoder.read_to_end(&mut plain);
    (plain, decoded)
}

pub(crate) fn is_gzip(headers: &HeaderMap) -> Result<bool, BodyError> {
    let Some(encoding) = headers.get(CONTENT_ENCODING) else {
        return Ok(false);
    };
    // RFC 9110, 8.4.1.
    match String::from_utf8_lossy(encoding.as_bytes()).to_ascii_lowercase() {
        encoding if encoding == "gzip" || encoding == "x-gzip" => Ok(true),
        encoding if encoding == "identity" => Ok(false),
        encoding => Err(BodyError::Compressed { encoding }),
    }
}

fn limit(bytes: u64, bytes_max: usize) -> Result<(), BodyError> {
    if bytes > bytes_max as u64 {
        return Err(BodyError::TooLarge { bytes_max });
    }
    Ok(())
}
