//! Protocol: the bodies of responses and the token, as server and client both use them.

use std::io;

use axum::http::HeaderValue;
use cfgsync_core::ArtifactFile;
use serde::{Deserialize, Serialize};

/// The version of [`NodeFiles`].
pub(crate) const SCHEMA_VERSION: u16 = 1;

/// The body of a successful response to `POST /node`.
#[derive(Serialize, Deserialize)]
pub(crate) struct NodeFiles {
    /// Clients of 9009a13 require it, and servers of e283cb3 omit it.
    pub(crate) schema_version: Option<u16>,
    pub(crate) files: Vec<ArtifactFile>,
}

/// The body of a response that is not successful.
#[derive(Serialize, Deserialize)]
pub(crate) struct ErrorBody {
    pub(crate) message: String,
}

/// The `Authorization` header for a token.
pub(crate) fn authorization(token: &str) -> io::Result<HeaderValue> {
    let mut value = HeaderValue::try_from(format!("Bearer {token}"))
        .map_err(|_| io::Error::other("the token has characters that a header cannot have"))?;
    // Debug output does not show it then.
    value.set_sensitive(true);
    Ok(value)
}
