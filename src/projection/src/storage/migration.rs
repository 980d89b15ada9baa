//! Stores of earlier formats: detects them, and migrates them when a node starts.
//!
//! Format 1 (9009a13) has no marker: it is an MDBX environment with other tables, a redb file, or one of these in each folder `shard-N`.
//! e283cb3 took it for empty and added a store of format 3, so a folder can contain both.
//! Format 2 (b301508) differs from format 3 in the keys of some quarantine records.
//!
//! Suggested order of reading: `procedure`, `reader`, `format_2`, `format_1`, `generations`, `copy`.

mod copy;
mod error;
mod format_1;
mod format_2;
mod generations;
mod procedure;
mod reader;
mod target;

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use signet_libmdbx::MdbxError;

use self::reader::Mdbx;
pub(crate) use self::{procedure::open, target::Target};
use super::{DATA_FILE, FORMAT, StorageError, is_busy, open_error, space};

const REDB_FILE: &str = "views.redb";
const LOCK_FILE: &str = "mdbx.lck";
const OWNER_LOCK: &str = "owner.lock";
/// The directory of tables, which every MDBX store of format 1 has.
const DIRECTORY_TABLE: &str = "d";
/// The key in `meta` of the format that a store was migrated from.
const MIGRATED_FROM: &[u8] = b"migrated_from";

/// What a folder contains.
#[derive(Debug, PartialEq, Eq)]
enum Found {
    /// Nothing, or a store of today's format.
    Current,
    /// A store of today's format that was filled from the stream, beside one of format 1.
    Both,
    Format1,
    Format2,
}

/// Refuses a store of another format, unless a later release has stored data beside it. Writes no data file.
pub(super) fn check(folder: &Path) -> Result<(), StorageError> {
    match detect(folder)? {
        Found::Current => {}
        Found::Both => tracing::warn!(
            folder = %folder.display(),
            "the folder also has a store of format 1; its views and decisions are kept, but not used"
        ),
        Found::Format1 => return Err(StorageError::Format("1".to_owned())),
        Found::Format2 => return Err(StorageError::Format("2".to_owned())),
    }
    Ok(())
}

/// Opens the environment read-only, because opening it for writing may already resize it.
fn detect(folder: &Path) -> Result<Found, StorageError> {
    let files =
        data_files(folder).map_err(|source| StorageError::Folder(folder.to_owned(), source))?;
    let root = folder.join(DATA_FILE);
    let has_other_files = files.iter().any(|file| *file != root);
    if !files.contains(&root) {
        return Ok(if has_other_files {
            Found::Format1
        } else {
            Found::Current
        });
    }
    if !fs::metadata(folder.join(LOCK_FILE)).is_ok_and(|file| file.len() > 0) {
        check_space(folder)?;
    }
    let had_owner = folder.join(OWNER_LOCK).exists();
    match Mdbx::open(folder) {
        Ok(root) => classify(&root, has_other_files),
        // After a power failure, a store with unsynced commits cannot be read without writing to it.
        Err(MdbxError::WannaRecovery) if had_owner => Ok(Found::Format1),
        Err(error) if has_other_files || had_owner || is_busy(error) => {
            Err(open_error(folder, error))
        }
        // Opening it for writing repairs or reports this.
        Err(_) => Ok(Found::Current),
    }
}

/// Fails if `folder` has no room for the lock file of MDBX, which is mapped: there a full disk is a signal that kills.
fn check_space(folder: &Path) -> Result<(), StorageError> {
    const BYTES: usize = 64 << 10;
    space::check(folder, BYTES).map_err(|source| StorageError::Folder(folder.to_owned(), source))
}

fn classify(root: &Mdbx, has_other_files: bool) -> Result<Found, StorageError> {
    match root.get("meta", b"format")?.as_deref() {
        None | Some(FORMAT) => {}
        Some(b"2") if root.has_later_data()? || !root.has_format_1(has_other_files)? => {
            return Ok(Found::Format2);
        }
        Some(b"2") => return Ok(Found::Format1),
        Some(other) => {
            return Err(StorageError::Format(reader::text(other)));
        }
    }
    let is_migrated = root.get("meta", MIGRATED_FROM)?.is_some();
    Ok(if is_migrated || !root.has_format_1(has_other_files)? {
        Found::Current
    } else if root.has_later_data()? {
        Found::Both
    } else {
        Found::Format1
    })
}

impl Mdbx {
    fn has_format_1(&self, has_other_files: bool) -> Result<bool, StorageError> {
        Ok(has_other_files || self.entries(DIRECTORY_TABLE)?.is_some())
    }

    /// Whether it has views or quarantined events of a later format.
    fn has_later_data(&self) -> Result<bool, StorageError> {
        Ok(self.entries("views")? > Some(0) || self.entries("records")? > Some(0))
    }
}

/// The data files of both engines that are not empty, in `folder` and in its folders `shard-N`.
fn data_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut folders = vec![folder.to_owned()];
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if shard_number(&path).is_some() {
            folders.push(path);
        }
    }
    folders.sort();
    let files = folders
        .iter()
        .flat_map(|folder| [folder.join(DATA_FILE), folder.join(REDB_FILE)]);
    Ok(files
        .filter(|file| fs::metadata(file).is_ok_and(|file| file.len() > 0))
        .collect())
}

fn shard_number(folder: &Path) -> Option<usize> {
    let name = folder.file_name()?.to_str()?;
    name.strip_prefix("shard-")?.parse().ok()
}
