//! Errors of storage.

use std::{io, path::PathBuf};

use thiserror::Error;

/// Why the store cannot be used.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum StorageError {
    /// The folder cannot be used.
    #[error("cannot use {}", folder.display())]
    Folder {
        /// The folder.
        folder: PathBuf,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// Another node works with the folder.
    #[error("the store in {} is open in another process; stop it, or set another storage_path", folder.display())]
    Owned {
        /// The folder.
        folder: PathBuf,
    },
    /// Another version wrote the store.
    #[error(
        "the store has format {found}, which this version does not read; remove it, and the views are rebuilt from the stream"
    )]
    Format {
        /// The value that was found.
        found: String,
    },
    /// The disk is full, or reports the same error as a full one.
    #[error("the disk is full or failing")]
    Disk {
        /// Why.
        #[source]
        source: EngineError,
    },
    /// The store has reached the size that it may have.
    #[error("the store is full; raise storage_bytes_max")]
    Full {
        /// Why.
        #[source]
        source: EngineError,
    },
    /// The store may not be written.
    #[error("the store cannot be written")]
    ReadOnly {
        /// Why.
        #[source]
        source: EngineError,
    },
    /// Any other error of MDBX.
    #[error("the store failed to {operation}")]
    Engine {
        /// The operation.
        operation: &'static str,
        /// Why.
        #[source]
        source: EngineError,
    },
    /// An entry of the store cannot be read.
    #[error("the store holds a {what} that cannot be read")]
    Undecodable {
        /// The kind of entry.
        what: &'static str,
        /// Why not.
        #[source]
        source: serde_json::Error,
    },
}

/// An error of MDBX.
#[derive(Debug, Error)]
#[error(transparent)]
pub struct EngineError(Box<dyn std::error::Error + Send + Sync>);

impl EngineError {
    pub(crate) fn new(source: impl std::error::Error + Send + Sync + 'static) -> Self {
        Self::boxed(Box::new(source))
    }

    pub(crate) fn boxed(source: Box<dyn std::error::Error + Send + Sync>) -> Self {
        Self(source)
    }
}
