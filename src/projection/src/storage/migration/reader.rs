//! Reads the tables of an earlier store, in MDBX or redb, without writing to its data file.

use std::{
    borrow::Cow,
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use serde::de::DeserializeOwned;
use signet_libmdbx::{Environment, EnvironmentFlags, MdbxError, Mode};

use super::{DIRECTORY_TABLE, REDB_FILE, check_space, error::MigrationError};
use crate::storage::{DATA_FILE, StorageError, open_error};

/// The limit of format 1.
const TABLES_MAX: usize = 1_024;

/// Receives the key and the value of an entry.
pub(super) type Visit<'v> = &'v mut dyn FnMut(&[u8], &[u8]) -> Result<(), MigrationError>;

/// An open data file. No other process can write to it meanwhile.
pub(super) struct Reader {
    pub(super) file: PathBuf,
    engine: Engine,
}

enum Engine {
    /// With the directory: format 1 reused tables, so the name of creation maps to the current name, or to an empty one.
    Mdbx(Mdbx, BTreeMap<String, String>),
    #[cfg(feature = "redb")]
    Redb(Box<dyn redb::ReadableDatabase>),
}

impl Reader {
    /// Opens `file`. If a crash left it in need of repair, a copy in the new folder `scratch` is repaired and read.
    pub(super) fn open(file: &Path, scratch: &Path) -> Result<Self, MigrationError> {
        let engine = if file.ends_with(REDB_FILE) {
            open_redb(file, scratch)?
        } else {
            open_mdbx(file, scratch)?
        };
        let file = file.to_owned();
        Ok(Self { file, engine })
    }

    /// Visits the entries of a table in key order; none if there is no such table.
    pub(super) fn scan(&self, table: &str, visit: Visit<'_>) -> Result<(), MigrationError> {
        match &self.engine {
            Engine::Mdbx(store, directory) => {
                let mut renamed = directory.iter();
                match renamed.find(|(_, current)| *current == table) {
                    Some((created_as, _)) => store.scan(created_as, visit),
                    None if directory.contains_key(table) => Ok(()),
                    None => store.scan(table, visit),
                }
            }
            #[cfg(feature = "redb")]
            Engine::Redb(database) => self.scan_redb(database.as_ref(), table, visit),
        }
    }

    /// A whole table of JSON values.
    pub(super) fn load<T: DeserializeOwned>(
        &self,
        table: &str,
    ) -> Result<BTreeMap<String, T>, MigrationError> {
        let mut all = BTreeMap::new();
        self.scan(table, &mut |key, value| {
            all.insert(text(key), self.decode(value)?);
            Ok(())
        })?;
        Ok(all)
    }

    pub(super) fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T, MigrationError> {
        serde_json::from_slice(bytes).map_err(|error| unreadable(&self.file, error))
    }

    #[cfg(feature = "redb")]
    fn scan_redb(
        &self,
        database: &dyn redb::ReadableDatabase,
        table: &str,
        visit: Visit<'_>,
    ) -> Result<(), MigrationError> {
        use redb::{ReadableTable as _, TableDefinition, TableError};
        let file = &self.file;
        let transaction = database
            .begin_read()
            .map_err(|error| unreadable(file, error))?;
        let table = match transaction.open_table(TableDefinition::<&[u8], &[u8]>::new(table)) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(()),
            table => table.map_err(|error| unreadable(file, error))?,
        };
        for entry in table.iter().map_err(|error| unreadable(file, error))? {
            let (key, value) = entry.map_err(|error| unreadable(file, error))?;
            visit(key.value(), value.value())?;
        }
        Ok(())
    }
}

/// An MDBX environment that is only read.
pub(super) struct Mdbx(Environment);

impl Mdbx {
    pub(super) fn open(folder: &Path) -> Result<Self, MdbxError> {
        Self::open_in(folder, Mode::ReadOnly)
    }

    fn open_in(folder: &Path, mode: Mode) -> Result<Self, MdbxError> {
        let flags = EnvironmentFlags {
            mode,
            exclusive: true,
            ..EnvironmentFlags::default()
        };
        let mut builder = Environment::builder();
        builder.set_max_dbs(TABLES_MAX).set_flags(flags);
        builder.open(folder).map(Self)
    }

    /// The number of entries of a table, if it exists.
    pub(super) fn entries(&self, table: &str) -> Result<Option<usize>, StorageError> {
        let transaction = self.0.begin_ro_unsync()?;
        let Some(table) = existing(transaction.open_db(Some(table)))? else {
            return Ok(None);
        };
        Ok(Some(transaction.db_stat(&table)?.entries()))
    }

    pub(super) fn get(&self, table: &str, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let transaction = self.0.begin_ro_unsync()?;
        let Some(table) = existing(transaction.open_db(Some(table)))? else {
            return Ok(None);
        };
        Ok(transaction.get(table.dbi(), key)?)
    }

    fn scan(&self, table: &str, visit: Visit<'_>) -> Result<(), MigrationError> {
        let transaction = self.0.begin_ro_unsync().map_err(StorageError::from)?;
        let Some(table) = existing(transaction.open_db(Some(table)))? else {
            return Ok(());
        };
        let mut cursor = transaction.cursor(table).map_err(StorageError::from)?;
        let mut entry = cursor.first::<Cow<'_, [u8]>, Cow<'_, [u8]>>();
        while let Some((key, value)) = entry.map_err(StorageError::from)? {
            visit(&key, &value)?;
            entry = cursor.next();
        }
        Ok(())
    }
}

fn existing<T>(opened: Result<T, MdbxError>) -> Result<Option<T>, StorageError> {
    match opened {
        Err(MdbxError::NotFound) => Ok(None),
        opened => Ok(Some(opened?)),
    }
}

fn open_mdbx(file: &Path, scratch: &Path) -> Result<Engine, MigrationError> {
    let folder = file.parent().expect("a data file is in a folder");
    check_space(folder)?;
    let opened = match Mdbx::open(folder) {
        Err(MdbxError::WannaRecovery) => {
            copy_to(file, scratch, DATA_FILE)?;
            check_space(scratch)?;
            let sync_mode = signet_libmdbx::SyncMode::Durable;
            Mdbx::open_in(scratch, Mode::ReadWrite { sync_mode })
        }
        opened => opened,
    };
    let store = opened.map_err(|error| match open_error(folder, error) {
        StorageError::Engine(error) => unreadable(file, error),
        error => error.into(),
    })?;
    let mut directory = BTreeMap::new();
    store.scan(DIRECTORY_TABLE, &mut |created_as, current| {
        directory.insert(text(created_as), text(current));
        Ok(())
    })?;
    Ok(Engine::Mdbx(store, directory))
}

#[cfg(feature = "redb")]
fn open_redb(file: &Path, scratch: &Path) -> Result<Engine, MigrationError> {
    use redb::{Database, DatabaseError};
    /// Every page is read once, so the default of 1 GiB for each shard would be wasted.
    const CACHE_BYTES: usize = 4 << 20;
    let mut builder = Database::builder();
    builder.set_cache_size(CACHE_BYTES);
    match builder.open_read_only(file) {
        Ok(database) => Ok(Engine::Redb(Box::new(database))),
        Err(DatabaseError::RepairAborted) => {
            let repaired = builder.open(copy_to(file, scratch, REDB_FILE)?);
            let database = repaired.map_err(|error| unreadable(file, error))?;
            Ok(Engine::Redb(Box::new(database)))
        }
        Err(DatabaseError::DatabaseAlreadyOpen) => {
            Err(StorageError::Locked(file.to_owned()).into())
        }
        Err(error) => Err(unreadable(file, error)),
    }
}

#[cfg(not(feature = "redb"))]
fn open_redb(file: &Path, _scratch: &Path) -> Result<Engine, MigrationError> {
    Err(MigrationError::WithoutRedb(file.to_owned()))
}

fn copy_to(file: &Path, folder: &Path, name: &str) -> Result<PathBuf, MigrationError> {
    let copy = folder.join(name);
    fs::create_dir(folder).map_err(MigrationError::file(folder))?;
    fs::copy(file, &copy).map_err(MigrationError::file(&copy))?;
    Ok(copy)
}

fn unreadable(
    file: &Path,
    error: impl std::error::Error + Send + Sync + 'static,
) -> MigrationError {
    MigrationError::Unreadable(file.to_owned(), Box::new(error))
}

pub(super) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
