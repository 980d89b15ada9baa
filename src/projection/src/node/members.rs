//! Members: the live nodes of a group, the shards assigned to them, and the routes of queries.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use super::Node;
use crate::{
    shards::{ShardId, ShardSet, mix},
    types::{ViewTable, ViewType},
};

/// How often a node announces itself if nothing changes.
pub(super) const ANNOUNCED_EVERY: Duration = Duration::from_secs(2);
/// How long after its last announcement a node counts as gone. Two nodes with the same shard do no harm, so this can be short.
const SILENT_MAX: Duration = Duration::from_secs(10);
/// How long after its last announcement the entry of a node is removed.
pub(super) const PRUNED_AFTER: Duration = Duration::from_hours(1);

pub(crate) const MEMBER_PREFIX: &str = "node.";

/// The announcement of a node.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Member {
    /// Its name.
    pub node: String,
    /// The URL at which other nodes reach it.
    pub address: Option<String>,
    /// Its shards of each generation, such as `account@2`.
    pub holds: BTreeMap<String, Held>,
}

impl Member {
    pub(super) fn held(&self, table: &ViewTable) -> Held {
        self.holds.get(&table.to_string()).map_or_default(|it| *it)
    }
}

/// Which shards of a generation a node keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Held {
    /// Shards that have caught up with the stream at least once.
    pub complete: ShardSet,
    /// Shards that have caught up since the node was started.
    pub caught_up: ShardSet,
}

/// The members of a group, by the identity of their stores.
pub type Members = BTreeMap<String, Member>;

/// The nodes that can answer a query.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Route {
    /// The shards that this node answers for.
    pub here: ShardSet,
    /// The other nodes, each with its shards.
    pub there: Vec<(Member, ShardSet)>,
    /// The shards that no node has yet.
    pub missing: ShardSet,
}

/// The `copies` members that should keep a shard: by rendezvous hashing, so that few shards move when a node comes or goes.
pub(super) fn owners(members: &Members, shard: ShardId, copies: usize) -> Vec<&String> {
    let weight = |id: &&String| {
        let hash = id
            .bytes()
            .fold(u64::from(shard.number()) + 1, |hash, byte| {
                mix(hash ^ u64::from(byte))
            });
        std::cmp::Reverse(hash)
    };
    let mut ranked: Vec<_> = members.keys().collect();
    ranked.sort_by_key(weight);
    ranked.truncate(copies.max(1));
    ranked
}

impl Node {
    /// The identity of this node is that of its store, so that two nodes with the same name do not conflict.
    pub(super) fn id(&self) -> &str {
        self.store.id()
    }

    /// The key of this node in the bucket.
    pub(super) fn key(&self) -> String {
        format!("{MEMBER_PREFIX}{}", self.id())
    }

    /// The announcement of this node.
    pub(super) fn announcement(&self) -> Member {
        let mut holds: BTreeMap<String, Held> = BTreeMap::new();
        let status = self.status.borrow();
        for one in status.without_checks() {
            let held = holds.entry(one.table.to_string()).or_default();
            if one.complete {
                held.complete = held.complete | one.shards;
            }
            if one.caught_up {
                held.caught_up = held.caught_up | one.shards;
            }
        }
        Member {
            node: self.settings.node.clone(),
            address: self.settings.node_address.clone(),
            holds,
        }
    }

    /// The live members, with this node.
    pub(super) fn live_members(&self) -> Members {
        // The other nodes may have moved to another stream, so their views are not ours.
        if self.bucket.refusal().is_some() {
            return [(self.id().to_owned(), self.announcement())].into();
        }
        let entries = self.bucket.entries();
        let entries = entries.borrow();
        let alive = entries.iter().filter_map(|(key, entry)| {
            let id = key.strip_prefix(MEMBER_PREFIX)?;
            let is_alive = entry.seen.elapsed() < SILENT_MAX;
            let member = serde_json::from_slice(&entry.value).ok()?;
            is_alive.then(|| (id.to_owned(), member))
        });
        let mut members: Members = alive.collect();
        members.insert(self.id().to_owned(), self.announcement());
        members
    }

    /// Whether every shard of `table` has a copy that has caught up.
    pub(super) fn is_complete(&self, table: &ViewTable) -> bool {
        let members = self.members.borrow();
        let shards = members.values().map(|member| member.held(table).caught_up);
        shards.collect::<ShardSet>() == ShardSet::ALL
    }

    /// The generation that queries on `view_type` are answered from.
    fn served(&self, view_type: &ViewType) -> Option<ViewTable> {
        if let Some((plan, _)) = self.plans().remove(view_type) {
            return Some(ViewTable::new(view_type, plan.served));
        }
        // Without the NATS server, use the generation that was served last.
        self.read_store(|it| it.served(view_type)).ok()?
    }

    /// The other live members.
    pub(crate) fn peers(&self) -> Vec<Member> {
        let mut members = self.members.borrow().clone();
        members.remove(self.id());
        members.into_values().collect()
    }

    /// The nodes that can answer a query on `view_type`, except the `unreachable` ones, each with its shards.
    pub fn route(&self, view_type: &ViewType, unreachable: &[Member]) -> Route {
        let mut route = Route {
            missing: ShardSet::ALL,
            ..Route::default()
        };
        let Some(table) = self.served(view_type) else {
            return route;
        };
        let here = self.announcement().held(&table);
        let mut peers = self.peers();
        peers.retain(|peer| {
            peer.address.is_some() && unreachable.iter().all(|it| it.address != peer.address)
        });
        // Copies that are up to date come first, and among equals the local one.
        let preferences: [fn(&Held) -> ShardSet; 2] = [|it| it.caught_up, |it| it.complete];
        for chosen in preferences {
            let taken = chosen(&here) & route.missing;
            route.here = route.here | taken;
            route.missing = route.missing - taken;
            for member in &peers {
                let taken = chosen(&member.held(&table)) & route.missing;
                if !taken.is_empty() {
                    route.missing = route.missing - taken;
                    route.there.push((member.clone(), taken));
                }
            }
        }
        route
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(names: &[&str]) -> Members {
        let members = names
            .iter()
            .map(|name| ((*name).to_owned(), Member::default()));
        members.collect()
    }

    #[test]
    fn a_node_that_leaves_moves_only_its_own_shards() {
        let (all, fewer) = (members(&["a", "b", "c", "d"]), members(&["a", "b", "d"]));
        let mut moved = 0;
        for shard in ShardSet::ALL.iter() {
            let before = owners(&all, shard, 2);
            let after = owners(&fewer, shard, 2);
            assert_eq!(before.len(), 2);
            if before.iter().any(|id| *id == "c") {
                moved += 1;
            } else {
                assert_eq!(before, after);
            }
        }
        assert!(
            (16..48).contains(&moved),
            "{moved} of 64 shards had a copy on c"
        );
    }
}
