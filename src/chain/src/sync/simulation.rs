//! The check against ground truth, in seeded worlds on paused time.
//!
//! `TRELLIS_TEST_WORLDS=100000` runs more of them, and `TRELLIS_TEST_WORLD=SEED` one.

mod node;
mod world;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::{sync::Notify, time::sleep};

use self::{
    node::{Access, Backend, Network, Progress, SimulatedNode},
    world::{Outcome, World},
};
use super::{SyncCheck, SyncProgress, Verdict};
use crate::ChainSource;

/// The time in which the true verdict must arrive.
const WITHIN: Duration = Duration::from_mins(2);
/// How long a check goes on after the true verdict, in which it could give a false one.
const AFTERWARDS: Duration = Duration::from_secs(8);
/// The length of a check that need not reach any verdict.
const UNDECIDABLE_FOR: Duration = Duration::from_secs(25);

fn outcome(progress: &SyncProgress) -> Option<Outcome> {
    match progress.verdict.verdict {
        Verdict::Synced => Some(Outcome::Synced),
        Verdict::Forked => Some(Outcome::Forked),
        Verdict::OtherNetwork { .. } => Some(Outcome::OtherNetwork),
        Verdict::NotYet => Some(Outcome::NotYet),
        Verdict::NoTarget(_) => None,
    }
}

/// Runs the check in one world, and returns the verdict that it had to reach.
async fn simulate(seed: u64) -> Result<Option<Outcome>, String> {
    let world = World::generate(seed);
    let expected = world.expected();
    let check = world.check(expected.map_or(UNDECIDABLE_FOR, |_| WITHIN));
    let (reached, mut has_reached) = (Notify::new(), false);
    let (mut wrong, mut last) = (None, None);
    let run = check.run(|progress| {
        let outcome = outcome(progress);
        if outcome.is_some_and(|it| !world.is_true(it, progress.elapsed)) {
            wrong.get_or_insert_with(|| progress.clone());
        }
        if expected.is_some() && outcome == expected {
            has_reached = true;
            reached.notify_one();
        }
        last = Some(progress.clone());
    });
    tokio::select! {
        biased;
        _ = run => {}
        () = async { reached.notified().await; sleep(AFTERWARDS).await } => {}
    }
    let describe = |it: SyncProgress| format!("at {:?}: {}\n{world:?}", it.elapsed, it.verdict);
    match (wrong, last) {
        (Some(wrong), _) => Err(format!("seed {seed}: a false verdict {}", describe(wrong))),
        (None, Some(last)) if expected.is_some() && !has_reached => {
            Err(format!("seed {seed}: not {expected:?} {}", describe(last)))
        }
        _ => Ok(expected),
    }
}

#[tokio::test(start_paused = true)]
async fn no_verdict_is_false_and_a_healthy_majority_gives_the_true_one() {
    let number = |name| std::env::var(name).ok().map(|it| it.parse().unwrap());
    let seeds = match number("TRELLIS_TEST_WORLD") {
        Some(seed) => seed..seed + 1,
        None => 0..number("TRELLIS_TEST_WORLDS").unwrap_or(500),
    };
    let (mut counts, mut failures) = (BTreeMap::new(), Vec::new());
    for seed in seeds.clone() {
        match simulate(seed).await {
            Ok(expected) => *counts.entry(expected).or_insert(0_u64) += 1,
            Err(failure) => failures.push(failure),
        }
    }
    println!("worlds by their true verdict: {counts:?}");
    let all = failures.iter().filter_map(|it| it.lines().next());
    let all = all.take(20).collect::<Vec<_>>().join("\n");
    let count = failures.len();
    assert!(count == 0, "{}\n{count} failures:\n{all}", failures[0]);
    assert!(seeds.count() == 1 || counts.len() == 5, "{counts:?}");
}

#[tokio::test(start_paused = true)]
async fn one_high_head_outweighs_a_long_row_of_stale_ones() {
    let network = Network {
        height: 1_000,
        block_time: Duration::from_secs(12),
        reorg: None,
    };
    let stale = Backend {
        progress: Progress::Stuck { behind: 100 },
        ..Backend::HEALTHY
    };
    let mut backends = vec![stale; 40];
    // It gets the first request.
    backends[1] = Backend::HEALTHY;
    let node = |id, backends| -> Arc<dyn ChainSource> {
        SimulatedNode::new(id, network, backends, Access::default())
    };
    let check = SyncCheck::new(vec![node(0, vec![stale])], vec![node(1, backends)], WITHIN);

    let verdict = check.run(|_| {}).await.progress.verdict;

    assert_eq!(verdict.verdict, Verdict::NotYet, "{verdict}");
}
