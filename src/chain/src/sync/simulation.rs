//! The check against ground truth, in seeded worlds on paused time.
//!
//! `TRELLIS_TEST_WORLDS=100000` runs more of them, from `TRELLIS_TEST_SEED` on, and `TRELLIS_TEST_WORLD=SEED` one.

mod chain;
mod node;
mod sentences;
mod staying;
mod truth;
mod world;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use sha2::{Digest as _, Sha256};
use tokio::{sync::Notify, time::sleep};

use self::{
    chain::{Backend, History, Network, Progress},
    node::{Access, SimulatedNode},
    truth::Outcome,
    world::World,
};
use super::{SyncCheck, SyncProgress, Verdict};
use crate::ChainSource;

/// The default number of worlds.
const WORLDS: u64 = 1_000;
/// Tidy worlds of longer runs that once got no verdict.
const RARE_WORLDS: [u64; 8] = [
    16_134, 17_554, 23_435, 43_684, 46_745, 53_025, 68_377, 77_648,
];
/// The same for worlds with a past: a late node beside a forked peer, a peer that goes down early, and distant balancers.
const RARE_ROUGH_WORLDS: [u64; 4] = [20_057, 92_860, 68_026, 93_635];
/// The time in which the true verdict must arrive.
const WITHIN: Duration = Duration::from_mins(2);
/// How long a check goes on after the true verdict, in which it could give a false one.
const AFTERWARDS: Duration = Duration::from_secs(8);
/// The length of a check that need not reach any verdict.
const UNDECIDABLE_FOR: Duration = Duration::from_secs(25);
/// The share of the worlds of each kind that must reach a verdict. Most others have no healthy majority.
const DECIDED_PERCENT_MIN: u64 = 10;
/// The share of the worlds with a false verdict that no answer could have prevented.
const MISLED_PERCENT_MAX: u64 = 4;

fn outcome(progress: &SyncProgress) -> Option<Outcome> {
    match progress.verdict.verdict {
        Verdict::Synced => Some(Outcome::Synced),
        Verdict::Forked => Some(Outcome::Forked),
        Verdict::OtherNetwork { .. } => Some(Outcome::OtherNetwork),
        Verdict::NotYet => Some(Outcome::NotYet),
        Verdict::NoTarget(_) => (progress.elapsed >= WITHIN).then_some(Outcome::NoTarget),
    }
}

/// Runs the check in one world, and returns the verdict that it had to reach, and a false one that it could not avoid.
async fn simulate(world: &World) -> Result<[Option<Outcome>; 2], String> {
    let expected = world.expected();
    let check = world.check(expected.map_or(UNDECIDABLE_FOR, |_| WITHIN));
    let (reached, mut has_reached) = (Notify::new(), false);
    let (mut wrong, mut last) = (None, None);
    let mut misled = None;
    let run = check.conclude(|progress| {
        let outcome = outcome(progress);
        match outcome.filter(|it| !world.is_true(*it, progress.elapsed)) {
            Some(outcome) if world.is_undecidable(outcome, progress.elapsed) => {
                misled = Some(outcome);
            }
            Some(_) => _ = wrong.get_or_insert_with(|| progress.clone()),
            None => {}
        }
        if expected.is_some() && outcome == expected {
            has_reached = true;
            reached.notify_one();
        }
        last = Some(progress.clone());
    });
    let last_line = tokio::select! {
        biased;
        conclusion = run => Some(conclusion.text),
        () = async { reached.notified().await; sleep(AFTERWARDS).await } => None,
    };
    let last = last.expect("a check reports");
    let text = last_line.unwrap_or_else(|| last.verdict.to_string());
    let problem = if let Some(wrong) = wrong {
        format!("a false verdict at {:?}: {}", wrong.elapsed, wrong.verdict)
    } else if expected.is_some() && !has_reached {
        format!("not {expected:?}: {text}")
    } else if let Some(truth) = world.false_sentence(&text, &last) {
        format!("a false sentence, since {truth}: {text}")
    } else {
        return Ok([expected, misled]);
    };
    Err(format!("{problem}\n{world:?}"))
}

#[tokio::test(start_paused = true)]
async fn no_verdict_is_false_and_a_healthy_majority_gives_the_true_one() {
    let number = |name| std::env::var(name).ok().map(|it| it.parse().unwrap());
    let first = number("TRELLIS_TEST_SEED").unwrap_or(0);
    let seeds = match number("TRELLIS_TEST_WORLD") {
        Some(seed) => seed..seed + 1,
        None => first..first + number("TRELLIS_TEST_WORLDS").unwrap_or(WORLDS),
    };
    let mut kinds: BTreeMap<&str, BTreeMap<Option<Outcome>, u64>> = BTreeMap::new();
    let (mut undecidable, mut failures) = (BTreeMap::new(), Vec::new());
    for seed in seeds.clone() {
        let world = World::generate(seed);
        match simulate(&world).await {
            Ok([expected, misled]) => {
                for (kind, _) in world.kinds().into_iter().filter(|it| it.1) {
                    *kinds.entry(kind).or_default().entry(expected).or_default() += 1;
                }
                if let Some(outcome) = misled {
                    *undecidable.entry(outcome).or_insert(0_u64) += 1;
                }
            }
            Err(failure) => failures.push(format!("seed {seed}: {failure}")),
        }
    }
    for (kind, counts) in &kinds {
        println!("{kind}: worlds by the verdict that they must reach: {counts:?}");
    }
    println!("undecidable worlds by their false verdict: {undecidable:?}");
    let shown = failures[..failures.len().min(30)].join("\n\n");
    assert!(failures.is_empty(), "{} failures:\n{shown}", failures.len());
    let worlds = seeds.end - seeds.start;
    // With a few worlds or a fresh seed, the shares would depend on luck.
    if seeds.start == 0 && worlds >= WORLDS {
        assert_eq!((kinds.len(), kinds["all"].len()), (14, 6), "{kinds:?}");
        for (kind, counts) in &kinds {
            let all: u64 = counts.values().sum();
            let decided = all - counts.get(&None).unwrap_or(&0);
            assert!(
                100 * decided >= DECIDED_PERCENT_MIN * all,
                "{kind}: {counts:?}"
            );
        }
        let misled: u64 = undecidable.values().sum();
        assert!(
            100 * misled <= MISLED_PERCENT_MAX * worlds,
            "{undecidable:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn rare_worlds_get_their_verdicts() {
    let rough = RARE_ROUGH_WORLDS.map(World::generate);
    let rare = RARE_WORLDS.map(World::tidy).into_iter();
    let worlds: Vec<_> = rare.chain(rough).collect();
    let text = format!("{worlds:?}");
    assert_eq!(
        hex::encode(&Sha256::digest(&text)[..8]),
        "e09fcc62e0fe6299",
        "the generator has replaced these worlds; keep them, unless only their description has changed:\n{text}"
    );
    for world in &worlds {
        if let Err(failure) = simulate(world).await {
            panic!("{failure}");
        }
    }
}

/// Makes nodes of `network` from their ids and backends.
fn near_nodes(network: Network) -> impl Fn(u8, Vec<Backend>) -> Arc<dyn ChainSource> {
    move |id, backends| SimulatedNode::new(id, network, backends, Access::default())
}

#[tokio::test(start_paused = true)]
async fn one_high_head_outweighs_a_long_row_of_stale_ones() {
    let network = Network::plain(Duration::from_secs(12));
    let stale = Backend {
        progress: Progress::Stuck { behind: 100 },
        ..Backend::HEALTHY
    };
    let mut backends = vec![stale; 40];
    // It gets the first request.
    backends[1] = Backend::HEALTHY;
    let node = near_nodes(network);
    let check = SyncCheck::new(vec![node(0, vec![stale])], vec![node(1, backends)], WITHIN);

    let verdict = check.run(|_| {}).await.progress.verdict;

    assert_eq!(verdict.verdict, Verdict::NotYet, "{verdict}");
}

#[tokio::test(start_paused = true)]
async fn the_first_errors_of_the_only_current_peer_do_not_hide_its_head() {
    // The heads of the others are not old yet.
    let network = Network {
        has_times: true,
        ..Network::plain(Duration::from_mins(10))
    };
    let node = near_nodes(network);
    let stale = Backend {
        progress: Progress::Stuck { behind: 15 },
        ..Backend::HEALTHY
    };
    for (retry_after, outage_s, within_s, is_synced) in [
        (Some(1), 4, 6, false),
        (Some(30), 60, 120, false),
        (None, 10, 120, false),
        // No answer of such a peer ever shows more.
        (Some(1), 1_000, 10, true),
        (None, 1_000, 10, true),
    ] {
        let access = Access {
            retry_after,
            outage: Some((Duration::ZERO, Duration::from_secs(outage_s))),
            ..Access::default()
        };
        let current = SimulatedNode::new(3, network, vec![Backend::HEALTHY], access);
        let peers = vec![node(1, vec![stale]), node(2, vec![stale]), current];
        let within = Duration::from_secs(within_s);

        let check = SyncCheck::new(vec![node(0, vec![stale])], peers, within);
        let verdict = check.run(|_| {}).await.progress.verdict;

        assert_eq!(verdict.is_synced(), is_synced, "{access:?}: {verdict}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_current_peer_is_heard_however_many_requests_its_head_takes() {
    let network = Network {
        has_times: true,
        ..Network::plain(Duration::from_mins(10))
    };
    let stale = Backend {
        progress: Progress::Stuck { behind: 15 },
        ..Backend::HEALTHY
    };
    let [local, one, other] = [0, 1, 2].map(|id| near_nodes(network)(id, vec![stale]));
    let access = Access {
        latency: Duration::from_secs(30),
        ..Access::default()
    };
    let current = SimulatedNode::new(3, network, vec![Backend::HEALTHY], access);

    let check = SyncCheck::new(vec![local], vec![one, other, current], WITHIN);
    let verdict = check.run(|_| {}).await.progress.verdict;

    assert!(!verdict.is_synced(), "{verdict}");
}

#[tokio::test(start_paused = true)]
async fn a_balancer_whose_stale_node_gives_no_head_still_shows_a_fork() {
    let network = Network::plain(Duration::from_millis(400));
    let node = near_nodes(network);
    let stuck = |behind, fork| Backend {
        progress: Progress::Stuck { behind },
        fork,
        ..Backend::HEALTHY
    };
    let local = node(0, vec![stuck(20, Some((900, 2)))]);
    let balancer = node(1, vec![stuck(50, None), Backend::HEALTHY]);

    let check = SyncCheck::new(vec![local], vec![balancer], WITHIN);
    let verdict = check.run(|_| {}).await.progress.verdict;

    assert_eq!(verdict.verdict, Verdict::Forked, "{verdict}");
}

#[tokio::test(start_paused = true)]
async fn a_balancer_over_two_branches_confirms_neither() {
    let network = Network {
        is_quiet: true,
        ..Network::plain(Duration::from_mins(10))
    };
    let node = near_nodes(network);
    let branch = |number, behind| Backend {
        progress: Progress::Stuck { behind },
        fork: Some((900, number)),
        ..Backend::HEALTHY
    };
    for (own, other) in [(0, 0), (0, 1), (1, 0), (2, 0), (0, 50)] {
        let (own, other) = (branch(2, own), branch(3, other));
        for backends in [vec![own, other], vec![other, own], vec![own, own, other]] {
            let shown = format!("{backends:?}");
            let mut check =
                SyncCheck::new(vec![node(0, vec![own])], vec![node(1, backends)], WITHIN);
            check.rules.is_steady = false;

            let verdict = check.run(|_| {}).await.progress.verdict;

            std::assert_matches!(verdict.verdict, Verdict::NoTarget(_), "{shown}: {verdict}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_leaves_its_fork_is_synced_also_by_an_uneven_peer() {
    // The reorg puts the chain on the branch that the node has been on from the start.
    let network = Network {
        reorg: Some((Duration::from_secs(10), 1)),
        has_times: true,
        ..Network::plain(Duration::from_mins(10))
    };
    let node = near_nodes(network);
    let early = Backend {
        fork: Some((999, 1)),
        ..Backend::HEALTHY
    };
    let stale = Backend {
        progress: Progress::Stuck { behind: 100 },
        ..Backend::HEALTHY
    };
    let peer = node(1, vec![stale, Backend::HEALTHY]);
    let mut was_forked = false;

    let check = SyncCheck::new(vec![node(0, vec![early])], vec![peer], WITHIN);
    let report = check
        .run(|it| was_forked |= it.verdict.verdict == Verdict::Forked)
        .await;

    assert!(
        was_forked && report.progress.verdict.is_synced(),
        "{}",
        report.progress.verdict
    );
}

#[tokio::test(start_paused = true)]
async fn peers_that_catch_up_do_not_make_a_halted_chain_look_live() {
    let late = |behind, after_s, admits_download| Backend {
        progress: Progress::CatchesUp {
            behind,
            after: Duration::from_secs(after_s),
        },
        admits_download,
        ..Backend::HEALTHY
    };
    for (own, theirs) in [
        (Backend::HEALTHY, late(500, 20, false)),
        (Backend::HEALTHY, late(1, 20, false)),
        (late(500, 30, false), late(500, 20, false)),
        (late(500, 20, false), late(500, 20, true)),
        (late(500, 20, false), late(500, 20, false)),
        (late(2, 20, false), late(2, 20, true)),
    ] {
        for is_halted in [true, false] {
            let node = near_nodes(Network {
                is_halted,
                ..Network::plain(Duration::from_secs(12))
            });
            let peers = (1..=3).map(|id| node(id, vec![theirs])).collect();

            let check = SyncCheck::new(vec![node(0, vec![own])], peers, WITHIN);
            let verdict = check.run(|_| {}).await.progress.verdict;

            assert_eq!(
                verdict.is_synced(),
                !is_halted,
                "{own:?}, {theirs:?}: {verdict}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_block_without_a_time_counts_if_it_comes_just_before_the_limit() {
    let within = Duration::from_secs(20);
    let access = Access {
        latency: Duration::from_millis(300),
        ..Access::default()
    };
    for (block_ms, interval_s, is_synced) in
        [(19_900, 1, true), (19_900, 9, true), (25_000, 1, false)]
    {
        let network = Network::plain(Duration::from_millis(block_ms));
        let local = near_nodes(network)(0, vec![Backend::HEALTHY]);
        let [a, b, c] =
            [1, 2, 3].map(|id| SimulatedNode::new(id, network, vec![Backend::HEALTHY], access));
        let mut check = SyncCheck::new(vec![local], vec![a, b, c], within);
        check.rules.interval = Duration::from_secs(interval_s);

        let verdict = check.run(|_| {}).await.progress.verdict;

        assert_eq!(verdict.is_synced(), is_synced, "{block_ms} ms: {verdict}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_look_waits_for_peers_that_limit_the_rate_in_the_middle_of_it() {
    let network = Network::plain(Duration::from_millis(19_900));
    let open = Access {
        latency: Duration::from_millis(300),
        freshness_is_asked: true,
        ..Access::default()
    };
    for from_ms in (19_500..21_000).step_by(100) {
        let from = Duration::from_millis(from_ms);
        let limited = Access {
            outage: Some((from, from + Duration::from_millis(500))),
            retry_after: Some(1),
            ..open
        };
        let local = near_nodes(network)(0, vec![Backend::HEALTHY]);
        let [a, b, c] = [(1, open), (2, limited), (3, limited)]
            .map(|(id, access)| SimulatedNode::new(id, network, vec![Backend::HEALTHY], access));
        let check = SyncCheck::new(vec![local], vec![a, b, c], Duration::from_secs(20));

        let verdict = check.run(|_| {}).await.progress.verdict;

        assert!(verdict.is_synced(), "from {from_ms} ms: {verdict}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_branch_without_times_outweighs_stale_peers_only_until_it_is_old_too() {
    let network = Network {
        is_halted: true,
        has_times: true,
        ..Network::plain(Duration::from_secs(12))
    };
    let forked = Backend {
        fork: Some((900, 2)),
        ..Backend::HEALTHY
    };
    let access = Access {
        hides_times: true,
        ..Access::default()
    };
    // A head is old after 20 intervals.
    for (within_s, is_forked) in [(230, false), (250, true)] {
        let [local, ally] = [0, 1].map(|id| SimulatedNode::new(id, network, vec![forked], access));
        let [one, other] = [2, 3].map(|id| near_nodes(network)(id, vec![Backend::HEALTHY]));
        let within = Duration::from_secs(within_s);
        let mut check = SyncCheck::new(vec![local], vec![ally, one, other], within);
        check.rules.is_steady = false;

        let verdict = check.run(|_| {}).await.progress.verdict;

        assert_eq!(verdict.verdict == Verdict::Forked, is_forked, "{verdict}");
        assert_ne!(verdict.verdict, Verdict::Synced, "{verdict}");
    }
}

#[tokio::test(start_paused = true)]
async fn peers_whose_new_blocks_have_old_dates_do_not_stall() {
    for (is_halted, part) in [
        (false, "gets new blocks, but they are dated 10 minutes ago"),
        (true, "the peers stall"),
    ] {
        let node = near_nodes(Network {
            is_halted,
            has_times: true,
            history: History {
                fast_clock: Duration::from_mins(10),
                ..History::TIDY
            },
            ..Network::plain(Duration::from_secs(2))
        });
        let [local, peer] = [0, 1].map(|id| node(id, vec![Backend::HEALTHY]));

        let check = SyncCheck::new(vec![local], vec![peer], UNDECIDABLE_FOR);
        let text = check.conclude(|_| {}).await.text;

        assert!(
            text.starts_with("cannot tell") && text.contains(part),
            "{text}"
        );
        assert_eq!(text.contains("stall"), is_halted, "{text}");
    }
}
