//! The keys of cluster files, listings and settings.

use std::{num::NonZeroUsize, time::Duration};

use trellis_bootstrap::AttachProvider as _;
use trellis_domain::{Credential, ReadinessPolicy, ScenarioSources, ScenarioSpec};
use trellis_settings::{ColorChoice, Dialect, RunSettings, Settings};
use trellis_static::StaticProvider;
use trellis_up::UpSpec;

use crate::{sample, trellis_in};

#[test]
fn a_cluster_file_comes_up() {
    let trellis = trellis_in("files/clusters");
    let up = trellis.up(&["named.toml"]);
    for node in ["SEED", "LATE"] {
        assert_eq!(trellis.node("demo", node)["state"], "running");
    }
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
    assert_eq!(cluster("named").ready_within, Duration::from_secs(50));
}

#[test]
fn scenario_and_cluster_files_with_kinds_run() {
    let trellis = trellis_in("files/kinds");
    trellis.ok(&["run", "scenarios/kinds.toml"]);
    let up = trellis.up(&["clusters/kinds.toml"]);
    let log = trellis.ok(&["logs", "NODE_2"]);
    assert!(log.contains("started as standby"), "{log}");
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[test]
fn a_cluster_file_gives_its_nodes_initial_peers() {
    let trellis = trellis_in("files/chains");
    let up = trellis.up(&["clusters/peers.toml"]);
    let log = trellis.ok(&["logs", "NODE_1"]);
    assert!(log.contains("peers 127.0.0.1:1,127.0.0.1:2"), "{log}");
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[test]
fn a_cluster_file_has_external_nodes() {
    let spec = cluster("mixed");
    assert_eq!(
        spec.readiness,
        ReadinessPolicy::SourceAware {
            managed: 2,
            total: 3
        }
    );
    let ScenarioSources::Managed { nodes, external } = spec.sources else {
        panic!("{spec:?}")
    };
    assert_eq!((nodes.len(), external.len()), (3, 2));
    assert_eq!(external[1].endpoints.len(), 2);
    assert_eq!(external[1].credential, Some(basic()));
}

#[tokio::test]
async fn a_cluster_file_attaches_to_a_listing() {
    let spec = cluster("attached");
    assert_eq!(spec.readiness, ReadinessPolicy::Quorum(2));
    assert_eq!(spec.attached_credential, Some(bearer()));
    let ScenarioSources::Attached { attach, .. } = spec.sources else {
        panic!("{spec:?}")
    };
    let found = StaticProvider.discover(&attach.cluster).await.unwrap();
    assert_eq!(found.nodes[0].credential, Some(bearer()));
    assert_eq!(found.nodes[1].credential, Some(basic()));
    assert_eq!(found.missing[0].name.as_str(), "NODE_3");
}

#[test]
fn every_setting_is_read() {
    let folder = sample("files/settings");
    let settings = Settings::load(None, &folder).unwrap();
    let expected = RunSettings {
        concurrency: NonZeroUsize::new(4),
        nodes: NonZeroUsize::new(24),
        fail_fast: Some(true),
        retry: Some(1),
        retry_after: Some(Duration::from_secs(3)),
        app: Some("store".into()),
        apps: Some(folder.join("../apps")),
        on: Some("local".into()),
        ports: Some(20000..=20999),
        build_images: Some(true),
        docker_memory: Some("512MiB".parse().unwrap()),
        docker_cpus: Some(0.5),
        kube_context: Some("sample".into()),
        kube_pod: Some(folder.join("pod.yaml")),
        kube_storage: Some("2Gi".into()),
        kube_quota: Some("pods=50".into()),
        registry: Some("127.0.0.1:1/sample".into()),
        publish: Some("nats://127.0.0.1:2".into()),
        otlp_endpoint: Some("http://127.0.0.1:3".parse().unwrap()),
        metrics_query_url: Some("http://127.0.0.1:4".parse().unwrap()),
        scrape_targets: Some(folder.join("targets")),
        grafana_url: Some("http://127.0.0.1:5".parse().unwrap()),
        out: Some(folder.join("out")),
        state: Some(folder.join("state")),
        keep: Some(true),
        color: Some(ColorChoice::Never),
        log: Some("debug".into()),
    };
    assert_eq!(settings.run, expected);
    assert_eq!(settings.cluster("staging").unwrap().provider, "static");
    assert_eq!(
        settings.cluster_credential("staging").unwrap(),
        Some(bearer())
    );
    let node = settings.external(&"PUBLIC_2".parse().unwrap()).unwrap();
    assert_eq!((node.endpoints.len(), node.credential), (2, Some(basic())));
}

#[test]
fn settings_select_a_dialect() {
    let folder = sample("files/settings");
    for (name, dialect) in [
        ("trellis", Dialect::Trellis),
        ("logos-qa", Dialect::LogosQa),
    ] {
        let file = folder.join(format!("dialect-{name}.toml"));
        let settings = Settings::load(Some(&file), &folder).unwrap();
        assert_eq!(settings.dialect(), dialect);
    }
}

fn cluster(name: &str) -> ScenarioSpec {
    let file = UpSpec::load(&sample(&format!("files/clusters/{name}.toml"))).unwrap();
    file.scenario("openraft-kv".parse().unwrap()).unwrap()
}

fn basic() -> Credential {
    Credential::Basic {
        user: "qa".to_owned(),
        password: "sample-secret".parse().unwrap(),
    }
}

fn bearer() -> Credential {
    Credential::Bearer("sample-secret".parse().unwrap())
}
