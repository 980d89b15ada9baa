//! The keys of scenario files.

use openraft_kv::OpenRaftKv;
use serde_json::{Value, json};
use trellis::systems::{devchain, logos::LogosPort, openraft::OpenRaftPort};
use trellis_scenario::{ScenarioApp, ScenarioFile};

use crate::{KV_NODE, sample, trellis_in};

#[test]
fn a_scenario_file_runs() {
    let report = trellis_in("files/applications").ok(&["run", "scenarios/requests.toml", "--json"]);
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
        let file =
            ScenarioFile::load(&sample(&format!("files/workloads/scenarios/{name}.toml"))).unwrap();
        assert_eq!((file.nodes, file.run_for.as_secs()), (nodes, seconds));
        file.scenario(app.clone()).build().expect(name);
        assert!(file.scenario(unsuitable.clone()).build().is_err(), "{name}");
    }
}

#[test]
fn scenario_files_with_histories_network_faults_and_borrowed_nodes_are_valid() {
    for (name, nodes) in [
        ("history", 3),
        ("anomaly", 3),
        ("network", 3),
        ("attached", 0),
        ("external", 0),
    ] {
        assert_eq!(build("keys", name).nodes, nodes, "{name}");
    }
}

#[test]
fn scenario_files_with_transactions_logs_queues_and_ledgers_are_valid() {
    build("clients", "transactions");
    build("clients", "logs");
    build("queues", "queues");
    build("workloads", "ledger");
}

#[test]
fn scenario_files_with_faults_of_nodes_disks_and_dependencies_are_valid() {
    build("workloads", "faults");
    for name in ["disks", "declared", "writes"] {
        build("faults", name);
    }
    for name in ["including", "only"] {
        build("services", name);
    }
}

#[test]
fn scenario_files_with_expected_statuses_and_aimed_load_are_valid() {
    build("workloads", "statuses");
    build("services", "requests");
}

/// Builds the scenario of a file with the applications of its subject, and returns the file.
#[track_caller]
fn build(subject: &str, name: &str) -> ScenarioFile {
    let folder = sample("files").join(subject);
    let mut apps = trellis::applications();
    apps.add_folder(&folder.join("apps"));
    let file = ScenarioFile::load(&folder.join(format!("scenarios/{name}.toml"))).unwrap();
    let app = apps.choose(file.app.as_deref()).unwrap();
    file.scenario(app).build().expect(name);
    file
}
