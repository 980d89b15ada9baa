//! Decisions of format 1 reach the bucket, and the bucket has a version.

use projection::{
    decisions::{GenerationState, ViewPlan},
    node::{Node, NodeState, NodeStatus, Role},
};
use serde_json::{Value, json};

use super::sample::{FORMAT_2, Sample, Server, answered, served, stop, until};

async fn plan(server: &Server, view_type: &str) -> ViewPlan {
    let entry = server
        .bucket("other")
        .await
        .get(format!("view.{view_type}"))
        .await;
    serde_json::from_slice(&entry.unwrap().unwrap()).unwrap()
}

async fn until_caught_up(node: &Node) {
    let is_served = |status: &NodeStatus| {
        let mut served = status
            .generations
            .iter()
            .filter(|it| it.role == Role::Served);
        status.has_reached(60) && served.all(|it| it.caught_up)
    };
    until(node, is_served).await;
}

async fn until_waiting(node: &Node, wanted: &str) {
    let waits = |it: &NodeStatus| matches!(&it.state, NodeState::Waiting { reason } if reason.contains(wanted));
    until(node, waits).await;
}

/// Changes the generations of `account` in the sample `mdbx`.
fn edit_generations(sample: &Sample, edit: impl FnOnce(&mut Value)) {
    sample.edit("", "a", "account", |text| {
        let mut generations = serde_json::from_str(text).unwrap();
        edit(&mut generations);
        generations.to_string()
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn cutovers_a_rollback_and_drops_are_in_the_bucket() {
    let Some(server) = Server::start() else {
        return;
    };
    let sample = Sample::new("mdbx", Some(&server));
    let node = sample.start().await;
    until_caught_up(&node).await;
    let account = plan(&server, "account").await;
    let states = account.generations.iter();
    let states =
        states.map(|(number, it)| (*number, matches!(it.state, GenerationState::Old { .. })));
    assert_eq!(
        states.collect::<Vec<_>>(),
        [(2, true), (3, false), (4, true)]
    );
    assert_eq!(account.served, 3);
    assert_eq!(
        plan(&server, "strict").await.dropped,
        [15, 16, 20, 45].into()
    );
    // The replay halts at an event unless it is dropped.
    for view_type in ["account", "strict"] {
        let verified = node.verify(&view_type.into()).await.unwrap();
        assert_eq!((verified.compared, verified.different), (13, 0));
    }
    let format = server.bucket("other").await.get("format").await.unwrap();
    assert_eq!(format.unwrap(), "1");
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_program_that_was_retired_is_not_built_again() {
    let Some(server) = Server::start() else {
        return;
    };
    let sample = Sample::new("mdbx", Some(&server));
    edit_generations(&sample, |it| it["kept"]["4"]["state"] = json!("retiring"));
    let node = sample.start().await;
    until_caught_up(&node).await;
    let plan = plan(&server, "account").await;
    let (newest, generation) = plan.generations.last_key_value().unwrap();
    assert_eq!(
        (plan.served, *newest, generation.state),
        (3, 4, GenerationState::Retired)
    );
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unfinished_exchange_is_finished() {
    let Some(server) = Server::start() else {
        return;
    };
    let sample = Sample::new("mdbx", Some(&server));
    // Generation 4 stands for the rebuilt views, because its program adds a member.
    edit_generations(&sample, |it| {
        let scope = json!({"tenant": {"tenant": "south"}});
        it["kept"]["4"]["state"] = json!({"side": {"scope": scope}});
        it["exchange"] = json!({"from": 4, "scope": scope, "floor": 60, "done": ""});
    });
    let node = sample.start().await;
    let (views, before) = (served(&node.store()), answered("mdbx", 60));
    let exchanged = &views - &before;
    assert_eq!((views.len(), exchanged.len()), (before.len(), 3));
    assert!(
        exchanged
            .iter()
            .all(|it| it.starts_with("account south:") && it.contains("Deposited"))
    );
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_node_without_the_views_does_not_remove_them() {
    let Some(server) = Server::start() else {
        return;
    };
    server.purge().await;
    let mut empty = Sample::new("mdbx-shards", Some(&server));
    empty.settings["storage_path"] = json!(empty.folder.path().join("empty"));
    let first = empty.start().await;
    until(&first, |status| status.generations.len() == 2).await;
    assert_eq!(plan(&server, "account").await.served, 1);

    let sample = Sample::new("mdbx-shards", Some(&server));
    let node = sample.start().await;
    server.publish_later().await;
    until(&node, |status| status.has_reached(80)).await;
    assert_eq!(plan(&server, "account").await.served, 2);
    assert_eq!(served(&node.store()), answered("mdbx-shards", 80));
    stop(first).await;
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_that_contradicts_the_store_is_not_followed() {
    let Some(server) = Server::start() else {
        return;
    };
    let bucket = server.bucket("sample").await;
    let plan = bucket.get("view.account").await.unwrap().unwrap();
    let mut plan: ViewPlan = serde_json::from_slice(&plan).unwrap();
    plan.generations.get_mut(&1).unwrap().state = GenerationState::Retired;
    bucket
        .put("view.account", json!(plan).to_string().into())
        .await
        .unwrap();
    let mut sample = Sample::new("node-a", Some(&server));
    sample.take_shard(2, "node-b");
    sample.settings["group"] = "sample".into();
    let node = sample.start().await;
    until_waiting(&node, "the migrated store serves account@1").await;
    assert_eq!(served(&node.store()), answered("nodes", 60));
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_bucket_is_refused_untouched() {
    let Some(server) = Server::start() else {
        return;
    };
    let bucket = server.bucket("sample").await;
    let revision = bucket.put("format", "2".into()).await.unwrap();
    let sample = Sample::new(FORMAT_2, Some(&server));
    let node = sample.start().await;
    until_waiting(&node, "the bucket sample has the unsupported format 2").await;
    stop(node).await;
    let state = bucket.stream.get_info().await.unwrap().state;
    assert_eq!(state.last_sequence, revision);

    let node = sample.start().await;
    until_waiting(&node, "unsupported format 2").await;
    bucket.put("format", "1".into()).await.unwrap();
    until_caught_up(&node).await;
    bucket.put("format", "3".into()).await.unwrap();
    until_waiting(&node, "unsupported format 3").await;
    stop(node).await;
}
