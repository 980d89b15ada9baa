//! The limits of a client.

use std::time::Duration;

/// The limits of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientLimits {
    /// The maximum size of a response.
    pub body_bytes_max: usize,
    /// The deadline for a connection.
    pub connect_within: Duration,
    /// The deadline for a response, in addition to the requested wait.
    pub answer_within: Duration,
    /// The requested wait for other nodes, in whole seconds. After it, the client registers again, in case the server was restarted.
    pub hold: Duration,
}

impl Default for ClientLimits {
    fn default() -> Self {
        Self {
            body_bytes_max: 64 * 1024 * 1024,
            connect_within: Duration::from_secs(5),
            answer_within: Duration::from_secs(10),
            hold: Duration::from_secs(20),
        }
    }
}
