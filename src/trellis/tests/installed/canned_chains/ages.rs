//! Halted networks whose heads have no time, and chains that are empty or do not begin with block 0.

use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::{Instant, UNIX_EPOCH},
};

use serde_json::{Value, json};
use test_support::trellis_command::TrellisCommand;

use super::{Chain, arguments, assert_steps, check, external, peer_id, serve, trellis, with_file};

const TABLE: &str = "image = 'none'
    ports.http = 80
    [chain]
    head = 'GET /head | .id'
    at_height = 'GET /at/{{ height }} | .id'
    block = 'GET /block/{{ id }} | {parent, height, time}'
    mine = 'GET /mine'
    steady = true";
const DAY_S: u64 = 86_400;
const SYNCED: &str = r#""verdict":"synced""#;
const STALLED: &str = r#""why":"stalled""#;

/// A node of [`TABLE`] with the blocks from `first` on. With the `age_s` of its head, each seventh block has a time.
/// Its rate limit refuses the second call to mine.
fn described(chain: Chain, first: u64, age_s: Option<u64>) -> String {
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    let top = AtomicU64::new(chain.top);
    let calls_to_mine = AtomicU64::new(0);
    serve(move |path, _| {
        let chain = Chain {
            top: top.load(Relaxed),
            ..chain
        };
        let height = match path.rsplit_once('/') {
            Some(("", "head")) => {
                return json!({"id": (chain.top >= first).then(|| chain.id(chain.top))});
            }
            Some(("", "mine")) if calls_to_mine.fetch_add(1, Relaxed) == 1 => {
                return json!({"error": {"code": -32005, "message": "limit exceeded"}});
            }
            Some(("", "mine")) => return json!({"height": top.fetch_add(1, Relaxed) + 1}),
            Some(("/at", height)) => height.parse().ok(),
            Some(("/block", id)) => chain.height(id),
            _ => None,
        };
        let Some(height) = height.filter(|it| (first..=chain.top).contains(it)) else {
            return Value::Null;
        };
        let parent = if height > first {
            chain.id(height - 1)
        } else {
            String::new()
        };
        let time = age_s
            .filter(|_| height % 7 == 0)
            .map(|age_s| now - age_s - 30 * (chain.top - height));
        json!({"id": chain.id(height), "parent": parent, "height": height, "time": time})
    })
}

/// A Logos node with a block in each hundredth slot. It does not say that a slot takes a second.
fn logos(age_s: u64) -> String {
    let chain = Chain::up_to(40);
    let node = peer_id();
    let began = Instant::now();
    serve(
        move |path, _| match path.split('?').next().unwrap_or_default() {
            "/cryptarchia/info" => json!({"phase": "Following", "cryptarchia_info": {
            "tip": chain.id(40), "slot": 4_000, "height": 40, "state": "Online",
            "lib": chain.id(0), "lib_slot": 0}}),
            "/time/info" => json!({"current_slot": 4_000 + age_s + began.elapsed().as_secs()}),
            "/chain/id" => json!({"chain_id": "one"}),
            "/network/info" => json!({"peer_id": node, "n_peers": 1}),
            "/cryptarchia/headers" => json!([chain.id(40)]),
            path => {
                let id = path.strip_prefix("/cryptarchia/blocks/");
                let height = id.and_then(|it| chain.height(it)).filter(|it| *it > 0);
                json!(height.map(|height| {
                    let header =
                        json!({"parent_block": chain.id(height - 1), "slot": 100 * height});
                    json!({"header": header, "transactions": []})
                }))
            }
        },
    )
}

#[track_caller]
fn assert_reports(trellis: &TrellisCommand, options: &str, local: &str, peer: String, part: &str) {
    let options = format!("{options} --json --every-ms 50");
    trellis
        .start(&arguments(&options, local, &[peer]))
        .wait_for(part);
}

#[test]
fn a_head_gets_its_age_from_an_ancestor_or_from_the_local_node() {
    let trellis = with_file(TABLE);
    let node = |age_s| described(Chain::up_to(145), 0, age_s);
    for (age_s, part) in [(0, SYNCED), (DAY_S, STALLED)] {
        for (local, peer) in [(None, Some(age_s)), (Some(age_s), None)] {
            assert_reports(&trellis, "--app mine", &node(local), node(peer), part);
        }
    }
}

#[test]
fn a_head_that_is_dated_tomorrow_does_not_show_that_the_chain_is_live() {
    let steady = TABLE.replace("time}", "time: (.time + 86400)}");
    let on_demand = steady.replace("steady = true", "steady = false");
    let node = || described(Chain::up_to(14), 0, Some(0));
    for (table, within, code) in [(steady, "4s", 3), (on_demand, "60s", 0)] {
        let options = format!("--app mine --every-ms 50 --within {within}");
        check(&with_file(&table), &options, &node(), &[node()])
            .assert(code, &["23 hours in the future"]);
    }
}

#[test]
fn a_stated_block_time_replaces_the_measured_one() {
    // The blocks came every 30 seconds, up to 5 minutes ago.
    let node = || described(Chain::up_to(140), 0, Some(300));
    for (stated, part) in [
        ("block_time = '10m'", SYNCED),
        ("block_time = '2s'", STALLED),
    ] {
        let trellis = with_file(&format!("{TABLE}\n{stated}"));
        assert_reports(&trellis, "--app mine", &node(), node(), part);
    }
    let trellis = trellis();
    trellis.ok(&["init", "logos"]);
    trellis.write(
        "apps/mine.toml",
        "extends = 'logos.toml'\nvalues.block_time = '2s'",
    );
    assert_reports(&trellis, "--app mine", &logos(300), logos(300), STALLED);
}

#[test]
fn new_blocks_with_old_dates_pass_only_on_a_chain_that_is_not_steady() {
    let began = Instant::now();
    let node = || {
        serve(move |path, _| {
            let chain = Chain::up_to(100 + began.elapsed().as_secs());
            let height = match path.rsplit_once('/') {
                Some(("/at", height)) => height.parse().ok(),
                Some(("/block", id)) => chain.height(id),
                _ => Some(chain.top),
            };
            json!(height.map(|height: u64| {
                let parent = height.checked_sub(1).map(|it| chain.id(it));
                json!({"id": chain.id(height), "parent": parent, "height": height, "time": 1_700_000_000 + height})
            }))
        })
    };
    let (by_default, _) = TABLE.split_once("mine =").unwrap();
    for (steady, part) in [("", STALLED), ("steady = false", SYNCED)] {
        let trellis = with_file(&format!("{by_default}{steady}"));
        assert_reports(&trellis, "--app mine", &node(), node(), part);
    }
}

#[test]
fn heads_that_grow_far_faster_than_the_stated_pace_are_a_download() {
    let began = Instant::now();
    let node = || {
        serve(move |path, _| {
            let chain = Chain::up_to(1 + u64::try_from(began.elapsed().as_millis()).unwrap());
            let height = match path.rsplit_once('/') {
                Some(("/at", height)) => height.parse().ok(),
                Some(("/block", id)) => chain.height(id),
                _ => Some(chain.top),
            };
            json!(height.map(|height: u64| {
                let parent = height.checked_sub(1).map(|it| chain.id(it));
                json!({"id": chain.id(height), "parent": parent, "height": height})
            }))
        })
    };
    for (pace, within, code) in [("1m", "5s", 3), ("1ms", "60s", 0)] {
        let trellis = with_file(&format!("{TABLE}\nblock_time = '{pace}'"));
        let options = format!("--app mine --every-ms 100 --within {within}");
        check(&trellis, &options, &node(), &[node()]).assert(code, &[]);
    }
}

#[test]
fn the_current_slot_alone_tells_a_halted_logos_network() {
    for (age_s, options, part) in [
        (DAY_S, "--wire logos", STALLED),
        (DAY_S, "--wire logos --stall-after 10d", SYNCED),
        (300, "--wire logos", SYNCED),
    ] {
        assert_reports(&trellis(), options, &logos(age_s), logos(age_s), part);
    }
}

#[test]
fn a_node_without_a_block_is_behind_and_a_misspelt_filter_is_named() {
    let node = |top| described(Chain::up_to(top), 1, Some(0));
    for (filter, part) in [
        ("/head | .id", r#""state":"behind""#),
        ("/head | .di", "chain.head: no id"),
    ] {
        let trellis = with_file(&TABLE.replace("/head | .id", filter));
        assert_reports(&trellis, "--app mine", &node(0), node(2), part);
    }
}

#[test]
fn a_node_without_a_block_has_height_0_and_can_mine() {
    let steps = format!(
        "{}
        Then NODE_1 is exactly at height 0
        When I mine 2 blocks on NODE_1
        Then NODE_1 is exactly at height 2",
        external("mine", &described(Chain::up_to(0), 1, None))
    );
    assert_steps(&with_file(TABLE), &steps, 0, &["1 passed"]);
}

#[test]
fn a_block_without_a_parent_identifies_the_network_at_any_height() {
    for first in [1, 613] {
        let reset = described(Chain { top: 700, fork: 0 }, first, Some(0));
        let local = described(Chain::up_to(800), first, Some(0));
        let options = "--app mine --every-ms 50 --within 30s";
        check(&with_file(TABLE), options, &local, &[reset]).assert(4, &["another network"]);
    }
}

#[test]
fn a_reset_network_is_told_from_a_fork_without_requests_by_height() {
    let trellis = with_file(&TABLE.replace("at_height =", "# at_height ="));
    let node = |top, fork| described(Chain { top, fork }, 1, Some(0));
    let local = described(Chain::up_to(600), 1, Some(0));
    let options = "--app mine --every-ms 50 --within 60s";
    check(&trellis, options, &local, &[node(20, 0)]).assert(4, &["another network"]);
    let forked = r#""verdict":"forked""#;
    assert_reports(&trellis, "--app mine", &local, node(600, 590), forked);
}

#[test]
fn an_unknown_cluster_is_an_invalid_argument() {
    let printed = check(
        &trellis(),
        "--wire logos",
        "up:one",
        &["up:other".to_owned()],
    );
    printed.assert(2, &["there is no cluster"]);
}
