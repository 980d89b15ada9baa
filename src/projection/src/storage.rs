//! Storage: views and their checkpoints, written in one transaction.
//!
//! A node has one store, an MDBX environment with four tables. Keys begin with the name of the generation.
//! Views are written as a [`Part`] only, which always has their checkpoints.
//!
//! # Restrictions of MDBX
//! Without a transaction MDBX answers `stat`, `sync` and the like from the write transaction that is open, whichever thread has it: the binding sets `MDBX_NOSTICKYTHREADS`, and then every thread counts as the owner.
//! Reading pages while another thread changes them ends the process by an assertion, or worse. So everything here goes through a transaction, and the size is that of the file.
//!
//! Only one thread of a node writes. After a failed commit the binding aborts the transaction again, which could hit the transaction of another writer.
//!
//! The environment is opened without the write map, because there a full disk is a signal that kills, and as the only one of its folder: a second node is refused.

mod checkpoint;
mod error;
mod log;
mod migration;
mod reader;
mod snapshot;
mod space;

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde::Serialize;
use signet_libmdbx::{
    Database, DatabaseFlags, Environment, EnvironmentFlags, Geometry, MdbxError, Mode, SyncMode,
    WriteFlags, tx::aliases::RwTxUnsync,
};

pub use self::{checkpoint::Checkpoint, error::StorageError, snapshot::Snapshot};
pub(crate) use self::{
    migration::{Target, open as open_or_migrate},
    reader::StoreReader,
};
use crate::{
    decisions::ViewPlan,
    quarantine::{Record, RecordKey},
    shards::{ShardId, ShardSet},
    types::{ViewKey, ViewTable, ViewType},
};

/// The format of the store. A node migrates an earlier one (see `migration`); any other is refused.
const FORMAT: &[u8] = b"3";
/// The file in which MDBX keeps all tables.
const DATA_FILE: &str = "mdbx.dat";

/// Views, checkpoints and quarantined events, in one folder.
pub struct ViewStore {
    environment: Environment,
    tables: Tables,
    file: PathBuf,
    id: String,
}

/// The tables.
#[derive(Clone, Copy)]
struct Tables {
    /// The format and the id of the store, and the served generation and the pending plan of each type.
    meta: Database,
    /// The name of a generation to its checkpoints.
    checkpoints: Database,
    /// The name of a generation and `{tenant}:{id}` to the view.
    views: Database,
    /// The name of a generation, a sequence and the key of a view to the record of an event in quarantine.
    records: Database,
}

impl Tables {
    const COUNT: usize = 4;

    fn create(transaction: &RwTxUnsync) -> Result<Self, MdbxError> {
        let table = |name| transaction.create_db(Some(name), DatabaseFlags::empty());
        Ok(Self {
            meta: table("meta")?,
            checkpoints: table("checkpoints")?,
            views: table("views")?,
            records: table("records")?,
        })
    }
}

/// A key with its new value; `None` removes it.
type Change = (Vec<u8>, Option<Vec<u8>>);

/// Changes of one generation of views.
#[derive(Debug)]
pub struct Part {
    table: ViewTable,
    checkpoints: Vec<Checkpoint>,
    views: Vec<Change>,
    records: Vec<Change>,
}

impl Part {
    /// A change after which the generation has exactly these `checkpoints`.
    pub fn new(table: ViewTable, checkpoints: Vec<Checkpoint>) -> Self {
        Self {
            table,
            checkpoints,
            views: Vec::new(),
            records: Vec::new(),
        }
    }

    /// Writes the bytes of a view; `None` removes it. Each view once.
    pub fn put(&mut self, key: &ViewKey, view: Option<Vec<u8>>) {
        let key = of_table(&self.table, key.in_table().as_bytes());
        self.views.push((key, view));
    }

    /// Writes the record of an event in quarantine; `None` removes it.
    pub(crate) fn put_record(&mut self, key: &RecordKey, record: Option<&Record>) {
        let key = of_table(&self.table, &key.encode());
        self.records.push((key, record.map(encode)));
    }

    /// How many views it writes or removes, and how many bytes it writes.
    pub(crate) fn size(&self) -> (usize, usize) {
        let entries = self.views.iter().chain(&self.records);
        let bytes = entries.map(|(key, value)| key.len() + value.as_ref().map_or(0, Vec::len));
        (self.views.len(), bytes.sum())
    }
}

/// The key of an entry of a generation. Names of types contain no NUL.
fn of_table(table: &ViewTable, rest: &[u8]) -> Vec<u8> {
    let view_type = table.view_type.as_str().as_bytes();
    let generation = table.generation.to_be_bytes();
    [view_type, &[0], &generation, rest].concat()
}

/// The key of the served generation of a type.
fn served_key(view_type: &ViewType) -> Vec<u8> {
    [b"served:", view_type.as_str().as_bytes()].concat()
}

/// The key of the pending plan of a type.
fn pending_plan_key(view_type: &ViewType) -> Vec<u8> {
    [b"plan:", view_type.as_str().as_bytes()].concat()
}

impl ViewStore {
    /// Opens or creates the store in `folder`. It may grow to `bytes_max`.
    ///
    /// # Errors
    /// Another node has it open, another version wrote it, or it cannot be opened.
    pub fn open(folder: &Path, bytes_max: usize) -> Result<Self, StorageError> {
        fs::create_dir_all(folder)
            .map_err(|source| StorageError::Folder(folder.to_owned(), source))?;
        migration::check(folder)?;
        log::install();
        let flags = EnvironmentFlags {
            mode: Mode::ReadWrite {
                sync_mode: SyncMode::Durable,
            },
            exclusive: true,
            // Views are read in random order, so reading ahead does not help.
            no_rdahead: true,
            ..EnvironmentFlags::default()
        };
        let opened = Environment::builder()
            .set_geometry(Geometry {
                size: Some(0..bytes_max),
                ..Geometry::default()
            })
            .set_max_dbs(Tables::COUNT)
            .set_flags(flags)
            .open(folder);
        let environment = opened.map_err(|error| open_error(folder, error))?;
        let transaction = environment.begin_rw_unsync()?;
        let tables = Tables::create(&transaction)?;
        let format = get_or_put(&transaction, tables.meta, b"format", || FORMAT.to_vec())?;
        if format != FORMAT {
            let found = String::from_utf8_lossy(&format).into_owned();
            return Err(StorageError::Format(found));
        }
        let id = get_or_put(&transaction, tables.meta, b"id", || {
            format!("{:08x}", fastrand::u32(..)).into_bytes()
        })?;
        transaction.commit()?;
        Ok(Self {
            environment,
            tables,
            file: folder.join(DATA_FILE),
            id: String::from_utf8_lossy(&id).into_owned(),
        })
    }

    /// The identity of the store, chosen when it was created.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// A snapshot of the store. It must be short-lived, because old pages cannot be reused while it exists.
    pub fn snapshot(&self) -> Result<Snapshot, StorageError> {
        Ok(Snapshot {
            transaction: self.environment.begin_ro_unsync()?,
            tables: self.tables,
        })
    }

    /// Writes all of `parts` in one transaction, durably.
    pub fn commit(&self, parts: &mut [Part]) -> Result<(), StorageError> {
        let transaction = self.environment.begin_rw_unsync()?;
        for part in parts {
            // In the order of their keys, so that each page is visited once.
            part.views.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
            put_all(&transaction, self.tables.views, &part.views)?;
            put_all(&transaction, self.tables.records, &part.records)?;
            let checkpoints = encode(&part.checkpoints);
            let checkpoints = (!part.checkpoints.is_empty()).then_some(checkpoints);
            let entry = (of_table(&part.table, &[]), checkpoints);
            put_all(&transaction, self.tables.checkpoints, &[entry])?;
        }
        Ok(transaction.commit()?)
    }

    /// Serves queries from `table`.
    pub(crate) fn serve(&self, table: &ViewTable) -> Result<(), StorageError> {
        let generation = table.generation.to_be_bytes().to_vec();
        let entry = (served_key(&table.view_type), Some(generation));
        self.write(self.tables.meta, &[entry])
    }

    /// Keeps decisions that are not in the bucket yet; `None` removes them.
    pub(crate) fn set_pending_plan(
        &self,
        view_type: &ViewType,
        plan: Option<&ViewPlan>,
    ) -> Result<(), StorageError> {
        let entry = (pending_plan_key(view_type), plan.map(encode));
        self.write(self.tables.meta, &[entry])
    }

    /// Continues `clearing` with the next `entries_max` entries. Returns whether any are left.
    ///
    /// # Errors
    /// The store cannot be written; nothing is changed.
    pub(crate) fn clear(
        &self,
        clearing: &mut Clearing,
        entries_max: usize,
    ) -> Result<bool, StorageError> {
        let table = if clearing.views_are_done {
            self.tables.records
        } else {
            self.tables.views
        };
        let prefix = of_table(&clearing.table, &[]);
        let from = clearing.next.as_deref().unwrap_or_default();
        let mut keys: Vec<_> = self.reader().read(|snapshot| {
            let entries = snapshot.range(table, prefix.clone(), from)?;
            let keys = entries.map(|entry| entry.map(|(key, _)| key));
            keys.take(entries_max + 1).collect()
        })?;
        let next = keys.get(entries_max).cloned();
        keys.truncate(entries_max);
        keys.retain(|key| clearing.shards.contains(clearing.shard_of(key)));
        let removals = keys.iter().map(|key| ([&prefix[..], key].concat(), None));
        self.write(table, &removals.collect::<Vec<_>>())?;
        clearing.next = next;
        let table_is_done = clearing.next.is_none();
        let is_done = table_is_done && clearing.views_are_done;
        clearing.views_are_done |= table_is_done;
        Ok(!is_done)
    }

    /// The size of the store on disk; 0 if its file cannot be read.
    pub fn used_bytes(&self) -> u64 {
        fs::metadata(&self.file).map_or(0, |file| file.len())
    }

    fn write(&self, table: Database, changes: &[Change]) -> Result<(), StorageError> {
        let transaction = self.environment.begin_rw_unsync()?;
        put_all(&transaction, table, changes)?;
        Ok(transaction.commit()?)
    }
}

/// The removal of the views and records of some shards, and its progress.
#[derive(Debug)]
pub(crate) struct Clearing {
    pub(crate) table: ViewTable,
    pub(crate) shards: ShardSet,
    next: Option<Vec<u8>>,
    views_are_done: bool,
}

impl Clearing {
    pub(crate) fn new(table: ViewTable, shards: ShardSet) -> Self {
        Self {
            table,
            shards,
            next: None,
            views_are_done: false,
        }
    }

    fn shard_of(&self, rest: &[u8]) -> ShardId {
        if self.views_are_done {
            RecordKey::decode(rest).shard()
        } else {
            ShardId::of_key(rest)
        }
    }
}

fn open_error(folder: &Path, error: MdbxError) -> StorageError {
    if is_busy(error) {
        return StorageError::Locked(folder.to_owned());
    }
    error.into()
}

/// Whether another process has the store open.
fn is_busy(error: MdbxError) -> bool {
    matches!(error, MdbxError::Busy | MdbxError::Other(error::EAGAIN))
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("strings and numbers are valid JSON")
}

fn get_or_put(
    transaction: &RwTxUnsync,
    table: Database,
    key: &[u8],
    new: impl FnOnce() -> Vec<u8>,
) -> Result<Vec<u8>, StorageError> {
    if let Some(found) = transaction.get(table.dbi(), key)? {
        return Ok(found);
    }
    let new = new();
    put_all(transaction, table, &[(key.to_vec(), Some(new.clone()))])?;
    Ok(new)
}

fn put_all(
    transaction: &RwTxUnsync,
    table: Database,
    entries: &[Change],
) -> Result<(), StorageError> {
    for (key, value) in entries {
        match value {
            Some(value) => transaction.put(table, key, value, WriteFlags::UPSERT)?,
            None => _ = transaction.del(table, key, None)?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
