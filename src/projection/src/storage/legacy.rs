//! Detects stores of format 1, which 9009a13 wrote without a format marker.
//!
//! Such a store is an MDBX environment with other tables, a redb file, or one of these in each folder `shard-N`.
//! e283cb3 took it for empty and added a store of format 3, so a folder can contain both.

use std::{fs, io, path::Path};

use signet_libmdbx::{Environment, EnvironmentFlags, MdbxError, Mode};

use super::{DATA_FILE, StorageError, Tables, open_error};

const REDB_FILE: &str = "views.redb";
const OWNER_LOCK: &str = "owner.lock";
/// The directory of tables, which every MDBX store of format 1 has.
const DIRECTORY_TABLE: &str = "d";

/// The content of the MDBX environment in a folder.
#[derive(Default)]
struct Content {
    has_format_1: bool,
    /// Whether it has views or quarantined events of a later format.
    has_later_data: bool,
}

/// Refuses a store of format 1, unless a later release has stored data beside it. Writes no data file.
pub(super) fn check(folder: &Path) -> Result<(), StorageError> {
    let has_files = has_redb_or_shards(folder)
        .map_err(|source| StorageError::Folder(folder.to_owned(), source))?;
    let content = match inspect(folder) {
        Ok(content) => content,
        // After a power failure, a store with unsynced commits cannot be read without writing to it.
        Err(MdbxError::WannaRecovery) if folder.join(OWNER_LOCK).exists() => return Err(refusal()),
        Err(error) if has_files || folder.join(OWNER_LOCK).exists() => {
            return Err(open_error(folder, error));
        }
        // Opening it for writing repairs or reports this.
        Err(_) => return Ok(()),
    };
    if has_files || content.has_format_1 {
        if !content.has_later_data {
            return Err(refusal());
        }
        tracing::warn!(
            folder = %folder.display(),
            "the folder also has a store of format 1; its views and decisions are kept, but not used"
        );
    }
    Ok(())
}

fn refusal() -> StorageError {
    StorageError::Format("1".to_owned())
}

fn has_redb_or_shards(folder: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        let has = |file| folder.join(&name).join(file).exists();
        let shard = name.to_str().and_then(|name| name.strip_prefix("shard-"));
        let is_shard = shard.is_some_and(|number| number.parse::<u32>().is_ok());
        if name == REDB_FILE || (is_shard && (has(DATA_FILE) || has(REDB_FILE))) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Opens the environment read-only, because opening it for writing may already resize it.
fn inspect(folder: &Path) -> Result<Content, MdbxError> {
    if !fs::metadata(folder.join(DATA_FILE)).is_ok_and(|file| file.len() > 0) {
        return Ok(Content::default());
    }
    let flags = EnvironmentFlags {
        mode: Mode::ReadOnly,
        exclusive: true,
        no_rdahead: true,
        ..EnvironmentFlags::default()
    };
    let environment = Environment::builder()
        .set_max_dbs(Tables::COUNT)
        .set_flags(flags)
        .open(folder)?;
    let transaction = environment.begin_ro_unsync()?;
    let entries = |name| match transaction.open_db(Some(name)) {
        Ok(table) => Ok(Some(transaction.db_stat(&table)?.entries())),
        Err(MdbxError::NotFound) => Ok(None),
        Err(error) => Err(error),
    };
    Ok(Content {
        has_format_1: entries(DIRECTORY_TABLE)?.is_some(),
        has_later_data: entries("views")? > Some(0) || entries("records")? > Some(0),
    })
}
