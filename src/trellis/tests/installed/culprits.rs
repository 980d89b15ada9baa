//! Ten planted failures: the error of each report must name the culprit.

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::TrellisCommand,
};

use super::{SLEEPER, trellis, with_file};

/// Until all nodes agree, one that starts late can still depose the first leader.
const STORE: &str = "Given the application is \"openraft-kv\"\nAnd a cluster of 3 nodes
    Then the nodes agree on a leader within 60 seconds\nWhen I write 1 key\n";

/// The title and the error of the failure of `steps`, which must have all `parts`.
#[track_caller]
fn head(trellis: &TrellisCommand, steps: &str, parts: &[&str]) -> String {
    trellis.write_scenario(steps);
    let printed = trellis.call(&["test"]);
    printed.assert(1, &["FAILED"]);
    let lines = printed
        .out
        .lines()
        .skip_while(|it| !it.starts_with("FAILED"));
    let head = lines.take_while(|it| !it.starts_with("  | kind: "));
    let head = head.collect::<Vec<_>>().join("\n");
    println!("{head}");
    assert!(
        parts.iter().all(|it| head.contains(it)),
        "{parts:?} in:\n{}",
        printed.out
    );
    head
}

#[test]
fn a_slow_leader_and_a_slow_follower() {
    if !has_namespaces() {
        return;
    }
    for (node, claim) in [
        ("the leader", "Then writes are accepted within 300 ms"),
        (
            "a follower",
            "And I write 1 key\nThen every node has every acknowledged write within 2 seconds",
        ),
    ] {
        let steps = format!("{STORE}When the links of {node} have 20 seconds delay\n{claim}");
        let head = head(&trellis(), &steps, &["| active: delay", "leader"]);
        let (faults, nodes) = head
            .split_once("| active: ")
            .unwrap()
            .1
            .split_once("\n  | ")
            .unwrap();
        let (suspect, _) = nodes.split_once(" running (suspect)").expect(&head);
        assert!(
            faults.split(';').next().unwrap().contains(suspect),
            "{head}"
        );
    }
}

#[test]
fn a_one_way_cut() {
    if has_namespaces() {
        let steps = "Given a cluster of 3 nodes\nWhen I cut the link from NODE_3 to NODE_2
            Then every node logs \"saved\" within 100 ms";
        let parts = [
            "| active: cut from NODE_3 to NODE_2",
            "| NODE_2 running (suspect), NODE_3 running (suspect), NODE_1 running",
        ];
        head(&with_file(SLEEPER), steps, &parts);
    }
}

#[test]
fn a_crash_and_a_wrong_configuration() {
    let script = "echo up; while [ ! -e {{ node.data }}/end ]; do sleep 0.1; done; exit 7";
    let trellis = with_file(&SLEEPER.replace("echo up; exec sleep 1000", script));
    let steps = "Given a cluster of 2 nodes\nWhen I run \"touch {{ node.data }}/end\" on NODE_2
        Then NODE_2 logs \"nothing\" within 5 seconds";
    head(
        &trellis,
        steps,
        &["exit code 7", "| NODE_2 ", "(suspect), NODE_1 running"],
    );
    let trellis = with_file(&SLEEPER.replace(
        "echo up; exec sleep 1000",
        "echo unknown option peers; exit 2",
    ));
    head(
        &trellis,
        "Given a cluster of 1 node",
        &["NODE_1", "unknown option peers"],
    );
}

#[test]
fn an_error_of_several_lines_comes_whole_before_the_nodes() {
    let steps = "Given a cluster of 2 nodes\nThen every node has index = 3 within 1 second";
    let file = format!("{SLEEPER}watch.index = 'run echo {{{{ node.index }}}}'");
    let head = head(&with_file(&file), steps, &[]);
    let parts = [
        "last seen",
        "NODE_2: index is 2",
        "no active fault",
        "NODE_1 running",
    ];
    let places = parts.map(|it| head.find(it).expect(&head));
    assert!(places.is_sorted(), "{head}");
}

#[test]
fn a_full_disk() {
    if has_namespaces() {
        let steps = "Given NODE_2 has a disk of 1 MiB\nAnd a cluster of 2 nodes\nWhen I fill the disk of NODE_2
            Then every node logs \"saved\" within 100 ms";
        head(
            &with_file(SLEEPER),
            steps,
            &[
                "| active: full disk of NODE_2",
                "| NODE_2 running (suspect)",
            ],
        );
    }
}

#[test]
fn two_leaders() {
    let roles = "watch.index = 'run echo {{ node.index }}'\nroles.leader = 'index < 3'";
    let steps = "Given a cluster of 3 nodes\nThen the nodes agree on a leader within 3 seconds";
    let parts = [
        "| no active fault; NODE_1 and NODE_2 both lead",
        "NODE_2 running (suspect), NODE_3 running",
    ];
    head(&with_file(&format!("{SLEEPER}{roles}")), steps, &parts);
}

#[test]
fn a_node_on_the_wrong_address() {
    if has(&["python3", "--version"], "apt-get install python3") {
        let file = "program = 'python3'\nargs = ['-m', 'http.server', '-b', '127.0.0.2', '{{ node.http.port }}']\nports.http = 80\nready = ['GET /']";
        let steps = "Given nodes must be ready within 5 seconds\nAnd a cluster of 1 node";
        head(
            &with_file(file),
            steps,
            &["NODE_1", "it listens on 127.0.0.2:"],
        );
    }
}

#[test]
fn a_dead_dependency() {
    let trellis = with_file(&format!("{SLEEPER}needs.db = 'sleeper.toml'"));
    trellis.write("apps/sleeper.toml", SLEEPER);
    let steps =
        "Given a cluster of 1 node\nWhen I kill DB\nThen NODE_1 logs \"saved\" within 100 ms";
    head(&trellis, steps, &["| active: kill of DB"]);
}

#[test]
fn a_starved_harness() {
    let steps = "Given the application is \"openraft-kv\"\nAnd a cluster of 1 node
        When I keep sending GET /health 1000000 times a second\nAnd the cluster runs for 1 second";
    head(&trellis(), steps, &["Trellis could not keep the rate"]);
}
