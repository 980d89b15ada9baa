//! Readiness with foreign nodes: a quorum may ignore a dead foreign node, but no failed managed node.

use std::time::Duration;

use test_support::test_folder::{TestFolder, node};
use trellis_bootstrap::BootstrapError;
use trellis_domain::{NodeState, ReadinessPolicy};
use trellis_runtime::{Cluster, Journal};

use super::{READY_WITHIN, external_only, failure, foreign::ForeignCluster, mixed, name, request};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_quorum_ignores_a_dead_foreign_node_until_a_step_waits_for_it() {
    let test_folder = TestFolder::new("dead");
    let mut foreign = ForeignCluster::prepare(3);
    foreign.spawn(1);
    foreign.spawn(2);
    let mut request = request(&test_folder, external_only(foreign.all()));
    request.spec.readiness = ReadinessPolicy::Quorum(2);
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
    let dead = || cluster.node(&name("THEIRS_3")).unwrap().state.clone();
    assert_eq!(
        (dead(), cluster.running().len()),
        (NodeState::Unreachable, 2)
    );
    let within = Duration::from_millis(200);
    let error = cluster
        .await_ready(ReadinessPolicy::AllReady, within)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("THEIRS_3: not ready"), "{error}");
    foreign.spawn(3);
    cluster
        .await_ready(ReadinessPolicy::AllReady, READY_WITHIN)
        .await
        .unwrap();
    assert_eq!((dead(), cluster.running().len()), (NodeState::Running, 3));
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_ready_includes_foreign_nodes() {
    let test_folder = TestFolder::new("all-ready");
    let mut foreign = ForeignCluster::prepare(2);
    foreign.spawn(1);
    let mut request = request(&test_folder, external_only(foreign.all()));
    request.spec.ready_within = Duration::from_secs(1);
    let (_, text) = failure(request).await;
    assert!(text.contains("THEIRS_1: ready"), "{text}");
    assert!(text.contains("THEIRS_2: not ready; last seen:"), "{text}");
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_policy_hides_a_managed_node_that_ended() {
    let test_folder = TestFolder::new("hidden");
    let foreign = ForeignCluster::start(3);
    for readiness in [
        ReadinessPolicy::Quorum(3),
        ReadinessPolicy::SourceAware {
            managed: 0,
            total: 2,
        },
    ] {
        let mut crashes = node("CRASHES", &[]);
        let (path, value) = ("faults.crash_at_start", "true");
        crashes.overrides.insert(path.into(), value.into());
        let nodes = vec![node("OURS", &[]), crashes];
        let mut request = request(&test_folder, mixed(nodes, foreign.all()));
        request.spec.readiness = readiness;
        let (error, text) = failure(request).await;
        std::assert_matches!(error, BootstrapError::Exited { .. }, "{text}");
        assert!(text.contains("CRASHES ended before it was ready"), "{text}");
    }
    test_folder.assert_clean();
}
