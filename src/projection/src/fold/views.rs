//! Views in memory: a cache of recently used views, and all changes that are not committed yet.

use std::{collections::HashMap, mem::size_of};

use super::memory::heap_bytes;
use crate::{
    shards::{ShardId, ShardSet},
    storage::{StorageError, StoreReader},
    types::{StoredView, ViewKey, ViewTable},
};

struct Entry {
    key: ViewKey,
    view: Option<StoredView>,
    bytes: usize,
    /// The last batch that changed it. The entry must stay until that is committed.
    batch: u64,
    /// Whether it was used since the last call of `evict`.
    is_used: bool,
    /// Whether the open batch has changed it.
    is_changed: bool,
}

/// The memory of an entry without its view: the entry, and two slots of the index, which is half empty.
const ENTRY_BYTES: usize = size_of::<Entry>() + 2 * size_of::<(ViewKey, usize)>();

/// The views of one generation that are in memory.
#[derive(Default)]
pub(super) struct Views {
    positions: HashMap<ViewKey, usize>,
    entries: Vec<Entry>,
    /// Those that the open batch has changed.
    changed: Vec<usize>,
    /// The approximate memory of all entries.
    pub(super) bytes: usize,
}

impl Views {
    /// How many views the open batch has changed.
    pub(super) fn changed(&self) -> usize {
        self.changed.len()
    }

    /// The position of the view `key`, which is read from the store if it is not cached.
    pub(super) fn find(
        &mut self,
        key: ViewKey,
        table: &ViewTable,
        reader: &mut StoreReader<'_>,
    ) -> Result<usize, StorageError> {
        if let Some(at) = self.positions.get(&key) {
            return Ok(*at);
        }
        let view = reader.read(|it| it.view(table, &key))?;
        let bytes = bytes_of(view.as_ref());
        self.bytes += bytes;
        let at = self.entries.len();
        self.entries.push(Entry {
            key: key.clone(),
            view,
            bytes,
            batch: 0,
            is_used: true,
            is_changed: false,
        });
        self.positions.insert(key, at);
        Ok(at)
    }

    pub(super) fn key(&self, at: usize) -> &ViewKey {
        &self.entries[at].key
    }

    pub(super) fn view(&self, at: usize) -> Option<&StoredView> {
        self.entries[at].view.as_ref()
    }

    /// Changes a view in the open batch; `None` removes it.
    pub(super) fn set(&mut self, at: usize, view: Option<StoredView>, batch: u64) {
        let entry = &mut self.entries[at];
        let bytes = bytes_of(view.as_ref());
        self.bytes = self.bytes + bytes - entry.bytes;
        entry.view = view;
        entry.bytes = bytes;
        entry.batch = batch;
        entry.is_used = true;
        if !std::mem::replace(&mut entry.is_changed, true) {
            self.changed.push(at);
        }
    }

    /// Closes the open batch: passes each changed view to `put`.
    pub(super) fn close(&mut self, mut put: impl FnMut(&ViewKey, Option<&StoredView>)) {
        for at in self.changed.drain(..) {
            let entry = &mut self.entries[at];
            entry.is_changed = false;
            put(&entry.key, entry.view.as_ref());
        }
    }

    /// Removes views that are committed up to the batch `committed`: those that were not used since the last call, or all if that is not enough.
    pub(super) fn evict(&mut self, committed: u64) {
        let before = self.bytes;
        self.retain(|entry| entry.batch > committed || entry.is_used);
        if self.bytes > before / 2 {
            self.retain(|entry| entry.batch > committed);
        }
        for entry in &mut self.entries {
            entry.is_used = false;
        }
    }

    /// Removes the views of `shards`, which must all be committed.
    pub(super) fn forget(&mut self, shards: ShardSet) {
        self.retain(|entry| !shards.contains(ShardId::of(&entry.key)));
    }

    fn retain(&mut self, is_needed: impl Fn(&Entry) -> bool) {
        self.entries
            .retain(|entry| entry.is_changed || is_needed(entry));
        self.bytes = self.entries.iter().map(|entry| entry.bytes).sum();
        let entries = self.entries.iter().enumerate();
        let positions = entries.clone().map(|(at, entry)| (entry.key.clone(), at));
        self.positions = positions.collect();
        let changed = entries.filter(|(_, entry)| entry.is_changed);
        self.changed = changed.map(|(at, _)| at).collect();
    }
}

fn bytes_of(view: Option<&StoredView>) -> usize {
    ENTRY_BYTES + view.map_or(0, |view| heap_bytes(&view.view))
}

#[cfg(test)]
mod tests;
