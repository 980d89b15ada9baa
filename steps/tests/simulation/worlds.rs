//! Seeded worlds: each is a feature, an application file, and a system that knows which verdict is right.
//!
//! | system | tests |
//! | --- | --- |
//! | `nodes`, with its `world`, `script` and `truth` | load, histories and invariants on a replicated store, under faults |
//! | `register` | what a single response counts as |
//! | `service` | what the responses to load count as |
//! | `shop` | claims about the effects of steps |
//!
//! `TRELLIS_TEST_WORLDS` sets the number of worlds, and `TRELLIS_TEST_WORLD` repeats one, with its events.
//! With a number, each verdict is printed, so that two versions of the code can be compared.

mod bodies;
mod nodes;
mod register;
mod script;
mod service;
mod shop;
mod truth;
mod world;

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fmt, iter,
    num::NonZeroUsize,
    ops::Range,
    sync::Mutex,
    thread,
    time::Duration,
};

use fastrand::Rng;
use sha2::{Digest as _, Sha256};

use crate::play::{Outcome, Scenario, Verdict};

/// Half of them have a replicated store, which gets each of its bugs four times.
const WORLDS: u64 = 272;

/// A world after its scenario.
struct Played {
    subject: String,
    scenario: Scenario,
    outcome: Outcome,
    accepted: BTreeSet<Verdict>,
    /// Whether a message went missing after the claim about losses. Only the stored history is checked for that.
    has_later_loss: bool,
    /// The habits of the system and what it has done, for a failure message.
    facts: String,
    requests: Vec<String>,
}

/// The verdicts that some worlds got.
#[derive(Debug, Default)]
struct Tally {
    verdicts: BTreeMap<Verdict, u64>,
    accepting_several: u64,
}

impl Played {
    fn of(seed: u64) -> Self {
        let random = &mut Rng::with_seed(seed);
        let mut played = match seed % 10 {
            0 | 2 => register::play(random),
            6 | 8 => shop::play(random),
            4 => service::play(random),
            _ => nodes::play(usize::try_from(seed / 2).unwrap(), random),
        };
        if stalled_share(&played.outcome).is_some() {
            played.accepted.insert(Verdict::Environment);
        }
        played
    }

    /// The verdict on the stored history, if a claim about clients has decided the live one.
    fn stored_verdict(&self) -> Option<Verdict> {
        let Outcome {
            steps,
            verdict,
            stored,
            ..
        } = &self.outcome;
        // A later step shows that the preflight has passed.
        let (_, passed) = steps.split_last()?;
        let had_clients = passed.iter().any(|(step, _)| step.contains("clients keep"));
        // A history does not record the stalls of Trellis.
        (had_clients && *verdict != Verdict::Environment && !self.has_later_loss)
            .then(|| stored.as_ref().expect("clients leave a history").verdict)
    }
}

impl fmt::Display for Played {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            subject,
            scenario,
            accepted,
            facts,
            ..
        } = self;
        let Outcome {
            verdict, message, ..
        } = &self.outcome;
        writeln!(
            f,
            "{subject} accepts {accepted:?}, and got {verdict:?}: {message}"
        )?;
        writeln!(f, "\n{scenario}\n\n{facts}")
    }
}

/// The largest share that a stall of a second or more took of a time that a step states. `None` if it overlaps none.
fn stalled_share(outcome: &Outcome) -> Option<f64> {
    let stall = outcome.stall.as_ref()?;
    let length = stall.end - stall.start;
    let (_, last) = outcome.steps.last()?;
    let shares = outcome.steps.iter().filter_map(|(step, time)| {
        let end = if step.starts_with("from now on") || step.ends_with("times a second") {
            // They last beyond the steps, until the checks at the end are over.
            last.end.max(stall.end)
        } else if step.starts_with("for ") || step.contains(" within ") {
            time.end
        } else {
            return None;
        };
        (time.start..end)
            .contains(&stall.start)
            .then(|| length.div_duration_f64(end - time.start))
    });
    shares.reduce(f64::max).filter(|_| length.as_secs() > 0)
}

fn pick<T: Clone>(random: &mut Rng, all: &[T]) -> T {
    all[random.usize(..all.len())].clone()
}

/// The length of a stall, for half of the worlds.
fn draw_stall(random: &mut Rng) -> Option<Duration> {
    random
        .bool()
        .then(|| Duration::from_millis(pick(random, &[150, 150, 2_300, 20_000])))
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
    let only = number("TRELLIS_TEST_WORLD");
    let count = number("TRELLIS_TEST_WORLDS").unwrap_or(only.map_or(WORLDS, |_| 1));
    let first = only.or(number("TRELLIS_TEST_SEED")).unwrap_or(0);
    let tallies = Mutex::new(BTreeMap::<String, Tally>::new());
    let wrong = Mutex::new(BTreeSet::new());
    on_all_cores(first..first + count, |seed| {
        let played = Played::of(seed);
        let verdict = played.outcome.verdict;
        if count == 1 {
            println!("{}", played.requests.join("\n"));
            println!("{}", played.outcome.events.join("\n"));
        }
        if count != WORLDS {
            println!("world {seed}: {verdict:?} of {:?}", played.accepted);
        }
        if !played.accepted.contains(&verdict) {
            println!("TRELLIS_TEST_WORLD={seed}: {played}");
            wrong.lock().unwrap().insert(seed);
        }
        if let Some(stored) = played.stored_verdict().filter(|it| *it != verdict) {
            println!("TRELLIS_TEST_WORLD={seed}: its stored history gets {stored:?}; {played}");
            wrong.lock().unwrap().insert(seed);
        }
        let mut tallies = tallies.lock().unwrap();
        let tally = tallies.entry(played.subject).or_default();
        *tally.verdicts.entry(verdict).or_default() += 1;
        tally.accepting_several += u64::from(played.accepted.len() > 1);
    });
    let tallies = tallies.into_inner().unwrap();
    let wrong = wrong.into_inner().unwrap();
    for (subject, tally) in &tallies {
        println!("{subject}: {tally:?}");
    }
    assert!(wrong.is_empty(), "wrong verdicts in the worlds {wrong:?}");
    // With a few worlds or a fresh seed, the shares would depend on luck.
    if first == 0 && count >= WORLDS {
        for (subject, tally) in &tallies {
            let got = |verdict: Verdict| tally.verdicts.contains_key(&verdict);
            let has_red = got(Verdict::Violation) || got(Verdict::Inconclusive);
            assert!(
                got(Verdict::Pass) && has_red,
                "{subject} needs both green and red worlds"
            );
        }
        let several: u64 = tallies.values().map(|it| it.accepting_several).sum();
        assert!(
            several <= count / 10,
            "{several} of {count} worlds accept several verdicts"
        );
        for (verdict, percent_min) in [
            (Verdict::Pass, 40),
            (Verdict::Violation, 10),
            (Verdict::Inconclusive, 3),
        ] {
            let got: u64 = tallies
                .values()
                .filter_map(|it| it.verdicts.get(&verdict))
                .sum();
            assert!(
                100 * got >= percent_min * count,
                "only {got} of {count} worlds got {verdict:?}"
            );
        }
    }
}

#[test]
fn rare_worlds_get_their_verdicts() {
    let mut scenarios = String::new();
    for (seed, case) in [
        (1859, "a store fails some operations of the preflight"),
        (1913, "a refused connection follows unknown responses"),
        (4357, "Trellis stalls while the responses are unknown"),
        (9663, "Trellis stalls after the end of the load"),
        (
            4_147_930_523,
            "a slow store makes the preflight begin again",
        ),
        (
            4_147_934_249,
            "an error page is the first response of a load",
        ),
        (4_147_932_977, "an undeclared error answers a lost write"),
    ] {
        let played = Played::of(seed);
        let is_right = played.accepted.contains(&played.outcome.verdict);
        assert!(is_right, "{case}: {played}");
        scenarios += &played.scenario.to_string();
    }
    assert_eq!(
        hex::encode(&Sha256::digest(&scenarios)[..8]),
        "b20745f01422b261",
        "the generator has replaced these worlds; find seeds that have their cases:\n{scenarios}"
    );
}

#[test]
fn a_seed_replays_the_same_events() {
    for seed in (0..70).step_by(7) {
        let [one, other] = [(); 2].map(|()| {
            let Played {
                requests, outcome, ..
            } = Played::of(seed);
            [
                requests,
                outcome.events,
                vec![format!("{:?}: {}", outcome.verdict, outcome.message)],
            ]
            .concat()
        });
        let difference = one.iter().zip(&other).find(|(one, other)| one != other);
        assert_eq!(difference, None, "in the world {seed}");
        assert_eq!(one.len(), other.len(), "in the world {seed}");
    }
}
