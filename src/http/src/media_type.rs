//! The media type of a body.

use mime::Mime;
use reqwest::header::{CONTENT_TYPE, HeaderMap};

/// The value of a `Content-Type`; `None` if it is invalid.
pub fn media_type(text: &str) -> Option<Mime> {
    // RFC 9110, 5.6.6, allows spaces around a semicolon and empty parameters, but the parser does not.
    let parts = text.split(';').map(str::trim).filter(|it| !it.is_empty());
    parts.collect::<Vec<_>>().join(";").parse().ok()
}

/// The type that `headers` declare.
pub fn media_type_in(headers: &HeaderMap) -> Option<Mime> {
    media_type(headers.get(CONTENT_TYPE)?.to_str().ok()?)
}

/// Whether it is JSON, or a format on top of JSON.
pub fn is_json(media_type: &Mime) -> bool {
    media_type.subtype() == mime::JSON || media_type.suffix() == Some(mime::JSON)
}
