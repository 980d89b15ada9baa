//! The crash points that belong to one shard.
//!
//! Shards cannot talk to each other, and each sees other calls. So a hash of the point decides, and not its place in a list.

use std::collections::{BTreeSet, HashMap};

use super::names::Name;
use crate::{arguments::Shard, subject::stable_hash, table::Phase};

/// So many recoveries of a node show which of their calls are common.
const RECOVERIES_MIN: usize = 2;

pub(super) struct Share {
    shard: Shard,
    /// The number of whole recoveries of each node, and of those with each name.
    recoveries: HashMap<String, usize>,
    recoveries_with: HashMap<Name, usize>,
    /// A point of another shard, if this one has none in the workload.
    borrowed: Option<(Name, bool)>,
}

impl Share {
    pub(super) fn new(shard: Shard) -> Self {
        Self {
            shard,
            recoveries: HashMap::new(),
            recoveries_with: HashMap::new(),
            borrowed: None,
        }
    }

    pub(super) fn has(&self, name: &Name, is_after: bool) -> bool {
        let Name {
            node,
            phase,
            call,
            path,
        } = name;
        let is_borrowed = |(other, side): &(Name, bool)| (other, *side) == (name, is_after);
        // The points of one file take turns, since a hash of each could leave a shard without any.
        let of_file = stable_hash(&format!("{node} {phase:?} {path}")) >> 1;
        self.shard.is_whole()
            || self.is_rare(name)
            || self.borrowed.as_ref().is_some_and(is_borrowed)
            || self.shard.has(of_file + *call as u64 + u64::from(is_after))
    }

    pub(super) fn add_recovery(&mut self, node: &str, names: &[Name]) {
        *self.recoveries.entry(node.to_owned()).or_default() += 1;
        for name in names {
            *self.recoveries_with.entry(name.clone()).or_default() += 1;
        }
    }

    /// Without a crash in the workload, it would never see its points of the recovery.
    pub(super) fn ensure_work(&mut self, points: &BTreeSet<(Name, bool)>) {
        let mut workload = points
            .iter()
            .filter(|(name, _)| name.phase == Phase::Workload);
        if !workload
            .clone()
            .any(|(name, is_after)| self.has(name, *is_after))
        {
            self.borrowed = workload.next().cloned();
        }
    }

    /// Whether only some recoveries make this call, so that the other shards may not know it.
    fn is_rare(&self, name: &Name) -> bool {
        let all = self.recoveries.get(&name.node).copied().unwrap_or_default();
        let with = self.recoveries_with.get(name).copied().unwrap_or_default();
        name.phase == Phase::Recovery && (all < RECOVERIES_MIN || with < all)
    }
}
