//! The ways in which a stream can end.

use std::process::ExitStatus;

use thiserror::Error;
use trellis_requests::{BYTES_MAX, streams::MESSAGE_BYTES_MAX};

/// The number of messages of one stream.
pub(super) const MESSAGES_MAX: usize = 500_000;

/// Why a stream gets no more messages.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(in crate::node::client) enum StreamEnd {
    #[error("a step has closed it")]
    ClosedByStep,
    #[error("the node has ended its response; if it should end, send it without `stream = true`")]
    Completed,
    #[error("the node has closed it{}", close_details(*code, reason))]
    Closed { code: Option<u16>, reason: String },
    #[error("the node has ended it with OK; if it should end, send it `expecting OK`")]
    CallSucceeded,
    #[error("the node has ended it with {0}")]
    CallFailed(String),
    #[error("the command has ended ({status}){printed}")]
    Exited { status: ExitStatus, printed: String },
    #[error("it has passed the limit of {} MiB or {MESSAGES_MAX} messages", BYTES_MAX >> 20)]
    TooLarge,
    #[error("a message has more than {} MiB", MESSAGE_BYTES_MAX >> 20)]
    MessageTooLarge,
    #[error("it was cut off: {0}")]
    Broken(String),
}

fn close_details(code: Option<u16>, reason: &str) -> String {
    code.map_or_default(|code| format!(" with {code} {reason}").trim_end().to_owned())
}
