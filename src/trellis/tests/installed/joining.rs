//! Which nodes are the same: nodes with one id, and nodes that join the chain of another cluster.

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, assert_steps, trellis, with_file};

/// The address of an endpoint of `NODE_1` in the cluster `public`.
fn public(trellis: &TrellisCommand, endpoint: &str) -> String {
    let node = trellis.node("public", "NODE_1");
    node["endpoints"][endpoint].as_str().unwrap().to_owned()
}

#[test]
fn started_nodes_with_one_id_fail_their_start() {
    let with_id = |id: &str| {
        let identity = format!("watch.own = 'run echo id={id} | {{id}}'\nidentity.node = 'own/id'");
        with_file(&format!("{SLEEPER}{identity}"))
    };
    let together = "Given a cluster of 3 nodes";
    let late = "Given I have a cluster with capacity of 2 nodes
        When I start NODE_1
        And I start NODE_2";
    for (steps, nodes) in [(together, "NODE_2, NODE_3"), (late, "NODE_2")] {
        let error = format!("NODE_1, {nodes} are different nodes, but report the same id key");
        assert_steps(&with_id("key"), steps, 1, &[&error]);
        assert_steps(&with_id("{{ node.name }}"), steps, 0, &[]);
    }
}

#[test]
fn a_node_with_the_name_of_a_public_peer_is_another_node() {
    let trellis = trellis();
    let up = trellis.up(&["devchain", "--name", "public", "--nodes", "1"]);
    let p2p = public(&trellis, "p2p");
    let port = p2p.trim_end_matches('/').rsplit(':').next().unwrap();
    let steps = format!(
        "Given the application is \"devchain\"
        And I have public cryptarchia endpoint peers:
        | public_cryptarchia_endpoint | username | password |
        | {} | | |
        And we join an external network
        And I have initial peers:
        | initial_peer |
        | /ip4/127.0.0.1/tcp/{port} |
        And a cluster of 1 node
        Then NODE_1 has at least 1 peers within 10 seconds
        And I wait for all nodes to be synced to the chain in 30 seconds",
        public(&trellis, "http")
    );
    assert_steps(&trellis, &steps, 0, &[]);
    trellis.ok(&["down"]);
    up.wait();
}

#[test]
fn participants_of_two_programs_converge_finalize_and_sync() {
    let trellis = trellis();
    trellis.ok(&["init", "devchain"]);
    let file = "extends = 'devchain.toml'\n[kinds.validator]\n[kinds.signer]
        program = 'sh'\nargs = ['-c', 'echo up; exec sleep 1000']\nports = {}\nfiles = {}\nready = ['log up']";
    trellis.write("apps/mine.toml", file);
    let up = trellis.up(&["devchain", "--name", "public", "--nodes", "1"]);
    let p2p = public(&trellis, "p2p");
    let port = p2p.trim_end_matches('/').rsplit(':').next().unwrap();
    let peers = format!(
        "Given the application is \"mine\"
        And I have public cryptarchia endpoint peers:
        | public_cryptarchia_endpoint | username | password |
        | {} | | |",
        public(&trellis, "http")
    );
    let joins = format!(
        "And we join an external network
        And I have initial peers:
        | initial_peer |
        | /ip4/127.0.0.1/tcp/{port} |"
    );
    let claims = "And a cluster of 2 validator and 2 signer nodes
        Then all nodes have at least 5 blocks and converged to within 2 blocks in 60 seconds
        And all nodes share the same LIB at or above height 2 in 60 seconds
        And I wait for all nodes to be synced to the chain in";
    assert_steps(
        &trellis,
        &format!("{peers}\n{joins}\n{claims} 60 seconds"),
        0,
        &[],
    );
    let alone = format!("{peers}\n{claims} 5 seconds");
    assert_steps(&trellis, &alone, 1, &["at And I wait for all nodes"]);
    trellis.ok(&["down"]);
    up.wait();
}

#[test]
fn up_says_what_it_lacks_to_join_a_chain() {
    let trellis = with_file(SLEEPER);
    let public_up = trellis.up(&["devchain", "--name", "public", "--nodes", "1"]);
    let url = public(&trellis, "http");
    let file = format!("app = 'devchain'\nnodes = 1\nexternal.PUBLIC.url = '{url}'");
    trellis.write("own.toml", &file);
    let mut own_up = trellis.start(&["up", "own.toml"]);
    own_up.wait_for("the nodes get no peer in the external network");
    own_up.wait_for(" is up");
    for (name, up) in [("own", own_up), ("public", public_up)] {
        trellis.ok(&["down", "--cluster", name]);
        up.wait();
    }

    let parts = ["answered with its genesis", "PUBLIC"];
    trellis.fails(&["up", "own.toml"], 1, &parts);
    for (file, part) in [
        (
            "app = 'mine'\ninitial_peers = ['a:1']",
            "no nodes of a chain",
        ),
        ("app = 'devchain'\ninitial_peers = ['env(UNSET)']", "UNSET"),
    ] {
        trellis.write("own.toml", &format!("{file}\nnodes = 1"));
        trellis.fails(&["up", "own.toml"], 2, &["own.toml", part]);
    }
    trellis.assert_clean();
}
