//! All that leads to a verdict reads the clock of `src/clock`.

use regex::Regex;

use super::{read, rust_files};

const FOLDERS: &[&str] = &[
    "src/apps/src",
    "src/bootstrap/src",
    "src/chain/src",
    "src/harness/src",
    "src/logs/src",
    "src/observation/src",
    "src/requests/src",
    "src/runtime/src",
    "src/scenario/src",
    "src/sessions/src",
    "src/systems/src",
    "src/watch/src",
    "steps/src",
];

/// The paths that may also use real instants.
const REAL_TIME: &[&str] = &[
    // What was seen gets older during a stall too.
    "src/systems/src/logos/rpc/source/standing.rs",
    "src/chain/src/sync/",
    "src/observation/src/",
    // Events have the times at which they happened.
    "src/logs/src/reader",
    "src/runtime/src/journal.rs",
    "src/runtime/src/logs/",
    "src/runtime/src/run/single.rs",
    "src/runtime/src/timeline.rs",
    "src/runtime/src/timeline/loads.rs",
    "src/harness/src/run/",
    // Load keeps a real rate, and measures the stalls of its own threads to the millisecond.
    "src/scenario/src/latency",
    "src/scenario/src/workloads/",
    // The real duration of `init` moves the start of the wait for readiness, which the barrier then converts.
    "src/bootstrap/src/barrier.rs",
    "src/bootstrap/src/orchestrator.rs",
    "src/runtime/src/cluster.rs",
    // It runs outside the async runtime.
    "src/systems/src/logos/program.rs",
];

#[test]
fn verdicts_read_one_clock() {
    let any_of = |names| Regex::new(&format!(r"\btime::(\{{[^}}]*)?\b({names})\b")).unwrap();
    let timeouts = any_of("timeout");
    let instants = any_of("Instant|sleep|sleep_until|timeout_at");
    for file in rust_files(FOLDERS) {
        let path = file.to_str().unwrap();
        if path.contains("tests") || path.contains("simulation") {
            continue;
        }
        let text = read(&file);
        let code = text.split("\nmod tests {").next().unwrap();
        let is_exempt = REAL_TIME.iter().any(|it| path.starts_with(it));
        assert!(
            !timeouts.is_match(code) && (is_exempt || !instants.is_match(code)),
            "{path} counts the stalls of the harness; use trellis_clock"
        );
    }
}
