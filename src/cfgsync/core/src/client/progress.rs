//! The state of a node that waits for its files.

use std::{fmt, time::Duration};

/// A change of state, as a waiting client reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitProgress {
    /// The node.
    pub identifier: String,
    /// How long it has waited.
    pub waited: Duration,
    /// The new state.
    pub state: WaitState,
}

/// Why a node has no files yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaitState {
    /// The first request has no response yet.
    Asking,
    /// The server cannot be reached.
    Unreachable {
        /// The error of the connection.
        reason: String,
    },
    /// The files are not ready.
    NotReady {
        /// The message of the server.
        message: String,
    },
    /// The server accepted the registration, but has no files for the node.
    Unknown {
        /// The message of the server.
        message: String,
    },
    /// The server has reached a limit.
    Busy {
        /// The message of the server.
        message: String,
    },
    /// The server failed.
    ServerError {
        /// The message of the server.
        message: String,
    },
}

impl fmt::Display for WaitState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Asking => f.write_str("the server has not answered"),
            Self::Unreachable { reason: text }
            | Self::NotReady { message: text }
            | Self::Busy { message: text }
            | Self::ServerError { message: text } => f.write_str(text),
            Self::Unknown { message } => write!(f, "unknown node: {message}"),
        }
    }
}
