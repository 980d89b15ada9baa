//! Assignment: changes which generations and shards are kept, after a decision or a change of the group.

use std::{
    collections::{BTreeSet, btree_map},
    sync::Arc,
};

use super::{Assignment, Batch, FoldWorker, Generation, Job};
use crate::{
    node::Role,
    shards::ShardSet,
    storage::{Clearing, Part, Snapshot, StorageError},
    types::ViewTable,
};

impl FoldWorker {
    /// Adds and removes generations and shards to match `wanted`. All folded events must be committed.
    pub(super) fn assign(&mut self, wanted: Vec<Assignment>) -> Result<(), StorageError> {
        let store = Arc::clone(&self.store);
        let mut reader = store.reader();
        let (mut parts, mut jobs) = (Vec::new(), Vec::new());
        // Also those that are only in the store, from an earlier run.
        let mut surplus: BTreeSet<_> = reader.read(Snapshot::tables)?.into_iter().collect();
        surplus.extend(self.generations.keys().cloned());
        for one in &wanted {
            surplus.remove(&one.projection.table);
        }
        for table in surplus {
            self.generations.remove(&table);
            parts.push(Part::new(table.clone(), Vec::new()));
            jobs.push(self.clear(table, ShardSet::ALL));
        }
        for one in wanted {
            let table = one.projection.table.clone();
            let generation = match self.generations.entry(table.clone()) {
                btree_map::Entry::Occupied(known) => known.into_mut(),
                btree_map::Entry::Vacant(new) => new.insert(Generation::open(
                    &one,
                    &self.options,
                    &self.metrics,
                    &mut reader,
                )?),
            };
            let surplus = generation.assign(&one, self.batch, &mut reader)?;
            parts.extend(generation.close());
            if !surplus.is_empty() {
                jobs.push(self.clear(table.clone(), surplus));
            }
            let served = reader.read(|it| it.served(&table.view_type))?;
            if one.role == Role::Served && served.as_ref() != Some(&table) {
                jobs.push(Job::Serve(table));
            }
        }
        drop(reader);
        // The checkpoints are written before views are removed, so that a crash leaves no checkpoint of incomplete views.
        self.batch += 1;
        self.is_writing = true;
        let closed = Batch {
            parts,
            ..Batch::default()
        };
        self.send(Job::Commit(closed));
        for job in jobs {
            self.send(job);
        }
        self.publish_status();
        Ok(())
    }

    fn clear(&mut self, table: ViewTable, shards: ShardSet) -> Job {
        self.clearings += 1;
        if let Some(generation) = self.generations.get_mut(&table) {
            generation.clearing.insert(self.clearings, shards);
        }
        Job::Clear(Clearing::new(table, shards), self.clearings)
    }
}
