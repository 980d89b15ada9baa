//! Errors of the HTTP client, without the requested address.

use std::{error::Error, fmt};

/// A failed request. The address is left out, because it may contain a key; the caller names the node.
#[derive(Debug)]
pub struct HttpError(Cause);

#[derive(Debug)]
enum Cause {
    Client(reqwest::Error),
    Connection(Box<dyn Error + Send + Sync>),
}

impl HttpError {
    pub(crate) fn of_connection(error: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self(Cause::Connection(error.into()))
    }

    fn inner(&self) -> &(dyn Error + 'static) {
        match &self.0 {
            // The outermost error only states that a request failed.
            Cause::Client(error) => error.source().unwrap_or(error),
            Cause::Connection(error) => &**error,
        }
    }
}

impl From<reqwest::Error> for HttpError {
    fn from(error: reqwest::Error) -> Self {
        Self(Cause::Client(error.without_url()))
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
