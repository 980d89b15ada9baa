//! Bootstrap with real processes: order, deadlines, failures, and cleanup after a failed start.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use openraft_kv::OpenRaftKv;
use test_support::{
    sleeper::Sleeper,
    test_folder::{TestFolder, node},
};
use trellis_bootstrap::{
    BootstrapError, BootstrapRequest, Bootstrapped, ValidationError, bootstrap,
};
use trellis_domain::{NodeState, ReadinessPolicy};
use trellis_local::{LocalConfig, LocalDeployer};

async fn failure(request: BootstrapRequest) -> BootstrapError {
    match bootstrap(request).await {
        Err(error) => error,
        Ok(_) => panic!("the cluster came up"),
    }
}

/// Gives the nodes of `app` this many `seconds`. The clock stands still until one is ready, so a slow launch uses none of them.
async fn failure_within(
    seconds: u64,
    app: Sleeper,
    mut request: BootstrapRequest,
) -> BootstrapError {
    request.spec.ready_within = Duration::from_secs(seconds);
    tokio::time::pause();
    // Paused time does not advance while a blocking task runs.
    let launched = tokio::task::spawn_blocking(move || {
        let begun = Instant::now();
        while !app.events().iter().any(|it| it.starts_with("ready")) {
            assert!(begun.elapsed() < Duration::from_mins(1), "no node is ready");
            thread::sleep(Duration::from_millis(10));
        }
    });
    let resume = async {
        launched.await.unwrap();
        tokio::time::resume();
    };
    tokio::join!(failure(request), resume).0
}

async fn tear_down(cluster: Bootstrapped) {
    let fleet = cluster.fleet.expect("the cluster has managed nodes");
    fleet
        .control()
        .teardown()
        .await
        .expect("teardown removes everything");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_is_ready_identified_and_removed_again() {
    let test_folder = TestFolder::new("ready");
    let app = Sleeper::default();
    let cluster = bootstrap(test_folder.request(app, vec![node("A", &[]), node("B", &[])]))
        .await
        .unwrap();
    let inventory = cluster.inventory.snapshot();
    for handle in inventory.nodes() {
        assert_eq!(
            (&handle.state, handle.incarnation),
            (&NodeState::Running, 1)
        );
        assert_eq!(
            handle.identity.to_string(),
            format!("peer {}", handle.name())
        );
        assert!(handle.instance.as_ref().unwrap().starts_with("pid "));
    }
    tear_down(cluster).await;
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_starts_after_its_configured_peers() {
    let test_folder = TestFolder::new("waves");
    let app = Sleeper::default();
    let nodes = vec![node("C", &["B"]), node("B", &["A"]), node("A", &[])];
    let cluster = bootstrap(test_folder.request(app.clone(), nodes))
        .await
        .unwrap();
    let events = app.events();
    let at = |event: &str| events.iter().position(|e| e == event).expect(event);
    assert!(at("ready A") < at("command B"), "{events:?}");
    assert!(at("ready B") < at("command C"), "{events:?}");
    tear_down(cluster).await;
    test_folder.assert_clean();
}

#[tokio::test]
async fn a_node_that_is_never_ready_fails_at_the_deadline() {
    let test_folder = TestFolder::new("never");
    let app = Sleeper::default();
    app.never_ready("B");
    let begun = tokio::time::Instant::now();
    let request = test_folder.request(app.clone(), vec![node("A", &[]), node("B", &[])]);
    let error = failure_within(2, app, request).await;
    let took = begun.elapsed();
    let text = error.to_string();
    assert!(
        text.contains("not ready within 2s (all nodes ready)"),
        "{text}"
    );
    assert!(
        text.contains("A: ready") && text.contains("B: not ready; last seen: not initialised"),
        "{text}"
    );
    let BootstrapError::NotReady { nodes, .. } = &error else {
        panic!("{error}");
    };
    let log = nodes[1].log.as_ref().expect("B has a log");
    let exists = std::path::Path::new(&log.source).exists();
    assert!(exists, "{} outlives the cluster", log.source);
    assert!(took >= Duration::from_secs(2), "it gave up after {took:?}");
    test_folder.assert_clean();
}

#[tokio::test]
async fn identification_has_the_deadline_of_the_start() {
    let test_folder = TestFolder::new("silent");
    let app = Sleeper::default();
    app.silent("B");
    let request = test_folder.request(app.clone(), vec![node("A", &[]), node("B", &[])]);
    let error = failure_within(6, app, request).await;
    let BootstrapError::Identify { node, source } = &error else {
        panic!("{error}")
    };
    assert_eq!(
        (node.as_str(), source.to_string().as_str()),
        ("B", "no answer within 6s")
    );
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_nodes_share_one_deadline() {
    let test_folder = TestFolder::new("shared");
    let app = Sleeper::default();
    let nodes = [("A", &[][..]), ("B", &["A"]), ("C", &["B"])];
    for (name, _) in nodes {
        app.slow(name, Duration::from_millis(900));
    }
    let nodes = nodes.map(|(name, peers)| node(name, peers)).into();
    let mut request = test_folder.request(app, nodes);
    request.spec.ready_within = Duration::from_secs(2);
    // With a deadline of its own, each would be in time. Which one is late depends on the machine.
    let text = failure(request).await.to_string();
    assert!(text.contains("not ready within 2s"), "{text}");
    test_folder.assert_clean();
}

#[tokio::test]
async fn a_quorum_does_not_hide_a_managed_node_without_an_answer() {
    for readiness in [
        ReadinessPolicy::Quorum(2),
        ReadinessPolicy::SourceAware {
            managed: 2,
            total: 2,
        },
    ] {
        let test_folder = TestFolder::new("hangs");
        let app = Sleeper::default();
        app.hangs("C");
        let mut request = test_folder.request(
            app.clone(),
            vec![node("A", &[]), node("B", &[]), node("C", &[])],
        );
        request.spec.readiness = readiness;
        let text = failure_within(2, app, request).await.to_string();
        assert!(text.contains("not ready within 2s (at least 2"), "{text}");
        assert!(
            text.contains("B: ready") && text.contains("C: not ready; last seen:"),
            "{text}"
        );
        test_folder.assert_clean();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn under_a_quorum_other_nodes_stay_starting() {
    let test_folder = TestFolder::new("quorum");
    let app = Sleeper::default();
    app.never_ready("C");
    let mut request =
        test_folder.request(app, vec![node("A", &[]), node("B", &[]), node("C", &[])]);
    request.spec.readiness = ReadinessPolicy::Quorum(2);
    let cluster = bootstrap(request).await.unwrap();
    let late = cluster.inventory.node(&"C".parse().unwrap()).unwrap();
    assert_eq!(late.state, NodeState::Starting);
    tear_down(cluster).await;
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_artifact_error_names_the_node_and_the_reason() {
    let test_folder = TestFolder::new("failing-artifacts");
    let app = Sleeper::default();
    app.failing_artifacts("B");
    let error = failure(test_folder.request(app, vec![node("A", &[]), node("B", &[])])).await;
    let BootstrapError::Artifacts { node, source, .. } = &error else {
        panic!("{error}")
    };
    assert_eq!(
        (node.as_str(), source.to_string().as_str()),
        ("B", "key generation failed")
    );
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalid_override_is_rejected_before_the_node_starts() {
    let test_folder = TestFolder::new("override");
    let app = Sleeper::default();
    let mut one = node("A", &[]);
    one.overrides.insert("pears".into(), "[]".into());
    let error = failure(test_folder.request(app.clone(), vec![one])).await;
    std::assert_matches!(error, BootstrapError::Patch { .. }, "{error}");
    assert_eq!(app.events(), Vec::<String>::new());
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_of_two_networks_are_rejected() {
    let test_folder = TestFolder::new("networks");
    let app = Sleeper::default();
    app.on_network("A", "red");
    app.on_network("B", "blue");
    let error = failure(test_folder.request(app, vec![node("A", &[]), node("B", &[])])).await;
    let BootstrapError::Preflight(refusal @ ValidationError::Incompatible(_)) = &error else {
        panic!("{error}")
    };
    assert!(
        refusal
            .to_string()
            .contains(r#"network is "red" on A and "blue" on B"#),
        "{refusal}"
    );
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelling_removes_everything_that_was_started() {
    let test_folder = TestFolder::new("cancel");
    let app = Sleeper::default();
    app.never_ready("B");
    let mut request = test_folder.request(app.clone(), vec![node("A", &[]), node("B", &[])]);
    request.spec.ready_within = Duration::from_mins(1);
    let boot = tokio::spawn(failure(request));
    while !app.events().contains(&"ready A".to_owned()) {
        tokio::task::yield_now().await;
    }
    test_folder.cancel.cancel();
    let error = boot.await.unwrap();
    std::assert_matches!(error, BootstrapError::Cancelled(_), "{error}");
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_use_the_addresses_of_their_backend() {
    let test_folder = TestFolder::new("host");
    let app = OpenRaftKv::new(env!("CARGO_BIN_EXE_openraft-kv-node"));
    let mut request = test_folder.request(app, vec![node("A", &[]), node("B", &[])]);
    request.spec.ready_within = Duration::from_secs(20);
    let host = Ipv4Addr::new(127, 0, 0, 7).into();
    request.deployer = Arc::new(LocalDeployer::new(LocalConfig {
        host,
        ..LocalConfig::default()
    }));
    let cluster = bootstrap(request).await.unwrap();
    for handle in cluster.inventory.snapshot().nodes() {
        assert_eq!(
            handle.endpoint("http").unwrap().address().host(),
            "127.0.0.7"
        );
    }
    tear_down(cluster).await;
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unwritable_folder_is_named() {
    let test_folder = TestFolder::new("folder");
    let mut request = test_folder.request(Sleeper::default(), vec![node("A", &[])]);
    request.cluster.folder = "/proc/trellis".into();
    let error = failure(request).await;
    let source = std::error::Error::source(&error).map_or_default(ToString::to_string);
    assert!(
        format!("{error}: {source}").contains("/proc/trellis"),
        "{error}: {source}"
    );
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalid_override_is_not_kept() {
    let test_folder = TestFolder::new("overrides");
    let nodes = vec![node("A", &[]), node("B", &[])];
    let cluster = bootstrap(test_folder.request(Sleeper::default(), nodes))
        .await
        .unwrap();
    let fleet = cluster.fleet.as_ref().expect("its nodes are managed");
    let a = "A".parse().unwrap();
    let overriding = |path: &str| BTreeMap::from([(path.to_owned(), "[X]".to_owned())]);
    let refused = fleet.override_config(&a, &overriding("pears")).unwrap_err();
    std::assert_matches!(refused, BootstrapError::Patch { .. }, "{refused}");
    fleet.override_config(&a, &overriding("peers")).unwrap();
    fleet.configure(&a).await.unwrap();
    tear_down(cluster).await;
    test_folder.assert_clean();
}
