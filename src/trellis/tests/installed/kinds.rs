//! Kinds of nodes, roles, and upgrades.

use std::fs;

use super::{assert_steps, with_file};

/// Each node logs its kind. Its role is the content of a file in its data.
const FLEET: &str = r#"
program = "sh"
args = ["-c", "echo up as $0 with $1; exec sleep 1000", "{{ node.kind or 'plain' }}", "{{ kinds.worker | length }}"]
ready = ["log up"]
files."{{ node.data }}/role" = "{{ 'boss' if node.index == 1 else 'idle' }}"
requests.promote = "run sh -c 'echo boss >$0/role' {{ node.data }}"

[kinds.worker]
watch.role = "run cat {{ node.data }}/role"
roles = { boss = "role = boss", idle = "role = idle" }

[kinds.monitor]
after = "worker"
watch.name = "run echo {{ node.kind }}-{{ kinds.worker[0].name }}"
alarms.fail = ["up as plain", "with 3"]

[kinds.wide]
ports = { extra = 80 }
env.EXTRA = "{{ node.extra.port }}"

[kinds.absent]
program = "no-such-program"
install = "make it"
"#;

const CLUSTER: &str = "Given a cluster of 2 worker and 1 monitor nodes";

#[test]
fn a_claim_about_a_kind_counts_only_its_nodes() {
    let trellis = with_file(FLEET);
    let true_claims = [
        "every worker node has role",
        "exactly 1 worker node has role = boss",
        "a majority of the monitor nodes has name = monitor-NODE_1",
        "every monitor node has logged \"up as monitor with 2\"",
        "no worker node has logged \"monitor\"",
        "\"test {{ node.kind }} = worker\" succeeds on every worker node within 5 seconds",
    ];
    let steps = format!("{CLUSTER}\nThen {}", true_claims.join("\nAnd "));
    assert_steps(&trellis, &steps, 0, &["NODE_3 (monitor)"]);
    for (claim, message) in [
        (
            "every worker node has role = boss",
            "among the worker nodes",
        ),
        (
            "a majority of the worker nodes has role = boss",
            "NODE_2: role is \"idle\"",
        ),
        (
            "every node has role",
            "its kind does not have the watch \"role\"",
        ),
        ("no wide node has role = boss", "no node to ask is running"),
        (
            "no wide node has logged \"x\"",
            "the cluster has no wide node",
        ),
        (
            "the worker nodes agree on role within 1 second",
            "NODE_1: role is \"boss\"",
        ),
        (
            "the worker node is running",
            "the cluster has 2 worker nodes",
        ),
    ] {
        assert_steps(&trellis, &format!("{CLUSTER}\nThen {claim}"), 1, &[message]);
    }
}

#[test]
fn the_check_refuses_an_unknown_kind_or_role_and_skips_a_missing_program() {
    let trellis = with_file(FLEET);
    for (steps, message) in [
        (
            "Given a cluster of 2 wroker nodes".to_owned(),
            "did you mean worker?",
        ),
        (
            format!("{CLUSTER}\nThen every wroker node has role"),
            "no kind \"wroker\"",
        ),
        (
            format!("{CLUSTER}\nWhen I restart NODE_1 as \"neu\""),
            "no kind \"neu\"",
        ),
        (
            format!("{CLUSTER}\nWhen I kill the bos node"),
            "did you mean boss?",
        ),
    ] {
        assert_steps(&trellis, &steps, 2, &[message]);
    }
    trellis.write_scenario(&format!("{CLUSTER}\nWhen I restart NODE_1 as \"absent\""));
    let printed = trellis.call(&["test", "--missing", "fail"]);
    printed.assert(2, &["no-such-program is not on this machine", "make it"]);
}

#[test]
fn any_role_names_a_node() {
    let trellis = with_file(FLEET);
    let steps = format!(
        "{CLUSTER}\nWhen I kill the boss node\nAnd I send promote to an idle node
        Then the boss node has logged \"up\"\nAnd the former boss node is stopped
        When I start the former boss node\nThen NODE_1 is running"
    );
    assert_steps(&trellis, &steps, 0, &[]);
    let steps = format!(
        "{CLUSTER}\nAnd from now on, the boss node has role = boss
        When I send promote to NODE_2\nThen for 3 seconds, every worker node has role"
    );
    assert_steps(&trellis, &steps, 1, &["another node has that role now"]);
}

#[test]
fn a_node_changes_its_kind_only_if_it_keeps_its_ports() {
    let trellis = with_file(FLEET);
    let steps = format!(
        "{CLUSTER}\nWhen I restart NODE_2 as \"monitor\"\nAnd I start LATE as monitor
        Then exactly 3 monitor nodes have name = monitor-NODE_1\nAnd exactly 1 worker node has role"
    );
    assert_steps(&trellis, &steps, 0, &[]);
    let steps = format!("{CLUSTER}\nWhen I restart NODE_1 as \"wide\"");
    let parts = [
        "would need extra (80/tcp)",
        "NODE_1 (worker) managed (local) owned running",
    ];
    assert_steps(&trellis, &steps, 1, &parts);
}

#[test]
fn a_kind_has_its_own_alarms() {
    let trellis = with_file(FLEET);
    assert_steps(&trellis, "Given a cluster of 1 node", 0, &[]);
    let steps = "Given a cluster of 3 worker and 1 monitor nodes";
    assert_steps(&trellis, steps, 1, &["up as monitor with 3"]);
}

#[test]
fn scenario_files_and_up_have_kinds() {
    let trellis = with_file(FLEET);
    for (nodes, code) in [("exactly 1 worker node", 0), ("every worker node", 1)] {
        let expect = format!("type = 'finally'\nwithin = '2s'\nthat = '{nodes} has role = boss'");
        let file = format!("kinds = '2 worker, 1 monitor'\nrun_for = '1s'\n[[expect]]\n{expect}");
        trellis.write("scenario.toml", &file);
        trellis.call(&["run", "scenario.toml"]).assert(code, &[]);
    }
    let printed = trellis.call(&["run", "scenario.toml", "--nodes", "5"]);
    printed.assert(2, &["the kinds are for 3 nodes, but there are 5"]);

    let up = trellis.up(&["apps/mine.toml", "--kinds", "1 worker and 1 monitor"]);
    assert!(
        trellis
            .ok(&["logs", "NODE_2"])
            .contains("up as monitor with 1")
    );
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[test]
fn the_node_of_a_dependency_can_be_stopped_and_started() {
    let trellis = with_file(&format!("needs.db = '../db.toml'\n{}", super::SLEEPER));
    fs::write(trellis.path("db.toml"), super::SLEEPER).unwrap();
    let steps = "Given a cluster of 1 node\nWhen I kill DB\nThen DB is stopped
        When I start DB\nAnd I pause DB\nThen DB is paused
        When I resume DB\nAnd I restart DB\nThen DB is running\nWhen I stop DB";
    assert_steps(&trellis, steps, 0, &[]);
    let steps = format!("{steps}\nThen DB is running");
    assert_steps(&trellis, &steps, 1, &["DB is stopped, not running"]);
}
