//! Releasing: continues after an operator has dropped an event.

use std::collections::BTreeMap;

use super::{Generation, StorageError, StoreReader, apply::Change};
use crate::{
    fold::decode::{Rejection, envelope},
    quarantine::{Fault, Record, RecordKey},
    shards::ShardSet,
    types::ViewKey,
};

impl Generation {
    /// Reads the quarantine of `shards`. Removes dropped events, and applies the events that waited for them, in order, as a rebuild would.
    ///
    /// All folded events must be committed.
    pub(super) fn load_quarantine(
        &mut self,
        shards: ShardSet,
        batch: u64,
        reader: &mut StoreReader<'_>,
    ) -> Result<(), StorageError> {
        let mut records = reader.read(|it| it.records(&self.projection.table))?;
        records.retain(|(key, _)| shards.contains(key.shard()));
        self.quarantined = records.len();
        let mut waiting: BTreeMap<ViewKey, Vec<_>> = BTreeMap::new();
        for (key, record) in records {
            match ViewKey::from_table(&self.projection.table.view_type, &key.in_table) {
                Some(view) if self.parks() => waiting.entry(view).or_default().push((key, record)),
                _ if self.dropped.contains(&key.sequence) => self.remove_record(key),
                _ => {}
            }
        }
        self.parked = waiting.keys().cloned().collect();
        for (view, events) in waiting {
            self.release_view(&view, events, batch, reader)?;
        }
        Ok(())
    }

    fn remove_record(&mut self, key: RecordKey) {
        self.records.push((key, None));
        self.quarantined -= 1;
    }

    fn release_view(
        &mut self,
        key: &ViewKey,
        events: Vec<(RecordKey, Record)>,
        batch: u64,
        reader: &mut StoreReader<'_>,
    ) -> Result<(), StorageError> {
        let mut events = events.into_iter().peekable();
        // Only the first event has failed; the others wait for it.
        let first = events.next_if(|(first, _)| self.dropped.contains(&first.sequence));
        // In a migrated store, the failed event may have been removed without releasing the others.
        let is_free = events
            .peek()
            .is_some_and(|(_, it)| it.fault == Fault::Waiting);
        match first {
            Some((first, _)) => self.remove_record(first),
            None if is_free => {}
            None => return Ok(()),
        }
        self.parked.remove(key);
        let at = self
            .views
            .find(key.clone(), &self.projection.table, reader)?;
        for (waiting, mut record) in events {
            let sequence = waiting.sequence;
            let event = envelope(&record.body.bytes(), &record.subject, &self.options.tenancy);
            let projected = event.and_then(|event| {
                let projected = self.project(at, sequence, &event);
                projected.map_err(Rejection::from)
            });
            match projected {
                Ok(Change::None) => {}
                Ok(Change::To(view)) => self.views.set(at, view, batch),
                Err(_) if self.dropped.contains(&sequence) => {}
                Err(rejection) => {
                    record.fault = rejection.fault;
                    record.reason = rejection.reason;
                    self.records.push((waiting, Some(record)));
                    self.parked.insert(key.clone());
                    return Ok(());
                }
            }
            self.remove_record(waiting);
        }
        Ok(())
    }
}
