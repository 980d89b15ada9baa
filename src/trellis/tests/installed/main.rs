//! The `trellis` command as users install it, in empty folders.

mod account_chains;
mod administration;
mod alarms;
mod answers;
mod anvil;
mod canned_chains;
mod chain_drivers;
mod checkpoints;
mod clusters;
mod consoles;
mod cosmos;
mod crash_points;
mod crash_states;
mod crash_test;
mod culprits;
mod damage;
mod debugging;
mod defaults;
mod dependencies;
mod dependency_clusters;
mod dependency_failover;
mod durability;
mod ecosystem;
mod explore;
mod failed_commands;
mod faults;
mod first_files;
#[cfg(feature = "grpc")]
mod grpc;
mod help;
mod histories;
mod imported;
mod inheritance;
mod invariants;
mod joining;
mod kept;
mod keys;
mod kinds;
mod known_failures;
mod leaks;
mod ledgers;
mod lists;
mod litecoin;
mod log_files;
mod logos;
mod long_chains;
mod messages;
mod node;
mod observer;
mod output;
mod output_folder;
mod overrides;
mod own_phrases;
mod page;
mod phrases;
mod platforms;
mod portable;
mod processes;
mod promises;
mod provisioning;
mod queues;
mod recorded;
mod recoveries;
mod reports;
mod requests;
mod rough_store;
mod schemas;
mod search;
mod search_clusters;
mod search_tables;
mod selection;
mod serverless;
mod settings;
mod snapshots;
mod stalls;
mod staying_synced;
mod stream_windows;
mod streams;
mod stubs;
mod subsets;
mod supervised;
mod surroundings;
mod sync_check_inputs;
mod systems;
mod terminal;
mod timeline;
mod tls;
mod unconsumed;
mod undecoded;
mod upgrades;
mod verdicts;

use std::{
    env, fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use test_support::trellis_command::TrellisCommand;

/// An application whose nodes do nothing.
const SLEEPER: &str =
    "program = 'sh'\nargs = ['-c', 'echo up; exec sleep 1000']\nready = ['log up']\n";

fn trellis() -> TrellisCommand {
    TrellisCommand::new(env!("CARGO_BIN_EXE_trellis"))
}

/// The command with `file` as its only application.
fn with_file(file: &str) -> TrellisCommand {
    let trellis = trellis();
    trellis.write("apps/mine.toml", file);
    trellis
}

/// The number in a variable, if that is set.
fn number(variable: &str) -> Option<usize> {
    env::var(variable).ok().map(|text| {
        let number = text.parse();
        number.unwrap_or_else(|_| panic!("{variable} is {text:?}; expected a number"))
    })
}

#[track_caller]
fn eventually(goal: &str, is_true: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !is_true() {
        assert!(Instant::now() < deadline, "waited for {goal}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// The contents of all files below `folder`.
fn texts_below(folder: &Path) -> String {
    if !folder.is_dir() {
        return String::from_utf8_lossy(&fs::read(folder).unwrap()).into_owned();
    }
    let entries = fs::read_dir(folder).unwrap();
    entries.map(|it| texts_below(&it.unwrap().path())).collect()
}

/// Runs one scenario, from a file outside of `features`.
#[track_caller]
fn assert_steps(trellis: &TrellisCommand, steps: &str, code: i32, parts: &[&str]) {
    trellis.write("my.feature", &format!("Feature: F\nScenario: S\n{steps}\n"));
    trellis
        .call(&["test", "my.feature", "--seed", "1"])
        .assert(code, parts);
}
