//! Failures of a stream and its server: no event is lost or skipped silently.

use std::{collections::BTreeSet, time::Duration};

use async_nats::jetstream::{
    Context,
    consumer::{AckPolicy, PullConsumer, pull},
    stream::RetentionPolicy,
};
use futures::StreamExt;
use projection::{
    decisions::Decision,
    health::Health,
    node::{NodeState, Role},
    stream::BlockedReason,
};

use crate::{
    group::{self, Group, dump, event, poll, stop, until},
    nats::{self, STREAM, subject},
};

/// The naive design: all events up to the checkpoint count as duplicates.
#[derive(Default)]
struct NaiveGate {
    checkpoint: u64,
    applied: BTreeSet<u64>,
}

async fn lost_by_the_naive_gate(context: &Context) -> Vec<u64> {
    let stream = context.get_stream(&*STREAM).await.unwrap();
    let config = pull::Config {
        durable_name: Some("shared".to_owned()),
        ack_policy: AckPolicy::Explicit,
        ack_wait: Duration::from_secs(1),
        ..pull::Config::default()
    };
    let consumer: PullConsumer = stream.create_consumer(config).await.unwrap();
    // The first instance takes 1 to 5, and dies before it did anything with them.
    let first = consumer.fetch().max_messages(5).messages().await.unwrap();
    assert_eq!(first.count().await, 5);
    // The second one gets 6 to 10, and what the first one had when the server misses its acknowledgements.
    let mut gate = NaiveGate::default();
    let mut messages = consumer.messages().await.unwrap();
    for _ in 0..10 {
        let message = messages.next().await.unwrap().unwrap();
        let sequence = message.info().unwrap().stream_sequence;
        if sequence > gate.checkpoint {
            gate.checkpoint = sequence;
            gate.applied.insert(sequence);
        }
        message.ack().await.unwrap();
    }
    let is_lost = |sequence: &u64| !gate.applied.contains(sequence);
    (1..=10).filter(is_lost).collect()
}

#[tokio::test]
async fn the_naive_checkpoint_gate_loses_events_and_a_node_does_not() {
    let Some(group) = Group::new().await else {
        return;
    };
    group.publish_all(1..=10).await;
    assert_eq!(
        lost_by_the_naive_gate(&group.context).await,
        [1, 2, 3, 4, 5]
    );
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(10)).await;
    let kinds = dump(&node.store()).remove("kind :Deposited").unwrap();
    assert!(kinds.contains(r#""count":10"#), "{kinds}");
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_server_kills_lose_and_double_nothing() {
    let Some(mut group) = Group::new().await else {
        return;
    };
    if !group.nats.can_be_restarted() {
        return nats::skip_without_process();
    }
    let node = group.start("a", "").await;
    let mut last = 0;
    for round in 0..4 {
        last = group.publish_all(round * 100 + 1..=round * 100 + 100).await;
        group.nats.kill_and_restart();
        poll("the server is back", async || {
            let stream = group.context.get_stream(&*STREAM).await;
            stream.ok().map(drop)
        })
        .await;
    }
    until(&node, |status| status.has_reached(last)).await;
    assert_eq!(dump(&node.store()), group.clean_replay(last).await);
    stop(node).await;
}

/// Some servers report another time of creation afterwards.
#[tokio::test(flavor = "multi_thread")]
async fn a_stream_that_was_updated_between_restarts_is_the_same() {
    let Some(mut group) = Group::new().await else {
        return;
    };
    if !group.nats.can_be_restarted() {
        return nats::skip_without_process();
    }
    group.publish_all(1..=20).await;
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(20)).await;
    for limit in [1_000, 2_000] {
        group.nats.kill_and_restart();
        let back = async || group.context.get_stream(&*STREAM).await.ok();
        let stream = poll("the server is back", back).await;
        let mut config = stream.cached_info().config.clone();
        config.max_messages = limit;
        group.context.update_stream(config).await.unwrap();
    }
    let last = group.publish_all(21..=30).await;
    until(&node, |status| status.has_reached(last)).await;
    assert_eq!(dump(&node.store()), group.clean_replay(last).await);
    stop(node).await;
}

#[tokio::test]
async fn a_recreated_stream_blocks_views_until_they_are_rebuilt() {
    let Some(group) = Group::new().await else {
        return;
    };
    group.publish_all(1..=20).await;
    let node = group.start("a", "keep_old: 0s").await;
    until(&node, |status| status.has_reached(20)).await;
    group.nats.stream(RetentionPolicy::Limits).await;
    group.publish_all(1..=30).await;
    let is_blocked = |one: &projection::node::GenerationStatus| {
        one.blocked == Some(BlockedReason::StreamRecreated)
    };
    until(&node, |status| status.generations.iter().all(is_blocked)).await;
    let account = "account".into();
    let verifying = tokio::time::timeout(group::WITHIN, node.verify(&account));
    let error = verifying.await.expect("verification ends").unwrap_err();
    assert!(
        error.to_string().contains("deleted and created again"),
        "{error}"
    );
    for view_type in ["account", "kind"] {
        let rebuild = Decision::Rebuild {
            projection: view_type.into(),
            from: 1,
        };
        // The bucket may have been lost with the stream, and comes back.
        poll("the rebuild is decided", async || {
            node.decide(rebuild.clone()).await.ok()
        })
        .await;
    }
    let clean = group.clean_replay(30).await;
    poll("the new views are served", async || {
        (dump(&node.store()) == clean).then_some(())
    })
    .await;
    stop(node).await;
}

#[tokio::test]
async fn removed_events_block_views_until_the_gap_is_accepted() {
    let Some(group) = Group::new().await else {
        return;
    };
    group.publish_all(1..=20).await;
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(20)).await;
    stop(node).await;
    group.publish_all(21..=40).await;
    let stream = group.context.get_stream(&*STREAM).await.unwrap();
    // Everything that was read may go.
    stream.purge().sequence(21).await.unwrap();
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(40)).await;
    stop(node).await;

    group.publish_all(41..=60).await;
    stream.purge().sequence(51).await.unwrap();
    let node = group.start("a", "").await;
    let lost = BlockedReason::EventsLost {
        checkpoint: 40,
        first: 51,
    };
    until(&node, |status| {
        status
            .generations
            .iter()
            .all(|one| one.blocked.as_ref() == Some(&lost))
    })
    .await;
    for view_type in ["account", "kind"] {
        let accept = Decision::AcceptGap {
            projection: view_type.into(),
        };
        node.decide(accept).await.unwrap();
    }
    until(&node, |status| status.has_reached(60)).await;
    let kinds = dump(&node.store()).remove("kind :Deposited").unwrap();
    assert!(kinds.contains(r#""count":50"#), "{kinds}");
    stop(node).await;
}

#[tokio::test]
async fn a_checkpoint_follows_the_stream_while_only_others_publish() {
    let Some(group) = Group::new().await else {
        return;
    };
    let subjects = format!("subjects: ['{}']", subject("own"));
    let own = group
        .context
        .publish(subject("own"), event("a-1", "1").into());
    own.await.unwrap().await.unwrap();
    let node = group.start("a", &subjects).await;
    until(&node, |status| status.has_reached(1)).await;
    let last = group.publish_all(1..=50).await;
    // Without that, the next start would take the removed events for its own.
    until(&node, |status| status.has_reached(last)).await;
    stop(node).await;
    let stream = group.context.get_stream(&*STREAM).await.unwrap();
    stream.purge().sequence(last).await.unwrap();
    let node = group.start("a", &subjects).await;
    let own = group
        .context
        .publish(subject("own"), event("a-1", "1").into());
    let own = own.await.unwrap().await.unwrap().sequence;
    until(&node, |status| status.has_reached(own)).await;
    stop(node).await;
}

#[tokio::test]
async fn work_queue_and_interest_streams_are_refused() {
    for retention in [RetentionPolicy::WorkQueue, RetentionPolicy::Interest] {
        let Some(group) = Group::with(retention).await else {
            return;
        };
        let node = group.start("a", "").await;
        let is_refused = |state: &NodeState| matches!(state, NodeState::Waiting { reason } if reason.contains("limits retention"));
        until(&node, |status| is_refused(&status.state)).await;
        stop(node).await;
    }
}

#[tokio::test]
async fn nodes_of_one_name_have_consumers_of_their_own_which_are_acknowledged() {
    let Some(group) = Group::new().await else {
        return;
    };
    let (first, second) = (
        group.settings("a", "copies: 2"),
        group.settings("b", "copies: 2"),
    );
    let mut second = group::read(&second);
    second.node = "a".to_owned();
    let (a, b) = (group::start(&first).await, group::start_with(&second).await);
    group.publish_all(1..=200).await;
    for node in [&a, &b] {
        let status = until(node, |status| status.has_reached(200)).await;
        assert!(status.restarts.is_empty(), "{:?}", status.restarts);
    }
    stop(a).await;
    stop(b).await;
    let stream = group.context.get_stream(&*STREAM).await.unwrap();
    poll("both consumers have acknowledged everything", async || {
        let consumers: Vec<_> = stream.consumers().collect().await;
        let acknowledged = consumers.iter().map(|consumer| {
            let consumer = consumer.as_ref().unwrap();
            consumer.ack_floor.stream_sequence
        });
        (acknowledged.collect::<Vec<_>>() == [200, 200]).then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_node_that_has_caught_up_continues_with_its_durable_consumer() {
    let Some(group) = Group::new().await else {
        return;
    };
    group.publish_all(1..=10_100).await;
    let node = group::start(&group.settings("a", "")).await;
    until(&node, |status| status.has_reached(10_100)).await;
    group.publish_all(10_101..=10_200).await;
    let status = until(&node, |status| status.has_reached(10_200)).await;
    assert_eq!((status.received, status.restarts.len()), (10_200, 0));
    stop(node).await;
    let stream = group.context.get_stream(&*STREAM).await.unwrap();
    poll(
        "the durable consumer has acknowledged the last 100 events",
        async || {
            let consumers: Vec<_> = stream.consumers().collect().await;
            let mut acknowledged = consumers.into_iter().flatten().map(|it| it.ack_floor);
            acknowledged.find(|it| (it.consumer_sequence, it.stream_sequence) == (100, 10_200))
        },
    )
    .await;
}

#[tokio::test]
async fn a_gap_can_be_accepted_when_the_stream_is_empty() {
    let Some(group) = Group::new().await else {
        return;
    };
    group.publish_all(1..=20).await;
    let stream = group.context.get_stream(&*STREAM).await.unwrap();
    stream.purge().await.unwrap();
    let node = group.start("a", "").await;
    until(&node, |status| {
        status.generations.iter().any(|one| one.blocked.is_some())
    })
    .await;
    for view_type in ["account", "kind"] {
        let projection = view_type.into();
        node.decide(Decision::AcceptGap { projection })
            .await
            .unwrap();
    }
    let last = group.publish(21).await;
    until(&node, |status| status.has_reached(last)).await;
    stop(node).await;
}

#[tokio::test]
async fn views_that_passed_over_a_gap_replace_the_served_ones_only_by_command() {
    let Some(group) = Group::new().await else {
        return;
    };
    group.publish_all(1..=20).await;
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(20)).await;
    let stream = group.context.get_stream(&*STREAM).await.unwrap();
    stream.purge().sequence(20).await.unwrap();
    let projection = || "kind".into();
    let rebuild = |from| Decision::Rebuild {
        projection: projection(),
        from,
    };
    node.decide(rebuild(1)).await.unwrap();
    let accept = Decision::AcceptGap {
        projection: projection(),
    };
    node.decide(accept).await.unwrap();

    let health = Health::new(&group::read(&group.settings("a", "")), node.status());
    let has = |count: u64| {
        let kinds = dump(&node.store()).remove("kind :Deposited").unwrap();
        kinds.contains(&format!(r#""count":{count}}}"#))
    };
    poll("the report says why kind@2 is not served", async || {
        assert!(has(20), "{:?}", dump(&node.store()));
        let mut generations = health.report().generations.into_iter();
        let reason = generations.find(|it| it.projection == "kind@2")?.blocked?;
        reason.contains("projection cutover kind 2").then_some(())
    })
    .await;
    let serve = Decision::Serve {
        projection: projection(),
        generation: 2,
    };
    node.decide(serve).await.unwrap();
    poll("kind@2 is served", async || has(1).then_some(())).await;

    // An operator who names the first event needs no second command.
    group.publish(21).await;
    node.decide(rebuild(20)).await.unwrap();
    until(&node, |status| {
        let mut generations = status.generations.iter();
        generations.any(|it| it.table == group::table("kind", 3) && it.role == Role::Served)
    })
    .await;
    stop(node).await;
}
