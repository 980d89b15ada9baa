//! Errors of calls to a node: which call failed, why, and what to try.

use std::{error::Error, fmt, sync::Arc, time::Duration};

use node_http::{BodyError, HttpError};
use thiserror::Error;

/// A failed call to a node.
#[derive(Clone, Debug)]
pub struct SourceError {
    /// The node.
    pub node: Arc<str>,
    /// The call, such as `GET /cryptarchia/info` or `getblockheader`.
    pub call: String,
    /// The reason.
    pub kind: SourceErrorKind,
}

impl SourceError {
    /// The code of JSON-RPC or the HTTP status, if the node answered with an error.
    #[doc(hidden)]
    pub fn code(&self) -> Option<i64> {
        match self.kind {
            SourceErrorKind::Node { code, .. } => Some(code),
            _ => None,
        }
    }

    /// Whether the node has asked for a pause.
    #[doc(hidden)]
    pub fn is_rate_limited(&self) -> bool {
        matches!(self.kind, SourceErrorKind::RateLimited { .. })
    }

    /// Whether the node answered the call, although with an error.
    pub fn is_answer(&self) -> bool {
        matches!(
            self.kind,
            SourceErrorKind::Node { .. }
                | SourceErrorKind::UnexpectedAnswer { .. }
                | SourceErrorKind::Unauthorised { .. }
                | SourceErrorKind::Described { .. }
        )
    }
}

/// The answer of a call that gateways may refuse; `None` if it is refused. Errors that pass, such as limits, stay errors.
///
/// `None` holds only for this one call. A result that is kept needs an `OptionalCall`.
pub fn optional<T>(answer: Result<T, SourceError>) -> Result<Option<T>, SourceError> {
    /// Statuses of busy gateways, and the codes of JSON-RPC for a limit and for a starting node.
    const PASSING: [i64; 7] = [408, 429, 502, 503, 504, -32005, -28];
    match answer {
        Ok(answer) => Ok(Some(answer)),
        Err(error) => match error.kind {
            SourceErrorKind::Node { code, .. } if PASSING.contains(&code) => Err(error),
            SourceErrorKind::Unsupported | SourceErrorKind::Redirected { .. } => Ok(None),
            _ if error.is_answer() => Ok(None),
            _ => Err(error),
        },
    }
}

impl fmt::Display for SourceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, call, kind } = self;
        write!(f, "{node}: {call}: {kind}; {}", kind.hint())
    }
}

impl Error for SourceError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.kind.source()
    }
}

/// Why a call to a node failed.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum SourceErrorKind {
    /// The connection failed or broke.
    #[error("connection failed")]
    Connection(#[source] Arc<HttpError>),
    /// No answer in time.
    #[error("no answer within {:?}", readable::rounded(*within))]
    TimedOut {
        /// The time limit.
        within: Duration,
    },
    /// The node requires other credentials.
    #[error("not authorised (HTTP {status})")]
    Unauthorised {
        /// 401 or 403.
        status: u16,
    },
    /// The body of the answer is too large, compressed in an unknown way, or incomplete.
    #[error("unreadable answer")]
    Body(#[source] Arc<BodyError>),
    /// The answer has an unknown format.
    #[error("unexpected answer at {path}: {reason}")]
    UnexpectedAnswer {
        /// The place in the JSON, such as `cryptarchia_info.tip`.
        path: String,
        /// The reason.
        reason: String,
    },
    /// The node answered with an error.
    #[error("the node answered with error {code}: {message}")]
    Node {
        /// The code of JSON-RPC, which is below zero, or the HTTP status.
        code: i64,
        /// The message of the node.
        message: String,
    },
    /// The peer limits the rate of requests.
    #[error("the peer limits the rate of requests; next request in {} s", retry_after.as_secs() + 1)]
    RateLimited {
        /// The time until the next request is allowed.
        retry_after: Duration,
    },
    /// A redirect that must not be followed.
    #[error("redirected to {to} (HTTP {status})")]
    Redirected {
        /// The status.
        status: u16,
        /// The target, without keys.
        to: String,
    },
    /// This node has no such call.
    #[error("the node does not support this call")]
    Unsupported,
    /// A request of an application file failed, or its result is not what it must be.
    #[error("{problem}")]
    Described {
        /// The reason.
        problem: String,
    },
}

impl SourceErrorKind {
    fn hint(&self) -> &'static str {
        match self {
            Self::Connection(_) => "check that the node runs, its address, and http or https",
            Self::TimedOut { .. } => "check its load and the firewall",
            Self::Unauthorised { .. } => "check user and password",
            Self::Body(_) => "connect directly if the node is behind a gateway",
            Self::UnexpectedAnswer { .. } => "check the port and the version of the node",
            Self::Node {
                code: 502..=504, ..
            } => "the node or its gateway is down or busy",
            Self::Node { .. } => "see the log of the node",
            Self::RateLimited { .. } => "use another peer, or a key that allows more",
            Self::Redirected { .. } => "use that address",
            Self::Unsupported => "check the application, and the port and version of the node",
            Self::Described { .. } => "check the port of the node, and the [chain] table",
        }
    }
}
