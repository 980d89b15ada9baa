//! Why a request or a command produced no answer.

use std::{error::Error as _, iter, time::Duration};

use readable::shortened;
use rustix::io::Errno;
use thiserror::Error;
use trellis_domain::VerdictKind;

use crate::data::filter::TWO_READINGS;

/// The number of characters of a request in a message.
const SHOWN_CHARS_MAX: usize = 1_000;

/// A request or command that produced no answer.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The request has a template that cannot be rendered.
    #[error("cannot render {request:?}: {problem}")]
    Template {
        /// The request.
        request: String,
        /// The reason.
        problem: String,
    },
    /// The node has no such port.
    #[error("unknown port {port:?}; known: {known}")]
    UnknownPort {
        /// The port.
        port: String,
        /// The ports that it has.
        known: String,
    },
    /// A path that does not fit into a URL.
    #[error("{0:?} is not a valid URL path")]
    InvalidPath(String),
    /// The node does not answer.
    #[error("no answer")]
    Http(#[source] node_http::HttpError),
    /// The answer cannot be used.
    #[error("no usable answer")]
    Body(#[from] node_http::BodyError),
    /// The answer exceeds a limit, or cannot be decoded.
    #[error("cannot read the answer with status {status}: {problem}")]
    Unreadable {
        /// The status of the response, or the exit code.
        status: i32,
        /// The reason.
        problem: String,
    },
    /// The command wrote too much, and was ended.
    #[error("the output of {program:?} is larger than the limit of {bytes_max} bytes")]
    OutputTooLarge {
        /// The program.
        program: String,
        /// The limit.
        bytes_max: usize,
    },
    /// The command has no words.
    #[error("{0:?} is empty or has an unclosed quote")]
    InvalidCommand(String),
    /// The command cannot be run.
    #[error("cannot run {program:?} on this machine")]
    Program {
        /// The program.
        program: String,
        /// The cause.
        source: std::io::Error,
    },
    /// The jq filter failed on the answer.
    #[error("{}", filter_failure(request, problem))]
    Filter {
        /// The request.
        request: String,
        /// The reason.
        problem: String,
    },
    /// The kind of the node does not have this watch or named request.
    #[error("its kind does not have {0}")]
    OtherKind(String),
    /// The driver of `[client]` did not answer, or not by its protocol.
    #[doc(hidden)]
    #[error("{0}")]
    Driver(String),
    /// A node without a server is down, or a node has ended or hung up before its answer.
    #[error("{0}")]
    Disconnected(String),
    /// A part of what Trellis has collected cannot be read.
    #[doc(hidden)]
    #[error("{0}")]
    Unknown(String),
    /// A doc string that should be Base64 is not.
    #[doc(hidden)]
    #[error("the binary message is not valid Base64: {0}")]
    InvalidBase64(String),
    /// A stream gets no more messages, for this reason.
    #[doc(hidden)]
    #[error("the stream has ended, and a step must close it to open a new one: {0}")]
    StreamEnded(String),
    /// A stream is used by load, a watch or a probe.
    #[doc(hidden)]
    #[error(
        "it is a stream, which only the steps that send one request or wait for a response can use"
    )]
    NoStep,
    /// A step opens a stream that is open.
    #[doc(hidden)]
    #[error(
        "this stream is already open with other cookies or another `Authorization`; close it first, or give each user a named request with its own `headers`"
    )]
    OtherUser,
    /// A step writes to a gRPC method that has got its only message.
    #[doc(hidden)]
    #[error(
        "this method takes only one message, and has got another; close the stream first, or give each call a named request with its own `body`"
    )]
    SecondMessage,
    /// A WebSocket has more messages than replies.
    #[doc(hidden)]
    #[error(
        "the node sends messages that are no replies; give a named request a filter that selects the reply, as in `ws /feed | select(.type == \"ack\")`"
    )]
    Unasked,
    /// A gRPC method is unknown, or a message does not fit it.
    #[doc(hidden)]
    #[error("{0}")]
    Schema(String),
    /// The deadline passed.
    #[error("no answer within {:?}", readable::rounded(*.0))]
    TimedOut(Duration),
    /// Answers to load have arrived faster than their filter reads them.
    #[doc(hidden)]
    #[error("the filter was busy with other answers for {:?}", readable::rounded(*.0))]
    FilterBusy(Duration),
}

impl RequestError {
    /// The kind of the failure of a scenario that it ends.
    pub fn verdict_kind(&self) -> VerdictKind {
        match self {
            _ if self.is_local() => VerdictKind::Environment,
            Self::FilterBusy(_) => VerdictKind::Environment,
            Self::Filter { problem, .. } if problem.contains(TWO_READINGS) => VerdictKind::Mistake,
            Self::Template { .. }
            | Self::UnknownPort { .. }
            | Self::InvalidPath(_)
            | Self::InvalidCommand(_)
            | Self::InvalidBase64(_)
            | Self::Program { .. }
            | Self::NoStep
            | Self::OtherUser
            | Self::SecondMessage
            | Self::Unasked
            | Self::Schema(_)
            | Self::OtherKind(_) => VerdictKind::Mistake,
            // A filter or a driver may fail because it is wrong, or because the node is.
            Self::Filter { .. }
            | Self::Driver(_)
            | Self::Unknown(_)
            | Self::Disconnected(_)
            | Self::StreamEnded(_)
            | Self::Http(_)
            | Self::Body(_)
            | Self::Unreadable { .. }
            | Self::OutputTooLarge { .. }
            | Self::TimedOut(_) => VerdictKind::Inconclusive,
        }
    }

    /// Whether its program is not in `PATH`. One with a folder may still be created by a node.
    #[doc(hidden)]
    pub fn is_not_installed(&self) -> bool {
        matches!(self, Self::Program { program, source } if !program.contains('/') && source.kind() == std::io::ErrorKind::NotFound)
    }

    /// Whether this machine has lacked a resource, so that the error says nothing about the node.
    #[doc(hidden)]
    pub fn is_local(&self) -> bool {
        const LACKS: [Errno; 6] = [
            Errno::MFILE,
            Errno::NFILE,
            Errno::NOMEM,
            Errno::NOBUFS,
            // No port, and no process.
            Errno::ADDRNOTAVAIL,
            Errno::AGAIN,
        ];
        let causes = iter::successors(self.source(), |error| (*error).source());
        let mut numbers = causes.filter_map(|it| Errno::from_io_error(it.downcast_ref()?));
        matches!(self, Self::FilterBusy(_)) || numbers.any(|it| LACKS.contains(&it))
    }
}

fn filter_failure(request: &str, problem: &str) -> String {
    // This problem is long, and says what to write.
    if problem.contains(TWO_READINGS) {
        return format!("the filter failed: {problem}");
    }
    let request = shortened(request, SHOWN_CHARS_MAX);
    format!("the filter of {request:?} failed: {problem}")
}
