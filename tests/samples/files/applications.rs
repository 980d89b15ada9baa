//! The keys of application files.

use std::time::Duration;

use test_support::{
    machine::has_etcd,
    trellis_command::{Printed, TrellisCommand},
};
use trellis::AppFile;

use crate::{copy, sample, trellis_in};

#[test]
fn an_application_file_with_every_key_runs() {
    assert_passes("applications", "store", 1);
}

#[test]
fn the_application_file_for_etcd_runs() {
    if has_etcd() {
        assert_passes("applications", "etcd", 1);
    }
}

#[test]
fn kinds_are_initialised_and_set_up() {
    assert_passes("kinds", "kinds", 1);
}

#[test]
fn the_tables_replica_and_client_add_steps() {
    assert_passes("keys", "client", 1);
}

#[test]
fn drivers_and_commands_read_write_and_swap() {
    assert_passes("keys", "driver", 1);
    assert_passes("keys", "commands", 1);
}

#[test]
fn the_table_chain_adds_steps() {
    assert_passes("chains", "mined", 1);
}

/// The samples have no private key, so the first feature writes the PEM files of the second.
#[test]
fn nodes_get_generated_and_own_certificates() {
    let trellis = trellis_in("files/tls");
    assert_passes_in(&trellis, "generated-tls", 1);
    copy(&trellis.path("own-tls"), &trellis.path("apps"));
    assert_passes_in(&trellis, "own-tls", 1);
}

#[test]
fn the_application_file_for_etcd_with_tls_runs() {
    if has_etcd() {
        assert_passes("tls", "etcd-tls", 1);
    }
}

#[test]
fn consoles_requests_and_drivers_run_transactions() {
    assert_passes("clients", "transactions", 3);
}

#[test]
fn consoles_requests_and_drivers_send_and_poll() {
    assert_passes("clients", "logs", 3);
}

#[test]
fn commands_and_drivers_delete_keys() {
    assert_passes("clients", "keys", 2);
}

#[test]
fn own_phrases_run_and_are_inherited() {
    assert_passes("phrases", "phrases", 2);
}

#[test]
fn declared_faults_are_injected_and_healed() {
    assert_passes("faults", "faults", 1);
}

#[test]
fn the_table_membership_changes_the_voters() {
    assert_passes("membership", "members", 1);
}

#[test]
fn a_client_with_statuses_and_redirects_is_read() {
    assert!(app_file("clients", "http").has_client());
}

#[test]
fn requests_and_drivers_enqueue_and_dequeue() {
    assert_passes("queues", "queues", 2);
}

#[test]
fn a_node_crashes_at_its_file_calls_and_at_a_log_line() {
    assert_passes("faults", "crash-points", 1);
}

#[test]
fn requests_have_a_sequence_and_own_phrases_pass_on_their_text() {
    assert_passes("phrases", "notes", 2);
}

#[test]
fn blocks_with_times_are_read() {
    assert_passes("chains", "timed", 2);
}

#[test]
fn the_times_of_failover_redelivery_and_blocks_are_read() {
    let queues = app_file("queues", "requests");
    assert_eq!(queues.failover_within(), Some(Duration::from_secs(45)));
    assert_eq!(queues.redelivery_within(), Some(Duration::from_millis(200)));
    let chain = app_file("chains", "timed");
    let block_time = chain.chain().unwrap().block_time();
    assert_eq!(block_time, Some(Duration::from_secs(12)));
}

#[test]
fn steady_overrides_the_default_of_a_chain() {
    let is_steady = |name| app_file("chains", name).chain().unwrap().is_always_steady();
    assert!(is_steady("steady-chain"));
    assert!(!is_steady("timed"));
}

#[test]
fn a_variable_selects_the_portable_path() {
    let trellis = trellis_in("files/faults").portable();
    let printed = trellis.call(&["test", "features/crash-points.feature"]);
    printed.assert(2, &["TRELLIS_PORTABLE is set"]);
}

#[test]
fn requests_have_forms_files_filters_and_recorded_values() {
    assert_passes("services", "requests", 2);
}

#[test]
fn only_declared_errors_and_logs_count() {
    assert_passes("services", "declared", 2);
}

#[test]
fn a_declared_error_and_a_check_fail_their_scenarios() {
    let trellis = trellis_in("files/services");
    let printed = trellis.call(&["test", "features/failures.feature"]);
    printed.assert(1, &["0 passed, 2 failed", "integrity", "kind: violation"]);
}

#[test]
fn starts_have_requests_migrations_and_dependencies_with_kinds() {
    assert_passes("services", "starts", 3);
}

#[test]
fn a_chain_driver_makes_the_genesis_block_and_signs() {
    assert_passes("chains", "chain-driver", 1);
}

#[test]
fn a_server_name_and_a_chain_without_a_program_are_read() {
    app_file("tls", "named-certificate");
    assert!(app_file("chains", "remote-chain").chain().is_some());
}

#[test]
fn a_binding_and_a_chain_of_rpc_calls_are_read() {
    app_file("chains", "bound");
    assert!(app_file("chains", "rpc-chain").chain().is_some());
}

#[test]
fn promises_shape_the_standard_scenarios() {
    let trellis = trellis_in("files/promises");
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

fn app_file(subject: &str, name: &str) -> AppFile {
    AppFile::load(&sample(&format!("files/{subject}/apps/{name}.toml"))).unwrap()
}

#[track_caller]
fn assert_passes(subject: &str, feature: &str, scenarios: usize) {
    assert_passes_in(&trellis_in(&format!("files/{subject}")), feature, scenarios);
}

#[track_caller]
fn assert_passes_in(trellis: &TrellisCommand, feature: &str, scenarios: usize) {
    let mut command = trellis.command(&["test", &format!("features/{feature}.feature")]);
    let output = command.env("SAMPLE_TOKEN", "sample-secret").output();
    Printed::from(output.unwrap()).assert(0, &[&format!("{scenarios} passed, 0 failed")]);
}
