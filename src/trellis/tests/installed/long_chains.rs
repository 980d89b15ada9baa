//! `sync-check` and the chain steps with chains as long as public ones, behind gateways.

use std::time::Duration;

use test_support::long_chain::{LongChain, LongChainNode, Roughness};

use super::{assert_steps, trellis};

/// One for each interface.
const APPS: [&str; 2] = ["devchain", "ethereum"];
const HEIGHT: u64 = 2_000_000;

fn near(chain: LongChain) -> LongChainNode {
    chain.serve(Roughness::default())
}

fn peers(roughness: &Roughness) -> [LongChainNode; 3] {
    [(); 3].map(|()| LongChain::of_height(HEIGHT).serve(roughness.clone()))
}

fn line(options: &str, local: &LongChainNode, peers: &[LongChainNode]) -> String {
    let peers: Vec<String> = peers.iter().map(LongChainNode::url).collect();
    let (local, peers) = (local.url(), peers.join(" "));
    format!("sync-check {options} --local {local} --public {peers}")
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn a_fork_is_found_at_any_depth_and_height() {
    let (trellis, peers) = (trellis(), peers(&Roughness::default()));
    for app in APPS {
        for height in [HEIGHT - 1, HEIGHT - 5_000, HEIGHT + 5_000] {
            let local = near(LongChain {
                fork: 1_000_000,
                ..LongChain::of_height(height)
            });
            let line = line(&format!("--app {app} --every-ms 50"), &local, &peers);
            let expected = match app {
                "ethereum" => format!("forked, {} blocks above", height - 1_000_000),
                _ => "deeper than the nodes list their blocks".to_owned(),
            };
            trellis.start(&words(&line)).wait_for(&expected);
        }
    }
}

#[test]
fn the_beginning_of_a_logos_fork_is_found_beyond_one_list_of_ids() {
    let chain = LongChain::of_height(HEIGHT);
    let slow_finality =
        |chain: LongChain| chain.serve_with_final_depth(1_000, Roughness::default());
    let peers = [slow_finality(chain)];
    let local = slow_finality(LongChain {
        fork: HEIGHT - 800,
        ..chain
    });
    let line = line("--wire logos --every-ms 50", &local, &peers);
    trellis()
        .start(&words(&line))
        .wait_for("forked, 800 blocks above");
}

#[test]
fn a_logos_fork_that_grows_slowly_is_found_although_its_slots_are_not_final() {
    let (trellis, peers) = (trellis(), peers(&Roughness::default()));
    // The last one has a later slot than the head of the peers.
    for (missed, behind) in [(200, 203), (5_000, 5_003), (200, 199)] {
        let local = near(LongChain {
            fork: 1_000_000,
            missed,
            ..LongChain::of_height(HEIGHT - behind)
        });
        let line = line("--wire logos --every-ms 50", &local, &peers);
        trellis.start(&words(&line)).wait_for("forked");
    }
}

#[test]
fn neither_a_node_far_ahead_nor_one_far_behind_is_synced() {
    let (trellis, peers) = (trellis(), peers(&Roughness::default()));
    for app in APPS {
        let options = format!("--app {app} --every-ms 50 --json");
        let ahead = near(LongChain::of_height(HEIGHT + 5_000));
        let printed = trellis.call(&words(&line(
            &format!("{options} --within 10s"),
            &ahead,
            &peers,
        )));
        printed.assert(3, &["lacks its last 5000 blocks"]);
        let behind = near(LongChain::of_height(5));
        let mut check = trellis.start(&words(&line(&options, &behind, &peers)));
        check.wait_for("1999995 blocks behind");
    }
}

#[test]
fn pruned_peers_of_another_network_are_told_by_their_chain_id() {
    let peers = peers(&Roughness {
        keeps_blocks: Some(1_000),
        ..Roughness::default()
    });
    let local = near(LongChain {
        chain_id: 5,
        fork: 0,
        ..LongChain::of_height(500)
    });
    let line = line("--app ethereum", &local, &peers);
    let says = r#"is on another network: its chain id is "5", that of the peers is "1""#;
    trellis().call(&words(&line)).assert(4, &[says]);
}

#[test]
fn another_chain_id_is_another_network_even_with_the_same_blocks() {
    let peers = peers(&Roughness::default());
    let local = near(LongChain {
        chain_id: 5,
        ..LongChain::of_height(HEIGHT)
    });
    for app in APPS {
        let line = line(&format!("--app {app}"), &local, &peers);
        trellis()
            .call(&words(&line))
            .assert(4, &["its chain id is"]);
    }
}

#[test]
fn the_time_limit_applies_to_one_request_and_can_be_changed() {
    let peers = peers(&Roughness {
        delay: Duration::from_millis(300),
        needs_user_agent: true,
        ..Roughness::default()
    });
    let (trellis, local) = (trellis(), near(LongChain::of_height(HEIGHT)));
    for app in APPS {
        let impatient = line(
            &format!("--app {app} --answer-within 100ms"),
            &local,
            &peers,
        );
        let mut check = trellis.start(&words(&impatient));
        check.wait_for("no answer within 100ms");
    }
    let patient = line("--app ethereum --answer-within 2s", &local, &peers);
    trellis.ok(&words(&patient));
}

#[test]
fn progress_prints_only_changes() {
    let [one, other, _] = peers(&Roughness::default());
    let locked = LongChain::of_height(HEIGHT).serve(Roughness {
        forbidden: vec!["/".to_owned()],
        ..Roughness::default()
    });
    let local = near(LongChain::of_height(HEIGHT - 100));
    let options = "--wire logos --every-ms 50 --within 7s";
    let printed = trellis().call(&words(&line(options, &local, &[one, other, locked])));
    printed.assert(1, &["is 100 blocks behind"]);
    for part in ["not authorised", "100 to go"] {
        assert_eq!(printed.out.matches(part).count(), 1, "{printed:?}");
    }
}

#[test]
fn a_geth_without_a_final_block_or_eth_syncing_has_a_height_but_no_mode() {
    let node = LongChain::of_height(20).serve(Roughness {
        has_no_final_block: true,
        disabled: vec!["eth_syncing".to_owned()],
        ..Roughness::default()
    });
    let steps = format!(
        "Given the application is \"ethereum\"
        And external nodes:\n| node | url |\n| NODE_1 | {} |
        When the nodes are ready
        Then NODE_1 is at height 20 in 30 seconds
        And NODE_1 is exactly at height 21",
        node.url()
    );
    let parts = ["(height 20), nothing final", "it refuses chain.syncing"];
    assert_steps(&trellis(), &steps, 1, &parts);
}
