//! Verification: views are built a second time and compared with those that are served.
//!
//! The second generation is read with the first one as soon as it is near, so that both have the same checkpoint in every transaction. They are compared chunk by chunk, each chunk in a short transaction of its own, while both are updated.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::{Node, NodeStatus, Role};
use crate::{
    fold::Assignment,
    shards::{ShardId, ShardSet},
    storage::{Snapshot, StorageError},
    stream::BlockedReason,
    types::{ViewTable, ViewType},
};

/// How many views are compared in one transaction.
const CHUNK: usize = 2_000;
/// How many differences are named.
const NAMED_MAX: usize = 100;
/// Generations from this number on exist for verification only, and are in no plan.
const CHECKS_FROM: u32 = u32::MAX / 2;

/// The result of a verification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verified {
    /// The verified generation.
    pub table: ViewTable,
    /// The checkpoint of the last chunk.
    pub checkpoint: u64,
    /// How many views were compared.
    pub compared: u64,
    /// How many were different.
    pub different: u64,
    /// The keys of some of them.
    pub differences: Vec<String>,
}

impl Verified {
    fn nothing(table: ViewTable) -> Self {
        Self {
            table,
            checkpoint: 0,
            compared: 0,
            different: 0,
            differences: Vec::new(),
        }
    }
}

/// Why views could not be compared.
#[derive(Debug, Error)]
pub enum VerifyError {
    /// No such views are served.
    #[error("this node serves no views of {0}")]
    NothingServed(ViewType),
    /// The served views or the replay are blocked.
    #[error("cannot verify {0}: {1}")]
    Blocked(ViewTable, BlockedReason),
    /// The store cannot be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The node stops.
    #[error("the node is stopping")]
    Stopping,
}

/// Removes the second generation when the verification ends or is cancelled.
struct Guard<'n> {
    node: &'n Node,
    table: ViewTable,
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        self.node.checks.lock().remove(&self.table);
        self.node.changed.notify_one();
    }
}

impl Node {
    /// Rebuilds the served views of `view_type` that this node keeps, and compares them. Dropping the future cancels the verification.
    ///
    /// # Errors
    /// The views are not served here, or cannot be rebuilt.
    pub async fn verify(&self, view_type: &ViewType) -> Result<Verified, VerifyError> {
        let served = self.read_store(|it| it.served(view_type))?;
        let served = served.ok_or_else(|| VerifyError::NothingServed(view_type.clone()))?;
        if self.status.borrow().of(&served).next().is_none() {
            // Other nodes have all of them.
            return Ok(Verified::nothing(served));
        }
        let check = {
            let mut checks = self.checks.lock();
            let last = checks.keys().map(|table| table.generation).max();
            let check = ViewTable::new(view_type, last.map_or(CHECKS_FROM, |last| last + 1));
            checks.insert(check.clone(), served.clone());
            check
        };
        self.changed.notify_one();
        let _guard = Guard {
            node: self,
            table: check.clone(),
        };
        let mut comparison = Comparison::new(served, check);
        let mut status = self.status();
        loop {
            let shards = {
                let waiting =
                    status.wait_for(|status| !matches!(comparison.shards(status), Ok(None)));
                let status = tokio::select! {
                    status = waiting => status.map_err(|_| VerifyError::Stopping)?,
                    () = self.stop.cancelled() => return Err(VerifyError::Stopping),
                };
                comparison.shards(&status)?.expect("the wait has ended")
            };
            let store = Arc::clone(&self.store);
            let compared = tokio::task::spawn_blocking(move || {
                let compared = store.reader().read(|it| comparison.compare(it, shards));
                compared.map(|is_over| (is_over, comparison))
            });
            let compared = compared.await.expect("comparing does not panic");
            let (is_over, next) = compared.inspect_err(|error| self.fail_reading(error))?;
            comparison = next;
            if is_over {
                return Ok(comparison.verified);
            }
        }
    }

    /// Adds the generations that are built for verification.
    pub(super) fn add_checks(&self, wanted: &mut Vec<Assignment>) {
        for (check, served) in &*self.checks.lock() {
            let served = wanted.iter().find(|one| one.projection.table == *served);
            if let Some(mut one) = served.cloned() {
                one.projection.table = check.clone();
                one.role = Role::Check;
                wanted.push(one);
            }
        }
    }
}

struct Comparison {
    check: ViewTable,
    /// The first key that is not compared yet.
    next: Vec<u8>,
    verified: Verified,
}

impl Comparison {
    fn new(served: ViewTable, check: ViewTable) -> Self {
        Self {
            check,
            next: Vec::new(),
            verified: Verified::nothing(served),
        }
    }

    /// The shards to compare; `None` until both generations have caught up and are at the same event.
    fn shards(&self, status: &NodeStatus) -> Result<Option<ShardSet>, VerifyError> {
        let both = || {
            status
                .of(&self.verified.table)
                .chain(status.of(&self.check))
        };
        if let Some(reason) = both().find_map(|one| one.blocked.clone()) {
            return Err(VerifyError::Blocked(self.verified.table.clone(), reason));
        }
        let Some(served) = status.of(&self.verified.table).next() else {
            return Err(VerifyError::NothingServed(self.check.view_type.clone()));
        };
        let is_due = both().all(|one| one.caught_up && one.checkpoint == served.checkpoint);
        let shards: ShardSet = status.of(&self.check).map(|one| one.shards).collect();
        Ok((is_due && !shards.is_empty()).then_some(shards))
    }

    /// Compares the next views. Returns whether they were the last.
    fn compare(&mut self, snapshot: &Snapshot, shards: ShardSet) -> Result<bool, StorageError> {
        let checkpoint = snapshot.checkpoint(&self.verified.table, shards)?;
        let second = snapshot.checkpoint(&self.check, shards)?;
        if checkpoint != second || checkpoint.is_none() {
            // They are not at the same event yet.
            return Ok(false);
        }
        self.verified.checkpoint = checkpoint.unwrap_or_default();
        let read = |table: &ViewTable| -> Result<BTreeMap<_, _>, StorageError> {
            snapshot
                .entries(table, &self.next)?
                .take(CHUNK + 1)
                .collect()
        };
        let (served, check) = (read(&self.verified.table)?, read(&self.check)?);
        let keys: BTreeSet<_> = served.keys().chain(check.keys()).collect();
        // Both generations were read at least up to this key.
        let end = keys.iter().copied().nth(CHUNK).cloned();
        let keys = keys.into_iter().take(CHUNK);
        for key in keys.filter(|key| shards.contains(ShardId::of_key(key))) {
            self.verified.compared += 1;
            if served.get(key) != check.get(key) {
                self.verified.different += 1;
                if self.verified.differences.len() < NAMED_MAX {
                    let key = String::from_utf8_lossy(key).into_owned();
                    self.verified.differences.push(key);
                }
            }
        }
        let is_over = end.is_none();
        self.next = end.unwrap_or_default();
        Ok(is_over)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        storage::{Checkpoint, Part, ViewStore},
        types::ViewKey,
    };

    #[test]
    fn views_are_compared_in_short_transactions_while_both_generations_advance() {
        let folder = tempfile::tempdir().unwrap();
        let store = ViewStore::open(folder.path(), 64 << 20).unwrap();
        let tables = [1, 2].map(|generation| ViewTable::new(&"account".into(), generation));
        let commit = |sequence: u64, ids: std::ops::Range<usize>| {
            let parts = tables.clone().map(|table| {
                let checkpoint = Checkpoint {
                    shards: ShardSet::ALL,
                    sequence,
                    published: None,
                    stream_created: 1,
                    source: String::new(),
                    program: String::new(),
                    complete: true,
                };
                let is_wrong = |id| id == 4_500 && table.generation == 2;
                let mut part = Part::new(table.clone(), vec![checkpoint]);
                for id in ids.clone() {
                    let key = ViewKey::new("".into(), "account".into(), format!("{id:04}").into());
                    let view = if is_wrong(id) { 0 } else { sequence };
                    part.put(&key.unwrap(), Some(view.to_string().into_bytes()));
                }
                part
            });
            store.commit(&mut { parts }).unwrap();
        };
        commit(1, 0..5_000);
        let [served, check] = tables.clone();
        let mut comparison = Comparison::new(served, check);
        let mut chunks = 1;
        while !comparison
            .compare(&store.snapshot().unwrap(), ShardSet::ALL)
            .unwrap()
        {
            chunks += 1;
            commit(chunks, 1_000..3_000);
        }
        let verified = comparison.verified;
        assert_eq!((chunks, verified.checkpoint), (3, 3));
        assert_eq!((verified.compared, verified.different), (5_000, 1));
        assert_eq!(verified.differences, [":4500"]);
    }
}
