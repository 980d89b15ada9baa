//! Reads response bodies as they arrive, on either transport, with a size limit.

use std::io::{self, Write as _};

use bytes::Bytes;
use flate2::write::MultiGzDecoder;
use http_body_util::BodyExt as _;
use hyper::{
    Response,
    body::{Body as _, Frame, Incoming},
};
use reqwest::{
    StatusCode,
    header::{CONTENT_ENCODING, HeaderMap},
};
use thiserror::Error;

use crate::{HttpError, connections::Connection};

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

/// A response whose head has arrived. Dropping it closes its connection.
pub struct OpenResponse {
    /// The status code.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
    /// The trailers, once the body has been read to its end.
    pub trailers: HeaderMap,
    pub(crate) source: Source,
    decoder: Decoder,
}

/// The transport that delivers a body.
pub(crate) enum Source {
    Client(reqwest::Body),
    Direct(Box<Connection>, Incoming),
}

/// Decompresses a body piece by piece, and enforces its size limit.
struct Decoder {
    gzip: Option<Box<MultiGzDecoder<Vec<u8>>>>,
    received_bytes: usize,
    decoded_bytes: usize,
    bytes_max: usize,
}

impl OpenResponse {
    /// Takes over a response of a client, whose body may have up to `bytes_max` bytes.
    pub fn new(response: reqwest::Response, bytes_max: usize) -> Result<Self, BodyError> {
        Self::on(Response::from(response).map(Source::Client), bytes_max)
    }

    pub(crate) fn on(response: Response<Source>, bytes_max: usize) -> Result<Self, BodyError> {
        let (head, source) = response.into_parts();
        let decoder = Decoder::new(is_gzip(&head.headers)?, bytes_max);
        let announced = match &source {
            Source::Client(body) => body.size_hint(),
            Source::Direct(_, body) => body.size_hint(),
        };
        // The announced length may be wrong, so the limit is checked again while reading.
        limit(announced.lower(), bytes_max)?;
        Ok(Self {
            status: head.status,
            headers: head.headers,
            trailers: HeaderMap::new(),
            source,
            decoder,
        })
    }

    /// The next decompressed bytes of the body, or `None` at its end.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, BodyError> {
        while let Some(frame) = self.source.frame().await.map_err(BodyError::Broken)? {
            match frame.into_data() {
                Ok(bytes) => return self.decoder.push(bytes).map(Some),
                Err(frame) => self.trailers = frame.into_trailers().unwrap_or_default(),
            }
        }
        self.decoder.finish().map(|()| None)
    }

    /// The rest of the decompressed body.
    pub async fn read_to_end(&mut self) -> Result<Vec<u8>, BodyError> {
        let mut body = Vec::new();
        while let Some(chunk) = self.chunk().await? {
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    }
}

impl Source {
    async fn frame(&mut self) -> Result<Option<Frame<Bytes>>, HttpError> {
        match self {
            Self::Client(body) => body.frame().await.transpose().map_err(HttpError::from),
            Self::Direct(connection, body) => {
                let frame = connection.drive(body.frame()).await;
                frame.transpose().map_err(HttpError::of_connection)
            }
        }
    }
}

impl Decoder {
    fn new(is_gzip: bool, bytes_max: usize) -> Self {
        Self {
            gzip: is_gzip.then(|| Box::new(MultiGzDecoder::new(Vec::new()))),
            received_bytes: 0,
            decoded_bytes: 0,
            bytes_max,
        }
    }

    fn push(&mut self, chunk: Bytes) -> Result<Bytes, BodyError> {
        self.received_bytes += chunk.len();
        limit(self.received_bytes as u64, self.bytes_max)?;
        let Some(gzip) = &mut self.gzip else {
            return Ok(chunk);
        };
        for piece in chunk.chunks(GZIP_PIECE_BYTES) {
            let written = gzip.write_all(piece).and_then(|()| gzip.flush());
            let total = self.decoded_bytes + gzip.get_ref().len();
            limit(total as u64, self.bytes_max)?;
            written.map_err(damaged)?;
        }
        let decoded = std::mem::take(gzip.get_mut());
        self.decoded_bytes += decoded.len();
        Ok(decoded.into())
    }

    fn finish(&mut self) -> Result<(), BodyError> {
        // The response to `HEAD` has the header, but no body.
        if let Some(gzip) = self.gzip.take()
            && self.received_bytes > 0
        {
            gzip.finish().map_err(damaged)?;
        }
        Ok(())
    }
}

/// Reads and decompresses the body of `response`, up to `bytes_max` bytes.
pub async fn body(response: reqwest::Response, bytes_max: usize) -> Result<Vec<u8>, BodyError> {
    OpenResponse::new(response, bytes_max)?.read_to_end().await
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
    gunzip(body.into(), bytes_max).map(Vec::from)
}

/// Decompresses gzip data, up to `bytes_max` bytes.
pub fn gunzip(compressed: Bytes, bytes_max: usize) -> Result<Bytes, BodyError> {
    let mut decoder = Decoder::new(true, bytes_max);
    let decoded = decoder.push(compressed)?;
    decoder.finish().map(|()| decoded)
}

fn damaged(error: io::Error) -> BodyError {
    BodyError::Broken(HttpError::of_connection(error))
}

fn is_gzip(headers: &HeaderMap) -> Result<bool, BodyError> {
    let mut values = headers.get_all(CONTENT_ENCODING).iter();
    let Some(encoding) = values.next() else {
        return Ok(false);
    };
    if let Some(second) = values.next() {
        let encoding = [encoding.as_bytes(), b", ", second.as_bytes()].concat();
        let encoding = String::from_utf8_lossy_owned(encoding);
        return Err(BodyError::Compressed { encoding });
    }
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

    use super::*;

    #[test]
    fn a_compressed_stream_is_read_and_limited_as_it_arrives() {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let mut compressed = |plain: &[u8]| {
            encoder.write_all(plain).unwrap();
            encoder.flush().unwrap();
            std::mem::take(encoder.get_mut())
        };
        let mut decoder = Decoder::new(true, 500);

        let mut decoded = Vec::new();
        for byte in compressed(b"data: 7\n\n") {
            decoded.extend(decoder.push(vec![byte].into()).unwrap());
        }
        assert_eq!(decoded, b"data: 7\n\n");

        let pushed = decoder.push(compressed(&[b':'; 500]).into());
        std::assert_matches!(pushed, Err(BodyError::TooLarge { .. }));
    }
}
