//! The limits of a server.
//!
//! The number of nodes is a limit of the source; see [`RegistrationLimits`](crate::RegistrationLimits).

use std::time::Duration;

/// The limits of a server.
///
/// The HTTP library has its own limit of 100 headers, above which it answers 431.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerLimits {
    /// The maximum size of a request body; status 413 above it.
    pub body_bytes_max: usize,
    /// The maximum size of an identifier; status 413 above it.
    pub identifier_bytes_max: usize,
    /// The maximum number of headers; status 413 above it.
    pub headers_max: usize,
    /// The maximum size of all header names and values; status 413 above it.
    pub headers_bytes_max: usize,
    /// The deadline for a request body; status 408 after it.
    pub read_within: Duration,
    /// The longest time for which a request waits for its files.
    pub hold_max: Duration,
    /// The maximum number of waiting requests; further ones are answered at once.
    pub held_max: usize,
    /// The maximum number of open connections; further ones wait.
    pub connections_max: usize,
    /// How long a shutdown waits for running requests.
    pub drain_within: Duration,
}

impl Default for ServerLimits {
    fn default() -> Self {
        Self {
            body_bytes_max: 64 * 1024,
            identifier_bytes_max: 253,
            headers_max: 64,
            headers_bytes_max: 16 * 1024,
            read_within: Duration::from_secs(10),
            hold_max: Duration::from_mins(1),
            held_max: 16_384,
            connections_max: 32_768,
            drain_within: Duration::from_secs(5),
        }
    }
}
