//! Reads response bodies, with a size limit.

use reqwest::{Response, header::CONTENT_ENCODING};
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
    let too_large = BodyError::TooLarge { bytes_max };
    // The client removes the header after decompression.
    if let Some(encoding) = response.headers().get(CONTENT_ENCODING)
        && encoding != "identity"
    {
        let encoding = String::from_utf8_lossy(encoding.as_bytes()).into_owned();
        return Err(BodyError::Compressed { encoding });
    }
    // The announced length may be wrong, so the limit is checked again while reading.
    let announced = response.content_length().unwrap_or_default();
    if announced > bytes_max as u64 {
        return Err(too_large);
    }
    let mut read = Vec::new();
    let broken = |error: reqwest::Error| BodyError::Broken(error.into());
    while let Some(chunk) = response.chunk().await.map_err(broken)? {
        if read.len() + chunk.len() > bytes_max {
            return Err(too_large);
        }
        read.extend_from_slice(&chunk);
    }
    Ok(read)
}
