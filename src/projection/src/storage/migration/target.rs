//! What a migration writes for, and how it fills the new store.

use std::time::Duration;

use signet_libmdbx::{Database, MdbxError, WriteFlags};
use tokio::{runtime::Handle, time::sleep};

use super::error::MigrationError;
use crate::{
    manifest::ProjectionManifest,
    settings::Settings,
    storage::{StorageError, ViewStore},
    stream::{StreamClient, StreamError},
};

/// The size of a transaction of the new store.
const BATCH_BYTES: usize = 4 << 20;

/// The node that a store is migrated for.
pub(crate) struct Target {
    pub(crate) settings: Settings,
    pub(crate) manifest: ProjectionManifest,
    /// The source, as written in checkpoints.
    pub(crate) source: String,
    pub(crate) stream: StreamClient,
    pub(crate) runtime: Handle,
}

impl Target {
    /// Runs `request` as soon as the client has connected, for which it waits a few seconds.
    pub(super) fn ask<T>(
        &self,
        request: impl Future<Output = Result<T, StreamError>>,
    ) -> Result<T, StreamError> {
        const ATTEMPTS: usize = 100;
        const INTERVAL: Duration = Duration::from_millis(50);
        self.runtime.block_on(async {
            for _ in 0..ATTEMPTS {
                if self.stream.connected().is_ok() {
                    break;
                }
                sleep(INTERVAL).await;
            }
            self.stream.connected()?;
            request.await
        })
    }
}

/// Fills one table of the new store, in transactions of bounded size.
pub(super) struct Writer<'s> {
    store: &'s ViewStore,
    table: Database,
    entries: Vec<(Vec<u8>, Vec<u8>)>,
    bytes: usize,
    /// The first key that was written twice. It keeps its first value.
    duplicate: Option<Vec<u8>>,
}

impl<'s> Writer<'s> {
    pub(super) fn new(store: &'s ViewStore, table: Database) -> Self {
        Self {
            store,
            table,
            entries: Vec::new(),
            bytes: 0,
            duplicate: None,
        }
    }

    pub(super) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) -> Result<(), MigrationError> {
        self.bytes += key.len() + value.len();
        self.entries.push((key, value));
        if self.bytes >= BATCH_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Commits the rest. Returns the first key that was written twice.
    pub(super) fn finish(mut self) -> Result<Option<Vec<u8>>, MigrationError> {
        self.flush()?;
        Ok(self.duplicate)
    }

    fn flush(&mut self) -> Result<(), StorageError> {
        let transaction = self.store.environment.begin_rw_unsync()?;
        for (key, value) in self.entries.drain(..) {
            match transaction.put(self.table, &key, value, WriteFlags::NO_OVERWRITE) {
                Err(MdbxError::KeyExist) => _ = self.duplicate.get_or_insert(key),
                written => written?,
            }
        }
        self.bytes = 0;
        Ok(transaction.commit()?)
    }
}
