//! The keys of `[run]` as variables, and the files that settings name.

use test_support::trellis_command::{Printed, TrellisCommand};

use super::{SLEEPER, trellis};

/// A project with its application in a folder that must be named.
fn project() -> TrellisCommand {
    let trellis = trellis();
    trellis.write("systems/mine.toml", SLEEPER);
    trellis.write_scenario("Given a cluster of 1 node");
    trellis
}

fn test_with(trellis: &TrellisCommand, variable: (&str, &str), options: &[&str]) -> Printed {
    let mut command = trellis.command(&["test"]);
    command.args(options).env("TRELLIS_APPS", "systems");
    command.env(variable.0, variable.1);
    command.output().unwrap().into()
}

#[test]
fn variables_override_the_file_and_a_wrong_one_is_named() {
    let trellis = project();
    trellis.write("trellis.toml", "[run]\napps = 'missing'");
    let check = |value| test_with(&trellis, ("TRELLIS_CONCURRENCY", value), &["--dry-run"]);
    check("1").assert(0, &["checked 1 scenario"]);
    check("many").assert(2, &["TRELLIS_CONCURRENCY"]);
}
