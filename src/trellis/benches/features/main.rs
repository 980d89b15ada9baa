//! Times each feature through the command, at its usual size and at ten times that, beside a baseline.
//!
//! `cargo bench -p trellis --all-features --bench features -- [PATH_OF_TRELLIS] [FILTER..]`.
//! A filter selects the cases whose names contain it. The path needs a slash, and replaces the command that cargo builds.
//! It needs `apt-get install nginx-light curl jq sqlite3 etcd-server`. A case whose peer, `hurl` or `k6`, is not installed is skipped.

mod check;
#[path = "../command/mod.rs"]
mod command;
mod histories;
mod logs;
mod measure;
mod messages;
mod requests;
mod scenarios;
mod search;
mod snapshots;
mod stubs;
mod sync;

use std::{
    env,
    process::Command,
    time::{Duration, Instant},
};

use measure::{Cost, Project};

const ROUNDS_MAX: usize = 5;
/// No further round of one size begins after this time.
const REPEATED_FOR: Duration = Duration::from_secs(2);

/// One measurement.
struct Case {
    /// Says what the size counts.
    name: &'static str,
    /// The usual one.
    size: usize,
    baseline: &'static str,
    run: Run,
}

/// Returns the costs of Trellis and of the baseline, for a size.
type Run = fn(&Project, usize) -> [Cost; 2];

impl Case {
    const fn new(name: &'static str, size: usize, baseline: &'static str, run: Run) -> Self {
        Self {
            name,
            size,
            baseline,
            run,
        }
    }
}

fn main() {
    let mut filters: Vec<String> = env::args().skip(1).collect();
    filters.retain(|it| !it.starts_with('-') && !it.contains('/'));
    let features = [
        check::CASES,
        scenarios::CASES,
        requests::CASES,
        logs::CASES,
        stubs::CASES,
        messages::CASES,
        snapshots::CASES,
        histories::CASES,
        sync::CASES,
        search::CASES,
    ];
    let mut cases: Vec<&Case> = features.into_iter().flatten().collect();
    cases.retain(|case| filters.is_empty() || filters.iter().any(|it| case.name.contains(it)));
    assert!(!cases.is_empty(), "no case matches {filters:?}");
    for case in cases {
        println!("{}, beside {}", case.name, case.baseline);
        let is_optional = ["hurl", "k6"].contains(&case.baseline);
        if is_optional && Command::new(case.baseline).arg("--help").output().is_err() {
            println!("  skipped: it is not installed");
            continue;
        }
        let [usual, large] = [case.size, 10 * case.size].map(|size| {
            let [ours, baseline] = median_round(case, size);
            let ratio = ours.cpu.div_duration_f64(baseline.cpu);
            println!("{size:>9}: {ours}; baseline: {baseline}; CPU ratio {ratio:.2}");
            ours
        });
        let cpu = large.cpu.div_duration_f64(usual.cpu);
        let memory = large.peak_mb / usual.peak_mb;
        println!("   growth: {cpu:.1} times the CPU time, and {memory:.1} times the memory");
    }
}

fn median_round(case: &Case, size: usize) -> [Cost; 2] {
    let began = Instant::now();
    let mut rounds = Vec::new();
    while rounds.len() < ROUNDS_MAX && began.elapsed() < REPEATED_FOR {
        rounds.push((case.run)(&Project::new(command::measured()), size));
    }
    rounds.sort_by_key(|[ours, _]| ours.cpu);
    rounds[rounds.len() / 2]
}

/// `count` copies of `text`, each with its number in place of `#`.
fn numbered(count: usize, text: &str) -> String {
    let texts = (1..=count).map(|number| text.replace('#', &number.to_string()));
    texts.collect()
}
