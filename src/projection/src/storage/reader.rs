//! The rule for reads: a failed read is repeated once, on a new snapshot.

use std::{thread, time::Duration};

use signet_libmdbx::{MdbxError, ReadError};

use super::{Snapshot, StorageError, ViewStore};

/// The pause while MDBX has no slot for another snapshot.
const SLOT_PAUSE: Duration = Duration::from_millis(5);

/// Reads from one snapshot until a read fails. Like a snapshot, it must be short-lived.
pub(crate) struct StoreReader<'s> {
    store: &'s ViewStore,
    snapshot: Option<Snapshot>,
}

impl ViewStore {
    /// A reader, which takes its snapshot at the first read.
    pub(crate) fn reader(&self) -> StoreReader<'_> {
        StoreReader {
            store: self,
            snapshot: None,
        }
    }
}

impl StoreReader<'_> {
    /// Calls `read`, and again if it fails. So `read` must be safe to repeat after an error.
    pub(crate) fn read<T>(
        &mut self,
        mut read: impl FnMut(&Snapshot) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        self.attempt(&mut read).or_else(|error| {
            let error = readable::in_one_line(&error);
            tracing::warn!(error, "cannot read the store; trying once more");
            self.snapshot = None;
            self.attempt(&mut read)
        })
    }

    fn attempt<T>(
        &mut self,
        read: impl FnOnce(&Snapshot) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        match &self.snapshot {
            Some(snapshot) => read(snapshot),
            None => read(self.snapshot.insert(wait_for_snapshot(self.store)?)),
        }
    }
}

/// MDBX has about a hundred slots for snapshots. A burst of requests can take them all, which is no failure of the store.
fn wait_for_snapshot(store: &ViewStore) -> Result<Snapshot, StorageError> {
    loop {
        match store.snapshot() {
            Err(StorageError::Engine(ReadError::Mdbx(MdbxError::ReadersFull))) => {
                thread::sleep(SLOT_PAUSE);
            }
            taken => return taken,
        }
    }
}
