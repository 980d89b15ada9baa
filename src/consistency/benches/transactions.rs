//! The time and memory of the check of transactions.
//!
//! `cargo bench -p trellis-consistency --bench transactions`
//! Six clients run the transactions of the step on four keys. One store is serializable. In the other, reads lag by three commits, so nearly all transactions form one component.

use std::time::{Duration, Instant};

use fastrand::Rng;
use smol_str::{SmolStr, ToSmolStr as _, format_smolstr};
use trellis_consistency::{Action, History, Isolation, ListAction, Operation, Outcome};

const ROUNDS: usize = 5;
const APPENDS_MAX: usize = 32;

/// A key, and its values with the transactions that appended them.
type List = (SmolStr, Vec<(SmolStr, u32)>);

fn history(count: u32, lag: u32) -> History {
    let (mut random, mut history, mut numbers) = (Rng::with_seed(1), History::default(), 0_u64..);
    let mut number = || numbers.next().unwrap_or_default();
    let mut lists: [List; 4] = [(); 4].map(|()| (format_smolstr!("k{}", number()), Vec::new()));
    for index in 0..count {
        let reads_all = random.u8(..4) == 0;
        let parts = if reads_all { 4 } else { random.usize(1..=4) };
        let ops = (0..parts).map(|part| {
            let (key, values) = &mut lists[if reads_all { part } else { random.usize(..4) }];
            if !reads_all && random.bool() {
                values.push((number().to_smolstr(), index));
                return ListAction::append(key, &values[values.len() - 1].0);
            }
            let has_appended = values.last().is_some_and(|it| it.1 == index);
            let seen = values
                .iter()
                .filter(|it| has_appended || it.1 + lag < index);
            let (key, value) = (key.clone(), seen.map(|it| it.0.clone()).collect());
            ListAction::Read { key, value }
        });
        let (action, begin_us) = (
            Action::Transaction { ops: ops.collect() },
            u64::from(index) * 10,
        );
        let operation = Operation::new("NODE", "", action, begin_us).by(Some(index % 6));
        history.push(&operation.ended(Outcome::Ok, begin_us + random.u64(1..60)));
        for list in lists.iter_mut().filter(|it| it.1.len() >= APPENDS_MAX) {
            *list = (format_smolstr!("k{}", number()), Vec::new());
        }
    }
    history
}

/// The median time of a check.
fn measure(count: u32, lag: u32) -> Duration {
    let history = history(count, lag);
    let mut times = [(); ROUNDS].map(|()| {
        let began = Instant::now();
        let report = history.check_transactions(Isolation::STRICTLY_SERIALIZABLE);
        assert_eq!(report.violations.is_empty(), lag == 0, "{report}");
        began.elapsed()
    });
    times.sort();
    times[ROUNDS / 2]
}

fn main() {
    for (name, lag) in [("serializable", 0), ("one large component", 3)] {
        let [small, large] = [100_000, 1_000_000].map(|count| measure(count, lag));
        let ratio = large.as_secs_f64() / small.as_secs_f64();
        println!(
            "{name}: 100,000 transactions in {small:.1?}, 1,000,000 in {large:.1?} (goal < 10 s), ratio {ratio:.1} (goal <= 13)"
        );
    }
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak = peak.unwrap_or("?").trim();
    println!("peak memory: {peak} (goal < 1.5 GB)");
}
