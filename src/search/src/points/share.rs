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
    /// Points of other shards, by which this one gets to see a recovery.
    borrowed: Vec<(Name, bool)>,
}

impl Share {
    pub(super) fn new(shard: Shard) -> Self {
        Self {
            shard,
            recoveries: HashMap::new(),
            recoveries_with: HashMap::new(),
            borrowed: Vec::new(),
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
            || self.borrowed.iter().any(is_borrowed)
            || self.shard.has(of_file + *call as u64 + u64::from(is_after))
    }

    pub(super) fn add_recovery(&mut self, node: &str, names: &[Name]) {
        *self.recoveries.entry(node.to_owned()).or_default() += 1;
        for name in names {
            *self.recoveries_with.entry(name.clone()).or_default() += 1;
        }
    }

    /// Takes a point of the workload from another shard, unless it has seen a recovery. Returns whether it has taken one.
    ///
    /// If it has no such point, or none that the node survives, it would never learn its points of the recovery.
    pub(super) fn borrow(&mut self, points: &BTreeSet<(Name, bool)>) -> bool {
        let is_wanted = |(name, is_after): &&(Name, bool)| {
            name.phase == Phase::Workload
                && !self.recoveries.contains_key(&name.node)
                && !self.has(name, *is_after)
        };
        let point = points.iter().find(is_wanted).cloned();
        point.map(|it| self.borrowed.push(it)).is_some()
    }

    /// Whether only some recoveries make this call, so that the other shards may not know it.
    fn is_rare(&self, name: &Name) -> bool {
        let all = self.recoveries.get(&name.node).copied().unwrap_or_default();
        let with = self.recoveries_with.get(name).copied().unwrap_or_default();
        name.phase == Phase::Recovery && (all < RECOVERIES_MIN || with < all)
    }
}
