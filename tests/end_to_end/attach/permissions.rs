//! Borrowed nodes: only allowed operations run on them, and they are never removed.

use std::sync::Arc;

use test_support::{
    signals::Signals,
    test_folder::{TestFolder, node},
};
use trellis_bootstrap::{BootstrapError, PlannedOperation, ValidationError};
use trellis_domain::{Capability, ExternalNode, NodeState, Operation, Refusal};
use trellis_runtime::{Cluster, Journal, OperationError};

use super::{attached, external_only, failure, foreign::ForeignCluster, mixed, name, request};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_borrowed_node_rejects_other_operations_than_query_and_submit() {
    let test_folder = TestFolder::new("refused");
    let mut foreign = ForeignCluster::start(1);
    let request = request(&test_folder, external_only(foreign.all()));
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
    let one = name("THEIRS_1");
    for operation in [
        Operation::Start,
        Operation::Stop,
        Operation::Kill,
        Operation::Restart,
        Operation::Pause,
        Operation::PatchConfig,
        Operation::ReadLogs,
        Operation::SaveData,
        Operation::RestoreData,
        Operation::DisturbNetwork,
    ] {
        let refused = cluster.permit(&one, operation).unwrap_err();
        std::assert_matches!(
            refused,
            OperationError::Refused(Refusal::Borrowed { .. }),
            "{operation}: {refused}"
        );
    }
    for operation in [Operation::Query, Operation::Submit] {
        assert!(cluster.permit(&one, operation).is_ok(), "{operation}");
    }
    let joined = cluster.join(&node("OURS", &[]), super::READY_WITHIN).await;
    std::assert_matches!(joined, Err(BootstrapError::NoFleet { .. }));
    let kept = tempfile::tempdir().unwrap();
    cluster.collect(kept.path()).await;
    assert_eq!(std::fs::read_dir(kept.path()).unwrap().count(), 0);
    cluster.release().await.unwrap();
    foreign.assert_unaffected();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scenario_that_would_change_a_borrowed_node_is_rejected_before_it_starts() {
    let test_folder = TestFolder::new("planned");
    let foreign = ForeignCluster::start(1);
    let mut request = request(&test_folder, mixed(vec![node("OURS", &[])], foreign.all()));
    request.planned = vec![PlannedOperation {
        node: name("THEIRS_1"),
        operation: Operation::Restart,
        step: "a.feature:7: When I restart THEIRS_1".to_owned(),
    }];
    let folder = request.cluster.folder.clone();
    let (error, text) = failure(request).await;
    std::assert_matches!(
        error,
        BootstrapError::Preflight(ValidationError::Refused(_)),
        "{text}"
    );
    assert!(
        text.contains(
            "a.feature:7: When I restart THEIRS_1: refused to restart THEIRS_1: it is borrowed"
        ),
        "{text}"
    );
    assert!(!folder.join("attempt-1/OURS").exists());
    test_folder.assert_clean();
}

/// A provider that knows the processes of the first `size` nodes of `foreign`.
fn signals(foreign: &ForeignCluster, size: u8) -> Signals {
    let nodes = (1..=size).map(|id| foreign.external(&format!("LISTED_{id}"), id));
    let nodes: Vec<ExternalNode> = nodes.collect();
    let names = nodes.iter().map(|node| node.name.clone());
    let pids = names.zip((1..=size).map(|id| foreign.pid(id))).collect();
    let signals = Signals;
    signals.learn("any", nodes, pids);
    signals
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_opt_in_allows_an_operation_and_is_recorded() {
    let test_folder = TestFolder::new("opted-in");
    let foreign = ForeignCluster::start(2);
    let mut request = request(&test_folder, attached("signals", "any", Vec::new()));
    request.attach.push(Arc::new(signals(&foreign, 2)));
    let (one, two) = (name("LISTED_1"), name("LISTED_2"));
    for capability in [
        Capability::Pause,
        Capability::Lifecycle,
        Capability::ConfigPatch,
    ] {
        request.spec.opt_ins.allow(one.clone(), capability);
    }
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();

    cluster.pause(&one).await.unwrap();
    assert_eq!(cluster.node(&one).unwrap().state, NodeState::Paused);
    cluster.resume(&one).await.unwrap();
    let written: Vec<String> = cluster
        .journal()
        .entries()
        .into_iter()
        .map(|entry| entry.event.to_string())
        .collect();
    let wanted =
        "opted in by the feature: pause LISTED_1, which is borrowed (attached (signals:any))";
    assert!(written.iter().any(|text| text == wanted), "{written:?}");

    std::assert_matches!(
        cluster.pause(&two).await,
        Err(OperationError::Refused(Refusal::Borrowed { .. }))
    );
    for operation in [Operation::Kill, Operation::PatchConfig] {
        std::assert_matches!(
            cluster.permit(&one, operation),
            Err(OperationError::Refused(Refusal::Incapable { .. }))
        );
    }
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_opt_in_for_an_unknown_node_is_an_error() {
    let test_folder = TestFolder::new("opt-in-typo");
    let foreign = ForeignCluster::start(1);
    let mut request = request(&test_folder, external_only(foreign.all()));
    request
        .spec
        .opt_ins
        .allow(name("THEIRS_7"), Capability::Pause);
    let (_, text) = failure(request).await;
    assert!(
        text.contains(r#"there is no node "THEIRS_7"; known nodes: THEIRS_1"#),
        "{text}"
    );
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn teardown_does_not_affect_the_foreign_cluster() {
    let test_folder = TestFolder::new("unnoticed");
    let mut foreign = ForeignCluster::start(3);
    let sources = |test_folder: &TestFolder| {
        request(test_folder, mixed(vec![node("OURS", &[])], foreign.all()))
    };
    let (released, dropped) = (sources(&test_folder), sources(&test_folder));
    let (mut crashes, mut interrupted) = (sources(&test_folder), sources(&test_folder));

    let cluster = Cluster::boot(released, Journal::default()).await.unwrap();
    cluster.release().await.unwrap();
    foreign.assert_unaffected();

    let mut bad = node("OURS", &[]);
    bad.overrides
        .insert("faults.crash_at_start".into(), "true".into());
    crashes.spec.sources = mixed(vec![bad], foreign.all());
    failure(crashes).await;
    foreign.assert_unaffected();

    interrupted.cancel = tokio_util::sync::CancellationToken::new();
    interrupted.cancel.cancel();
    failure(interrupted).await;
    foreign.assert_unaffected();
    test_folder.assert_clean();

    let test_folder = TestFolder::new("dropped");
    let mut dropped = dropped;
    dropped.cluster = request(&test_folder, external_only(foreign.all())).cluster;
    drop(Cluster::boot(dropped, Journal::default()).await.unwrap());
    foreign.assert_unaffected();
}
