//! Several deployments on one NATS server: a group belongs to one stream and its subjects.

use std::sync::Arc;

use async_nats::jetstream::{kv::Store, stream::Config};
use projection::{
    decisions::Decision,
    node::{Node, NodeState, NodeStatus},
    settings::Settings,
};

use crate::{
    group::{Group, dump, event, poll, read, start_with, stop, until},
    nats::{STREAM, subject},
};

/// A change to the settings of a node.
type Change = fn(&mut Settings);

fn other_stream_name() -> String {
    format!("{}-other", *STREAM)
}

fn read_other_stream(settings: &mut Settings) {
    settings.stream = other_stream_name();
}

fn read_fewer_subjects(settings: &mut Settings) {
    settings.subjects = vec![subject("own")];
}

/// A server with three events in the usual stream, and one event in a second stream.
async fn two_streams() -> Option<Group> {
    let group = Group::new().await?;
    group.publish_all(1..=2).await;
    let _ = group.context.delete_stream(other_stream_name()).await;
    let config = Config {
        name: other_stream_name(),
        subjects: vec![other_stream_name()],
        ..Config::default()
    };
    group.context.create_stream(config).await.unwrap();
    for subject in [subject("own"), other_stream_name()] {
        let sent = group.context.publish(subject, event("b-1", "7").into());
        sent.await.unwrap().await.unwrap();
    }
    Some(group)
}

async fn start(group: &Group, name: &str, change: Change) -> Arc<Node> {
    let mut settings = read(&group.settings(name, "keep_old: 0s"));
    change(&mut settings);
    start_with(&settings).await
}

async fn start_and_catch_up(group: &Group, name: &str) -> Arc<Node> {
    let node = group.start(name, "").await;
    until(&node, |status| {
        status.has_reached(3) && status.state == NodeState::Running
    })
    .await;
    node
}

/// Asserts that the node waits instead of joining its group, and returns the reason.
async fn refusal(node: &Node) -> String {
    let status = until(node, |status| status.state != NodeState::Starting).await;
    let NodeState::Waiting { reason } = status.state else {
        panic!("the node has joined the group: {status:?}");
    };
    reason
}

async fn bucket(group: &Group) -> Store {
    group.context.get_key_value(&*STREAM).await.unwrap()
}

fn rebuild(view_type: &str) -> Decision {
    Decision::Rebuild {
        projection: view_type.into(),
        from: 1,
    }
}

#[tokio::test]
async fn a_node_for_another_stream_or_other_subjects_cannot_join_or_decide() {
    let Some(group) = two_streams().await else {
        return;
    };
    let first = start_and_catch_up(&group, "first").await;
    let views = dump(&first.store());
    let plan = bucket(&group).await.get("view.account").await.unwrap();
    let changes: [(&str, Change); 2] = [
        ("stream", read_other_stream),
        ("subjects", read_fewer_subjects),
    ];
    for (name, change) in changes {
        let second = start(&group, name, change).await;
        let reason = refusal(&second).await;
        assert!(reason.contains("set another group"), "{reason}");
        let drop = Decision::Drop {
            projection: "account".into(),
            sequence: 1,
        };
        let decided = tokio::join!(second.decide(drop), second.decide(rebuild("account")));
        std::assert_matches!(decided, (Err(_), Err(_)));
        assert!(dump(&second.store()).is_empty());
        stop(second).await;
    }
    assert_eq!(first.members().borrow().len(), 1);
    assert_eq!(dump(&first.store()), views);
    let bucket = bucket(&group).await;
    assert_eq!(bucket.get("view.account").await.unwrap(), plan);
    stop(first).await;
}

#[tokio::test]
async fn a_bucket_without_a_source_stays_with_the_deployment_that_uses_it() {
    let Some(group) = two_streams().await else {
        return;
    };
    stop(start_and_catch_up(&group, "first").await).await;
    // This is how releases up to 0.2.0 leave a bucket.
    let stream = bucket(&group).await.stream;
    let key = format!("$KV.{}.source", *STREAM);
    stream.purge().filter(key).await.unwrap();

    let second = start(&group, "second", read_other_stream).await;
    let reason = refusal(&second).await;
    assert!(reason.contains("set another group"), "{reason}");
    stop(start_and_catch_up(&group, "first").await).await;
    stop(second).await;
}

#[tokio::test]
async fn a_misspelt_stream_does_not_reserve_the_group() {
    let Some(group) = two_streams().await else {
        return;
    };
    let misspelt = start(&group, "a", |settings| settings.stream.push('x')).await;
    let reason = refusal(&misspelt).await;
    assert!(reason.contains("does not exist"), "{reason}");
    stop(misspelt).await;
    stop(start_and_catch_up(&group, "b").await).await;
}

#[tokio::test]
async fn the_order_of_the_subjects_does_not_matter() {
    let Some(group) = two_streams().await else {
        return;
    };
    let mut nodes = Vec::new();
    for (name, last_tokens) in [("a", ["x", "own"]), ("b", ["own", "x"])] {
        let subjects = format!("subjects: {:?}", last_tokens.map(subject));
        nodes.push(group.start(name, &subjects).await);
    }
    poll("the nodes know each other", async || {
        let mut counts = nodes.iter().map(|node| node.members().borrow().len());
        counts.all(|count| count == 2).then_some(())
    })
    .await;
    for node in nodes {
        stop(node).await;
    }
}

#[tokio::test]
async fn a_rebuild_on_a_member_moves_the_group_to_its_new_subjects() {
    let Some(group) = two_streams().await else {
        return;
    };
    stop(start_and_catch_up(&group, "a").await).await;
    let node = start(&group, "a", read_fewer_subjects).await;
    let reason = refusal(&node).await;
    assert!(reason.contains("projection rebuild"), "{reason}");
    for view_type in ["account", "kind"] {
        poll("the rebuild is decided", async || {
            node.decide(rebuild(view_type)).await.ok()
        })
        .await;
    }
    poll(
        "only the views of the new subjects are served",
        async || {
            let views = dump(&node.store());
            let counts_one = views.get("kind :Deposited")?.contains(r#""count":1"#);
            (counts_one && views.len() == 2).then_some(())
        },
    )
    .await;
    until(&node, |status: &NodeStatus| {
        status.state == NodeState::Running
    })
    .await;

    let outdated = group.start("b", "").await;
    let reason = refusal(&outdated).await;
    assert!(reason.contains(&subject("own")), "{reason}");
    stop(outdated).await;
    stop(node).await;
}
