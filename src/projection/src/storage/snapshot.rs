//! Snapshots: reading the store at one moment.

use std::{borrow::Cow, collections::BTreeSet, iter};

use serde::de::DeserializeOwned;
use signet_libmdbx::{Database, tx::aliases::RoTxUnsync};

use super::{Checkpoint, StorageError, Tables, of_table, pending_plan_key, served_key};
use crate::{
    decisions::ViewPlan,
    quarantine::{Record, RecordKey},
    shards::{ShardId, ShardSet},
    types::{StoredView, TenantScope, ViewId, ViewKey, ViewTable, ViewType},
};

/// The store at one moment. It cannot be sent to another thread.
pub struct Snapshot {
    pub(super) transaction: RoTxUnsync,
    pub(super) tables: Tables,
}

/// A key with its stored bytes.
type Entry<'s, K = Vec<u8>> = Result<(K, Cow<'s, [u8]>), StorageError>;

impl Snapshot {
    fn get(&self, table: Database, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        Ok(self.transaction.get(table.dbi(), key)?)
    }

    /// The served generation of `view_type`; `None` before the first.
    pub fn served(&self, view_type: &ViewType) -> Result<Option<ViewTable>, StorageError> {
        let found = self.get(self.tables.meta, &served_key(view_type))?;
        let generation = found.and_then(|bytes| bytes.try_into().ok());
        Ok(generation.map(|generation| ViewTable::new(view_type, u32::from_be_bytes(generation))))
    }

    /// The decisions about `view_type` that are not in the bucket yet.
    pub(crate) fn pending_plan(
        &self,
        view_type: &ViewType,
    ) -> Result<Option<ViewPlan>, StorageError> {
        let found = self.get(self.tables.meta, &pending_plan_key(view_type))?;
        found.map(|bytes| decode("plan", &bytes)).transpose()
    }

    /// The last event that is in all views of `shards`; `None` if some of them are not stored.
    pub fn checkpoint(
        &self,
        table: &ViewTable,
        shards: ShardSet,
    ) -> Result<Option<u64>, StorageError> {
        let mut checkpoints = self.checkpoints(table)?;
        checkpoints.retain(|checkpoint| !(checkpoint.shards & shards).is_empty());
        let found: ShardSet = checkpoints.iter().map(|one| one.shards).collect();
        let lowest = checkpoints.iter().map(|checkpoint| checkpoint.sequence);
        Ok(lowest.min().filter(|_| found.covers(shards)))
    }

    /// All checkpoints of a generation, each for other shards.
    pub fn checkpoints(&self, table: &ViewTable) -> Result<Vec<Checkpoint>, StorageError> {
        let found = self.get(self.tables.checkpoints, &of_table(table, &[]))?;
        found.map_or(Ok(Vec::new()), |bytes| decode("checkpoint", &bytes))
    }

    /// The generations that have a checkpoint.
    pub(crate) fn tables(&self) -> Result<Vec<ViewTable>, StorageError> {
        let mut found = Vec::new();
        for entry in self.range(self.tables.checkpoints, Vec::new(), &[])? {
            found.extend(table_in(&entry?.0));
        }
        Ok(found)
    }

    /// A view.
    pub fn view(
        &self,
        table: &ViewTable,
        key: &ViewKey,
    ) -> Result<Option<StoredView>, StorageError> {
        let key = of_table(table, key.in_table().as_bytes());
        let found = self.get(self.tables.views, &key)?;
        found.map(|bytes| decode("view", &bytes)).transpose()
    }

    /// The views of one tenant in `shards`, in key order, starting at the escaped id `from`.
    pub fn scan<'s>(
        &'s self,
        table: &ViewTable,
        shards: ShardSet,
        scope: &'s TenantScope,
        from: &str,
    ) -> Result<impl Iterator<Item = Entry<'s, ViewId>> + use<'s>, StorageError> {
        let prefix = scope.prefix.as_bytes();
        let entries = self.entries(table, &[prefix, from.as_bytes()].concat())?;
        let entries = entries.take_while(move |entry| {
            entry
                .as_ref()
                .map_or(true, |(key, _)| key.starts_with(prefix))
        });
        Ok(entries.filter_map(move |entry| match entry {
            Ok((key, _)) if shards != ShardSet::ALL && !shards.contains(ShardId::of_key(&key)) => {
                None
            }
            Ok((key, bytes)) => Some(Ok((scope.id_of(&key)?, bytes))),
            Err(error) => Some(Err(error)),
        }))
    }

    /// The views of all tenants in a generation, starting at the key `from`.
    pub fn entries<'s>(
        &'s self,
        table: &ViewTable,
        from: &[u8],
    ) -> Result<impl Iterator<Item = Entry<'s>> + use<'s>, StorageError> {
        self.range(self.tables.views, of_table(table, &[]), from)
    }

    /// The quarantined events of a generation, in stream order.
    pub fn records(&self, table: &ViewTable) -> Result<Vec<(RecordKey, Record)>, StorageError> {
        let mut records = Vec::new();
        for entry in self.range(self.tables.records, of_table(table, &[]), &[])? {
            let (key, bytes) = entry?;
            records.push((RecordKey::decode(&key), decode("record", &bytes)?));
        }
        Ok(records)
    }

    /// The views of a tenant that have events in quarantine.
    pub(crate) fn stale(
        &self,
        table: &ViewTable,
        scope: &TenantScope,
    ) -> Result<BTreeSet<ViewId>, StorageError> {
        let mut stale = BTreeSet::new();
        for entry in self.range(self.tables.records, of_table(table, &[]), &[])? {
            stale.extend(scope.id_of(RecordKey::decode(&entry?.0).in_table.as_bytes()));
        }
        Ok(stale)
    }

    /// The entries whose keys begin with `prefix`, starting at `prefix` + `from`. Keys are returned without the prefix.
    pub(super) fn range<'s>(
        &'s self,
        table: Database,
        prefix: Vec<u8>,
        from: &[u8],
    ) -> Result<impl Iterator<Item = Entry<'s>> + use<'s>, StorageError> {
        let mut cursor = self.transaction.cursor(table)?;
        let first = cursor.set_range::<Cow<'s, [u8]>, _>(&[&prefix[..], from].concat());
        let entries = iter::once(first).chain(iter::repeat_with(move || cursor.next()));
        Ok(entries.map_while(move |entry| match entry.transpose()? {
            Ok((key, value)) => Some(Ok((key.strip_prefix(&prefix[..])?.to_vec(), value))),
            Err(error) => Some(Err(error.into())),
        }))
    }
}

fn decode<T: DeserializeOwned>(kind: &'static str, bytes: &[u8]) -> Result<T, StorageError> {
    serde_json::from_slice(bytes).map_err(|source| StorageError::Undecodable(kind, source))
}

/// The generation in a key.
fn table_in(key: &[u8]) -> Option<ViewTable> {
    let (rest, generation) = key.split_last_chunk::<4>()?;
    let view_type = std::str::from_utf8(rest.strip_suffix(&[0])?).ok()?;
    let generation = u32::from_be_bytes(*generation);
    Some(ViewTable::new(&view_type.into(), generation))
}
