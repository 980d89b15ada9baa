//! The `trellis` command as users install it, in empty folders.

mod clusters;
mod faults;
mod invariants;
mod keys;
mod output;
mod phrases;
mod selection;

use test_support::trellis_command::TrellisCommand;

/// An application whose nodes do nothing.
const SLEEPER: &str =
    "program = 'sh'\nargs = ['-c', 'echo up; exec sleep 1000']\nready = ['log up']\n";

fn trellis() -> TrellisCommand {
    TrellisCommand::new(env!("CARGO_BIN_EXE_trellis"))
}

/// Runs one scenario, from a file outside of `features`.
#[track_caller]
fn assert_steps(trellis: &TrellisCommand, steps: &str, code: i32, parts: &[&str]) {
    trellis.write("my.feature", &format!("Feature: F\nScenario: S\n{steps}\n"));
    trellis.call(&["test", "my.feature"]).assert(code, parts);
}
