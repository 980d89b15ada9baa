//! Tests for Kubernetes. Skipped without a cluster, except in CI.

use std::{
    env,
    process::{Command, Stdio},
    time::Duration,
};

use deployer_contract::{Backend, TestCluster, contract_tests, node, unique, until};
use trellis_bootstrap::{NodeCommand, known_runs};
use trellis_docker::Images;
use trellis_kubernetes::KubernetesConfig;

use crate::kubernetes_support::{PROGRAM, configured, with_additions};

fn kubernetes() -> Backend {
    configured(KubernetesConfig::default())
}

contract_tests!(kubernetes);
contract_tests!(kubernetes: a_named_log_file_is_a_part_of_the_log,);

/// The engine of this cluster keeps its images in containerd, which refuses one of two simultaneous imports.
#[tokio::test]
async fn several_runs_can_build_the_same_image_at_once() {
    if !kubernetes().is_available().await {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    for _ in 0..5 {
        // The name gives it a new image.
        let program = folder.path().join(format!("true-{}", fastrand::u64(..)));
        std::os::unix::fs::symlink("/bin/true", &program).unwrap();
        let runs = (0..6).map(|_| async { Images::new(true, None).build(&program).await });
        for built in futures::future::join_all(runs).await {
            built.unwrap();
        }
    }
}

#[tokio::test]
async fn out_of_memory_is_reported() {
    let limit = "spec: { containers: [{ resources: { limits: { memory: 64Mi } } }] }";
    let (backend, _file) = with_additions(limit);
    if !backend.is_available().await {
        return;
    }
    let cluster = TestCluster::new(backend).await;
    let running = cluster.launch("NODE_1", &[], "obedient").await;
    let _ = running.try_ask("fill 1000000000").await;
    let report = cluster.control.exited(&node("NODE_1")).await;
    assert!(report.status.contains("out of memory"), "{report}");
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_pod_that_cannot_start_is_reported_with_the_reason() {
    if !kubernetes().is_available().await {
        return;
    }
    let cluster = TestCluster::new(kubernetes()).await;
    let name = node("NODE_1");
    cluster.control.place(&name, &[]).await.unwrap();
    // A registry that closes each connection. It ends with the test program.
    let registry = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let image = format!("{}/nothing:1", registry.local_addr().unwrap());
    std::thread::spawn(move || registry.incoming().for_each(drop));
    let command = NodeCommand {
        image: Some(image.clone()),
        ..NodeCommand::default()
    };
    cluster.control.launch(&name, &command).await.unwrap();
    let report = cluster.control.exited(&name).await;
    let expected = "its pod cannot start: ";
    assert!(report.status.starts_with(expected), "{report}");
    assert!(report.status.contains(&image), "{report}");
    cluster.control.teardown().await.unwrap();
}

/// `TRELLIS_TEST_KILLS=20` sets the number of kills.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_namespace_is_left_after_kills_at_random_moments() {
    const ROUNDS: usize = 3;
    /// About the time until the harness is ready.
    const LONGEST: Duration = Duration::from_secs(10);
    let backend = kubernetes();
    if !backend.is_available().await {
        return;
    }
    let other = TestCluster::new(backend.clone()).await;
    let neighbour = other.launch("NODE_1", &[], "obedient").await;
    let rounds = env::var("TRELLIS_TEST_KILLS").ok();
    for _ in 0..rounds.map_or(ROUNDS, |rounds| rounds.parse().unwrap()) {
        let (home, run) = (tempfile::tempdir().unwrap(), unique("killed"));
        let mut harness = Command::new(PROGRAM);
        let harness = harness.args(["harness", "kubernetes", &run]);
        let mut harness = harness
            .arg(home.path())
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        until("the ledger", || known_runs(home.path()).unwrap().live.pop()).await;
        let moment = LONGEST.mul_f64(fastrand::f64());
        println!("{run} is killed after {moment:?}");
        tokio::time::sleep(moment).await;
        harness.kill().unwrap();
        harness.wait().unwrap();
        let abandoned = || known_runs(home.path()).unwrap().abandoned.pop();
        let abandoned = until("the ledger to be free", abandoned).await;
        backend.deployer.reap(&abandoned).await.unwrap();
        let label = format!("trellis.run={run}");
        let left = Command::new("kubectl")
            .args([
                "get",
                "namespaces",
                "--output",
                "name",
                "--selector",
                &label,
            ])
            .output()
            .unwrap();
        assert!(left.status.success() && left.stdout.is_empty(), "{left:?}");
    }
    assert_eq!(neighbour.ask("ping").await, "pong");
    other.control.teardown().await.unwrap();
}

#[tokio::test]
async fn only_runs_without_a_heartbeat_are_stale() {
    let backend = kubernetes();
    if !backend.is_available().await {
        return;
    }
    let cluster = TestCluster::new(backend.clone()).await;
    let namespace = format!("trellis-{}-net", cluster.ledger.run());
    let (hour, deployer) = (Duration::from_hours(1), &backend.deployer);
    let is_stale = async || {
        let stale = deployer.reap_stale(hour, true).await.unwrap();
        stale.contains(&format!("namespace {namespace}"))
    };
    assert!(!is_stale().await);
    let long_ago = Command::new("kubectl")
        .args([
            "annotate",
            "--overwrite",
            "namespace",
            &namespace,
            "trellis.heartbeat=1",
        ])
        .output()
        .unwrap();
    assert!(long_ago.status.success(), "{long_ago:?}");
    assert!(is_stale().await);
    let short = deployer.reap_stale(Duration::ZERO, true).await;
    assert!(short.is_err());
    cluster.control.teardown().await.unwrap();
}

#[test]
fn a_cluster_on_another_machine_is_refused_with_advice() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("kubeconfig");
    // With this proxy, nothing leaves the machine even if the refusal breaks.
    let config = r#"
clusters: [{ name: far, cluster: { server: "https://192.0.2.1:6443", proxy-url: "http://127.0.0.1:0" } }]
users: [{ name: me, user: { token: x } }]
contexts: [{ name: production, context: { cluster: far, user: me } }]
current-context: production
"#;
    std::fs::write(&file, config).unwrap();
    let output = Command::new(PROGRAM)
        .args(["check", "kubernetes"])
        .env("KUBECONFIG", &file)
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(2));
    let advice = r#"add `kube_context = "production"` to [run]"#;
    assert!(text.contains(advice), "{text}");
}
