//! Networks that must fail, each beside the most similar one that must pass. Real clients, in paused time.

use std::time::{Duration, UNIX_EPOCH};

use super::{
    interfaces::{INTERVAL, Node, blocks, dated_blocks},
    properties::{APPS, TOP, check, check_with},
};

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs()
}

fn apps_with_times() -> impl Iterator<Item = &'static str> {
    APPS.into_iter().filter(|it| *it != "substrate")
}

/// A node and a peer whose head has this `age`, after blocks that came `every` so often, but for one `gap` before a height.
fn network(top: usize, age: u64, every: u64, (before, gap): (u64, u64)) -> [Node; 2] {
    let (now, head) = (now(), top as u64);
    // Logos nodes take their current slot from the last block, which they do not serve.
    let time = |height| match head.checked_sub(height) {
        Some(depth) => now - age - depth * every - gap * u64::from(height < before),
        None => now,
    };
    let blocks = dated_blocks(time, head + 1, u64::MAX);
    [0, 1].map(|id| Node::new(&blocks, id, top))
}

fn current() -> [Node; 2] {
    network(TOP, 0, INTERVAL, (0, 0))
}

async fn assert_check(app: &str, nodes: &[Node], code: u8, part: &str) {
    let (found, text, _) = check(app, nodes, None).await;
    assert!(
        found == code && text.contains(part),
        "{app}: {found}: {text}"
    );
}

#[tokio::test(start_paused = true)]
async fn an_earlier_gap_does_not_excuse_a_halt() {
    for app in apps_with_times() {
        for (top, gap) in [(TOP, (196, DAY)), (29, (2, 365 * DAY)), (4, (2, 365 * DAY))] {
            assert_check(app, &network(top, 2 * HOUR, 6, gap), 3, "stall").await;
            assert_check(app, &network(top, 6, 6, gap), 0, "").await;
        }
        let slow = network(TOP, 1_500, 600, (196, DAY));
        assert_check(app, &slow, 0, "25 minutes old").await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_overdue_block_must_come_and_the_node_must_have_the_last_one() {
    for app in apps_with_times() {
        let [local, peer] = current();
        let stopped = Node {
            top: TOP - 1,
            ..local
        };
        for (nodes, right, part) in [
            (current(), 0, "confirmed by"),
            (
                network(TOP, 30, INTERVAL, (0, 0)),
                3,
                "the next block is overdue",
            ),
            ([stopped, peer], 1, "1 blocks behind"),
        ] {
            let (code, text, _) = check_with(app, &nodes, None, None).await;
            assert!(
                code == right && text.contains(part),
                "{app}: {code}: {text}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_must_have_the_final_block_of_its_peers() {
    for (app, own, theirs) in [
        ("devchain", "slot 1200", "slot 2040"),
        ("ethereum", "height 100", "height 170"),
        ("substrate", "height 100", "height 170"),
    ] {
        let [local, peer] = current();
        let stuck = |node: &Node| Node {
            final_stuck: Some(100),
            ..node.clone()
        };
        let both = format!("has its final block at {theirs}, while that of the node is at {own}");
        assert_check(app, &[stuck(&local), peer.clone()], 3, &both).await;
        assert_check(app, &[stuck(&local), stuck(&peer)], 0, own).await;
        assert_check(
            app,
            &[local, peer],
            0,
            &format!("the final block is at {theirs}"),
        )
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_chain_id_does_not_excuse_a_halt() {
    for chain_id in [1_337, 31_337] {
        for (age, code) in [(2 * HOUR, 3), (2, 0)] {
            let nodes = network(TOP, age, 2, (0, 0)).map(|it| Node { chain_id, ..it });
            assert_check("ethereum", &nodes, code, "").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_balancer_that_chooses_by_connection_shows_both_of_its_nodes() {
    let [local, peer] = current();
    let at = |node: &Node, top, other_top| Node {
        top,
        other_top,
        ..node.clone()
    };
    for app in apps_with_times() {
        let behind = [at(&local, TOP - 10, None), at(&peer, TOP - 10, Some(TOP))];
        assert_check(app, &behind, 1, "10 blocks behind").await;
        let synced = [local.clone(), at(&peer, 100, Some(TOP))];
        assert_check(app, &synced, 0, "").await;

        let half_dead = [at(&local, TOP, Some(100)), peer.clone()];
        let (code, text, _) = check(app, &half_dead, None).await;
        assert_ne!(code, 0, "{app}: {text}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_longer_branch_prevents_a_pass_until_it_has_ended() {
    let [local, peer] = current();
    let ally = Node {
        peer_id: 2,
        ..peer.clone()
    };
    for (age, code, part) in [
        (0, 3, "is on another branch, which is 100 blocks longer"),
        (DAY, 0, "with 100 more blocks, is on another branch"),
    ] {
        let branch = blocks(now() - age - 300 * INTERVAL, 300, 180);
        let other = Node {
            delay: Duration::from_millis(200),
            ..Node::new(&branch, 3, 300)
        };
        let nodes = [local.clone(), peer.clone(), ally.clone(), other];
        assert_check("ethereum", &nodes, code, part).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_pruned_node_with_older_blocks_above_those_of_the_peers_has_another_chain() {
    let [_, peer] = current();
    let peer = Node {
        lowest: 100,
        ..peer
    };
    for (age, code, part) in [(DAY, 1, "forked"), (0, 3, "lacks its last 800 blocks")] {
        let own = blocks(now() - age - 1_000 * INTERVAL, 1_000, 1);
        let local = Node {
            lowest: 900,
            ..Node::new(&own, 0, 1_000)
        };
        assert_check("ethereum", &[local, peer.clone()], code, part).await;
    }
}
