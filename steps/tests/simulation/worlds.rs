//! The real cluster, timeline, clients, watcher, load and claims against seeded worlds, in paused time.
//!
//! `world` draws a world from its seed, `nodes` answers for it and keeps the ground truth, `backend` runs those nodes, and `script` does what a feature would.
//! `TRELLIS_TEST_WORLDS` sets the number of worlds, and `TRELLIS_TEST_WORLD` repeats one.

mod backend;
mod nodes;
mod script;
mod world;

use std::{collections::BTreeMap, env, iter, num::NonZeroUsize, ops::Range, sync::Mutex, thread};

use tokio::runtime::Builder;
use trellis_domain::VerdictKind;
use trellis_runtime::Journal;

use self::{
    nodes::{Nodes, Truth},
    world::{Bug, Subject, World},
};
use crate::StepResult;

const WORLDS: u64 = 320;

fn run(world: &World) -> (Nodes, Journal, StepResult) {
    let runtime = Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    runtime.block_on(async {
        let nodes = Nodes::new(world.clone());
        let journal = Journal::default();
        let verdict = Box::pin(script::play(world, &nodes, journal.clone())).await;
        (nodes, journal, verdict)
    })
}

fn is_right(world: &World, truth: Truth, verdict: &StepResult) -> bool {
    let Err(error) = verdict else {
        return truth != Truth::False;
    };
    match error.kind() {
        Some(VerdictKind::Violation) => matches!(truth, Truth::False | Truth::Either),
        Some(VerdictKind::Environment) => world.has_long_stall(),
        // A dequeue without an answer may have taken a missing message.
        Some(VerdictKind::Inconclusive) if world.subject == Subject::Queues => {
            matches!(truth, Truth::Either | Truth::Hidden)
        }
        // Only these bugs keep the evidence from Trellis.
        Some(VerdictKind::Inconclusive) => {
            truth != Truth::True
                && matches!(
                    world.bug,
                    Some(Bug::HiddenLeader | Bug::RefusesAfterRestart)
                )
        }
        _ => false,
    }
}

/// Each world has a runtime and a clock of its own, so worlds can run side by side.
fn on_all_cores(seeds: Range<u64>, check: impl Fn(u64) + Sync) {
    let seeds = Mutex::new(seeds);
    let next_seed = || seeds.lock().unwrap().next();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, NonZeroUsize::get) {
            scope.spawn(|| iter::from_fn(next_seed).for_each(&check));
        }
    });
}

#[test]
fn each_world_gets_its_verdict() {
    let number = |name| env::var(name).ok().map(|it| it.parse::<u64>().unwrap());
    let first = number("TRELLIS_TEST_WORLD");
    let count = number("TRELLIS_TEST_WORLDS").unwrap_or(first.map_or(WORLDS, |_| 1));
    let first = first.or(number("TRELLIS_TEST_SEED")).unwrap_or(0);
    let seen = Mutex::new(BTreeMap::<_, u64>::new());
    let wrong = Mutex::new(Vec::new());
    on_all_cores(first..first + count, |seed| {
        let world = World::of(seed);
        let (nodes, _, verdict) = run(&world);
        let truth = nodes.truth();
        if !is_right(&world, truth, &verdict) {
            println!(
                "TRELLIS_TEST_WORLD={seed}: the claim is {truth:?}, and the verdict {verdict:?}\n{world:?}"
            );
            wrong.lock().unwrap().push(seed);
        }
        let mut seen = seen.lock().unwrap();
        *seen.entry((world.subject, truth)).or_default() += 1;
    });
    let seen = seen.into_inner().unwrap();
    let wrong = wrong.into_inner().unwrap();
    println!("{seen:?}");
    assert_eq!(seen.values().sum::<u64>(), count);
    assert!(wrong.is_empty(), "wrong verdicts in the worlds {wrong:?}");
}

#[test]
fn a_seed_replays_the_same_events() {
    for world in (0..10).map(World::of) {
        let [one, other] = [(); 2].map(|()| {
            let (nodes, journal, verdict) = run(&world);
            let events = journal.entries().iter().map(ToString::to_string).collect();
            [nodes.requests(), events, vec![format!("{verdict:?}")]].concat()
        });
        assert_eq!(
            one.iter().zip(&other).find(|(one, other)| one != other),
            None,
            "{world:?}"
        );
        assert_eq!(one.len(), other.len());
    }
}
