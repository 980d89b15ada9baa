//! Errors of storage.

use std::{io, path::PathBuf};

use signet_libmdbx::{MdbxError, ReadError};
use thiserror::Error;

/// Why the store cannot be used.
#[derive(Debug, Error)]
pub enum StorageError {
    /// The folder cannot be used.
    #[error("cannot use {}", .0.display())]
    Folder(PathBuf, #[source] io::Error),
    /// Another process has the store open.
    #[error("the store in {} is open in another process; stop it, or set another storage_path", .0.display())]
    Locked(PathBuf),
    /// Another version wrote the store.
    #[error("unsupported store format {0} in storage_path; {advice}", advice = format_advice(.0))]
    Format(String),
    /// The disk is full, or reports the same error as a full one.
    #[error("the disk is full or failing")]
    Disk(#[source] MdbxError),
    /// The store has reached its maximum size.
    #[error("the store is full; raise storage_bytes_max")]
    Full(#[source] MdbxError),
    /// The store is read-only.
    #[error("the store cannot be written")]
    ReadOnly(#[source] MdbxError),
    /// Any other error of MDBX.
    #[error("the store failed: {0}")]
    Engine(ReadError),
    /// An entry of the store cannot be decoded.
    #[error("the store contains an invalid {0}")]
    Undecodable(&'static str, #[source] serde_json::Error),
}

fn format_advice(format: &str) -> &'static str {
    match format {
        "1" | "2" => "start a node on it, which migrates it",
        _ => {
            "run the release that wrote the store, or set storage_path to an empty folder to rebuild the views from the events that the stream still has"
        }
    }
}

// MDBX passes on errors of the system, by their numbers on Linux.
pub(super) const EIO: i32 = 5;
pub(super) const EAGAIN: i32 = 11;
const ENOSPC: i32 = 28;
const EROFS: i32 = 30;
const EDQUOT: i32 = 122;

impl From<MdbxError> for StorageError {
    fn from(error: MdbxError) -> Self {
        match error {
            MdbxError::MapFull | MdbxError::UnableExtendMapSize => Self::Full(error),
            MdbxError::Other(EIO | ENOSPC | EDQUOT) => Self::Disk(error),
            MdbxError::Other(EROFS) | MdbxError::Access | MdbxError::Permission => {
                Self::ReadOnly(error)
            }
            _ => Self::Engine(ReadError::Mdbx(error)),
        }
    }
}

impl From<ReadError> for StorageError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Mdbx(error) => error.into(),
            ReadError::Decoding(_) => Self::Engine(error),
        }
    }
}
