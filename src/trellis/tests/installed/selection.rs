//! A run that would test less than its command line says is not green.

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, trellis};

fn project() -> TrellisCommand {
    let trellis = trellis();
    trellis.write("apps/sleeper.toml", SLEEPER);
    for name in ["quick", "slow"] {
        let text = format!("Feature: F\n@{name}\nScenario: {name} one\nGiven a cluster of 1 node");
        trellis.write(&format!("features/{name}.feature"), &text);
    }
    trellis
}

#[test]
fn a_filter_or_tag_that_matches_nothing_is_refused() {
    let trellis = project();
    for (arguments, part) in [
        (&["features/qick"][..], "\"features/qick\""),
        (&["qick"], "\"qick\""),
        (&["slow one", "qick"], "no scenario matches \"qick\""),
        (&["--skip", "one"], "--skip \"one\""),
        (&["--skip", "slwo"], "--skip \"slwo\""),
        (&["--retry-tag-filter", "not @slwo"], "did you mean @slow?"),
        (&["--ignored"], "--ignored"),
        (&["-t", "@slow or @qick"], "did you mean @quick?"),
    ] {
        let arguments = [&["test", "--dry-run"], arguments].concat();
        trellis.call(&arguments).assert(2, &[part, "--allow-empty"]);
        trellis.ok(&[&arguments[..], &["--allow-empty"]].concat());
    }
}

#[test]
fn an_exclusion_or_an_alternative_in_another_file_may_match_nothing() {
    let trellis = project();
    for arguments in [
        &["-t", "not @wip"][..],
        &["features/slow.feature", "--skip", "quick"],
        &["--skip", "quick", "--retry-tag-filter", "@quick"],
        &["features/slow.feature", "-t", "@slow or @quick"],
    ] {
        trellis.ok(&[&["test", "--dry-run"], arguments].concat());
    }
}

#[test]
fn a_run_whose_scenarios_were_all_skipped_is_not_green() {
    let trellis = project();
    trellis.write("apps/sleeper.toml", "program = 'trellis-no-such-program'");
    let skipped = "0 passed, 0 failed, 2 skipped";
    trellis
        .call(&["test", "--missing=skip"])
        .assert(2, &["no scenario ran", "--allow-empty", skipped]);
    trellis
        .call(&["test", "--missing=skip", "--allow-empty"])
        .assert(0, &[skipped]);
}

#[test]
fn a_misspelt_folder_of_applications_is_refused() {
    project()
        .call(&["test", "--apps", "aps", "--app", "devchain"])
        .assert(2, &["cannot read the folder of applications", "aps"]);
}
