//! Shards with unequal checkpoints, and shards on several nodes. Each view lists its events, so one that is doubled or skipped shows.

use projection::{decisions::Decision, node::NodeStatus, stream::BlockedReason};

use super::{
    sample::{Sample, Server, answered, quarantine, served, stop, until, until_served},
    stores,
};

/// The sample with its shards 0, 1 and 2 at these events.
fn unequal(name: &str, sequences: [u64; 3], server: Option<&Server>) -> Sample {
    let sample = Sample::new(name, server);
    for (shard, sequence) in (0..).zip(sequences).filter(|(_, it)| *it != 60) {
        sample.take_shard(shard, &format!("{name}-{sequence}"));
    }
    sample
}

fn is_blocked(status: &NodeStatus, is_reason: fn(&BlockedReason) -> bool) -> bool {
    let mut generations = status.generations.iter();
    generations.all(|it| it.blocked.as_ref().is_some_and(is_reason))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_shard_continues_after_its_own_checkpoint() {
    for name in stores().filter(|name| name.ends_with("shards")) {
        for sequences in [[40, 50, 60], [60, 40, 50], [50, 60, 40]] {
            let Some(server) = Server::start() else {
                return;
            };
            server.publish_later().await;
            let sample = unequal(name, sequences, Some(&server));
            let node = sample.start().await;
            until(&node, |status| status.has_reached(80)).await;
            assert_eq!(
                served(&node.store()),
                answered(name, 80),
                "{name} {sequences:?}"
            );
            let status = node.status().borrow().clone();
            let lenient = status
                .generations
                .iter()
                .find(|it| it.table.to_string() == "lenient@1");
            assert_eq!(lenient.unwrap().quarantined, 4);
            assert_eq!(quarantine(&node.store(), "lenient").len(), 4);
            stop(node).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unequal_checkpoints_survive_a_restart() {
    let mut sample = unequal("mdbx-shards", [50, 40, 50], None);
    let node = sample.start().await;
    let views = served(&node.store());
    let [early, late] = [40, 50].map(|sequence| answered("mdbx-shards", sequence));
    assert!(views.is_subset(&(&early | &late)) && views.len() == late.len());
    assert!(views != early && views != late);
    let status = node.status().borrow().clone();
    assert!(status.has_reached(40) && !status.has_reached(41));
    stop(node).await;

    let Some(server) = Server::start() else {
        return;
    };
    sample.settings["nats_url"] = server.nats.url().into();
    let node = sample.start().await;
    until(&node, |status| status.has_reached(60)).await;
    assert_eq!(served(&node.store()), answered("mdbx-shards", 60));
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn events_that_a_shard_lacks_are_skipped_only_by_a_decision() {
    let Some(server) = Server::start() else {
        return;
    };
    server.purge().await;
    let sample = unequal("mdbx-shards", [60, 50, 60], Some(&server));
    let node = sample.start().await;
    let is_lost =
        |it: &BlockedReason| matches!(it, BlockedReason::EventsLost { checkpoint: 50, .. });
    until(&node, |status| is_blocked(status, is_lost)).await;
    for projection in ["account", "lenient"].map(Into::into) {
        node.decide(Decision::AcceptGap { projection })
            .await
            .unwrap();
    }
    server.publish_later().await;
    until(&node, |status| status.has_reached(80)).await;
    let (views, whole) = (served(&node.store()), answered("mdbx-shards", 80));
    assert!(views.len() == whole.len() && views != whole && !views.is_disjoint(&whole));
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_that_lost_the_end_of_the_furthest_shard_is_not_read() {
    let Some(server) = Server::start() else {
        return;
    };
    let sample = unequal("mdbx-shards", [40, 60, 40], Some(&server));
    for table in ["account@1", "account@2", "lenient@1"] {
        sample.edit("shard-1", "c", table, |it| {
            it.replace(r#""floor":60"#, r#""floor":59"#)
        });
    }
    let node = sample.start().await;
    let is_rewritten =
        |it: &BlockedReason| *it == BlockedReason::StreamRewritten { checkpoint: 59 };
    until(&node, |status| is_blocked(status, is_rewritten)).await;
    stop(node).await;
}

/// `node-a` has the shards 0 and 1, and an outdated shard 2; `node-b` has shard 2.
#[tokio::test(flavor = "multi_thread")]
async fn nodes_build_the_shards_of_others_from_the_stream() {
    let Some(server) = Server::start() else {
        return;
    };
    let samples = ["node-a", "node-b"].map(|name| Sample::new(name, Some(&server)));
    let (a, b) = tokio::join!(samples[0].start(), samples[1].start());
    server.publish_later().await;
    until_served(&[&a, &b], &answered("nodes", 80)).await;
    stop(a).await;
    stop(b).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_lacks_shards_is_served_only_when_they_are_built() {
    let Some(server) = Server::start() else {
        return;
    };
    let bucket = server.bucket("sample").await;
    // A bucket that the node refuses keeps it from reading the stream.
    bucket.put("format", "2".into()).await.unwrap();
    let mut sample = Sample::new("node-b", Some(&server));
    sample.settings["group"] = "sample".into();
    let node = sample.start().await;
    assert!(!served(&node.store()).is_empty());
    assert!(node.route(&"account".into(), &[]).here.is_empty());
    stop(node).await;

    sample.settings["group"] = "other".into();
    let node = sample.start().await;
    until(&node, |it| {
        it.has_reached(60) && it.generations.iter().all(|it| it.complete)
    })
    .await;
    assert!(node.route(&"account".into(), &[]).missing.is_empty());
    assert_eq!(served(&node.store()), answered("nodes", 60));
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_events_the_shards_of_other_nodes_must_be_copied() {
    let Some(server) = Server::start() else {
        return;
    };
    server.purge().await;
    let [mut a, b] = ["node-a", "node-b"].map(|name| Sample::new(name, Some(&server)));
    a.settings["node_address"] = "http://127.0.0.1:8090".into();
    a.assert_refused("copy its folder shard-2 into storage_path")
        .await;
    b.assert_refused("copy its folder shard-0 into storage_path")
        .await;
    a.take_shard(2, "node-b");
    let node = a.start().await;
    server.publish_later().await;
    until(&node, |status| status.has_reached(80)).await;
    assert_eq!(served(&node.store()), answered("nodes", 80));
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_with_different_generation_numbers_are_served_as_one() {
    let Some(server) = Server::start() else {
        return;
    };
    server.purge().await;
    // It serves account@2, and the shard of node-b serves account@1.
    let sample = Sample::new("mdbx-shards", Some(&server));
    sample.take_shard(2, "node-b");
    let node = sample.start().await;
    server.publish_later().await;
    until(&node, |status| status.has_reached(80)).await;
    assert_eq!(served(&node.store()), answered("mdbx-shards", 80));
    stop(node).await;
}
