//! Claims and invariants on nodes whose state is a file: what is unknown fails, and a pass shows its evidence.

use test_support::{machine::has_namespaces, trellis_command::TrellisCommand};

use super::{SLEEPER, assert_steps, trellis};

/// A project in which the value `/role` of each node is in a file with its name.
fn project() -> TrellisCommand {
    let trellis = trellis();
    let watch = format!("run cat {}", trellis.path("{{ node.name }}").display());
    trellis.write(
        "apps/files.toml",
        &format!("{SLEEPER}watch.state = '{watch}'\n"),
    );
    for node in ["NODE_1", "NODE_2", "NODE_3"] {
        trellis.write(node, "role=follower");
    }
    trellis
}

/// A step that replaces the state of `node`.
fn set(trellis: &TrellisCommand, node: &str, state: &str) -> String {
    let next = format!("{node}.next");
    trellis.write(&next, state);
    let (from, to) = (trellis.path(&next), trellis.path(node));
    format!(
        "When I run \"mv {} {}\" on {node}",
        from.display(),
        to.display()
    )
}

const ONE_LEADER: &str =
    "Given a cluster of 2 nodes\nAnd from now on, at most 1 node has /role = leader";

#[test]
fn a_breach_is_found_before_its_nodes_are_taken_down() {
    for operation in ["stop", "kill", "pause"] {
        let trellis = project();
        trellis.write("NODE_1", "role=leader");
        let second = set(&trellis, "NODE_2", "role=leader");
        let steps = format!("{ONE_LEADER}\n{second}\nAnd I {operation} NODE_1");
        assert_steps(&trellis, &steps, 1, &["invariant violated"]);
    }
}

#[test]
fn an_invariant_about_the_leader_fails_when_another_node_takes_over() {
    let trellis = project();
    let file = std::fs::read_to_string(trellis.path("apps/files.toml")).unwrap();
    trellis.write(
        "apps/files.toml",
        &format!("{file}roles.leader = '/role = leader'"),
    );
    trellis.write("NODE_1", "role=leader");
    let steps = format!(
        "Given a cluster of 2 nodes
        And from now on, the leader has /role
        When I kill NODE_1
        {}
        And the cluster runs for 30 seconds",
        set(&trellis, "NODE_2", "role=leader")
    );
    assert_steps(&trellis, &steps, 1, &["NODE_2 has taken over"]);
}

#[test]
fn an_empty_log_text_is_refused() {
    let trellis = project();
    for step in [
        r#"NODE_1 has logged """#,
        r#"log lines with "" are allowed"#,
    ] {
        let steps = format!("Given a cluster of 1 node\nAnd {step}");
        assert_steps(&trellis, &steps, 2, &["an empty text matches"]);
    }
}

#[test]
fn the_limit_for_silence_can_be_set() {
    let trellis = project();
    trellis.write("NODE_1", "role=leader");
    let garbled = set(&trellis, "NODE_2", "out of memory");
    let steps = format!("Given nodes may be silent for 2 seconds\n{ONE_LEADER}\n{garbled}");
    let parts = ["(the limit is 2s)", "no usable answer from NODE_2"];
    assert_steps(&trellis, &steps, 1, &parts);
}

/// Runs `steps` after [`ONE_LEADER`], where NODE_1 leads, the nodes need `DB`, and they may be silent for 2 seconds.
///
/// A step such as `NODE_2 says role=leader` replaces the state of that node.
fn assert_with_leader(steps: &[&str], code: i32, part: &str) {
    let trellis = project();
    let file = std::fs::read_to_string(trellis.path("apps/files.toml")).unwrap();
    trellis.write("apps/files.toml", &format!("{file}needs.db = 'db.toml'"));
    trellis.write("apps/db.toml", SLEEPER);
    trellis.write("NODE_1", "role=leader");
    let steps = steps.iter().map(|step| match step.split_once(" says ") {
        Some((node, state)) => {
            let path = trellis.path(node);
            let path = path.display();
            let script = format!("echo {state} >{path}.next; mv {path}.next {path}");
            format!("When I run \"sh -c '{script}'\" on NODE_1")
        }
        None => format!("When {step}"),
    });
    let steps = steps.collect::<Vec<_>>().join("\n");
    let given = "Given the application is \"files\"\nAnd nodes may be silent for 2 seconds";
    let steps = format!("{given}\n{ONE_LEADER}\n{steps}");
    assert_steps(&trellis, &steps, code, &[part]);
}

const GARBLED: &str = "NODE_2 says nothing";
const PAST_THE_LIMIT: &str = "the cluster runs for 2.5 seconds";
const UNEXCUSED: &str = "no usable answer from NODE_2, and no step or fault";

#[test]
fn a_stopped_dependency_excuses_silence_while_it_is_down() {
    assert_with_leader(&["I kill DB", GARBLED, PAST_THE_LIMIT], 0, "1 passed");
    assert_with_leader(&["I kill DB", GARBLED, "I start DB"], 1, UNEXCUSED);
}

#[test]
fn a_full_disk_excuses_the_silence_of_its_node_while_it_is_full() {
    if !has_namespaces() {
        return;
    }
    let fill = "I fill the disk of NODE_2";
    assert_with_leader(&[fill, GARBLED, PAST_THE_LIMIT], 0, "1 passed");
    let make_room = "I make room on the disk of NODE_2";
    assert_with_leader(&[fill, GARBLED, make_room], 1, UNEXCUSED);
    assert_with_leader(&["I fill the disk of NODE_1", GARBLED], 1, UNEXCUSED);
}

#[test]
fn a_fault_excuses_no_breach_in_the_last_step() {
    let steps = ["I kill DB", "NODE_2 says role=leader"];
    assert_with_leader(&steps, 1, "invariant violated");
}

#[test]
fn a_node_that_joins_later_is_held_to_the_invariant() {
    let join = "I start NODE_3";
    assert_with_leader(&[join, "NODE_3 says role=leader"], 1, "invariant violated");
    let silent = "no usable answer from NODE_3";
    assert_with_leader(&["NODE_3 says nothing", join], 1, silent);
}

#[test]
fn a_majority_follows_the_size_of_the_cluster() {
    let trellis = project();
    trellis.write("NODE_1", "role=leader");
    let steps = "Given a cluster of 1 node
        And from now on, a majority of the nodes has /role = leader
        When I start NODE_2";
    assert_steps(&trellis, steps, 1, &["invariant violated"]);
}

#[test]
fn a_pass_shows_and_records_its_evidence() {
    let trellis = project();
    let steps = format!("{ONE_LEADER}\nWhen I stop NODE_2\nThen every node has /role = follower");
    trellis.write("my.feature", &format!("Feature: F\nScenario: S\n{steps}\n"));
    let parts = [
        "of NODE_1 over",
        "left out: NODE_2 (stopped)",
        "samples of NODE_1, NODE_2 over",
        "left out: NODE_2 (stopped for ",
    ];
    trellis
        .call(&["test", "-v", "my.feature"])
        .assert(0, &parts);
    let events = std::fs::read_to_string(trellis.path("target/trellis/latest/events.ndjson"));
    assert_eq!(events.unwrap().matches(r#""what":"passed""#).count(), 2);
}

#[test]
fn always_lasts_while_other_expectations_wait() {
    let trellis = project();
    // Each poll of `finally` makes a leader, which `always` forbids.
    let path = trellis.path("NODE_1");
    let promote =
        format!("run sh -c 'echo role=leader | tee {}'", path.display()).replace(" | ", "|");
    let file = std::fs::read_to_string(trellis.path("apps/files.toml")).unwrap();
    trellis.write(
        "apps/files.toml",
        &format!("{file}watch.promote = {promote:?}\n"),
    );
    let always =
        "{ type = 'always', that = 'no node has state/role = leader', silence_max = '30s' }";
    let finally = "{ type = 'finally', that = 'every node has promote/role', within = '30s' }";
    let run = |expectations: &str| {
        let text =
            format!("app = 'files'\nnodes = 1\nrun_for = '100ms'\nexpect = [{expectations}]");
        trellis.write("run.toml", &text);
        trellis.call(&["run", "-v", "run.toml"])
    };
    run(always).assert(0, &["always no node", "of NODE_1 over"]);
    run(&format!("{always}, {finally}")).assert(1, &["always no node", "invariant violated"]);
}
