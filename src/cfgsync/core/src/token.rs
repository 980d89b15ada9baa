//! Bearer token: the secret that a server can require from its clients.

use std::fmt;

#[cfg(feature = "server")]
use axum::http::HeaderValue;
#[cfg(all(feature = "client", not(feature = "server")))]
use reqwest::header::HeaderValue;

/// The secret of a server and its clients. `Debug` and errors do not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct BearerToken(String);

impl BearerToken {
    /// A token.
    pub fn new(token: impl Into<String>) -> Self {
        Self(token.into())
    }

    /// The value of the `Authorization` header.
    #[cfg(any(feature = "client", feature = "server"))]
    pub(crate) fn header(&self) -> std::io::Result<HeaderValue> {
        let mut value =
            HeaderValue::from_bytes(format!("Bearer {}", self.0).as_bytes()).map_err(|_| {
                std::io::Error::other("the token has characters that a header cannot have")
            })?;
        // Debug output does not show it then.
        value.set_sensitive(true);
        Ok(value)
    }

    #[cfg(feature = "server")]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Compares in constant time, so that a token cannot be guessed byte by byte.
    #[cfg(feature = "server")]
    pub(crate) fn matches(&self, given: &[u8]) -> bool {
        let known = self.0.as_bytes();
        let differences = known.iter().zip(given).fold(0, |all, (a, b)| all | (a ^ b));
        known.len() == given.len() && std::hint::black_box(differences) == 0
    }
}

impl fmt::Debug for BearerToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BearerToken(hidden)")
    }
}

impl From<String> for BearerToken {
    fn from(token: String) -> Self {
        Self(token)
    }
}

impl From<&str> for BearerToken {
    fn from(token: &str) -> Self {
        Self(token.to_owned())
    }
}
