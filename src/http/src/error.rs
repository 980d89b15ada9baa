//! Errors of the HTTP client, without the requested address.

use std::{error::Error, fmt};

/// A failed request. The address is left out, because it may contain a key; the caller names the node.
#[derive(Debug)]
pub struct HttpError(reqwest::Error);

impl HttpError {
    /// The cause; the outermost error only states that a request failed.
    fn inner(&self) -> &(dyn Error + 'static) {
        self.0.source().unwrap_or(&self.0)
    }
}

impl From<reqwest::Error> for HttpError {
    fn from(error: reqwest::Error) -> Self {
        Self(error.without_url())
    }
}

impl fmt::Display for HttpError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.inner(), f)
    }
}

impl Error for HttpError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.inner().source()
    }
}
