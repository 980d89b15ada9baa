//! Dependencies with several nodes, and steps that begin with the name of a cluster.

use std::fs;

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::{TrellisCommand, is_alive},
};

use super::{SLEEPER, assert_steps, dependencies::STORE, eventually, trellis, with_file};

const START: &str = "Given a cluster of 1 node";
const THREE: &str = "needs.db = { file = 'needs/store.toml', nodes = 3 }";

fn product(fields: &str) -> TrellisCommand {
    let trellis = with_file(&format!("{SLEEPER}{fields}"));
    trellis.write("apps/needs/store.toml", STORE);
    trellis
}

/// A product that needs the shipped `system`.
fn needing(system: &str, fields: &str) -> TrellisCommand {
    let trellis = trellis();
    trellis.ok(&["init", system]);
    trellis.write("apps/mine.toml", &format!("{SLEEPER}{fields}"));
    trellis.write("trellis.toml", "run.app = 'mine'");
    trellis
}

#[test]
fn a_step_runs_in_the_cluster_that_it_names() {
    let steps = r#"Given a cluster of 1 node
        Then in DB, 3 nodes are running
        And 1 node is running
        When I restart DB_2
        Then in DB, rows rises by 1 on exactly 1 node within 3 seconds
        And in DB, exactly 2 nodes have rows = 1
        When in DB, I kill all nodes
        Then NODE_1 is running
        And DB_3 is stopped
        When in DB, I start the stopped nodes
        Then in DB, every node logs "plain up" within 10 seconds
        When in DB, I start DB_4
        And I run "echo {{ nodes | length }}" on DB_4
        Then the answer is "4"
        When in DB, I keep sending word 5 times a second
        And the cluster runs for 2 seconds
        Then in DB, no request has failed
        When I stop DB_1 and DB_2
        And I create a snapshot "a" of DB_1
        And I restore DB_2 from snapshot "a" of DB_1
        And in "DB", I start the stopped nodes
        Then DB_2 has rows = 3
        When in DB, I look at DB_1"#;
    let trellis = product(THREE);
    let phrase = "[phrases]\n'I look at {node}' = ['I send word to {node}']";
    trellis.write("apps/needs/store.toml", &format!("{STORE}{phrase}"));
    assert_steps(&trellis, steps, 0, &[]);
}

#[test]
fn false_claims_about_a_cluster_fail() {
    let trellis = product(THREE);
    for (steps, text) in [
        (
            "When I restart DB_3\nThen in DB, every node has rows = 1",
            "DB_3",
        ),
        ("When I kill DB_1\nThen in DB, 3 nodes are running", "2"),
        (
            "When I restart DB_1\nThen in DB, rows rises by 1 on every node within 1 second",
            "DB_2",
        ),
        (
            "Then in DB, from now on, every node has rows = 1\nWhen I restart DB_2",
            "rows is 2",
        ),
    ] {
        assert_steps(
            &trellis,
            &format!("{START}\n{steps}"),
            1,
            &[text, "violation"],
        );
    }
}

#[test]
fn the_check_refuses_steps_that_no_cluster_can_run() {
    let trellis = product(THREE);
    for (steps, text) in [
        ("When in db, I kill all nodes", "did you mean DB?"),
        ("When I kill DB", "name one of DB_1, DB_2, DB_3"),
        ("When I kill DB_4", "NODE_1, DB_1, DB_2, DB_3"),
        (
            "When in DB, I kill NODE_1",
            "NODE_1 is in the scenario's own cluster",
        ),
        (
            "When in DB, I start NODE_1",
            "NODE_1 is in the scenario's own cluster",
        ),
        (
            "When in DB, I kill the leader",
            "does not support key-value steps",
        ),
        ("Then in DB, every node has rowz = 1", "did you mean rows?"),
        ("When in DB, a cluster of 2 nodes", "`needs` decides"),
        ("When in DB, I frobnicate", "undefined"),
        (
            "When in DB, I keep sending word 5 times a second\nThen no request has failed",
            "for the same cluster",
        ),
        (
            "When I partition the network into:\n| DB_1 |\n| NODE_1 |",
            "no group for DB_2, DB_3",
        ),
    ] {
        assert_steps(&trellis, &format!("{START}\n{steps}"), 2, &[text]);
    }
}

#[test]
fn the_check_refuses_entries_with_two_readings() {
    let file = "file = 'needs/store.toml'";
    for (fields, text) in [
        (
            format!("needs.db = {{ {file}, nodes = 0 }}"),
            "at least 1 node",
        ),
        (
            format!("needs.db = {{ {file}, nodes = 2, kinds = '2 large' }}"),
            "remove `nodes`",
        ),
        (
            format!("needs.db = {{ {file}, kinds = '2 lrage' }}"),
            "did you mean large?",
        ),
        (
            format!("{THREE}\nenv.A = '{{{{ needs.db.name }}}}'"),
            "needs.db.nodes[0].name",
        ),
        (
            format!("{THREE}\nneeds.db_1 = {{ {file} }}"),
            "DB_1 is a name in both",
        ),
        (
            "needs.db = { file = 'mine.toml', nodes = 2 }".to_owned(),
            "circular",
        ),
    ] {
        assert_steps(&product(&fields), START, 2, &[text]);
    }
    let trellis = product(&format!("{THREE}\nneeds.auth = 'needs/auth.toml'"));
    let auth = format!("{SLEEPER}needs.db = {{ file = 'store.toml', nodes = 2 }}");
    trellis.write("apps/needs/auth.toml", &auth);
    assert_steps(&trellis, START, 0, &[]);
    for step in ["I kill DB_1", "in DB, I kill all nodes"] {
        assert_steps(
            &trellis,
            &format!("{START}\nWhen {step}"),
            2,
            &["several dependencies"],
        );
    }
}

#[test]
fn templates_list_the_nodes_and_kinds_of_a_dependency() {
    let trellis = product(
        "needs.db = { file = 'needs/store.toml', kinds = '2 large' }
        needs.one = 'needs/store.toml'
        env.ALL = \"{{ needs.db.nodes | map(attribute='name') | join('+') }}\"
        requests.show = 'run echo {{ needs.db.kinds.large[1].name }} {{ needs.one.nodes[0].name }} {{ needs.one.name }}'",
    );
    let file = fs::read_to_string(trellis.path("apps/mine.toml")).unwrap();
    trellis.write("apps/mine.toml", &file.replace("echo up", "echo $ALL up"));
    let steps = r#"Given a cluster of 1 node
        Then NODE_1 has logged "DB_1+DB_2 up"
        And in DB, every node has logged "large up"
        When I send show to NODE_1
        Then the answer is "DB_2 ONE ONE""#;
    assert_steps(&trellis, steps, 0, &[]);
}

#[test]
fn independent_dependencies_start_at_the_same_time() {
    // Each is ready only once the other has begun to start.
    let meets = r#"
        program = "sh"
        args = ["-c", "cd '{{ app.dir }}'; touch {{ node.name }}; until [ -e A -a -e B ]; do sleep 0.05; done; echo up; exec sleep 1000"]
        ready = ["log up"]"#;
    let trellis = product("needs = { a = 'needs/meets.toml', b = 'needs/meets.toml' }");
    trellis.write("apps/needs/meets.toml", meets);
    assert_steps(&trellis, START, 0, &[]);
}

#[test]
fn a_dependency_that_fails_to_start_releases_the_others() {
    let trellis = product(&format!("{THREE}\nneeds.bad = 'needs/bad.toml'"));
    trellis.write("apps/needs/bad.toml", &SLEEPER.replace("echo", "exit 7;"));
    assert_steps(&trellis, START, 1, &["exit code 7"]);
    trellis.assert_clean();
}

#[test]
fn random_faults_hit_all_nodes_of_a_named_cluster() {
    let trellis = product(THREE);
    for step in [
        "I inject random kills for 1 s, only on DB",
        "in DB, I inject random kills for 1 s",
    ] {
        let steps = format!(
            "{START}\nWhen {step}\nThen in DB, at least 1 node has rows >= 2\nAnd in DB, 3 nodes are running"
        );
        assert_steps(&trellis, &steps, 0, &[]);
    }
    trellis
        .call(&["explore", "my.feature"])
        .assert(2, &["write `only on`"]);
}

#[test]
fn a_role_in_a_dependency_has_disk_faults() {
    if !has_namespaces() {
        return;
    }
    let steps = "Given a cluster of 1 node
        And in DB, the disks keep only what is synced
        When in DB, I cut the power of a large node
        And in DB, I start the stopped nodes
        Then in DB, every node has rows = 1";
    let trellis = product("needs.db = { file = 'needs/store.toml', kinds = '2 large' }");
    assert_steps(&trellis, steps, 0, &[]);
}

#[test]
fn a_kept_cluster_has_all_nodes_of_its_dependencies() {
    let trellis = product(THREE);
    let up = trellis.up(&["mine", "--nodes", "1", "--name", "lab"]);
    trellis.ok(&["restart", "DB_2"]);
    trellis
        .call(&["status"])
        .assert(0, &["NODE_1", "DB_1", "DB_3"]);
    trellis.write_scenario(
        "Given a cluster of 1 node
        Then in DB, exactly 1 node has rows = 2
        When in DB, I kill all nodes
        Then DB_3 is stopped",
    );
    let against = ["test", "--against", "up:lab"];
    trellis.call(&against).assert(2, &["--allow-changes"]);
    trellis.ok(&[&against[..], &["--allow-changes"]].concat());
    let status = trellis.status("lab");
    let needed = status["dependencies"].as_array().unwrap();
    assert!(needed.iter().all(|it| it["state"] == "running"), "{status}");
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[test]
fn clean_removes_all_clusters_of_a_killed_run() {
    let notes = "program = 'sh'\nargs = ['-c', 'echo $$ >>\"{{ app.dir }}/pids\"; echo up; exec sleep 1000']\nready = ['log up']";
    let need = "{ file = 'needs/notes.toml', nodes = 2 }";
    let trellis = product(&format!("needs.a = {need}\nneeds.b = {need}"));
    trellis.write("apps/needs/notes.toml", notes);
    let up = trellis.up(&["mine", "--nodes", "1"]);
    let pids = fs::read_to_string(trellis.path("apps/needs/pids")).unwrap();
    assert_eq!(pids.lines().count(), 4);
    up.signal("KILL");
    up.wait();
    trellis.ok(&["clean"]);
    eventually("the end of all nodes", || !pids.lines().any(is_alive));
    trellis.assert_clean();
}

const TWO_CHAINS: &str = "needs.left = { file = 'devchain.toml', nodes = 2 }
    needs.right = { file = 'devchain.toml', nodes = 2 }";

#[test]
fn two_chains_have_their_own_genesis_wallets_and_heights() {
    let genesis = |chain, amount| {
        format!(
            "Given in {chain}, the genesis block has the following wallet resources:
              | account_index | token_count | token_amount |
              | 1             | 2           | {amount}     |\n"
        )
    };
    let wallets = |chain| {
        format!(
            "When in {chain}, I start nodes with wallet resources:
              | node_name | account_index | wallet_name | connected_to |
              | {chain}_3 | 1             | ALICE       | {chain}_1    |
              | {chain}_3 | 2             | BOB         | {chain}_1    |\n"
        )
    };
    let claims = r#"When in LEFT, I send 1 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
        Then in LEFT, wallet "BOB" has 100 or more LGO in 60 seconds
        And in RIGHT, wallet "ALICE" has exactly 2 outputs and 14000 LGO in 60 seconds
        When in LEFT, I stop all nodes
        And I record RIGHT_1 height as "before"
        Then RIGHT_2 reaches 2 blocks beyond recorded height "before" in 60 seconds
        And in RIGHT, all nodes agree on LIB in 60 seconds"#;
    let setup = [
        genesis("LEFT", 5000),
        genesis("RIGHT", 7000),
        format!("{START}\n"),
        wallets("LEFT"),
        wallets("RIGHT"),
    ]
    .concat();
    let trellis = needing("devchain", TWO_CHAINS);
    assert_steps(&trellis, &format!("{setup}{claims}"), 0, &[]);
    let of_other = "When I record LEFT_1 height as \"h\"\nThen RIGHT_1 reaches 1 blocks beyond recorded height \"h\" in 9 seconds";
    for (steps, code, text) in [
        (of_other, 2, "unknown recorded height"),
        ("Then all nodes agree on LIB in 9 seconds", 2, "`in LEFT,`"),
        ("Then LEFT_1 is at height 9999 in 1 second", 1, "LEFT_1"),
    ] {
        assert_steps(&trellis, &format!("{START}\n{steps}"), code, &[text]);
    }
}

#[test]
fn a_cut_between_clusters_leaves_the_rest_connected() {
    if !(has_namespaces() && has(&["curl", "--version"], "apt-get install curl")) {
        return;
    }
    let calls = r#"
        program = "sh"
        args = ["-c", "echo up; while sleep 0.1; do for url in $URLS; do curl -sfm 0.5 -o /dev/null $url/cryptarchia/info; done; done"]
        env.URLS = "{{ needs.left.nodes[0].http.url }} {{ needs.right.nodes[0].http.url }}"
        ready = ["log up"]
    "#;
    let trellis = needing("devchain", "");
    trellis.write("apps/mine.toml", &format!("{calls}{TWO_CHAINS}"));
    let steps = "Given a cluster of 1 node
        When in LEFT, I cut the link from NODE_1 to LEFT_1
        And I isolate RIGHT_2
        Then in LEFT, all nodes have at least 5 blocks and converged to within 1 blocks in 60 seconds
        When I heal the network
        Then in RIGHT, all nodes converged to within 1 blocks in 60 seconds";
    assert_steps(&trellis, steps, 0, &[]);
    let idle = "When I cut the link from LEFT_1 to RIGHT_1\nAnd in LEFT, I heal the network";
    assert_steps(
        &trellis,
        &format!("{START}\n{idle}"),
        1,
        &["no packet was sent"],
    );
}

#[test]
fn an_override_reaches_only_the_nodes_of_its_cluster() {
    let shows = r#"
        program = "sh"
        args = ["-c", "cat '{{ node.files }}/node.yaml'; echo; echo up; exec sleep 1000"]
        ready = ["log up"]
        files."node.yaml" = "size: small""#;
    let need = "{ file = 'needs/shows.toml', nodes = 2 }";
    let trellis = product(&format!("needs.a = {need}\nneeds.b = {need}"));
    trellis.write("apps/needs/shows.toml", shows);
    let steps = r#"Given in A, I have user config override "size" as "large"
        And B_2 has user config override "size" as "huge"
        And a cluster of 1 node
        Then in A, every node has logged "large"
        And B_1 has logged "small"
        And B_2 has logged "huge"
        When I restart B_1 with user config override "size" as "tiny"
        Then B_1 logs "tiny" within 10 seconds"#;
    assert_steps(&trellis, steps, 0, &[]);
    assert_steps(&trellis, &steps.replacen("size", "sise", 1), 2, &["sise"]);
}
