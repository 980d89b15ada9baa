//! The time and the requests that `trellis sync-check` needs with three peers at 300 ms and 5 requests a second.
//!
//! `cargo bench -p trellis --all-features --bench sync --profile dev`. The baseline is the same check with near peers.
//! The chain has 2,000,000 blocks, and a new one every two seconds.

use std::{
    io::{BufRead as _, BufReader},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use test_support::long_chain::{LongChain, LongChainNode, Roughness};

const ROUNDS: usize = 3;

/// Each case with the height of the fork, and the text that ends it.
const CASES: [(&str, u64, &str); 3] = [
    ("synced", u64::MAX, r#""verdict":"synced""#),
    ("forked, 1,000,000 deep", 1_000_000, r#""verdict":"forked""#),
    ("the block of that fork", 1_000_000, "(height 1000000)"),
];

fn main() {
    let rough = Roughness {
        delay: Duration::from_millis(300),
        requests_per_second: Some(5),
        ..Roughness::default()
    };
    // Logos nodes cannot give the height of an old block.
    for (app, cases) in [("devchain", &CASES[..2]), ("ethereum", &CASES[..])] {
        for (name, fork, text) in cases {
            let worst = |roughness: &Roughness| {
                let rounds = (0..ROUNDS).map(|_| measure(app, *fork, text, roughness));
                rounds.fold((0.0, 0), |worst, it| (it.0.max(worst.0), it.1.max(worst.1)))
            };
            let ((near, _), (seconds, requests)) = (worst(&Roughness::default()), worst(&rough));
            let ratio = seconds / near;
            println!(
                "{app:<9} {name:<23} {seconds:>4.1} s  {requests:>2} requests to a peer  {ratio:>5.1} times near peers ({near:.1} s)"
            );
        }
    }
}

/// The seconds until the check prints `text`, and the most requests that a peer got.
fn measure(app: &str, fork: u64, text: &str, roughness: &Roughness) -> (f64, u64) {
    let chain = LongChain {
        block_time: Duration::from_secs(2),
        ..LongChain::of_height(2_000_000)
    };
    let local = LongChain { fork, ..chain }.serve(Roughness::default());
    let peers = [(); 3].map(|()| chain.serve(roughness.clone()));
    let began = Instant::now();
    let mut check = Command::new(env!("CARGO_BIN_EXE_trellis"))
        .args(["sync-check", "--json", "--within", "1m", "--app", app])
        .args(["--local", &local.url(), "--public"])
        .args(peers.each_ref().map(LongChainNode::url))
        .stdout(Stdio::piped())
        .spawn()
        .expect("the command starts");
    let mut lines = BufReader::new(check.stdout.take().expect("it is piped")).lines();
    let is_reached = lines.any(|line| line.is_ok_and(|line| line.contains(text)));
    let requests = peers.iter().map(LongChainNode::requests).max();
    let result = (began.elapsed().as_secs_f64(), requests.unwrap_or(0));
    check.kill().and_then(|()| check.wait()).expect("it ends");
    assert!(is_reached, "{app}: no line has {text}");
    result
}
