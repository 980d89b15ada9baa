//! The status of the loop and the failures of its cycles.

use std::{error::Error, fmt, sync::Arc, time::Duration};

use tokio::time::Instant;

/// The status of the observation loop.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ObservationStatus {
    /// No cycle has ended yet.
    Starting,
    /// The last cycle succeeded.
    Running,
    /// The last cycle failed, or the current one is far past its deadline.
    Failing {
        /// When the first of these failures happened.
        since: Instant,
        /// How many cycles failed in a row.
        consecutive: u64,
        /// The latest failure.
        last_error: Arc<CycleFailure>,
    },
    /// The loop has ended. Snapshot and history can still be read.
    Stopped {
        /// Why it ended.
        reason: StopReason,
    },
}

impl ObservationStatus {
    /// True if the last cycle succeeded.
    pub fn is_running(&self) -> bool {
        matches!(self, Self::Running)
    }

    /// True if the last cycle failed.
    pub fn is_failing(&self) -> bool {
        matches!(self, Self::Failing { .. })
    }
}

impl fmt::Display for ObservationStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Starting => f.write_str("starting"),
            Self::Running => f.write_str("running"),
            Self::Failing {
                since,
                consecutive,
                last_error,
            } => {
                let since = readable::rounded(since.elapsed());
                let last_error = readable::in_one_line(last_error.as_ref());
                write!(
                    f,
                    "failing for {since:?} ({consecutive} in a row): {last_error}"
                )
            }
            Self::Stopped { reason } => write!(f, "stopped: {reason}"),
        }
    }
}

/// Why an observation loop ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopReason {
    /// `ObservationRuntime::shutdown` was called.
    Shutdown,
    /// The token in the configuration was cancelled.
    Cancelled,
    /// The runtime was dropped.
    Dropped,
    /// The task was aborted, because its tokio runtime shut down.
    Aborted,
}

impl fmt::Display for StopReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Shutdown => "it was shut down",
            Self::Cancelled => "it was cancelled",
            Self::Dropped => "its runtime was dropped",
            Self::Aborted => "its task was aborted",
        })
    }
}

/// A phase of a cycle, in the order of execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CyclePhase {
    /// `SourceProvider::sources`.
    Sources,
    /// `Observer::init`; only in the first cycle, and after a failed `init` or a panicked poll.
    Init,
    /// `Observer::poll`.
    Poll,
    /// `Observer::snapshot`.
    Snapshot,
    /// Dropping old values, which runs destructors of the application.
    Release,
}

impl fmt::Display for CyclePhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sources => "listing the sources",
            Self::Init => "observer init",
            Self::Poll => "the poll",
            Self::Snapshot => "the snapshot",
            Self::Release => "dropping old values",
        })
    }
}

/// A failed cycle.
#[derive(Clone, Debug)]
pub struct CycleFailure {
    /// The number of the cycle.
    pub cycle: u64,
    /// The phase that failed.
    pub phase: CyclePhase,
    /// How it failed.
    pub kind: FailureKind,
    /// When it failed.
    pub at: Instant,
}

/// How a phase failed.
#[derive(Clone, Debug)]
pub enum FailureKind {
    /// It returned this error.
    Failed(Arc<dyn Error + Send + Sync>),
    /// It was dropped at its deadline.
    TimedOut {
        /// The deadline.
        within: Duration,
    },
    /// It panicked.
    Panicked {
        /// The panic message.
        message: String,
    },
    /// It is past its deadline and cannot be dropped, because it blocks its thread.
    Blocking {
        /// The deadline.
        within: Duration,
    },
}

impl fmt::Display for CycleFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let phase = self.phase;
        match &self.kind {
            FailureKind::Failed(_) => write!(f, "{phase} failed"),
            FailureKind::TimedOut { within } => write!(f, "{phase} did not end within {within:?}"),
            FailureKind::Panicked { message } => write!(f, "{phase} panicked: {message}"),
            FailureKind::Blocking { within } => write!(
                f,
                "{phase} did not end within {within:?} and blocks its thread"
            ),
        }
    }
}

impl Error for CycleFailure {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match &self.kind {
            FailureKind::Failed(cause) => Some(cause.as_ref()),
            _ => None,
        }
    }
}
