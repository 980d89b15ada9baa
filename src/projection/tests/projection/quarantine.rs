//! Events that cannot be applied: parked, skipped, and dropped by an operator.

use projection::{decisions::Decision, node::Node, stream::BlockedReason};

use crate::group::{Group, MANIFEST, dump, poll, stop, table, until};

fn balance(node: &Node, account: &str) -> i64 {
    let view = &dump(&node.store())[&format!("account :{account}")];
    let view: serde_json::Value = serde_json::from_str(view).unwrap();
    view["v"]["balance"].as_i64().unwrap()
}

async fn drop_event(node: &Node, sequence: u64) {
    let projection = "account".into();
    node.decide(Decision::Drop {
        projection,
        sequence,
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn a_poison_event_parks_its_view_until_it_is_dropped() {
    let Some(group) = Group::new().await else {
        return;
    };
    group
        .deposit(&[
            ("a", "1"),
            ("a", "\"?\""),
            ("a", "2"),
            ("b", "3"),
            ("a", "4"),
        ])
        .await;
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(5)).await;
    assert_eq!((balance(&node, "a"), balance(&node, "b")), (1, 3));
    drop_event(&node, 2).await;
    until(&node, |status| {
        status.generations.iter().all(|one| one.quarantined == 0)
    })
    .await;
    poll("the events behind it are applied", async || {
        (balance(&node, "a") == 7).then_some(())
    })
    .await;
    // Built again, they are the same.
    let verified = node.verify(&"account".into()).await.unwrap();
    assert_eq!((verified.compared, verified.different), (2, 0));
    stop(node).await;
}

#[tokio::test]
async fn a_full_quarantine_stops_the_projection_until_an_operator_makes_room() {
    let Some(group) = Group::new().await else {
        return;
    };
    group
        .deposit(&[("a", "1"), ("b", "\"?\""), ("c", "\"?\""), ("d", "1")])
        .await;
    let node = group.start("a", "quarantine_events_max: 1").await;
    let full = Some(BlockedReason::QuarantineFull { events: 1 });
    let stopped = until(&node, |status| {
        let mut generations = status.generations.iter();
        generations.any(|one| one.blocked == full && one.checkpoint == 2)
    });
    stopped.await;
    assert!(!dump(&node.store()).contains_key("account :d"));
    drop_event(&node, 2).await;
    let status = until(&node, |status| status.has_reached(4)).await;
    assert!(status.generations.iter().all(|one| one.quarantined <= 1));
    assert!(dump(&node.store()).contains_key("account :d"));
    stop(node).await;
}

#[tokio::test]
async fn a_node_applies_a_drop_that_was_decided_while_it_was_stopped() {
    let Some(group) = Group::new().await else {
        return;
    };
    group
        .deposit(&[("a", "1"), ("a", "null"), ("a", "2")])
        .await;
    let a = group.start("a", "copies: 2").await;
    until(&a, |status| status.has_reached(3)).await;
    stop(a).await;
    let b = group.start("b", "copies: 2").await;
    until(&b, |status| status.has_reached(3)).await;
    drop_event(&b, 2).await;
    let a = group.start("a", "copies: 2").await;
    group.deposit(&[("a", "4")]).await;
    until(&a, |status| status.has_reached(4)).await;
    assert_eq!(balance(&a, "a"), 7);
    stop(a).await;
    stop(b).await;
}

#[tokio::test]
async fn a_skipped_event_has_a_record_for_each_view_and_parks_none() {
    let Some(group) = Group::new().await else {
        return;
    };
    let manifest = MANIFEST
        .replace("park-key", "skip")
        .replace("{event: aggregate_id}", "[{event: aggregate_id}, total]");
    std::fs::write(group.path("manifest.yaml"), manifest).unwrap();
    let records = |node: &Node| {
        let records = node
            .store()
            .snapshot()
            .unwrap()
            .records(&table("account", 1));
        records.unwrap().len()
    };
    group
        .deposit(&[("a", "null"), ("a", "1"), ("a", "null")])
        .await;
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(3)).await;
    assert_eq!(records(&node), 4);
    stop(node).await;

    group.deposit(&[("a", "2")]).await;
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(4)).await;
    assert_eq!(balance(&node, "a"), 3);
    drop_event(&node, 3).await;
    poll("its records are removed", async || {
        (records(&node) == 2).then_some(())
    })
    .await;
    stop(node).await;
}
