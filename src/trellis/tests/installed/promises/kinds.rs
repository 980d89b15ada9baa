//! Each kind of `survives` passes a store that survives it, and fails one that does not.

use test_support::machine::has_namespaces;

use super::{explore, is_runnable, only_scenarios, survivor};

/// Searches the random scenario of each of the `kinds`, with shorter times.
fn assert_decided(cluster: &str, kinds: &[&str]) {
    if !is_runnable() {
        return;
    }
    for kind in kinds {
        let promises = format!("cluster = '{cluster}'\nsurvives = ['{kind}']");
        let search = |flaw: &str, claim: &str, time: &str| {
            let trellis = survivor(flaw, &promises);
            let feature = only_scenarios(&trellis, &["Random faults"])
                .replace("for 20 seconds", "for 5 seconds")
                .replace("no acknowledged write is lost", claim);
            trellis.write("a.feature", &feature);
            explore(&trellis, &format!("a.feature --all --for {time}"))
        };
        search("none", "no acknowledged write is lost", "0s").assert(0, &["no failure in 1 run"]);
        let briefly = "every node has every acknowledged write within 2 seconds";
        search(kind, briefly, "5m").assert(1, &["kind: violation", "findings in 1 of 1"]);
    }
}

#[test]
fn faults_of_processes() {
    assert_decided(
        "1 node",
        &[
            "kills",
            "restarts",
            "pauses",
            "clock jumps",
            "declared faults",
        ],
    );
}

#[test]
fn losses_of_power() {
    assert_decided(
        "1 node",
        &["power losses", "torn writes", "reordered writes"],
    );
}

#[test]
fn faults_of_disks() {
    assert_decided("1 node", &["slow disks", "failing disks", "sync errors"]);
}

#[test]
fn faults_of_the_network() {
    if has_namespaces() {
        assert_decided("3 nodes", &["partitions", "cuts", "delays"]);
    }
}

#[test]
fn faults_that_take_the_data_of_a_node() {
    assert_decided("3 nodes", &["damaged files", "member changes"]);
}
