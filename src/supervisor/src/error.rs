//! The errors of this crate.

use std::{io, path::PathBuf};

use serde::{Deserialize, Serialize};

/// A supervisor is not available, or cannot do what was asked.
///
/// Causes are text, because they cross from the supervisor's process.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum SupervisorError {
    /// This machine cannot trace nodes.
    #[error("cannot trace nodes: {reason}; {remedy}")]
    Unavailable {
        /// What was seen.
        reason: String,
        /// What to try.
        remedy: String,
    },
    /// An operation of the supervisor failed, or its process has ended.
    #[error("the supervisor cannot {action}: {reason}")]
    Failed {
        /// What was being done.
        action: String,
        /// What was seen.
        reason: String,
    },
    /// A call of the node could not be inspected, and may have been a sync.
    #[error(
        "no write was undone, because a system call of {program} could not be inspected: {reason}; run a 64-bit program that stays dumpable and does not change its user"
    )]
    Unreadable {
        /// The name and id of the process.
        program: String,
        /// What was seen.
        reason: String,
    },
    /// The node never wrote to its data folder.
    #[error(
        "no write to {} was seen, so a power loss proves nothing; configure the node to keep its data there, and write first",
        data.display()
    )]
    NoWrites {
        /// The data folder.
        data: PathBuf,
    },
    /// The node changed its data only through mappings of large files.
    #[error(
        "the node writes only through mappings of files with more than 32 MiB of data, such as {}, which a power loss cannot undo; configure it to use write calls, or kill it instead",
        example.display()
    )]
    OnlyMapped {
        /// One of the mapped files, relative to the data folder.
        example: PathBuf,
    },
}

/// Names the action that an I/O error interrupted.
pub(crate) trait During<T> {
    fn during(self, action: &str) -> Result<T, SupervisorError>;
}

impl<T, E: Into<io::Error>> During<T> for Result<T, E> {
    fn during(self, action: &str) -> Result<T, SupervisorError> {
        self.map_err(|error| SupervisorError::Failed {
            action: action.to_owned(),
            reason: error.into().to_string(),
        })
    }
}
