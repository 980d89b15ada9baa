//! The CPU time of `trellis test` from start to exit, for one scenario with one node.
//!
//! `cargo bench -p trellis --all-features --bench overhead`. After `--`, the path of an installed command replaces the one that cargo builds.
//! The time includes that of the node; the baseline is `trellis --version`.
//! The commands run in turns, so that load on the machine affects all of them.

mod command;
mod cpu;

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

use cpu::{TICK_MS, ticks_of_children};

const ROUNDS: u32 = 10;
/// The kernel counts in ticks, so each measurement is of several runs.
const RUNS: u32 = 10;

const CASES: [(&str, &[&str]); 4] = [
    ("--version", &["--version"]),
    ("dry run", &["test", "--dry-run"]),
    ("a node that sleeps", &["test"]),
    ("a node of devchain", &["test", "--app", "devchain"]),
];

fn main() -> std::io::Result<()> {
    let folder = tempfile::tempdir()?;
    for (file, text) in [
        (
            "apps/sleeper.toml",
            "program = 'sh'\nargs = ['-c', 'echo up; exec sleep 1000']\nready = ['log up']",
        ),
        (
            "features/one.feature",
            "Feature: F\nScenario: S\nGiven a cluster of 1 node\nThen NODE_1 is running",
        ),
    ] {
        let path = folder.path().join(file);
        fs::create_dir_all(path.with_file_name(""))?;
        fs::write(path, text)?;
    }
    let mut ticks = [0; CASES.len()];
    for _ in 0..ROUNDS {
        for ((_, arguments), ticks) in CASES.iter().zip(&mut ticks) {
            let before = ticks_of_children();
            (0..RUNS).for_each(|_| run(folder.path(), arguments));
            *ticks += ticks_of_children() - before;
        }
    }
    for ((name, _), own) in CASES.iter().zip(ticks) {
        let time = f64::from(own * TICK_MS) / f64::from(ROUNDS * RUNS);
        let ratio = f64::from(own) / f64::from(ticks[0]);
        println!("{name:<20} {time:>6.1} ms  {ratio:>5.1} times the baseline");
    }
    Ok(())
}

fn run(folder: &Path, arguments: &[&str]) {
    let mut command = Command::new(command::measured());
    command.args(arguments).current_dir(folder);
    command.env("TRELLIS_STATE", folder.join("state"));
    let status = command.stdout(Stdio::null()).status();
    assert!(status.is_ok_and(|it| it.success()), "{arguments:?} failed");
}
