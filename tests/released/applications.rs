//! The keys that 0.1.1 and later releases added to application, scenario, cluster and settings files keep their meaning.

use std::time::Duration;

use trellis::AppFile;
use trellis_scenario::ScenarioFile;
use trellis_settings::{Dialect, Settings};

use crate::{V0_1_1, V0_1_2, V0_1_3, sample_of, trellis_of};

#[test]
fn consoles_requests_and_drivers_run_transactions() {
    assert_passes(V0_1_1, "transactions", 3);
}

#[test]
fn consoles_requests_and_drivers_send_and_poll() {
    assert_passes(V0_1_1, "logs", 3);
}

#[test]
fn commands_and_drivers_delete_keys() {
    assert_passes(V0_1_1, "keys", 2);
}

#[test]
fn own_phrases_run_and_are_inherited() {
    assert_passes(V0_1_1, "phrases", 2);
}

#[test]
fn declared_faults_are_injected_and_healed() {
    assert_passes(V0_1_1, "faults", 1);
}

#[test]
fn the_table_membership_changes_the_voters() {
    assert_passes(V0_1_1, "members", 1);
}

#[test]
fn a_client_with_statuses_and_redirects_is_read() {
    assert!(app_file(V0_1_1, "http").has_client());
}

#[test]
fn scenario_files_with_transactions_logs_ledgers_and_later_faults_are_valid() {
    for name in [
        "transactions",
        "logs",
        "ledger",
        "faults",
        "disks",
        "declared",
    ] {
        assert_valid(V0_1_1, name);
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

#[test]
fn requests_and_drivers_enqueue_and_dequeue() {
    assert_passes(V0_1_2, "queues", 2);
}

#[test]
fn a_node_crashes_at_its_file_calls_and_at_a_log_line() {
    assert_passes(V0_1_2, "crash-points", 1);
}

#[test]
fn requests_have_a_sequence_and_own_phrases_pass_on_their_text() {
    assert_passes(V0_1_2, "requests", 2);
}

#[test]
fn blocks_with_times_are_read() {
    assert_passes(V0_1_2, "chain", 2);
}

#[test]
fn the_times_of_failover_redelivery_and_blocks_are_read() {
    let queues = app_file(V0_1_2, "requests");
    assert_eq!(queues.failover_within(), Some(Duration::from_secs(45)));
    assert_eq!(queues.redelivery_within(), Some(Duration::from_millis(200)));
    let chain = app_file(V0_1_2, "chain");
    let block_time = chain.chain().unwrap().block_time();
    assert_eq!(block_time, Some(Duration::from_secs(12)));
}

#[test]
fn steady_overrides_the_default_of_a_chain() {
    let is_steady = |name| app_file(V0_1_2, name).chain().unwrap().is_always_steady();
    assert!(is_steady("steady-chain"));
    assert!(!is_steady("chain"));
}

#[test]
fn scenario_files_with_queues_expected_statuses_and_torn_writes_are_valid() {
    for name in ["queues", "requests", "writes"] {
        assert_valid(V0_1_2, name);
    }
}

#[test]
fn settings_select_a_dialect() {
    let folder = sample_of(V0_1_2, "project/settings");
    for (name, dialect) in [
        ("trellis", Dialect::Trellis),
        ("logos-qa", Dialect::LogosQa),
    ] {
        let file = folder.join(format!("{name}.toml"));
        let settings = Settings::load(Some(&file), &folder).unwrap();
        assert_eq!(settings.dialect(), dialect);
    }
}

#[test]
fn a_variable_selects_the_portable_path() {
    let trellis = trellis_of(V0_1_2, "project").portable();
    let printed = trellis.call(&["test", "features/crash-points.feature"]);
    printed.assert(2, &["TRELLIS_PORTABLE is set"]);
}

#[test]
fn requests_have_forms_files_filters_and_recorded_values() {
    assert_passes(V0_1_3, "requests", 2);
}

#[test]
fn only_declared_errors_and_logs_count() {
    assert_passes(V0_1_3, "declared", 2);
}

#[test]
fn a_declared_error_and_a_check_fail_their_scenarios() {
    let trellis = trellis_of(V0_1_3, "project");
    let printed = trellis.call(&["test", "features/failures.feature"]);
    printed.assert(1, &["0 passed, 2 failed", "integrity", "kind: violation"]);
}

#[test]
fn starts_have_requests_migrations_and_dependencies_with_kinds() {
    assert_passes(V0_1_3, "starts", 3);
}

#[test]
fn a_chain_driver_makes_the_genesis_block_and_signs() {
    assert_passes(V0_1_3, "chain-driver", 1);
}

#[test]
fn a_server_name_and_a_chain_without_a_program_are_read() {
    app_file(V0_1_3, "named-certificate");
    assert!(app_file(V0_1_3, "remote-chain").chain().is_some());
}

#[test]
fn promises_shape_the_standard_scenarios() {
    let trellis = trellis_of(V0_1_3, "project");
    let cluster = trellis.ok(&["explore", "--app", "promising", "--print"]);
    for part in [
        "3 nodes",
        "power losses",
        "linearizable",
        "20 KiB",
        "@spare-majority",
        "overwrite",
    ] {
        assert!(cluster.contains(part), "{part}: {cluster}");
    }
    assert!(!cluster.contains("1 node"), "{cluster}");

    let archive = trellis.ok(&["explore", "--app", "archive", "--print"]);
    assert!(archive.contains("1 node"), "{archive}");
    assert!(!archive.contains("overwrite"), "{archive}");
}

#[test]
fn scenario_files_with_aimed_load_and_faults_of_dependencies_are_valid() {
    for name in ["requests", "including", "only"] {
        assert_valid(V0_1_3, name);
    }
}

fn app_file(release: &str, name: &str) -> AppFile {
    AppFile::load(&sample_of(release, &format!("project/apps/{name}.toml"))).unwrap()
}

#[track_caller]
fn assert_valid(release: &str, scenario: &str) {
    let mut apps = trellis::applications();
    apps.add_folder(&sample_of(release, "project/apps"));
    let path = sample_of(release, &format!("project/scenarios/{scenario}.toml"));
    let file = ScenarioFile::load(&path).unwrap();
    let app = apps.choose(file.app.as_deref()).unwrap();
    file.scenario(app).build().expect(scenario);
}

#[track_caller]
fn assert_passes(release: &str, feature: &str, scenarios: usize) {
    let trellis = trellis_of(release, "project");
    let printed = trellis.call(&["test", &format!("features/{feature}.feature")]);
    printed.assert(0, &[&format!("{scenarios} passed, 0 failed")]);
}
