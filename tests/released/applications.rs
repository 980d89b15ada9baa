//! The keys that 0.1.1 added to application, scenario and cluster files keep their meaning.

use trellis::AppFile;
use trellis_scenario::ScenarioFile;

use crate::{V0_1_1, sample_of, trellis_of};

#[test]
fn consoles_requests_and_drivers_run_transactions() {
    assert_passes("transactions", 3);
}

#[test]
fn consoles_requests_and_drivers_send_and_poll() {
    assert_passes("logs", 3);
}

#[test]
fn commands_and_drivers_delete_keys() {
    assert_passes("keys", 2);
}

#[test]
fn own_phrases_run_and_are_inherited() {
    assert_passes("phrases", 2);
}

#[test]
fn declared_faults_are_injected_and_healed() {
    assert_passes("faults", 1);
}

#[test]
fn the_table_membership_changes_the_voters() {
    assert_passes("members", 1);
}

#[test]
fn a_client_with_statuses_and_redirects_is_read() {
    let file = AppFile::load(&sample_of(V0_1_1, "project/apps/http.toml")).unwrap();
    assert!(file.has_client());
}

#[test]
fn scenario_files_with_transactions_logs_ledgers_and_later_faults_are_valid() {
    let mut apps = trellis::applications();
    apps.add_folder(&sample_of(V0_1_1, "project/apps"));
    for name in [
        "transactions",
        "logs",
        "ledger",
        "faults",
        "disks",
        "declared",
    ] {
        let path = sample_of(V0_1_1, &format!("project/scenarios/{name}.toml"));
        let file = ScenarioFile::load(&path).unwrap();
        let app = apps.choose(file.app.as_deref()).unwrap();
        file.scenario(app).build().expect(name);
    }
}

#[test]
fn a_cluster_file_gives_its_nodes_initial_peers() {
    let trellis = trellis_of(V0_1_1, "project");
    let up = trellis.up(&["clusters/peers.toml"]);
    let log = trellis.ok(&["logs", "NODE_1"]);
    assert!(log.contains("peers 127.0.0.1:1,127.0.0.1:2"), "{log}");
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[track_caller]
fn assert_passes(feature: &str, scenarios: usize) {
    let trellis = trellis_of(V0_1_1, "project");
    let printed = trellis.call(&["test", &format!("features/{feature}.feature")]);
    printed.assert(0, &[&format!("{scenarios} passed, 0 failed")]);
}
