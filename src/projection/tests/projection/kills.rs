//! After nodes are killed, their views equal a clean replay.

use std::{collections::BTreeMap, time::Duration};

use projection::{node::Node, shards::ShardSet, types::TenantScope};

use crate::group::{self, Group, Load, Process, dump, poll, stop, until};

/// The entry point of child processes; does nothing in a normal run.
#[tokio::test(flavor = "multi_thread")]
async fn child_process() {
    group::run_child_node().await;
}

/// The default number of kills; `PROJECTION_TEST_KILLS=200` runs the long version.
const KILLS: u64 = 3;

#[tokio::test(flavor = "multi_thread")]
async fn repeated_kills_under_load_lose_and_double_nothing() {
    let Some(group) = Group::new().await else {
        return;
    };
    let kills = std::env::var("PROJECTION_TEST_KILLS").ok();
    let kills = kills.map_or(KILLS, |kills| kills.parse().unwrap());
    let load = Load::start(&group);
    let mut rng = fastrand::Rng::with_seed(7);
    for round in 0..kills {
        let mut node = group.spawn("a", "batch_events_max: 20");
        // Every other time while it starts, otherwise between two batches or in one.
        if round % 2 == 0 {
            node.has_committed();
        }
        tokio::time::sleep(Duration::from_millis(rng.u64(0..100))).await;
        drop(node);
    }
    let last = load.end().await;
    let node = group.start("a", "").await;
    let stored = node.status().borrow().generations.clone();
    assert!(
        stored.iter().any(|one| one.checkpoint > 0),
        "nothing was committed before the last start"
    );
    until(&node, |status| status.has_reached(last)).await;
    assert_eq!(dump(&node.store()), group.clean_replay(last).await);
    stop(node).await;
}

/// Waits until `node` sees that all shards have caught up, on `nodes` nodes.
async fn complete(node: &Node, nodes: usize) {
    poll("all shards have caught up", async || {
        let members = node.members().borrow().clone();
        let held = members
            .values()
            .filter_map(|member| member.holds.get("account@1"));
        let held: Vec<_> = held.filter(|held| !held.caught_up.is_empty()).collect();
        let all = held
            .iter()
            .fold(ShardSet::NONE, |all, held| all | held.caught_up);
        (held.len() == nodes && all == ShardSet::ALL).then_some(())
    })
    .await;
}

/// The views of the shards that `node` keeps, when they are at `last`. Others may be there until they are removed.
async fn held(node: &Node, last: u64) -> BTreeMap<String, String> {
    let status = until(node, |status| status.has_reached(last)).await;
    let mut views = BTreeMap::new();
    for one in status.generations {
        let scope = TenantScope::new(&"".into());
        let snapshot = node.store().snapshot().unwrap();
        for (id, bytes) in snapshot
            .scan(&one.table, one.shards, &scope, "")
            .unwrap()
            .map(Result::unwrap)
        {
            let view = String::from_utf8_lossy(&bytes).into_owned();
            views.insert(format!("{} :{id}", one.table.view_type), view);
        }
    }
    views
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shards_of_nodes_that_are_killed_and_joined_under_load_lose_and_double_nothing() {
    let Some(group) = Group::new().await else {
        return;
    };
    let more = "node_address: http://127.0.0.1:1";
    let load = Load::start(&group);
    let a = group.start("a", more).await;
    complete(&a, 1).await;
    let b: Process = group.spawn("b", more);
    complete(&a, 2).await;
    drop(b);
    complete(&a, 1).await;
    let c = group.start("c", more).await;
    complete(&a, 2).await;
    let last = load.end().await;
    // While a shard moves, both nodes have it, and the copies must be equal.
    let mut views = BTreeMap::new();
    for node in [&a, &c] {
        for (key, view) in held(node, last).await {
            let known = views.insert(key.clone(), view.clone());
            assert!(known.is_none_or(|known| known == view), "{key}");
        }
    }
    assert_eq!(views, group.clean_replay(last).await);
    poll("any node reaches all views", async || {
        let route = c.route(&"account".into(), &[]);
        (route.missing.is_empty() && !route.there.is_empty()).then_some(())
    })
    .await;
    stop(a).await;
    stop(c).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_two_copies_all_shards_stay_available_after_a_kill() {
    let Some(group) = Group::new().await else {
        return;
    };
    let more = "copies: 2\nnode_address: http://127.0.0.1:1";
    let last = group.publish_all(1..=300).await;
    let a = group.start("a", more).await;
    let b = group.spawn("b", more);
    complete(&a, 2).await;
    let both = |node: &Node| {
        let members = node.members().borrow().clone();
        let held = members
            .values()
            .map(|member| member.holds["account@1"].caught_up);
        held.fold(ShardSet::ALL, |all, held| all & held)
    };
    poll("both have all shards", async || {
        (both(&a) == ShardSet::ALL).then_some(())
    })
    .await;
    drop(b);
    assert_eq!(a.route(&"account".into(), &[]).here, ShardSet::ALL);
    assert_eq!(dump(&a.store()), group.clean_replay(last).await);
    stop(a).await;
}
