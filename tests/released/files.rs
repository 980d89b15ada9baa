//! Released application, scenario, cluster and settings files keep their meaning.

use std::{num::NonZeroUsize, time::Duration};

use openraft_kv::OpenRaftKv;
use serde_json::{Value, json};
use test_support::{
    machine::has_etcd,
    trellis_command::{Printed, TrellisCommand},
};
use trellis::systems::{devchain, logos::LogosPort, openraft::OpenRaftPort};
use trellis_bootstrap::AttachProvider as _;
use trellis_domain::{Credential, ReadinessPolicy, ScenarioSources, ScenarioSpec};
use trellis_manual::UpSpec;
use trellis_scenario::{ScenarioApp, ScenarioFile};
use trellis_settings::{ColorChoice, RunSettings, Settings};
use trellis_static::StaticProvider;

use crate::{KV_NODE, V0_0_2, V0_1_0, copy, sample, sample_of, trellis_in, trellis_of};

#[test]
fn an_application_file_with_every_key_runs() {
    assert_passes(&trellis_of(V0_0_2, "project"), "features/store.feature");
}

#[test]
fn the_application_file_for_etcd_runs() {
    if has_etcd() {
        assert_passes(&trellis_of(V0_0_2, "project"), "features/etcd.feature");
    }
}

#[test]
fn kinds_are_initialised_and_set_up() {
    assert_passes(&trellis_of(V0_1_0, "project"), "features/kinds.feature");
}

#[test]
fn the_tables_replica_and_client_add_steps() {
    assert_passes(&trellis_of(V0_1_0, "project"), "features/client.feature");
}

#[test]
fn drivers_and_commands_read_write_and_swap() {
    let trellis = trellis_of(V0_1_0, "project");
    assert_passes(&trellis, "features/driver.feature");
    assert_passes(&trellis, "features/commands.feature");
}

#[test]
fn the_table_chain_adds_steps() {
    assert_passes(&trellis_of(V0_1_0, "project"), "features/chain.feature");
}

/// The samples have no private key, so the first feature writes the PEM files of the second.
#[test]
fn nodes_get_generated_and_own_certificates() {
    let trellis = trellis_of(V0_1_0, "project");
    assert_passes(&trellis, "features/generated-tls.feature");
    copy(&trellis.path("own-tls"), &trellis.path("apps"));
    assert_passes(&trellis, "features/own-tls.feature");
}

#[test]
fn the_application_file_for_etcd_with_tls_runs() {
    if has_etcd() {
        assert_passes(&trellis_of(V0_1_0, "project"), "features/etcd-tls.feature");
    }
}

#[test]
fn scenario_files_with_histories_network_faults_and_borrowed_nodes_are_valid() {
    let mut apps = trellis::applications();
    apps.add_folder(&sample_of(V0_1_0, "project/apps"));
    for (name, nodes) in [
        ("history", 3),
        ("anomaly", 3),
        ("network", 3),
        ("kinds", 3),
        ("attached", 0),
        ("external", 0),
    ] {
        let path = sample_of(V0_1_0, &format!("project/scenarios/{name}.toml"));
        let file = ScenarioFile::load(&path).unwrap();
        assert_eq!(file.nodes, nodes, "{name}");
        let app = apps.choose(file.app.as_deref()).unwrap();
        file.scenario(app).build().expect(name);
    }
}

#[test]
fn scenario_and_cluster_files_with_kinds_run() {
    let trellis = trellis_of(V0_1_0, "project");
    trellis.ok(&["run", "scenarios/kinds.toml"]);
    let up = trellis.up(&["clusters/kinds.toml"]);
    let log = trellis.ok(&["logs", "NODE_2"]);
    assert!(log.contains("started as standby"), "{log}");
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[test]
fn a_scenario_file_runs() {
    let report = trellis_in("project").ok(&["run", "scenarios/requests.toml", "--json"]);
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!(report["scenario"], "requests to an application file");
    assert_eq!(report["seed"], 7);
    assert_eq!(report["failures"], json!([]));
    assert!(
        report["requests"]["answered"].as_u64() > Some(0),
        "{report}"
    );
}

#[test]
fn scenario_files_with_all_other_workloads_and_expectations_are_valid() {
    let kv = OpenRaftKv::new(KV_NODE);
    let kv = ScenarioApp::from(kv.clone()).with_kv(OpenRaftPort::new(kv));
    let chain = devchain::application("devchain", env!("CARGO_BIN_EXE_devchain-node"));
    let chain = ScenarioApp::from(chain.clone()).with_chain(LogosPort::devchain(chain));
    for (name, app, unsuitable, nodes, seconds) in [
        ("keys", &kv, &chain, 3, 60),
        ("transfers", &chain, &kv, 5, 90),
        ("blocks", &chain, &kv, 4, 30),
    ] {
        let file = ScenarioFile::load(&sample(&format!("project/scenarios/{name}.toml"))).unwrap();
        assert_eq!((file.nodes, file.run_for.as_secs()), (nodes, seconds));
        file.scenario(app.clone()).build().expect(name);
        assert!(file.scenario(unsuitable.clone()).build().is_err(), "{name}");
    }
}

#[test]
fn a_cluster_file_comes_up() {
    let trellis = trellis_in("project");
    let up = trellis.up(&["clusters/named.toml"]);
    for node in ["SEED", "LATE"] {
        assert_eq!(trellis.node("demo", node)["state"], "running");
    }
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
    assert_eq!(cluster("named").ready_within, Duration::from_secs(50));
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
#[allow(clippy::needless_update, reason = "later releases may add settings")]
fn every_setting_is_read() {
    let folder = sample("project/settings");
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
        ..RunSettings::default()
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

fn assert_passes(trellis: &TrellisCommand, feature: &str) {
    let mut command = trellis.command(&["test", feature]);
    let output = command.env("SAMPLE_TOKEN", "sample-secret").output();
    Printed::from(output.unwrap()).assert(0, &["1 passed, 0 failed"]);
}

fn cluster(name: &str) -> ScenarioSpec {
    let file = UpSpec::load(&sample(&format!("project/clusters/{name}.toml"))).unwrap();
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
