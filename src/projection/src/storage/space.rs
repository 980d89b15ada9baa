//! Free space: tells a full disk from a failing one.

use std::{fs, io, path::Path};

use signet_libmdbx::MdbxError;

use super::{StorageError, ViewStore, error::EIO};

/// A disk with less room counts as full. A file system may refuse a write in pieces of up to 2 MiB.
const ROOM_BYTES_MIN: usize = 4 << 20;

impl ViewStore {
    /// Whether a write failed with `error` because the disk or the store is full.
    pub(crate) fn is_full(&self, error: &StorageError) -> bool {
        match error {
            // MDBX also reports EIO for a partial write, which is how a disk often fills up.
            StorageError::Disk(MdbxError::Other(EIO)) => {
                let folder = self.file.parent().expect("the file is in a folder");
                check(folder, ROOM_BYTES_MIN).is_err()
            }
            StorageError::Disk(_) | StorageError::Full(_) => true,
            _ => false,
        }
    }
}

/// Fails if `folder` has no room for `bytes`, and ignores other errors. It writes a file, so that quotas count too.
pub(super) fn check(folder: &Path, bytes: usize) -> io::Result<()> {
    let probe = folder.join("space.tmp");
    let written = fs::write(&probe, vec![1; bytes]);
    let _ = fs::remove_file(probe);
    match written {
        Err(error) if is_full(&error) => Err(error),
        _ => Ok(()),
    }
}

pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}
