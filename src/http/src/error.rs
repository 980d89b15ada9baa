//! Errors of the HTTP client, without the requested address.

use std::{error::Error, fmt, io, iter};

/// A failed request. The address is left out, because it may contain a key; the caller names the node.
#[derive(Debug)]
pub struct HttpError(Cause);

#[derive(Debug)]
enum Cause {
    Client(reqwest::Error),
    Connection(Box<dyn Error + Send + Sync>),
    IdleReset(hyper::Error),
}

impl HttpError {
    /// The failure of a connection, whose `error` shows no URL.
    pub fn of_connection(error: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self(Cause::Connection(error.into()))
    }

    pub(crate) fn of_exchange(error: hyper::Error, is_idle_reset: bool) -> Self {
        if is_idle_reset {
            Self(Cause::IdleReset(error))
        } else {
            Self::of_connection(error)
        }
    }

    /// Whether the node had closed a kept connection before the request arrived, or its keep-alive timeout may have met the request.
    pub fn is_idle_reset(&self) -> bool {
        match &self.0 {
            // The client does not tell whether its connection was a kept one.
            Cause::Client(error) if !error.is_connect() => {
                iter::successors(error.source(), |it| (*it).source()).any(is_close)
            }
            cause => matches!(cause, Cause::IdleReset(_)),
        }
    }

    fn inner(&self) -> &(dyn Error + 'static) {
        match &self.0 {
            // The outermost error only states that a request failed.
            Cause::Client(error) => error.source().unwrap_or(error),
            Cause::Connection(error) => &**error,
            Cause::IdleReset(error) => error,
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

fn is_close(error: &(dyn Error + 'static)) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    error
        .downcast_ref()
        .is_some_and(hyper::Error::is_incomplete_message)
        || matches!(
            error.downcast_ref().map(io::Error::kind),
            Some(BrokenPipe | ConnectionReset | UnexpectedEof)
        )
}
