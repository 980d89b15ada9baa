//! Tests that every deployer must pass: place, configure, launch, stop, kill, pause, restart with the same data, save and restore, logs, exit reports, network faults, teardown, and reap after the harness was killed.
//!
//! Each backend has a module in `tests/contract` that calls [`contract_tests!`] and contains tests for this backend only.
//!
//! Suggested order of reading: [`contract`], [`TestCluster`] (a cluster for tests), [`program`] (the program of nodes and of a harness that is killed).

mod cluster;
pub mod contract;
mod copy_program;
mod datagrams;
mod launches;
mod network;
mod program;
#[path = "../../support/skip.rs"]
mod skip;

pub use cluster::{
    Backend, SOON, TestCluster, TestNode, ask, ask_until_answered, command, http, is_selected,
    node, owned, permit, serve, skip, unique, until,
};
pub use copy_program::copy_program;
pub use program::program;

/// Defines a test for each function of [`contract`]. `$backend` is a function that returns a [`Backend`].
#[macro_export]
macro_rules! contract_tests {
    ($backend:path) => {
        $crate::contract_tests!(
            $backend:
            nodes_have_their_files_and_can_be_reached,
            a_restarted_node_keeps_its_data_and_gets_the_new_files,
            a_node_that_ignores_a_stop_is_killed_after_the_grace,
            only_ends_that_were_not_requested_are_reported,
            a_paused_node_answers_again_when_resumed,
            a_paused_node_can_be_stopped_and_killed,
            saved_data_can_be_restored_on_the_same_and_on_another_node,
            logs_are_written_immediately_and_kept_after_the_teardown,
            configuration_is_collected_without_secrets,
            an_operation_in_the_wrong_state_is_rejected,
            a_teardown_interrupts_a_stop_and_can_be_repeated,
            an_isolation_holds_across_a_restart_until_it_is_healed,
            a_delay_and_a_cut_apply_to_their_directions,
            a_fault_on_one_port_spares_the_others,
            batches_of_datagrams_cross_a_healthy_and_a_disturbed_link,
            a_node_is_initialised_upgraded_and_stopped_by_its_signal,
            a_node_with_network_faults_is_initialised_and_upgraded,
            a_reap_removes_all_resources_of_a_killed_harness,
        );
    };
    ($backend:path: $($test:ident,)+) => {
        $(
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $test() {
                let backend = $backend();
                if backend.is_available().await {
                    $crate::contract::$test(backend).await;
                }
            }
        )+
    };
}
