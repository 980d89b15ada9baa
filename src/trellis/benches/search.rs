//! The crash points of etcd and PostgreSQL that a search passes in three minutes, beside those that another release passes.
//!
//! `cargo bench -p trellis --all-features --bench search --profile dev -- PATH_OF_OTHER_TRELLIS`. The path is optional; build both with the same profile.

use std::{env, fs, path::Path, thread, time::Duration};

use serde_json::Value;
use test_support::trellis_command::TrellisCommand;

/// It includes the runs without a fault, which `--for` leaves out.
const SEARCHED_FOR: Duration = Duration::from_mins(3);

fn main() {
    let baseline = env::args().skip(1).find(|it| !it.starts_with('-'));
    for system in ["etcd", "postgres"] {
        let now = search(env!("CARGO_BIN_EXE_trellis"), system, "this build");
        if let Some(baseline) = &baseline {
            let ratio = now / search(baseline, system, "the baseline");
            println!("{system}: ratio {ratio:.2}");
        }
    }
}

/// Prints the coverage of a search, and returns the number of points that have passed.
fn search(command: &str, system: &str, label: &str) -> f64 {
    let trellis = TrellisCommand::new(command).without_root();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/durability");
    let read = |file: &str| fs::read_to_string(fixture.join(file)).expect("the fixture has it");
    for app in ["etcd", "etcd-snapshots", "postgres"] {
        let file = format!("apps/{app}.toml");
        trellis.write(&file, &read(&file));
    }
    trellis.write("a.feature", &read(&format!("explore/{system}.feature")));
    let options = ["--crash-points", "--jobs=2", "--seed=1", "--for=1h"];
    let running = trellis.start(&[&["explore", "a.feature"], &options[..]].concat());
    thread::sleep(SEARCHED_FOR);
    running.signal("INT");
    let (_, output) = running.wait();
    let file = output
        .lines()
        .find_map(|line| line.strip_prefix("all points: "));
    let points = fs::read(trellis.path(file.expect(&output))).expect("it has written that");
    let points: Vec<Value> = serde_json::from_slice(&points).expect("it is a list");
    let passed = points.iter().filter(|it| it["outcome"] == "passed");
    let passed: u32 = passed.map(|_| 1).sum();
    println!(
        "{system}, {label}: {passed} of {} points pass",
        points.len()
    );
    passed.into()
}
