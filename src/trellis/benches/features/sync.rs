//! `trellis sync-check` with three peers that respond after 300 ms, and allow 5 requests a second.

use std::time::Duration;

use test_support::long_chain::{LongChain, LongChainNode, Roughness};

use crate::{Case, Cost, Project};

pub(crate) const CASES: &[Case] = &[
    Case::new("sync check: blocks", 200_000, NEAR, |project, blocks| {
        check(project, blocks as u64, u64::MAX, r#""verdict":"synced""#)
    }),
    Case::new(
        "sync check: blocks with a fork in the middle",
        200_000,
        NEAR,
        |project, blocks| {
            check(
                project,
                blocks as u64,
                blocks as u64 / 2,
                r#""verdict":"forked""#,
            )
        },
    ),
];

const NEAR: &str = "near peers";

/// Measures the check until it prints `text`. The chain has a new block every two seconds.
fn check(project: &Project, height: u64, fork: u64, text: &str) -> [Cost; 2] {
    let distant = Roughness {
        delay: Duration::from_millis(300),
        requests_per_second: Some(5),
        ..Roughness::default()
    };
    [distant, Roughness::default()].map(|roughness| {
        let chain = LongChain {
            block_time: Duration::from_secs(2),
            ..LongChain::of_height(height)
        };
        let local = LongChain { fork, ..chain }.serve(Roughness::default());
        let peers = [(); 3].map(|()| chain.serve(roughness.clone()));
        let check = project.start_trellis(&format!(
            "sync-check --json --within 1m --app ethereum --local {} --public {}",
            local.url(),
            peers.each_ref().map(LongChainNode::url).join(" ")
        ));
        check.wait_until(|output| output.contains(text));
        if fork == u64::MAX {
            check.finish(0)
        } else {
            check.interrupt(130)
        }
    })
}
