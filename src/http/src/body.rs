//! Reads response bodies, with a size limit.

use std::io::{self, Write as _};

use flate2::write::MultiGzDecoder;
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

/// Gzip can expand its input a thousand times, so the limit is checked after each such piece.
const GZIP_PIECE_BYTES: usize = 4096;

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
    let headers = response.headers();
    let mut reader = Reader::new(response.status(), headers, announced, bytes_max, listener)?;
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

/// Collects and decompresses a body as it arrives, on either transport.
struct Reader<'a> {
    plain: Vec<u8>,
    gzip: Option<Box<MultiGzDecoder<Vec<u8>>>>,
    received_bytes: usize,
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
        let gzip = is_gzip(headers)?.then(|| Box::new(MultiGzDecoder::new(Vec::new())));
        // The announced length may be wrong, so the limit is checked again while reading.
        limit(announced, bytes_max)?;
        Ok(Self {
            plain: Vec::new(),
            gzip,
            received_bytes: 0,
            bytes_max,
            listener: listener.filter(|it| it.begin(status, headers)),
        })
    }

    fn push(&mut self, chunk: &[u8]) -> Result<(), BodyError> {
        self.received_bytes += chunk.len();
        limit(self.received_bytes as u64, self.bytes_max)?;
        let Some(mut gzip) = self.gzip.take() else {
            return self.keep(chunk);
        };
        for piece in chunk.chunks(GZIP_PIECE_BYTES) {
            let decoded = gzip.write_all(piece).and_then(|()| gzip.flush());
            self.keep(&std::mem::take(gzip.get_mut()))?;
            decoded.map_err(damaged)?;
        }
        self.gzip = Some(gzip);
        Ok(())
    }

    fn keep(&mut self, plain: &[u8]) -> Result<(), BodyError> {
        limit((self.plain.len() + plain.len()) as u64, self.bytes_max)?;
        self.plain.extend_from_slice(plain);
        if let Some(listener) = self.listener {
            listener.push(plain);
        }
        Ok(())
    }

    fn finish(self) -> Result<Vec<u8>, BodyError> {
        // The answer to `HEAD` has the header, but no body.
        if let Some(gzip) = self.gzip.filter(|_| self.received_bytes > 0) {
            gzip.finish().map_err(damaged)?;
        }
        Ok(self.plain)
    }
}

/// A whole `body` without the compression that its `headers` name, up to `bytes_max` bytes.
pub fn decompressed(
    headers: &HeaderMap,
    body: Vec<u8>,
    bytes_max: usize,
) -> Result<Vec<u8>, BodyError> {
    if body.is_empty() || !is_gzip(headers)? {
        return Ok(body);
    }
    let mut reader = Reader::new(StatusCode::OK, headers, 0, bytes_max, None)?;
    reader.push(&body)?;
    reader.finish()
}

fn damaged(error: io::Error) -> BodyError {
    BodyError::Broken(HttpError::of_connection(error))
}

fn is_gzip(headers: &HeaderMap) -> Result<bool, BodyError> {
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

#[cfg(test)]
mod tests {
    use flate2::{Compression, write::GzEncoder};
    use reqwest::header::CONTENT_TYPE;

    use super::*;

    #[test]
    fn a_compressed_stream_is_read_and_limited_as_it_arrives() {
        let headers = HeaderMap::from_iter([
            (CONTENT_TYPE, "text/event-stream".parse().unwrap()),
            (CONTENT_ENCODING, "gzip".parse().unwrap()),
        ]);
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let mut compressed = |plain: &[u8]| {
            encoder.write_all(plain).unwrap();
            encoder.flush().unwrap();
            std::mem::take(encoder.get_mut())
        };
        let listener = Listener::default();
        let mut reader = Reader::new(StatusCode::OK, &headers, 0, 500, Some(&listener)).unwrap();

        for byte in compressed(b"data: 7\n\n") {
            reader.push(&[byte]).unwrap();
        }
        let stream = listener.stream();
        assert_eq!(&*stream.borrow().as_ref().unwrap().events[0].data, "7");

        let pushed = reader.push(&compressed(&[b':'; 500]));
        std::assert_matches!(pushed, Err(BodyError::TooLarge { .. }));
    }
}
