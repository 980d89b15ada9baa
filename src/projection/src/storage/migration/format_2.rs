//! Format 2: today's tables, but until c7f5f79 the key of a skipped event did not name its view.
//!
//! The decisions of format 2 are in the bucket already, in today's form.

use super::{error::MigrationError, reader::Reader, target::Writer};
use crate::{
    quarantine::Record,
    storage::{StorageError, ViewStore},
    types::ViewKey,
};

/// The NUL after the type, the generation and the sequence.
const FIXED_KEY_BYTES: usize = 1 + 4 + 8;

/// Copies `old` into `store`, with its identity: the node stays the same member of its group.
pub(super) fn migrate(old: &Reader, store: &ViewStore) -> Result<(), MigrationError> {
    let tables = store.tables;
    let mut meta = Vec::new();
    old.scan("meta", &mut |key, value| {
        if key != b"format" {
            meta.push((key.to_vec(), Some(value.to_vec())));
        }
        Ok(())
    })?;
    store.write(tables.meta, &meta)?;
    for (name, table) in [("checkpoints", tables.checkpoints), ("views", tables.views)] {
        let mut writer = Writer::new(store, table);
        old.scan(name, &mut |key, value| {
            writer.put(key.to_vec(), value.to_vec())
        })?;
        writer.finish()?;
    }
    let mut writer = Writer::new(store, tables.records);
    old.scan("records", &mut |key, value| {
        let record = serde_json::from_slice(value);
        let record = record.map_err(|source| StorageError::Undecodable("record", source))?;
        let view = missing_view(key, record).unwrap_or_default();
        writer.put([key, view.as_bytes()].concat(), value.to_vec())
    })?;
    writer.finish().map(drop)
}

/// The stored key of the view of a record, if the key of the record lacks it.
fn missing_view(key: &[u8], record: Record) -> Option<String> {
    let view_type = key.split(|byte| *byte == 0).next()?;
    if key.len() > view_type.len() + FIXED_KEY_BYTES {
        return None;
    }
    let view_type = str::from_utf8(view_type).ok()?;
    let view = ViewKey::new(record.tenant?.into(), view_type.into(), record.view?);
    Some(view.ok()?.in_table())
}
