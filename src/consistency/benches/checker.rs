//! The time and memory of the checker, and its speed against `porcupine-rs` on the same histories.
//!
//! `RUSTFLAGS='--cfg porcupine' cargo bench -p trellis-consistency`; without the flag, the comparison is left out.
//! Six clients share two keys of a correct store. Half of the operations are reads, and 5 % of the writes have an unknown outcome.
//! Values are unique, except in the comparison of the search, which has five.

use std::time::{Duration, Instant};

use fastrand::Rng;
use trellis_consistency::{Action, History, Operation, Outcome};

const ROUNDS: usize = 9;

/// Operations in the order of their begin. Each takes effect at its begin, so the history is linearizable.
fn operations(count: u32, different: u32) -> impl Iterator<Item = Operation> {
    let (mut random, mut values) = (Rng::with_seed(1), [None, None]);
    (0..count).map(move |index| {
        let (key, begin_us) = (random.usize(..2), u64::from(index) * 10);
        let (action, is_unknown) = if random.bool() {
            let value = values[key].clone();
            (Action::Read { value }, false)
        } else {
            let (value, is_unknown) = (format!("v{}", index % different), random.u8(..20) == 0);
            // Half of the unknown writes are never done.
            if !is_unknown || random.bool() {
                values[key] = Some(value.as_str().into());
            }
            let value = value.into();
            (Action::Write { value }, is_unknown)
        };
        let outcome = if is_unknown {
            Outcome::Unknown
        } else {
            Outcome::Ok
        };
        let operation = Operation::new("NODE", ["a", "b"][key], action, begin_us);
        operation
            .by(Some(index % 6))
            .ended(outcome, begin_us + random.u64(1..60))
    })
}

/// The median times of entering `count` operations, and of checking them.
fn measure(count: u32, different: u32) -> (Duration, Duration) {
    let (mut entered, mut checked): (Vec<_>, Vec<_>) = (0..ROUNDS)
        .map(|_| {
            let (began, mut history) = (Instant::now(), History::default());
            operations(count, different).for_each(|it| _ = history.push(&it));
            let (entered, began) = (began.elapsed(), Instant::now());
            assert_eq!(history.violations(), []);
            let checked = began.elapsed();
            assert_eq!(history.unchecked_keys().count(), 0);
            (entered, checked)
        })
        .unzip();
    entered.sort();
    checked.sort();
    (entered[ROUNDS / 2], checked[ROUNDS / 2])
}

fn main() {
    let [small, large] = [100_000, 1_000_000].map(|it| measure(it, it));
    let ratio = large.1.as_secs_f64() / small.1.as_secs_f64();
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    println!(
        "100,000 operations: entered in {:.1?}, checked in {:.1?}",
        small.0, small.1
    );
    println!(
        "1,000,000 operations: entered in {:.1?}, checked in {:.1?} (goal < 2 s)",
        large.0, large.1
    );
    println!("ratio of the checks: {ratio:.1} (goal <= 13)");
    println!(
        "peak memory: {} (goal < 300 MB)",
        peak.unwrap_or("?").trim()
    );
    #[cfg(porcupine)]
    for (name, different) in [("unique values", u32::MAX), ("five values", 5)] {
        println!("{name}:");
        porcupine::compare(different);
    }
}

#[cfg(porcupine)]
mod porcupine {
    use porcupine_rs::{CheckResult, Model, check_operations_timeout};

    use super::*;

    const GIVE_UP_AFTER: Duration = Duration::from_secs(10);

    #[derive(Clone)]
    struct Register;

    impl Model for Register {
        type State = Option<u32>;
        /// The key, whether it is a write, and the value.
        type Op = (bool, bool, Option<u32>);
        type Metadata = ();

        fn partition_operations(
            all: &[porcupine_rs::Operation<Self>],
        ) -> Vec<Vec<porcupine_rs::Operation<Self>>> {
            let (one, other) = all.iter().cloned().partition(|it| it.op.0);
            vec![one, other]
        }

        fn init() -> Option<u32> {
            None
        }

        fn step(state: &Option<u32>, (_, is_write, value): &Self::Op) -> (bool, Option<u32>) {
            (*is_write || state == value, *value)
        }
    }

    fn converted(it: Operation) -> porcupine_rs::Operation<Register> {
        let value = it
            .action
            .value()
            .map(|it| it[1..].parse().expect("it has a number"));
        let end_us = it.end_us.filter(|_| it.outcome == Outcome::Ok);
        porcupine_rs::Operation {
            client_id: it.client,
            call_time: it.begin_us.cast_signed(),
            return_time: end_us.map_or(i64::MAX, u64::cast_signed),
            op: (
                it.key == "a",
                matches!(it.action, Action::Write { .. }),
                value,
            ),
            metadata: None,
        }
    }

    pub(super) fn compare(different: u32) {
        for count in [1_000, 10_000, 100_000] {
            let (entered, checked) = measure(count, different);
            let all: Vec<_> = operations(count, different).map(converted).collect();
            let began = Instant::now();
            let result = check_operations_timeout(&all, GIVE_UP_AFTER);
            let (theirs, ours) = (began.elapsed(), checked);
            assert!(result != CheckResult::Illegal);
            let more = if result == CheckResult::Ok {
                ""
            } else {
                "more than "
            };
            let ratio = theirs.as_secs_f64() / ours.as_secs_f64();
            println!(
                "{count} operations: porcupine-rs {more}{theirs:.1?}, here {ours:.1?} after {entered:.1?} to generate and enter them, ratio {more}{ratio:.1}"
            );
        }
    }
}
