//! Reads response bodies, with a size limit.

use std::io::Read as _;

use flate2::read::GzDecoder;
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Incoming};
use reqwest::{
    Response,
    header::{CONTENT_ENCODING, HeaderMap},
};
use thiserror::Error;

use crate::HttpError;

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
pub async fn body(mut response: Response, bytes_max: usize) -> Result<Vec<u8>, BodyError> {
    // The client removes the header after decompression.
    refuse_compression(response.headers())?;
    // The announced length may be wrong, so the limit is checked again while reading.
    limit(response.content_length().unwrap_or_default(), bytes_max)?;
    let mut read = Vec::new();
    let broken = |error: reqwest::Error| BodyError::Broken(error.into());
    while let Some(chunk) = response.chunk().await.map_err(broken)? {
        limit((read.len() + chunk.len()) as u64, bytes_max)?;
        read.extend_from_slice(&chunk);
    }
    Ok(read)
}

/// Like [`body`], for a response on one of the [`Connections`](crate::Connections).
pub(crate) async fn incoming(
    headers: &HeaderMap,
    mut body: Incoming,
    bytes_max: usize,
) -> Result<Vec<u8>, BodyError> {
    let is_gzip = headers.get(CONTENT_ENCODING).is_some_and(|it| it == "gzip");
    if !is_gzip {
        refuse_compression(headers)?;
    }
    limit(body.size_hint().lower(), bytes_max)?;
    let mut read = Vec::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| BodyError::Broken(HttpError::of_connection(error)))?;
        let chunk = frame.into_data().unwrap_or_default();
        limit((read.len() + chunk.len()) as u64, bytes_max)?;
        read.extend_from_slice(&chunk);
    }
    // The answer to `HEAD` has the header, but no body.
    if is_gzip && !read.is_empty() {
        return decompress(&read, bytes_max);
    }
    Ok(read)
}

fn decompress(gzip: &[u8], bytes_max: usize) -> Result<Vec<u8>, BodyError> {
    let mut plain = Vec::new();
    let mut decoder = GzDecoder::new(gzip).take((bytes_max as u64).saturating_add(1));
    let decoded = decoder.read_to_end(&mut plain);
    decoded.map_err(|error| BodyError::Broken(HttpError::of_connection(error)))?;
    limit(plain.len() as u64, bytes_max)?;
    Ok(plain)
}

fn refuse_compression(headers: &HeaderMap) -> Result<(), BodyError> {
    match headers.get(CONTENT_ENCODING) {
        Some(encoding) if encoding != "identity" => Err(BodyError::Compressed {
            encoding: String::from_utf8_lossy(encoding.as_bytes()).into_owned(),
        }),
        _ => Ok(()),
    }
}

fn limit(bytes: u64, bytes_max: usize) -> Result<(), BodyError> {
    if bytes > bytes_max as u64 {
        return Err(BodyError::TooLarge { bytes_max });
    }
    Ok(())
}
