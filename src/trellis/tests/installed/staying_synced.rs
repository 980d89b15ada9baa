//! The claim that nodes stay synced: `trellis sync-check --for` on clusters that stay up, and the lag in the reports of a scenario.

use std::fs;

use test_support::{
    machine::is_selected,
    trellis_command::{Running, TrellisCommand},
};

use crate::{assert_steps, trellis};

/// The clusters `public` and `mine`, whose node only follows.
fn joined_clusters(trellis: &TrellisCommand) -> [Running; 2] {
    let public = trellis.up(&["devchain", "--name", "public", "--nodes", "1"]);
    let endpoints = &trellis.node("public", "NODE_1")["endpoints"];
    let file = format!(
        "app = 'devchain'\nnodes.NODE_1.overrides.leads = false\n[external.PUBLIC.endpoints]\nhttp = {}\np2p = {}",
        endpoints["http"], endpoints["p2p"]
    );
    trellis.write("mine.toml", &file);
    [public, trellis.up(&["mine.toml"])]
}

/// The claim for this `time`, once it has begun.
fn claim(trellis: &TrellisCommand, time: &str) -> Running {
    let check = ["sync-check", "--local", "up:mine", "--public", "up:public"];
    trellis.ok(&check);
    let mut claim = trellis.start(&[&check[..], &["--json", "--for", time]].concat());
    claim.wait_for(r#""verdict":"synced""#);
    claim
}

#[test]
fn a_node_that_is_stopped_for_a_while_stays_synced() {
    if !is_selected() {
        return;
    }
    let trellis = trellis();
    let _clusters = joined_clusters(&trellis);
    let mut claim = claim(&trellis, "25s");
    trellis.ok(&["stop", "NODE_1", "--cluster", "mine"]);
    // Longer than a node may be silent.
    for _ in 0..12 {
        claim.wait_for(r#""state":"unreachable""#);
    }
    trellis.ok(&["start", "NODE_1", "--cluster", "mine"]);
    let (code, printed) = claim.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("stayed synced for 25s"), "{printed}");
}

#[test]
fn a_node_that_loses_its_peers_ends_the_claim_early() {
    let trellis = trellis();
    let _clusters = joined_clusters(&trellis);
    let claim = claim(&trellis, "1h");
    let steps = r#"Given the application is "devchain"
        And the attached cluster "up:mine"
        When the nodes are ready
        And I send POST /devchain/peers/block to NODE_1:
        """json
        ["*"]
        """"#;
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    let (code, printed) = claim.wait();
    assert_eq!(code, Some(1), "{printed}");
    assert!(printed.contains("did not stay synced"), "{printed}");
}

#[test]
fn the_reports_show_the_lag_of_each_node() {
    let trellis = trellis();
    let steps = r#"Given the application is "devchain"
        And a local public chain of 1 node with 3 blocks
        And a cluster of 1 node
        Then I wait for all nodes to be synced to the chain
        And from now on, all nodes stay synced to the public chain"#;
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    let history = trellis.ok(&["history"]);
    let mut table = history
        .lines()
        .skip_while(|it| !it.contains("PUBLIC CHAIN"));
    assert!(
        table.nth(1).is_some_and(|it| it.contains("NODE_1")),
        "{history}"
    );
    let page = fs::read_to_string(trellis.path("target/trellis/latest/run.html")).unwrap();
    assert!(page.contains(r#""sync lag":{"NODE_1":[["#));
}
